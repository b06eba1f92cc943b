//! Statistics of the cache.

/// Statistics of a [`Cached`](crate::Cached) since it was started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
#[doc(alias = "CacheStats")]
pub struct CachedUsage {
    /// The number of loads answered from memory.
    pub hits: u64,
    /// The number of loads answered by the source. Several may have shared a call.
    pub misses: u64,
    /// The number of calls to the source.
    pub loads: u64,
    /// The approximate number of copies.
    pub copies: u64,
    /// `true` if the cache may answer from memory now. If this stays `false`, the feed of the
    /// source is disconnected, slow or stuck.
    pub holds_lease: bool,
}
