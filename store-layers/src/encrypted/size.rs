//! The sizes of encrypted sessions.
//!
//! Encrypted values are written in base64, which takes four characters for three bytes.

use session_core::store::Bounds;
use session_core::store::encryption::KEY_ID;

use super::store::Encrypted;

/// The quotes around an encrypted value, its prefix, and the id of its key.
const FRAMING: usize = 3 + KEY_ID;
/// The bytes by which encryption makes a value longer, before it is written as text.
pub(super) const TAG: usize = 16;
/// The most that an entry takes up beyond four thirds of its length.
const ENTRY: usize = 30;

impl Encrypted<()> {
    /// The bounds that a store needs to hold encrypted sessions within `bounds`.
    ///
    /// ```
    /// use session_core::store::Bounds;
    /// use store_layers::Encrypted;
    /// use store_memory::MemoryStore;
    ///
    /// let store = MemoryStore::builder().bounds(Encrypted::stored(&Bounds::default())).build();
    /// ```
    #[must_use]
    pub const fn stored(bounds: &Bounds) -> Bounds {
        // A session cannot have more entries than bytes. One more entry has the user's name.
        let entries = if bounds.entries < bounds.session_bytes {
            bounds.entries + 1
        } else {
            bounds.session_bytes.saturating_add(1)
        };
        Bounds {
            value_bytes: FRAMING + four_thirds(bounds.value_bytes.saturating_add(TAG)),
            session_bytes: four_thirds(bounds.session_bytes)
                .saturating_add(entries.saturating_mul(ENTRY))
                .saturating_add(USER),
            entries,
        }
    }
}

/// The largest session that certainly fits into a store with these bounds once it is encrypted.
pub(super) const fn plain(stored: &Bounds) -> Bounds {
    // If the overhead of so many entries would leave no room for data, it gets half of the bytes.
    let room = stored.session_bytes.saturating_sub(USER);
    let entries = if stored.entries.saturating_mul(ENTRY) < room {
        stored.entries
    } else {
        room / 2 / ENTRY
    };

    Bounds {
        value_bytes: three_quarters(stored.value_bytes.saturating_sub(FRAMING)).saturating_sub(TAG),
        session_bytes: three_quarters(room - entries * ENTRY),
        entries: entries.saturating_sub(1),
    }
}

/// The longest name of a user, encrypted, as an entry.
const USER: usize = 400;

const fn four_thirds(len: usize) -> usize {
    len.saturating_mul(4).div_ceil(3)
}

/// `len * 3 / 4`, without overflow.
const fn three_quarters(len: usize) -> usize {
    len / 4 * 3 + len % 4 * 3 / 4
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bounds_of_a_store_are_those_that_its_sessions_need() {
        for more in 0..100 {
            let bounds = Bounds {
                value_bytes: (1 << 20) + more,
                session_bytes: (4 << 20) + 7 * more,
                entries: 1024 + more,
            };
            assert_eq!(plain(&Encrypted::stored(&bounds)), bounds);
        }
    }
}
