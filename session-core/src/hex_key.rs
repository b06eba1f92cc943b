//! Secret keys as settings hold them: the output of `openssl rand -hex 32`.

use std::collections::BTreeSet;

use crate::setting;

/// Reads 64 hexadecimal digits. Spaces, quotes and a byte-order mark around them, which files and
/// settings add, are ignored.
#[must_use]
pub fn parse(text: &str) -> Option<[u8; 32]> {
    let digits = setting::trim(text);
    if digits.len() != 64 || !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return None;
    }

    let mut key = [0; 32];
    for (at, byte) in key.iter_mut().enumerate() {
        *byte = u8::from_str_radix(digits.get(2 * at..2 * at + 2)?, 16).ok()?;
    }
    Some(key)
}

/// Returns `true` if a key is too repetitive to be random, as one in 10^14 random keys is.
#[must_use]
pub fn is_weak(key: &[u8; 32]) -> bool {
    distinct_bytes(key) < 16
}

pub(crate) fn distinct_bytes(key: &[u8; 32]) -> usize {
    BTreeSet::from_iter(key).len()
}
