//! The time at which an identity provider has authenticated a user.

use serde::{Deserialize, Serialize};

use crate::time::Timestamp;

/// The stored form of [`AuthTime::Undated`]. It differs from the epoch, which an application passes
/// on purpose, and for which it needs no advice.
const UNDATED: Timestamp = Timestamp::from_millis(1);

/// What a single sign-on says about its age.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Timestamp", into = "Timestamp")]
pub(crate) enum AuthTime {
    At(Timestamp),
    /// The handler has passed no time. It counts as one in 1970, so the sign-in is never recent.
    Undated,
}

impl AuthTime {
    /// The time from which a sign-in at `signed_in_at` counts: this one, if it is earlier.
    pub(crate) fn backdate(self, signed_in_at: Timestamp) -> Timestamp {
        signed_in_at.min(self.into())
    }
}

impl From<Timestamp> for AuthTime {
    fn from(stored: Timestamp) -> Self {
        match stored {
            UNDATED => Self::Undated,
            at => Self::At(at),
        }
    }
}

impl From<AuthTime> for Timestamp {
    fn from(time: AuthTime) -> Self {
        match time {
            AuthTime::At(at) => at,
            AuthTime::Undated => UNDATED,
        }
    }
}
