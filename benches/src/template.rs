//! Sessions as an application makes them, with the entries that the session layer adds.

use std::assert_matches;

use session_core::store::record::{EntryName, SessionSecret};
use session_core::store::{
    ApplyOutcome, Change, CreateOutcome, NewRecord, Record, SessionId, SessionStore, Shard,
    SignInOutcome, Subject,
};
use session_core::{JsonText, Timeouts};

use crate::http::stored_by;
use crate::payload::Payload;

/// The entries that a browser's requests have stored, for filling a store with copies.
#[derive(Clone, Debug)]
pub(crate) struct Template {
    user: Vec<(EntryName, JsonText)>,
    visitor: Vec<(EntryName, JsonText)>,
}

impl Template {
    pub(crate) async fn new(payload: &Payload) -> Self {
        Self {
            user: entries_of(&stored_by("/user/read", payload).await),
            visitor: entries_of(&stored_by("/visit/start", payload).await),
        }
    }

    /// Creates the session of an anonymous visitor.
    pub(crate) async fn create(&self, store: &impl SessionStore) {
        let id = SessionId::generate(Shard::random());
        let record = NewRecord::new(SessionSecret::generate().hash(), Timeouts::default())
            .with_entries(self.visitor.iter().cloned());

        let outcome = store.create(id, &record).await.unwrap();
        assert_matches!(outcome, CreateOutcome::Created(_));
    }

    /// Signs a user in, and records the first use of the cookie. `id` comes from [`id_for`].
    pub(crate) async fn sign_in(
        &self,
        store: &impl SessionStore,
        user: usize,
        id: SessionId,
    ) -> Record {
        let secret = SessionSecret::generate().hash();
        let new =
            NewRecord::new(secret, Timeouts::default()).with_entries(self.user.iter().cloned());

        let ticket = store.ticket(&subject(user)).await.unwrap();
        let record = match store.sign_in(&ticket, id, &new, None).await.unwrap() {
            SignInOutcome::Admitted { record, .. } => record,
            refused => panic!("a sign-in was refused: {refused:?}"),
        };

        let first_use = Change::new().promote(secret);
        match store.apply(id, &first_use, Some(&record)).await.unwrap() {
            ApplyOutcome::Applied { record, .. } => record,
            refused => panic!("a new cookie was refused: {refused:?}"),
        }
    }
}

/// A new id for a session of the user with this number.
pub(crate) fn id_for(store: &impl SessionStore, user: usize) -> SessionId {
    SessionId::generate(store.facts().sharding.shard_of(&subject(user)))
}

fn subject(user: usize) -> Subject {
    Subject::new(format!("user-{user:07}")).unwrap()
}

fn entries_of(record: &Record) -> Vec<(EntryName, JsonText)> {
    record
        .entries()
        .map(|(name, value)| {
            (
                EntryName::new(name).unwrap(),
                JsonText::parse(value).unwrap(),
            )
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ours::roomy;
    use crate::payload::COUNTER;

    #[tokio::test]
    async fn a_copy_has_the_entries_of_a_real_sign_in() {
        let store = roomy();
        let template = Template::new(&Payload::of(200)).await;
        let record = template.sign_in(&store, 7, id_for(&store, 7)).await;

        assert!(record.was_presented());
        for name in [COUNTER, "session:labels", "session:stamp"] {
            assert!(record.get(name).is_some(), "{name}");
        }
    }
}
