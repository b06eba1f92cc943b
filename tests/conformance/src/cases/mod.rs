//! The cases: a file for each clause or two, and one for each optional capability.

mod apply;
mod atomicity;
mod bounded;
mod bounds;
mod create;
mod crowd;
mod delete;
mod eviction;
mod expiry;
mod isolation;
mod limit;
mod linked;
mod listing;
mod load;
mod merge;
mod network;
mod outages;
mod processes;
mod purge;
mod real_clock;
mod renewal;
mod renewal_races;
mod retries;
mod revoke;
mod scan;
mod touch;
mod values;
mod watch;
mod workers;

pub(crate) use self::limit::end_oldest;
use crate::case::Case;

/// Every case, in the order of the clauses.
pub(crate) fn all() -> Vec<Case> {
    [
        create::cases(),
        load::cases(),
        apply::cases(),
        merge::cases(),
        atomicity::cases(),
        touch::cases(),
        expiry::cases(),
        renewal::cases(),
        renewal_races::cases(),
        listing::cases(),
        limit::cases(),
        eviction::cases(),
        retries::cases(),
        revoke::cases(),
        delete::cases(),
        values::cases(),
        bounds::cases(),
        isolation::cases(),
        workers::cases(),
        watch::cases(),
        purge::cases(),
        scan::cases(),
        bounded::cases(),
        linked::cases(),
        real_clock::cases(),
        processes::cases(),
        network::cases(),
        outages::cases(),
    ]
    .concat()
}
