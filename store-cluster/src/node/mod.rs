//! A running node: it drives the replica by time and by the frames of the mesh.

mod acks;
mod driver;
mod introductions;
mod log;
mod ready;
mod start;
mod status;

pub use self::acks::WriteAck;
pub(crate) use self::acks::{AckPolicy, Acknowledgements};
pub(crate) use self::driver::{EVENTS, Node};
pub use self::start::Obstacle;
pub(crate) use self::start::Start;
pub use self::status::MemberStatus;

#[cfg(test)]
mod tests;
