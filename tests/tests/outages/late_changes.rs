//! Changes that got no reply, and that arrive late: session-core resolves their outcome, and
//! applies nothing twice.

use std::collections::VecDeque;

use async_trait::async_trait;
use futures_util::future::try_join_all;
use parking_lot::Mutex;
use session_conformance::{Proxy, Traffic};
use session_core::adapter::Presented;
use session_core::store::{
    Applied, ApplyOutcome, Change, ErrorKind, Freshness, LoadOutcome, Record, SessionId,
    SessionStore, StoreError,
};
use session_core::{SessionError, SessionHandle, Sessions};
use store_memory::MemoryStore;
use store_mysql::MySqlStore;
use test_intercept::{Intercept, Interceptor};
use test_servers::MySqlServer;
use test_support::sessions::live;

use crate::GENEROUS;

tests![
    a_try_that_arrives_between_the_look_and_the_next_try_is_found_and_not_repeated,
    after_a_try_in_doubt_no_later_refusal_says_that_nothing_was_done,
    a_change_of_somebody_else_in_between_leaves_it_unknown,
    on_mysql_edits_that_share_a_lost_reply_are_each_applied_once,
];

/// The outcome of one attempt at a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Delivery {
    /// It is applied, and the answer comes.
    Answered,
    /// It is applied, and no answer comes.
    Unanswered,
    /// It is on its way until after the next look at the session, and no answer comes.
    Late,
    /// It never arrives, and that is known.
    Refused,
    /// It never arrives, and that is not known.
    Vanished,
}

/// A store far away.
type Far = Intercept<MemoryStore, Distance>;

#[derive(Debug, Default)]
struct Distance {
    fates: Mutex<VecDeque<Delivery>>,
    on_their_way: Mutex<Vec<(SessionId, Change)>>,
}

#[async_trait]
impl Interceptor<MemoryStore> for Distance {
    async fn load(
        &self,
        store: &MemoryStore,
        id: SessionId,
        freshness: Freshness,
    ) -> Result<LoadOutcome, StoreError> {
        let loaded = store.load(id, freshness).await;
        let arriving = std::mem::take(&mut *self.on_their_way.lock());
        for (id, change) in arriving {
            store.apply(id, &change, None).await?;
        }
        loaded
    }

    async fn apply(
        &self,
        store: &MemoryStore,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        let unavailable = StoreError::new("far", ErrorKind::Unavailable);
        let fate = self.fates.lock().pop_front();
        match fate.unwrap_or(Delivery::Answered) {
            Delivery::Answered => return store.apply(id, change, seen).await,
            Delivery::Refused => return Err(unavailable),
            Delivery::Vanished => {}
            Delivery::Unanswered => {
                store.apply(id, change, seen).await?;
            }
            Delivery::Late => {
                // As stores do it: by compare-and-swap on the revision that was seen.
                let guard = seen.map_or(change.revision(), Record::revision);
                let change = change.clone().guarded_by(guard);
                self.on_their_way.lock().push((id, change));
            }
        }
        Err(unavailable.unknown())
    }
}

/// A session that has counted to one, on a store with these fates from now on.
async fn counted_to_one(fates: &[Delivery]) -> (Far, SessionHandle) {
    let far = Intercept::new(MemoryStore::new(), Distance::default());
    let sessions = Sessions::new(far.clone());
    let session = sessions.open(Presented::nothing());
    count(&session).await.unwrap();
    far.fates.lock().extend(fates.iter().copied());
    (far, session)
}

async fn count(session: &SessionHandle) -> Result<u64, SessionError> {
    session
        .update_async("n", async |n: Option<u64>| n.unwrap_or(0) + 1)
        .await
}

/// Reads the number at the source once everything has arrived.
async fn stands(far: &Far, session: &SessionHandle) -> u64 {
    let id = session.id().await.unwrap().unwrap();
    far.load(id, Freshness::Source).await.unwrap();
    match far.inner.load(id, Freshness::Source).await.unwrap() {
        LoadOutcome::Live(record) => record.get("n").unwrap().parse().unwrap(),
        gone => panic!("{gone:?}"),
    }
}

fn is_unknown(error: &SessionError) -> bool {
    matches!(error, SessionError::Store(error) if error.applied() == Applied::Unknown)
}

async fn a_try_that_arrives_between_the_look_and_the_next_try_is_found_and_not_repeated() {
    for fates in [
        &[Delivery::Unanswered][..],
        &[Delivery::Vanished],
        &[Delivery::Vanished, Delivery::Vanished],
        &[Delivery::Late],
        &[Delivery::Late, Delivery::Vanished],
        &[Delivery::Late, Delivery::Refused],
        &[Delivery::Vanished, Delivery::Late],
        &[Delivery::Vanished, Delivery::Unanswered],
        &[Delivery::Late, Delivery::Late],
    ] {
        let (far, session) = counted_to_one(fates).await;
        assert_eq!(count(&session).await.unwrap(), 2, "{fates:?}");
        assert_eq!(stands(&far, &session).await, 2, "{fates:?}");
    }
}

async fn after_a_try_in_doubt_no_later_refusal_says_that_nothing_was_done() {
    for fates in [
        &[Delivery::Vanished, Delivery::Refused, Delivery::Refused][..],
        &[Delivery::Vanished, Delivery::Vanished, Delivery::Refused],
        &[Delivery::Vanished, Delivery::Vanished, Delivery::Vanished],
        &[Delivery::Vanished, Delivery::Refused, Delivery::Late],
    ] {
        let (far, session) = counted_to_one(fates).await;
        let error = count(&session).await.unwrap_err();
        assert!(is_unknown(&error), "{fates:?}: {error:?}");
        assert!(stands(&far, &session).await <= 2, "{fates:?}");
    }
}

async fn a_change_of_somebody_else_in_between_leaves_it_unknown() {
    let (far, session) = counted_to_one(&[Delivery::Vanished]).await;
    let id = session.id().await.unwrap().unwrap();
    let name = session_core::store::record::EntryName::new("other").unwrap();
    let value = session_core::JsonText::parse("1").unwrap();
    let change = Change::new().set(name, value);
    // It arrives as soon as the first look is over.
    far.on_their_way.lock().push((id, change));
    // The look that `update` begins with is not the one.
    let answer = count(&session).await;
    match answer {
        Ok(n) => assert_eq!(stands(&far, &session).await, n),
        Err(error) => assert!(is_unknown(&error), "{error:?}"),
    }
}

/// Their one statement has committed by then.
async fn on_mysql_edits_that_share_a_lost_reply_are_each_applied_once() {
    let server = MySqlServer::start(&[]);
    let proxy = Proxy::start(server.port()).await;
    let url = format!("mysql://root@127.0.0.1:{}/app", proxy.port());
    let builder = MySqlStore::builder(url).timeout(GENEROUS).without_feed();
    builder.migrate().await.unwrap();
    let sessions = Sessions::new(builder.connect().await.unwrap());
    let visitors = [(); 12].map(|()| sessions.open(Presented::nothing()));

    // The first round creates the sessions.
    for round in 1..=30 {
        proxy.set(Traffic::AnswerLost(fastrand::usize(..4)));
        let counts = try_join_all(visitors.iter().map(count)).await.unwrap();
        assert_eq!(counts, [round; 12]);
    }

    proxy.set(Traffic::Passes);
    for visitor in &visitors {
        let id = visitor.id().await.unwrap().unwrap();
        let stored = live(sessions.store(), id).await.unwrap();
        assert_eq!(stored.get("n"), Some("30"));
    }
}
