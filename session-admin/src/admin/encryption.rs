//! Refusals and warnings for requests that need the key of an encrypted store.
//!
//! The command has no key when it opens a store itself. Encryption then hides the values in
//! sessions from it, and may also replace each user's name with an *alias*.

use session_core::store::encryption::{self, Hidden, key_of};
use session_core::store::record::RESERVED_PREFIX;
use session_core::store::{RecordFilter, SessionId, Sharding, Subject};
use session_core::{Record, SessionError};
use tokio::sync::mpsc::Sender;

use super::{Admin, reply};
use crate::reply::{Failure, Reply};

/// The number of sessions that are examined if a store has no list of keys.
const SAMPLE: usize = 256;

const ADVICE: &str = "use --store app:PATH to connect to an application that has the key";

impl Admin {
    /// Returns what encryption hides. Older applications register no keys, so a sample is checked
    /// as well.
    pub(super) async fn hidden(&self) -> Result<Hidden, Failure> {
        let registered = encryption::hidden(&**self.sessions.store()).await?;
        if registered != Hidden::Nothing {
            return Ok(registered);
        }

        let mut sample = self.sample(SAMPLE, |_| true).await?;
        let is_encrypted = sample.iter().any(|record| key_of(record).is_some());
        if is_encrypted {
            // Visitors may outnumber users by far.
            let is_signed_in =
                |record: &Record| record.subject().is_some() && !record.is_reserved();
            sample = self.sample(SAMPLE, is_signed_in).await?;
        }

        if sample.iter().any(has_alias) {
            Ok(Hidden::Users)
        } else if is_encrypted {
            Ok(Hidden::Values)
        } else {
            Ok(Hidden::Nothing)
        }
    }

    /// Refuses to say that a user has no session if one may be theirs under an alias. An alias has
    /// the shard of the real name, and ids begin with their shard, so one range of ids is enough.
    pub(super) async fn refuse_aliases(&self, user: &Subject) -> Result<(), Failure> {
        let store = self.sessions.store();
        let Some(scan) = store.abilities().scan else {
            return Ok(());
        };

        let shard = store.facts().sharding.shard_of(user);
        // The last id before the shard, which is the top 16 of an id's 128 bits. `None` for shard
        // 0.
        let before = (u128::from(shard.number()) << 112).checked_sub(1);
        let mut after = before.map(|id| SessionId::from_bytes(id.to_be_bytes()));

        loop {
            let mut page = scan.scan(after, SAMPLE).await?;
            page.retain(|(id, _)| id.shard() == shard);
            if page.iter().any(|(_, record)| has_alias(record)) {
                return Err(users_are_hidden());
            }

            // Only after a full page can the shard have more sessions.
            match page.get(SAMPLE - 1) {
                Some((last, _)) => after = Some(*last),
                None => return Ok(()),
            }
        }
    }

    /// Returns some stored sessions. Inside the application it returns none, because its encryption
    /// layer would decrypt them.
    async fn sample(&self, size: usize, is_wanted: RecordFilter) -> Result<Vec<Record>, Failure> {
        let scan = self.sessions.store().abilities().scan;
        let Some(scan) = scan.filter(|_| self.is_external) else {
            return Ok(Vec::new());
        };

        let sample = scan.some(size, is_wanted).await?;
        Ok(sample.into_iter().map(|(_, record)| record).collect())
    }
}

/// Reads the name of a user, unless the store knows users by other names.
pub(super) fn user(name: &str, hidden: Hidden) -> Result<Subject, Failure> {
    if hidden == Hidden::Users {
        return Err(users_are_hidden());
    }
    if name.starts_with(RESERVED_PREFIX) {
        let why = format!("invalid user name: the prefix {RESERVED_PREFIX:?} is reserved");
        return Err(Failure::Refused(why));
    }
    Ok(Subject::new(name).map_err(SessionError::from)?)
}

/// Refuses a store that is encrypted.
pub(super) fn require_none(hidden: Hidden) -> Result<(), Failure> {
    if hidden != Hidden::Nothing {
        let why = format!("the store is encrypted: {ADVICE}");
        return Err(Failure::Refused(why));
    }
    Ok(())
}

/// Refuses `contents` that are hidden. Without them, warns of what the reply lacks.
pub(super) async fn refuse_or_warn(
    hidden: Hidden,
    contents: bool,
    replies: &Sender<Reply>,
) -> Result<(), Failure> {
    let lacking = match hidden {
        Hidden::Nothing => return Ok(()),
        _ if contents => return Err(contents_are_hidden()),
        Hidden::Values => "labels",
        Hidden::Users => "user names and labels",
    };

    let warning = format!(
        "the sessions are encrypted, so {lacking} are missing, and web views and impersonations \
         are shown as anonymous visitors: {ADVICE}"
    );
    reply(replies, Reply::Warning(warning)).await
}

pub(super) fn contents_are_hidden() -> Failure {
    Failure::Refused(format!("the sessions are encrypted: {ADVICE}"))
}

fn users_are_hidden() -> Failure {
    Failure::Refused(format!("user names are encrypted in this store: {ADVICE}"))
}

pub(super) fn has_alias(record: &Record) -> bool {
    let name = record.subject().and_then(|name| Subject::new(name).ok());
    name.is_some_and(|name| Sharding::is_alias(&name))
}
