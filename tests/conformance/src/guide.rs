//! From nothing to a store that passes this suite.

/// Defines the labels of links to files of the repository. In the file of the guide they lead to
/// other files, and the first definition of a label counts.
macro_rules! files {
    ($($label:literal: $path:literal,)*) => {
        concat!($("[", $label, "]: ", env!("CARGO_PKG_REPOSITORY"), "/blob/HEAD/", $path, "\n",)*)
    };
}

#[doc = include_str!("../guide/links.md")]
#[doc = files! {
    "driver": "store-mysql/src/sql/driver.rs",
    "contract": "docs/reference/contract.md",
    "error": "store-mysql/src/error.rs",
    "feed": "store-mysql/src/feed.rs",
    "migrate": "store-mysql/src/sql/migrate.rs",
    "optimistic": "tests/third-party/src/optimistic.rs",
    "postgres": "tests/third-party/src/postgres.rs",
    "sql-database": "store-mysql/src/sql/database.rs",
    "store": "store-mysql/src/store.rs",
}]
// Its code is a crate of its own, which the suite tests: `tests/third-party`.
#[cfg_attr(not(doctest), doc = include_str!("../guide/write-a-store.md"))]
pub mod write_a_store {}
