//! The data that nodes replicate: plain types that merge, without I/O, clocks or knowledge of other
//! nodes.
//!
//! A session is a set of registers, and merging two copies of it is commutative, associative and
//! idempotent: nodes that have received the same changes hold the same session, in whatever order
//! and however often the changes arrived. `wire` turns these types into bytes, `replica` stores
//! them.

mod digest;
mod fence;
mod item;
mod secrets;
mod session;
mod stamp;

pub(crate) use self::digest::Digest;
pub(crate) use self::fence::{Fence, Revokes};
pub(crate) use self::item::{Item, VersionVector};
pub(crate) use self::secrets::Secret;
pub(crate) use self::session::{Dead, LastChange, Live, Register, SessionHeader, State};
pub(crate) use self::stamp::{Incarnation, Stamp};

#[cfg(test)]
pub(crate) mod laws;
