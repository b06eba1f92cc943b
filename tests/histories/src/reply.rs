//! The replies of a store, in one type, so that they can be compared with those of a model.

use session_core::store::{Applied, ErrorKind, Record, SessionId, Ticket};

use crate::call::Call;
use crate::plain::{Session, Tombstone};

/// The reply of a store. Lists stand in the order of their ids.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Reply<R> {
    Created(R),
    Exists,
    Live(R),
    Ended(Tombstone),
    Absent,
    Applied {
        previous: R,
        record: R,
    },
    Conflict,
    Deleted(bool),
    Ticket(Ticket),
    Admitted {
        record: R,
        ended: Vec<SessionId>,
    },
    Revoked,
    LimitReached,
    Sessions(Vec<(SessionId, R)>),
    EndedAll(Vec<SessionId>),
    Failed(ErrorKind, Applied),
    Advanced,
    /// Of a model alone: what the store said cannot be right, for this reason.
    Never(&'static str),
}

impl Reply<Record> {
    /// The same reply in plain data.
    pub(crate) fn plain(&self) -> Reply<Session> {
        match self {
            Self::Created(record) => Reply::Created(Session::of(record)),
            Self::Exists => Reply::Exists,
            Self::Live(record) => Reply::Live(Session::of(record)),
            Self::Ended(tombstone) => Reply::Ended(tombstone.clone()),
            Self::Absent => Reply::Absent,
            Self::Applied { previous, record } => Reply::Applied {
                previous: Session::of(previous),
                record: Session::of(record),
            },
            Self::Conflict => Reply::Conflict,
            Self::Deleted(ended) => Reply::Deleted(*ended),
            Self::Ticket(ticket) => Reply::Ticket(ticket.clone()),
            Self::Admitted { record, ended } => Reply::Admitted {
                record: Session::of(record),
                ended: ended.clone(),
            },
            Self::Revoked => Reply::Revoked,
            Self::LimitReached => Reply::LimitReached,
            Self::Sessions(sessions) => Reply::Sessions(
                sessions
                    .iter()
                    .map(|(id, record)| (*id, Session::of(record)))
                    .collect(),
            ),
            Self::EndedAll(ended) => Reply::EndedAll(ended.clone()),
            Self::Failed(kind, applied) => Reply::Failed(*kind, *applied),
            Self::Advanced => Reply::Advanced,
            Self::Never(why) => Reply::Never(why),
        }
    }

    /// The records in the reply.
    pub(crate) fn records(&self) -> Vec<&Record> {
        match self {
            Self::Created(record) | Self::Live(record) | Self::Admitted { record, .. } => {
                vec![record]
            }
            Self::Applied { previous, record } => vec![previous, record],
            Self::Sessions(sessions) => sessions.iter().map(|(_, record)| record).collect(),
            _ => Vec::new(),
        }
    }
}

impl<R> Reply<R> {
    /// The name under which the reply to `call` is counted.
    pub(crate) fn outcome(&self, call: &Call) -> &'static str {
        match (call, self) {
            (_, Self::Created(_)) => "create: created",
            (Call::Create { .. }, Self::Exists) => "create: exists",
            (Call::Create { .. }, Self::Failed(ErrorKind::TooLarge, _)) => "create: too large",
            (_, Self::Live(_)) => "load: live",
            (_, Self::Ended(_)) => "load: ended",
            (Call::Load { .. }, Self::Absent) => "load: absent",
            (_, Self::Applied { .. }) => "apply: applied",
            (_, Self::Absent) => "apply: absent",
            (_, Self::Conflict) => "apply: conflict",
            (Call::Apply { .. }, Self::Failed(ErrorKind::TooLarge, _)) => "apply: too large",
            (_, Self::Deleted(true)) => "delete: ended it",
            (_, Self::Deleted(false)) => "delete: nothing to end",
            (_, Self::Ticket(_)) => "ticket",
            (_, Self::Admitted { ended, .. }) if ended.is_empty() => "sign_in: admitted",
            (_, Self::Admitted { .. }) => "sign_in: admitted, others ended",
            (_, Self::Revoked) => "sign_in: revoked",
            (_, Self::Exists) => "sign_in: exists",
            (_, Self::LimitReached) => "sign_in: limit reached",
            (Call::SignIn { .. }, Self::Failed(ErrorKind::Config, _)) => "sign_in: wrong shard",
            (Call::SignIn { .. }, Self::Failed(ErrorKind::TooLarge, _)) => "sign_in: too large",
            (_, Self::Sessions(sessions)) if sessions.is_empty() => "sessions_of: none",
            (_, Self::Sessions(_)) => "sessions_of: some",
            (_, Self::EndedAll(ended)) if ended.is_empty() => "revoke: nothing to end",
            (_, Self::EndedAll(_)) => "revoke: ended some",
            (_, Self::Advanced) => "the clock moved",
            (_, Self::Failed(..)) => "another error",
            (_, Self::Never(_)) => "never right",
        }
    }
}
