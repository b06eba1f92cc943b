//! Identities and stamps: who wrote a register, and when.

/// One lifetime of one node, from its start to its end: a random number, drawn at each start of the
/// process. A node that starts has lost its memory, and must never reuse an operation number of an
/// earlier incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Incarnation(pub(crate) u64);

/// The time and the writer of a register. Of two values of a register, the one with the greater
/// stamp wins.
///
/// The time is that of a hybrid logical clock (Kulkarni et al., 2014): milliseconds since 1970 in
/// the upper 48 bits, a counter in the lower 16. It is greater than every stamp that its writer had
/// seen, however far behind the writer's wall clock is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Stamp {
    pub(crate) time: u64,
    /// Some bits of the writer's incarnation, to break ties. If two stamps are still equal, the
    /// register with the greater value wins.
    pub(crate) writer: u16,
}

impl Stamp {
    /// The stamp before every other.
    pub(crate) const ZERO: Self = Self { time: 0, writer: 0 };
}
