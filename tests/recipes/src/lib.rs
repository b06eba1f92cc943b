//! Helpers for the recipes' tests. The long recipes are in `adapters/`, and `build.rs` takes
//! the others from the manual.

mod browser;
mod rocket;
pub mod suite;
mod world;

pub use browser::Browser;
pub use rocket::serve_rocket;
pub use test_example::User;
pub use world::{Db, World, listen};

/// Compiles a block of the manual in this place.
#[macro_export]
macro_rules! recipe {
    ($name:literal) => {
        include!(concat!(env!("OUT_DIR"), "/", $name));
    };
}

/// The text of a block of the manual.
#[macro_export]
macro_rules! script {
    ($name:literal) => {
        include_str!(concat!(env!("OUT_DIR"), "/", $name))
    };
}
