//! Layers in front of a store that is still being opened: the order of starts changes no result.

use std::sync::Arc;
use std::time::Duration;

use session_core::store::{
    Bounds, Clock as _, ClockSource, ErrorKind, Freshness, SessionId, SessionStore, Sharding,
    SharedStore, SignInOutcome, StoreFacts, Subject, Ticket,
};
use session_core::{ManualClock, Sessions};
use store_layers::{Cached, Connecting, Draining, Sharded};
use store_memory::MemoryStore;
use test_intercept::{Intercept, Interceptor};
use tokio::sync::Semaphore;
use tokio::time::sleep;

use crate::cached::create;
use crate::draining::world::{ids, new_record};

const BOUND: Duration = Duration::from_secs(10);

/// A store that is opened when the test says so.
pub(crate) struct Late {
    store: Connecting<SharedStore>,
    gate: Arc<Semaphore>,
}

impl Late {
    pub(crate) fn new(store: impl SessionStore) -> Self {
        let store: SharedStore = Arc::new(store);
        let gate = Arc::new(Semaphore::new(0));
        let waiting = Arc::clone(&gate);
        let store = Connecting::start("late", move || {
            let store = Arc::clone(&store);
            let gate = Arc::clone(&waiting);
            async move {
                gate.acquire().await.unwrap_err();
                Ok(store)
            }
        });
        Self { store, gate }
    }

    pub(crate) fn store(&self) -> SharedStore {
        Arc::new(self.store.clone())
    }

    pub(crate) async fn open(&self) {
        self.gate.close();
        while self.store.opened().is_none() {
            sleep(Duration::from_millis(1)).await;
        }
    }
}

pub(crate) fn keyed() -> MemoryStore {
    let sharding = Sharding::keyed(&[7; 32]);
    MemoryStore::builder().sharding(sharding).build()
}

pub(crate) fn subject(name: &str) -> Subject {
    Subject::new(name).unwrap()
}

pub(crate) async fn sign_in(store: &dyn SessionStore, user: &Subject) -> SessionId {
    let ticket = store.ticket(user).await.unwrap();
    finish(store, &ticket).await.expect("it is admitted")
}

/// Finishes a sign-in. `None` if it is refused.
pub(crate) async fn finish(store: &dyn SessionStore, ticket: &Ticket) -> Option<SessionId> {
    let id = SessionId::generate(store.facts().sharding.shard_of(ticket.subject()));
    let outcome = store.sign_in(ticket, id, &new_record(), None).await;
    matches!(outcome.unwrap(), SignInOutcome::Admitted { .. }).then_some(id)
}

/// Layers in front of two stores.
pub(crate) type Stack = fn([SharedStore; 2]) -> SharedStore;

pub(crate) fn sharded(stores: [SharedStore; 2]) -> SharedStore {
    Arc::new(Sharded::new(stores).unwrap())
}

pub(crate) fn draining([new, old]: [SharedStore; 2]) -> SharedStore {
    Arc::new(Draining::new(new, old).unwrap())
}

pub(crate) fn cached(store: SharedStore) -> SharedStore {
    Arc::new(Cached::builder(store, BOUND).start().unwrap())
}

/// A store that differs from the defaults in every property that can be set.
fn unusual(clock: &ManualClock) -> SharedStore {
    let bounds = Bounds {
        value_bytes: 2 << 20,
        session_bytes: 8 << 20,
        entries: 2_000,
    };
    let store = MemoryStore::builder()
        .sharding(Sharding::keyed(&[7; 32]))
        .bounds(bounds)
        .ticket_lifetime(Duration::from_hours(1))
        .clock(clock.clone());
    let cache = Cached::builder(store.build(), 2 * BOUND);
    Arc::new(cache.start().unwrap())
}

