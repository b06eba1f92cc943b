pub mod optimistic;
pub mod postgres;
