//! The membership: the list of the cluster's nodes, maintained by the SWIM protocol over the links
//! of the mesh.

mod briefing;
mod identity;
mod membership;
mod roster;
mod seeds;

pub(crate) use briefing::Briefing;
pub(crate) use membership::{Event, Membership};
pub(crate) use roster::Roster;
pub(crate) use seeds::Seeds;

#[cfg(test)]
mod tests;
