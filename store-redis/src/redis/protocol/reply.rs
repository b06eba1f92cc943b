//! The replies of scripts, and stored sessions.

use redis::Value;
use session_core::store::record::SecretHash;
use session_core::store::{
    Ended, ErrorKind, LoadOutcome, REMEMBERED, Record, SessionId, StoreError, Timestamp,
};

use crate::redis::error::{NAME, unexpected};

/// The reply of a script: the time at which it ran, then its results.
pub(crate) struct ScriptReply {
    pub(crate) now: Timestamp,
    rest: std::vec::IntoIter<Value>,
    /// `true` if the script changes sessions, so that a malformed reply leaves its outcome unknown.
    writes: bool,
}

impl ScriptReply {
    pub(crate) fn read(value: Value, writes: bool) -> Result<Self, StoreError> {
        let Value::Array(values) = value else {
            return Err(unexpected(writes));
        };

        let mut reply = Self {
            now: Timestamp::MIN,
            rest: values.into_iter(),
            writes,
        };
        reply.now = Timestamp::from_millis(reply.number()?);
        Ok(reply)
    }

    /// The next result, if there is one.
    pub(crate) fn next(&mut self) -> Option<Value> {
        self.rest.next()
    }

    pub(crate) fn number(&mut self) -> Result<u64, StoreError> {
        match self.rest.next() {
            Some(Value::Int(number)) => u64::try_from(number).map_err(|_| unexpected(self.writes)),
            _ => Err(unexpected(self.writes)),
        }
    }

    pub(crate) fn bytes(&mut self) -> Result<Vec<u8>, StoreError> {
        match self.rest.next() {
            Some(Value::BulkString(bytes)) => Ok(bytes),
            // The driver returns some short bulk strings in this form.
            Some(Value::SimpleString(text)) => Ok(text.into_bytes()),
            _ => Err(unexpected(self.writes)),
        }
    }

    pub(crate) fn text(&mut self) -> Result<String, StoreError> {
        String::from_utf8(self.bytes()?).map_err(|_| unexpected(self.writes))
    }

    /// Reads the remaining results as ids.
    pub(crate) fn ids(mut self) -> Result<Vec<SessionId>, StoreError> {
        let mut ids = Vec::with_capacity(self.rest.len());
        while !self.rest.as_slice().is_empty() {
            ids.push(self.id()?);
        }
        Ok(ids)
    }

    /// Reads the remaining results as ids and packed records.
    pub(crate) fn sessions(mut self) -> Result<Vec<(SessionId, Vec<u8>)>, StoreError> {
        let mut sessions = Vec::with_capacity(self.rest.len() / 2);
        while !self.rest.as_slice().is_empty() {
            sessions.push((self.id()?, self.bytes()?));
        }
        Ok(sessions)
    }

    fn id(&mut self) -> Result<SessionId, StoreError> {
        let bytes = self.bytes()?;
        let id = str::from_utf8(&bytes).ok().and_then(|id| id.parse().ok());
        id.ok_or_else(|| unexpected(self.writes))
    }
}

/// The time in the reply of a script; `None` for a reply that is not an array with a time first.
pub(crate) fn time_in(value: &Value) -> Option<Timestamp> {
    match value.as_sequence()? {
        [Value::Int(now @ 1..), ..] => Some(Timestamp::from_millis(now.unsigned_abs())),
        _ => None,
    }
}

/// The first byte of the tombstone of an ended session. A record begins with its version instead.
const ENDED: u8 = 0;

/// Reads the value of a session's key as it is at `now`. Without a time the value cannot have
/// expired, because the server removes expired keys.
pub(crate) fn loaded(value: Value, now: Option<Timestamp>) -> Result<LoadOutcome, StoreError> {
    let bytes = match value {
        Value::Nil => return Ok(LoadOutcome::Absent),
        Value::BulkString(bytes) => bytes,
        _ => return Err(unexpected(false)),
    };

    let Some((&ENDED, rest)) = bytes.split_first() else {
        let record = Record::from_bytes(bytes).map_err(|why| StoreError::corrupt(NAME, why))?;
        return Ok(match now {
            Some(now) if !record.is_live(now) => LoadOutcome::Absent,
            _ => LoadOutcome::Live(record),
        });
    };

    let Some(ended) = ended(rest) else {
        return Err(
            StoreError::new(NAME, ErrorKind::Corrupt).because("truncated session tombstone")
        );
    };
    Ok(match now {
        Some(now) if now >= ended.at + REMEMBERED => LoadOutcome::Absent,
        _ => LoadOutcome::Ended(ended),
    })
}

/// Parses a tombstone after its first byte: the time of the end in milliseconds, then any number of
/// hashes of secrets.
fn ended(bytes: &[u8]) -> Option<Ended> {
    let (at, hashes) = bytes.split_first_chunk()?;
    let (hashes, []) = hashes.as_chunks() else {
        return None;
    };
    Some(Ended {
        at: Timestamp::from_millis(u64::from_be_bytes(*at)),
        secrets: hashes.iter().copied().map(SecretHash::from_bytes).collect(),
    })
}
