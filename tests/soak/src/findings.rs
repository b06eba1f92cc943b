//! Violated guarantees.

use std::fmt;

/// A way in which a store violates a guarantee.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Finding {
    /// Something acknowledged is not there.
    Lost,
    /// Something that ended is there.
    Revived,
    /// Something was done twice.
    Doubled,
    /// A change is there in part.
    Torn,
    /// Nodes of a cluster hold different things at rest.
    Differs,
    /// A subject has more sessions than it may.
    OverLimit,
    /// A call went on past its timeout.
    Hung,
    /// A node of a cluster reports a fault of its own.
    Alarm,
}

/// The violations of a run, and the amount of work behind them.
#[derive(Clone, Debug, Default)]
pub struct Findings {
    /// The violations, each with the session and the reason.
    pub broken: Vec<(Finding, String)>,
    /// The number of changes that were acknowledged.
    pub acknowledged: u64,
    /// The number of changes whose outcome stayed unknown.
    pub unknown: u64,
    /// The number of times that sessions were looked at.
    pub reads: u64,
    /// The number of sessions.
    pub sessions: usize,
}

impl Findings {
    /// The number of findings of this kind.
    #[must_use]
    pub fn count(&self, finding: Finding) -> usize {
        self.broken.iter().filter(|(is, _)| *is == finding).count()
    }
}

impl fmt::Display for Findings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} changes acknowledged, {} unknown, {} looks at {} sessions: ",
            self.acknowledged, self.unknown, self.reads, self.sessions
        )?;
        if self.broken.is_empty() {
            return f.write_str("no promise broken");
        }
        write!(f, "{} promises broken", self.broken.len())?;
        for alike in self.broken.chunk_by(|(one, _), (other, _)| one == other) {
            if let Some((finding, _)) = alike.first() {
                write!(f, "\n  {finding:?}, {} times", alike.len())?;
            }
            for (_, what) in alike.iter().take(5) {
                write!(f, "\n    {what}")?;
            }
        }
        Ok(())
    }
}
