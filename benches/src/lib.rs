//! Benchmarks of our stores, of the libraries that they are built on, and of other session stores.
//!
//! A [`Subject`] is anything that holds sessions. The subjects of a [`Group`] hold the same data
//! and take turns in random order, so that other load on the machine affects all of them. Compare
//! ratios, not single results. `benches/RESULTS.md` has the method and the results.
//!
//! The stores of other projects are in a separate package, `benches/peers`, outside the workspace.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a benchmark must stop when something fails"
)]

mod cluster;
mod floors;
mod group;
mod growth;
mod http;
mod ours;
mod payload;
mod run;
mod statistics;
mod stopwatch;
mod stores;
mod subject;
mod table;
mod template;
mod tokens;
mod weight;

pub use cluster::{
    CLUSTER, ClusterContender, ClusterLength, ClusterRow, NodeSetup, Replicated, Seen,
    measure_clusters,
};
pub use group::{Filter, Group, Service, Serving};
pub use growth::GrowthRow;
pub use http::{
    App, HTTP, OpenSite, Site, SiteSetup, TUNED, Tier, User, actix_main, ignore, try_out,
};
pub use payload::{COUNTER, Payload};
pub use run::Bench;
pub use stores::{IN_FLIGHT, Length, Row, SIZES, measure};
pub use subject::{Contender, Filled, Open, Operation, Outcome, Role, Setup, Subject, Workload};
pub use tokens::{
    Checks, IssuedToken, ShopClaims, TokenMetric, TokenRow, TokenSubject, checks, measure_tokens,
};
pub use weight::{Fill, Weight, WeightRow};
