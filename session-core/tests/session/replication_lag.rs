//! A node of a cluster that knows a session already, and not yet the change that links it to its
//! parent; and one whose clock is ahead.

use async_trait::async_trait;
use parking_lot::Mutex;
use session_core::adapter::{CookieAction, HandlerOutcome, Presented};
use session_core::store::record::SessionSecret;
use session_core::store::{
    Consistency, Freshness, LoadOutcome, Record, SessionId, SessionStore, StoreError, StoreFacts,
};
use session_core::{Sessions, SignIn, Verdict};
use store_memory::MemoryStore;
use test_intercept::{Intercept, Interceptor};

use crate::support::Jar;

/// Answers so many loads of one session with an old record.
#[derive(Debug)]
struct Lag {
    facts: StoreFacts,
    old: Mutex<Option<(SessionId, Record)>>,
    loads: Mutex<usize>,
}

#[async_trait]
impl Interceptor<MemoryStore> for Lag {
    fn facts<'a>(&'a self, _: &'a MemoryStore) -> &'a StoreFacts {
        &self.facts
    }

    async fn load(
        &self,
        store: &MemoryStore,
        id: SessionId,
        freshness: Freshness,
    ) -> Result<LoadOutcome, StoreError> {
        let old = self.old.lock().clone().filter(|(old, _)| *old == id);
        if let Some((_, record)) = old {
            let mut loads = self.loads.lock();
            if *loads > 0 {
                *loads -= 1;
                return Ok(LoadOutcome::Live(record));
            }
        }
        store.load(id, freshness).await
    }
}

#[tokio::test]
async fn a_change_that_arrives_late_signs_nobody_out() {
    let memory = MemoryStore::new();
    let mut facts = memory.facts().clone();
    facts.consistency = Consistency::Eventual;
    let (old, loads) = (Mutex::default(), Mutex::default());
    let store = Intercept::new(memory, Lag { facts, old, loads });
    let sessions = Sessions::new(store.clone());
    let session = sessions.open(Presented::nothing());
    let ticket = sessions.begin_sign_in("bob").await.unwrap();
    session.sign_in(SignIn::new(ticket)).await.unwrap();
    let before = session
        .id()
        .await
        .unwrap()
        .zip(session.record().await.unwrap());
    session.act_as("alice").await.unwrap();
    let mut jar = Jar::default();
    jar.take(&session.commit(HandlerOutcome::Answered).await, &sessions);

    *store.old.lock() = before;
    for (loads, verdict) in [
        (2, Verdict::Accepted),
        (usize::MAX, Verdict::Uncertain),
        (0, Verdict::Accepted),
    ] {
        *store.loads.lock() = loads;
        let session = sessions.open(jar.presented());
        assert_eq!(session.verdict().await.unwrap(), verdict, "{loads}");
        let is_signed_in = session.subject().await.unwrap().is_some();
        assert_eq!(is_signed_in, verdict == Verdict::Accepted);
    }
}

/// Reports all sessions as absent while its clock is ahead, and can still end them.
#[derive(Debug)]
struct Ahead {
    facts: StoreFacts,
    is_ahead: Mutex<bool>,
}

#[async_trait]
impl Interceptor<MemoryStore> for Ahead {
    fn facts<'a>(&'a self, _: &'a MemoryStore) -> &'a StoreFacts {
        &self.facts
    }

    async fn load(
        &self,
        store: &MemoryStore,
        id: SessionId,
        freshness: Freshness,
    ) -> Result<LoadOutcome, StoreError> {
        if *self.is_ahead.lock() {
            return Ok(LoadOutcome::Absent);
        }
        store.load(id, freshness).await
    }
}

#[tokio::test]
async fn a_sign_out_ends_a_session_that_seems_absent_but_none_with_another_secret() {
    let memory = MemoryStore::new();
    let mut facts = memory.facts().clone();
    facts.consistency = Consistency::Eventual;
    let is_ahead = Mutex::default();
    let store = Intercept::new(memory, Ahead { facts, is_ahead });
    let sessions = Sessions::new(store.clone());

    let session = sessions.open(Presented::nothing());
    let ticket = sessions.begin_sign_in("bob").await.unwrap();
    session.sign_in(SignIn::new(ticket)).await.unwrap();
    let CookieAction::Set { mut token, .. } = session.commit(HandlerOutcome::Answered).await.cookie
    else {
        panic!("a sign-in sets a cookie");
    };
    let cookie = sessions.encode(&token);
    token.secret = SessionSecret::generate();
    let forged = sessions.encode(&token);
    let open = |cookie: &str| sessions.open(sessions.read([cookie.as_bytes()]));

    open(&forged).sign_out().await.unwrap();
    assert_eq!(open(&cookie).verdict().await.unwrap(), Verdict::Accepted);

    *store.is_ahead.lock() = true;
    open(&cookie).sign_out().await.unwrap();
    *store.is_ahead.lock() = false;
    assert_eq!(open(&cookie).verdict().await.unwrap(), Verdict::Unknown);
}
