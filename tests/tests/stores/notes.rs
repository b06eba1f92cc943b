//! The commands that check, for our stores, what one configuration of the suite leaves out.

const SUITE: &str = "Checked on each database by `cargo xtask test --ci --only suite`.";
const OUTAGES: &str =
    "Checked on each database by `cargo test -p session-conformance --test outages`, as root.";

/// The first words of a promise in the closing report, and the line below it.
pub(crate) const NOTES: &[(&str, &str)] = &[
    ("Locks hold between processes", SUITE),
    (
        "Reads and locks hold across nodes",
        "Checked on Galera by `cargo test --test stores -- mysql_multi_primary::`. \
         The other databases have one primary for each session.",
    ),
    (
        "Eventually consistent nodes agree",
        "Checked by `cargo test -p store-cluster`.",
    ),
    ("Outcomes are true when the connection", SUITE),
    ("A request that the server throttles", OUTAGES),
    ("Every call ends within its timeout", OUTAGES),
    ("What needs the real clock", SUITE),
    ("Exact times", SUITE),
    ("Stores with different prefixes", SUITE),
    ("Restarts, failovers", OUTAGES),
    (
        "Expired sessions are removed",
        "Redis and the cluster remove them by themselves: see \
         `cargo test -p store-redis --test redis` and `cargo test -p store-cluster`.",
    ),
    (
        "A store with a size limit",
        "Only memory and the cluster have such a limit. `cargo test --test stores` checks both.",
    ),
    (
        "No set-up checks",
        "`cargo xtask test --only system,soak` checks partitions, wrong clocks and evictions. \
         Only SQLite's tests imitate a power cut.",
    ),
    (
        "The proxy loses a commit",
        "Our drivers repeat no commit, so `cargo xtask test --ci --only suite` checks that error.",
    ),
];
