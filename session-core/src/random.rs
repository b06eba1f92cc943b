//! Random bytes from the operating system, the only source of ids, secrets and revisions.

use std::cell::RefCell;

/// Returns `N` bytes from the operating system's generator.
///
/// # Panics
///
/// If the operating system's generator fails. Nothing safe can be done without it, and no input,
/// network or disk can cause it.
pub(crate) fn bytes<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    #[expect(
        clippy::expect_used,
        reason = "a process without randomness must not continue"
    )]
    getrandom::fill(&mut bytes).expect("the operating system's random number generator failed");
    bytes
}

/// The number of random values that a thread draws at once.
const BLOCK: usize = 256;

/// Returns 64 random bits for values that are not secret, such as revisions. Each thread draws a
/// block of them at once, because the system call would take longer than most steps of a store in
/// memory.
///
/// # Panics
///
/// As [`bytes`].
pub(crate) fn number() -> u64 {
    thread_local! {
        static NUMBERS: RefCell<Vec<u64>> = const { RefCell::new(Vec::new()) };
    }

    NUMBERS.with_borrow_mut(|numbers| {
        numbers.pop().unwrap_or_else(|| {
            let block = bytes::<{ BLOCK * 8 }>();
            let (drawn, _) = block.as_chunks();
            numbers.extend(drawn.iter().skip(1).map(|bytes| u64::from_be_bytes(*bytes)));
            drawn.first().map_or(0, |bytes| u64::from_be_bytes(*bytes))
        })
    })
}

/// Returns 32 bits of a [`number`].
pub(crate) fn short_number() -> u32 {
    (number() >> 32) as u32
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn numbers_are_never_handed_out_twice() {
        let draw = || (0..BLOCK * 10).map(|_| number()).collect::<Vec<_>>();
        let threads: Vec<_> = (0..4).map(|_| std::thread::spawn(draw)).collect();
        let drawn = threads
            .into_iter()
            .flat_map(|thread| thread.join().unwrap());
        assert_eq!(drawn.collect::<BTreeSet<_>>().len(), 4 * BLOCK * 10);
    }
}
