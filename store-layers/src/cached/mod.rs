//! A cache in front of a slower store, which is called the *source*.
//!
//! Begin with `store`, which states the guarantees. `tier` has the shared state: the `copies`, the
//! `lease` that allows their use, and the `loads` under way. `feed` keeps the copies and the lease
//! up to date.

mod copies;
mod feed;
mod invalidations;
mod lease;
mod loads;
mod options;
mod store;
mod tier;
mod time;
mod usage;

pub use options::CachedBuilder;
pub(crate) use options::NEEDS_FEED;
pub use store::Cached;
pub use usage::CachedUsage;
