//! Three-valued logic and time ranges: after a failure, or near a deadline, the model is unsure.

use std::ops::Not;
use std::time::Duration;

use crate::setup::SECOND;

/// The distance from a deadline within which either answer is right. Tokens count whole seconds.
const MARGIN: Duration = SECOND;

/// `min` is "and", and `max` is "or".
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Truth {
    No,
    Maybe,
    Yes,
}

impl Truth {
    pub(crate) fn allows(self, fact: bool) -> bool {
        self != Self::from(!fact)
    }

    /// `Maybe` in place of `Yes`.
    pub(crate) fn perhaps(self) -> Self {
        self.min(Self::Maybe)
    }
}

impl From<bool> for Truth {
    fn from(fact: bool) -> Self {
        if fact { Self::Yes } else { Self::No }
    }
}

impl Not for Truth {
    type Output = Self;

    fn not(self) -> Self {
        match self {
            Self::No => Self::Yes,
            Self::Maybe => Self::Maybe,
            Self::Yes => Self::No,
        }
    }
}

/// An instant somewhere between two times, which count from the beginning of the story.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Moment {
    pub(crate) earliest: Duration,
    pub(crate) latest: Duration,
    /// The machine through whose cache everything of this moment goes, if there is just one.
    pub(crate) machine: Option<usize>,
}

/// The end of something, such as a session or a cookie.
#[derive(Clone, Copy, Debug)]
pub(crate) struct End {
    pub(crate) sure_until: Duration,
    pub(crate) gone_from: Duration,
    pub(crate) cause: &'static str,
    /// The machine that certainly brought it about, and whose cache therefore knows at once.
    known_to: Option<usize>,
}

impl End {
    pub(crate) const NEVER: Self = Self {
        sure_until: Duration::MAX,
        gone_from: Duration::MAX,
        cause: "nothing",
        known_to: None,
    };

    pub(crate) const fn at(moment: Moment, cause: &'static str) -> Self {
        Self {
            sure_until: moment.earliest,
            gone_from: moment.latest,
            cause,
            known_to: moment.machine,
        }
    }

    pub(crate) fn after(moment: Moment, delay: Duration, cause: &'static str) -> Self {
        Self {
            sure_until: (moment.earliest + delay).saturating_sub(MARGIN),
            gone_from: moment.latest + delay + MARGIN,
            cause,
            known_to: None,
        }
    }

    /// The earlier of two ends.
    pub(crate) fn or(self, other: Self) -> Self {
        let sure_until = self.sure_until.min(other.sure_until);
        let first = match other.gone_from < self.gone_from {
            true => other,
            false => self,
        };
        Self {
            sure_until,
            known_to: first.known_to.filter(|_| first.sure_until == sure_until),
            ..first
        }
    }

    /// This end if it `happens`: one that only may happen takes nothing away for sure.
    pub(crate) const fn only_if(self, happens: Truth) -> Self {
        match happens {
            Truth::No => Self::NEVER,
            Truth::Maybe => Self {
                gone_from: Duration::MAX,
                ..self
            },
            Truth::Yes => self,
        }
    }

    pub(super) fn not_before(self, moment: Moment) -> Self {
        Self {
            sure_until: self.sure_until.max(moment.earliest),
            gone_from: self.gone_from.max(moment.latest),
            ..self
        }
    }

    /// Brings this end forward to another one, if that `happens`.
    pub(crate) fn advance(&mut self, to: Self, happens: Truth) {
        *self = self.or(to.only_if(happens));
    }

    /// This end as somebody sees it who may learn of it `delay` later.
    pub(crate) const fn noticed_within(self, delay: Duration) -> Self {
        Self {
            gone_from: self.gone_from.saturating_add(delay),
            ..self
        }
    }

    /// E1: this end as the server of `now` sees it, whose cache may be so `stale`.
    pub(super) fn through_cache(self, stale: Duration, now: Moment) -> Self {
        match self.known_to.is_some() && self.known_to == now.machine {
            true => self,
            false => self.noticed_within(stale),
        }
    }

    pub(crate) fn is_ahead(self, now: Moment) -> Truth {
        if now.latest < self.sure_until {
            Truth::Yes
        } else if now.earliest < self.gone_from {
            Truth::Maybe
        } else {
            Truth::No
        }
    }
}
