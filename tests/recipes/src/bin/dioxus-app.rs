//! The recipe for Dioxus, which has a `main` of its own.

test_recipes::recipe!("other-frameworks/dioxus-1.rs");
test_recipes::recipe!("other-frameworks/dioxus-2.rs");
test_recipes::recipe!("other-frameworks/dioxus-3.rs");
