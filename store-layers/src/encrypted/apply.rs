//! Changes of encrypted sessions. To *seal* is to encrypt, and to *open* is to decrypt.
//!
//! The layer's bounds limit the size of the plain text. The store behind it sees only the encrypted
//! text, so they are enforced here.

use session_core::JsonText;
use session_core::store::record::EntryName;
use session_core::store::{
    ApplyOutcome, Bounds, Change, ErrorKind, Freshness, LoadOutcome, NewRecord, Record, SessionId,
    SessionStore, StoreError, Subject,
};

use super::store::Encrypted;

/// The maximum number of attempts at a change that conflicts with others.
const MAX_ATTEMPTS: usize = 64;

/// No session is larger than this, whatever its store's bounds are.
const MAX_SESSION_BYTES: usize = 1 << 30;

impl<S: SessionStore> Encrypted<S> {
    /// Encrypts a new session. One that is too large gets an entry that the store refuses: the
    /// contract puts `Revoked`, `Exists` and `LimitReached` first, and only the store knows whether
    /// they apply.
    pub(super) fn sealed_new(
        &self,
        id: SessionId,
        record: &NewRecord,
        subject: Option<&Subject>,
    ) -> NewRecord {
        let sealed = self.cipher().seal_new(id, record, subject);
        match record.check(&self.facts().bounds) {
            Ok(()) => sealed,
            Err(_) => sealed.with_entries(self.too_long()),
        }
    }

    /// Encrypts and applies a change. `seen` is the caller's decrypted copy of the record.
    pub(super) async fn apply_sealed(
        &self,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        let source = &self.0.source;
        let cipher = self.cipher();
        let bounds = &self.facts().bounds;
        let sealed = cipher.seal_change(id, change);

        if is_far_from(bounds, change, seen) {
            let seen = seen.and_then(|seen| cipher.seal_seen(id, seen));
            let applied = source.apply(id, &sealed, seen.as_ref()).await?;
            return self.opened_outcome(id, applied);
        }

        // The store cannot see the size of the plain text. So near the bound it is checked here,
        // and the change is applied only to the revision that was checked.
        let mut checked = None;
        for _ in 0..MAX_ATTEMPTS {
            let LoadOutcome::Live(stored) = source.load(id, Freshness::Source).await? else {
                return Ok(ApplyOutcome::Absent);
            };
            let record = self.opened(id, &stored)?;
            if is_far_from(bounds, change, Some(&record)) {
                let applied = source.apply(id, &sealed, Some(&stored)).await?;
                return self.opened_outcome(id, applied);
            }

            // Not at this server's time, by which the session might seem to have expired.
            if let Err(refusal) = record.apply(change, record.last_seen_at(), bounds) {
                return self.facts().refused(refusal);
            }

            let attempt = if sealed.guard().is_none() {
                sealed.clone().guarded_by(stored.revision())
            } else {
                sealed.clone()
            };

            let applied = source.apply(id, &attempt, Some(&stored)).await?;
            let is_same = checked.replace(stored.revision()) == Some(stored.revision());
            match applied {
                // The guard that was added above may have caused the conflict, so try again. A
                // second conflict on the same revision is the change's own.
                ApplyOutcome::Conflict if sealed.guard().is_none() && !is_same => {}
                applied => return self.opened_outcome(id, applied),
            }
        }

        let error = StoreError::new(self.facts().name, ErrorKind::Unavailable);
        Err(error
            .contention()
            .because("too many concurrent updates to the session"))
    }

    fn opened_outcome(
        &self,
        id: SessionId,
        outcome: ApplyOutcome,
    ) -> Result<ApplyOutcome, StoreError> {
        let ApplyOutcome::Applied { previous, record } = outcome else {
            return Ok(outcome);
        };

        // The change was applied, so an error must not say that nothing happened.
        let opened = |record| self.opened(id, record).map_err(StoreError::unknown);
        Ok(ApplyOutcome::Applied {
            previous: opened(&previous)?,
            record: opened(&record)?,
        })
    }

    /// Entries that the store refuses as too large.
    fn too_long(&self) -> Vec<(EntryName, JsonText)> {
        let bounds = &self.0.source.facts().bounds;
        let entry = |number: usize, len: usize| {
            let name = EntryName::new(format!("too-long-{number}")).ok()?;
            Some((name, JsonText::encode(&"x".repeat(len)).ok()?))
        };

        // `Draining` and `Sharded` report their smallest store's bounds. The stores are more likely
        // to agree on the size of a value than on that of a session.
        let len = if bounds.value_bytes < MAX_SESSION_BYTES {
            bounds.value_bytes
        } else {
            bounds.session_bytes.min(MAX_SESSION_BYTES)
        };

        // Without a limit on sizes, only the number of entries can be exceeded.
        if len == MAX_SESSION_BYTES && bounds.entries < len {
            return (0..=bounds.entries)
                .filter_map(|number| entry(number, 0))
                .collect();
        }

        // With its quotes, the JSON text exceeds the bound.
        entry(0, len).into_iter().collect()
    }
}

/// Returns whether a change certainly keeps within the bounds: it only removes entries, or leaves
/// half of the capacity free.
fn is_far_from(bounds: &Bounds, change: &Change, seen: Option<&Record>) -> bool {
    let values = change.edits().values().flatten();
    let mut lens = values.map(|value| value.as_str().len());
    // Each name is counted at its maximum length, 255 bytes.
    let added: usize = lens.clone().map(|len| len + 255).sum();
    if added == 0 {
        return true;
    }

    let Some(seen) = seen else { return false };
    let present: usize = seen
        .entries()
        .map(|(name, text)| name.len() + text.len())
        .sum();
    let entries = seen.entries().count() + change.edits().len();

    lens.all(|len| len <= bounds.value_bytes)
        && present + added <= bounds.session_bytes / 2
        && entries <= bounds.entries / 2
}
