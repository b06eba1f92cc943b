//! The choice of which commits wait for the disk.

use std::path::Path;

use crate::sql::file;

/// The commits that wait for the disk. Checkpoints always do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Synchronous {
    /// None, as with SQLite's setting of this name.
    Normal,
    /// Those that hold more than touches.
    ExceptTouches,
    /// All, as with SQLite's setting of this name.
    Full,
}

impl Synchronous {
    /// Combines the builder's setting with that of a [resolved](file::resolve) URL.
    pub(crate) fn choose(mut chosen: Option<Self>, path: &Path) -> Result<Self, &'static str> {
        for (_, value) in file::options(path).filter(|(name, _)| *name == "synchronous") {
            let in_url = match &*value.to_ascii_lowercase() {
                "normal" => Self::Normal,
                "full" => Self::Full,
                _ => return Err("`synchronous` in the SQLite URL must be normal or full"),
            };

            if *chosen.get_or_insert(in_url) != in_url {
                return Err("`synchronous` is set to both normal and full: remove one of them");
            }
        }
        Ok(chosen.unwrap_or(Self::ExceptTouches))
    }

    /// Returns whether a commit waits for the disk.
    pub(crate) const fn waits(self, has_only_touches: bool) -> bool {
        match self {
            Self::Normal => false,
            Self::ExceptTouches => !has_only_touches,
            Self::Full => true,
        }
    }
}