/// Compares a server that has started before its stores with one that has started after them.
pub(crate) async fn assert_starts_do_not_matter(stack: Stack) {
    // The number of stores that are open before the layers are built.
    for already_open in 0..2 {
        let clock = ManualClock::default();
        let stores = [unusual(&clock), unusual(&clock)];
        let opening = stores.clone().map(Late::new);
        for store in &opening[..already_open] {
            store.open().await;
        }
        let before = stack(opening.each_ref().map(Late::store));
        let sessions = Sessions::new(Arc::clone(&before));
        for store in &opening {
            // Properties that were read in between must not stay, either.
            before.facts();
            store.open().await;
        }
        let after = stack(stores);

        let properties = |store: &SharedStore| {
            let facts = store.facts();
            let times = (facts.ticket_life, facts.copies, facts.time_limit);
            let sharding = facts.sharding.fingerprint();
            (facts.name, facts.consistency, facts.bounds, times, sharding)
        };
        assert_eq!(properties(&before), properties(&after));
        assert_eq!(sessions.now(), clock.now());

        for (first, second) in [(&before, &after), (&after, &before)] {
            // One-time links are kept under reserved names.
            for name in ["alice", "bob", "session:link:reset"] {
                let user = subject(name);
                let id = sign_in(first, &user).await;
                assert_eq!(ids(second, &user).await, [id], "{name}");
                assert_eq!(second.revoke(&user, None).await.unwrap(), [id], "{name}");
                assert_eq!(ids(first, &user).await, [], "{name}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn sessions_follow_a_store_that_opens_later() {
    assert_starts_do_not_matter(|[store, _]| store).await;
}

/// A store with these properties.
#[derive(Debug)]
struct WithFacts(StoreFacts);

impl<S: SessionStore> Interceptor<S> for WithFacts {
    fn facts<'a>(&'a self, _: &'a S) -> &'a StoreFacts {
        &self.0
    }
}

/// Access tokens are judged by that time, without a call to the store.
#[tokio::test(start_paused = true)]
async fn sessions_learn_the_time_of_a_server_as_soon_as_it_is_open() {
    let clock = ManualClock::default();
    let store = MemoryStore::builder().clock(clock.clone()).build();
    let mut facts = store.facts().clone();
    facts.clock = ClockSource::Server;
    let late = Late::new(Intercept::new(store, WithFacts(facts)));
    let sessions = Sessions::new(late.store());

    // Between two rounds of the cleanup.
    sleep(Duration::from_secs(70)).await;
    late.open().await;
    sleep(Duration::from_secs(1)).await;
    assert!(sessions.now().as_millis().abs_diff(clock.now().as_millis()) < 10_000);
}

#[tokio::test(start_paused = true)]
async fn shards_follow_stores_that_open_later() {
    assert_starts_do_not_matter(sharded).await;
}

/// An application's own layer may copy the properties of its store once, when it is built.
#[tokio::test(start_paused = true)]
async fn a_shard_serves_its_users_alone_behind_a_layer_that_stays_provisional() {
    let opening = [MemoryStore::new(), MemoryStore::new()].map(Late::new);
    let store = sharded(opening.each_ref().map(|late| {
        let facts = WithFacts(late.store().facts().clone());
        Arc::new(Intercept::new(late.store(), facts)) as _
    }));
    opening[0].open().await;

    let alice = subject("alice");
    let id = sign_in(&store, &alice).await;
    assert_eq!(ids(&store, &alice).await, [id]);
    assert_eq!(store.revoke(&alice, None).await.unwrap(), [id]);
}

#[tokio::test(start_paused = true)]
async fn a_move_follows_stores_that_open_later() {
    assert_starts_do_not_matter(draining).await;
}

#[tokio::test(start_paused = true)]
async fn a_cache_follows_stores_that_open_later() {
    assert_starts_do_not_matter(|[store, _]| cached(store)).await;
    assert_starts_do_not_matter(|stores| cached(sharded(stores))).await;
    assert_starts_do_not_matter(|stores| draining(stores.map(cached))).await;
}

#[tokio::test(start_paused = true)]
async fn a_cache_answers_once_its_store_is_open_and_hears_of_ends() {
    let source = MemoryStore::new();
    let late = Late::new(source.clone());
    let cache = Cached::builder(late.store(), BOUND).start().unwrap();
    sleep(BOUND).await;
    late.open().await;
    sleep(BOUND / 2).await;

    let alice = subject("alice");
    let id = sign_in(&cache, &alice).await;
    cache.load(id, Freshness::Any).await.unwrap();
    assert!(cache.load_now(id).is_some());

    source.revoke(&alice, None).await.unwrap();
    sleep(Duration::from_millis(1)).await;
    assert!(cache.load_now(id).is_none());
}

#[tokio::test(start_paused = true)]
async fn an_open_shard_serves_its_users_while_another_is_being_opened() {
    let stores = [keyed(), keyed()];
    let opening = stores.clone().map(Late::new);
    let store = sharded(opening.each_ref().map(Late::store));
    opening[1].open().await;

    // Without the key, each of them would be in the other store.
    let alice = subject("alice");
    let id = sign_in(&store, &alice).await;
    assert_eq!(ids(&stores[1], &alice).await, [id]);
    assert_eq!(store.revoke(&alice, None).await.unwrap(), [id]);
    let error = store.revoke(&subject("bob"), None).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
}

#[tokio::test(start_paused = true)]
async fn layers_that_are_opened_in_the_background_may_wait_for_stores_of_their_own() {
    let opening = [keyed(), keyed()].map(Late::new);
    let outer = Late::new(sharded(opening.each_ref().map(Late::store)));
    let store = Sharded::new([outer.store()]).unwrap();

    outer.open().await;
    store.facts();
    opening[1].open().await;
    sign_in(&store, &subject("alice")).await;
}

#[tokio::test(start_paused = true)]
async fn a_sign_in_during_a_move_can_be_finished_on_a_server_that_started_otherwise() {
    let stores = [MemoryStore::new(), MemoryStore::new()];
    let late = Late::new(stores[0].clone());
    let before = Draining::new(late.store(), stores[1].clone()).unwrap();
    late.open().await;
    let after = Draining::new(late.store(), stores[1].clone()).unwrap();
    before.switch();
    after.switch();

    let alice = subject("alice");
    for (first, second) in [(&before, &after), (&after, &before)] {
        let ticket = first.ticket(&alice).await.unwrap();
        assert!(finish(second, &ticket).await.is_some());

        let ticket = first.ticket(&alice).await.unwrap();
        first.revoke(&alice, None).await.unwrap();
        assert_eq!(finish(second, &ticket).await, None);
    }
}

#[tokio::test(start_paused = true)]
async fn shardings_that_turn_out_to_differ_are_reported_and_hide_no_session() {
    let stores = [MemoryStore::new(), keyed()];
    let opening = stores.clone().map(Late::new);
    let store = sharded(opening.each_ref().map(Late::store));
    for late in &opening {
        late.open().await;
    }

    let status = store.abilities().status.unwrap().status().await.unwrap();
    assert!(
        status
            .warnings
            .concat()
            .contains("different sharding settings")
    );

    let alice = subject("alice");
    let id = sign_in(&stores[1], &alice).await;
    assert_eq!(store.revoke(&alice, None).await.unwrap(), [id]);
}

#[tokio::test(start_paused = true)]
async fn work_on_a_whole_store_that_is_not_open_fails_as_unavailable() {
    let late = Late::new(MemoryStore::new());
    let sessions = Sessions::new(late.store());
    let moving = Draining::new(MemoryStore::new(), late.store()).unwrap();

    let errors = [
        sessions.count().await.err(),
        sessions.purge_expired().await.err(),
        moving.left(1).await.err(),
    ];
    let kinds = errors.map(|error| error.map(|error| error.kind()));
    assert_eq!(kinds, [Some(ErrorKind::Unavailable); 3]);

    late.open().await;
    create(&moving).await;
    assert_eq!(moving.left(9).await.unwrap(), Some(1));
}
