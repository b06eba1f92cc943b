//! Encryption in front of a store that is still being opened, and the unkeyed aliases under which
//! Release 15 stored hidden users in that case.

use std::assert_matches;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::TryStreamExt as _;
use session_core::store::bulk::Walk;
use session_core::store::encryption::{KEYS, UnkeyedAliases};
use session_core::store::record::EntryName;
use session_core::store::{
    ErrorKind, Freshness, LoadOutcome, NewRecord, Record, SessionId, SessionStore, Sharding,
    SharedStore, SignInOutcome, StoreError, Subject, Ticket, metadata,
};
use session_core::{JsonText, ManualClock, Sessions};
use store_layers::{Encrypted, EncryptionKey};
use store_memory::MemoryStore;
use test_intercept::{Fault, Intercept, Interceptor, Script, Verb};
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep, timeout};

use crate::connecting::{
    Late, Stack, assert_starts_do_not_matter, cached, draining, finish, keyed, sharded, sign_in,
    subject,
};
use crate::draining::world::{ids, new_record};

const KEY: &str = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";

const SECOND: Duration = Duration::from_secs(1);
const DAY: Duration = Duration::from_hours(24);

fn encrypted(store: SharedStore) -> SharedStore {
    Arc::new(Encrypted::builder(store, EncryptionKey::parse(KEY).unwrap()).build())
}

fn hidden(store: SharedStore) -> SharedStore {
    let builder = Encrypted::builder(store, EncryptionKey::parse(KEY).unwrap());
    Arc::new(builder.hide_users().build())
}

/// Encryption in front of shards, and in front of each.
const SHARDED: [Stack; 2] = [
    |stores| hidden(sharded(stores)),
    |stores| sharded(stores.map(hidden)),
];

fn scripted() -> [Intercept<MemoryStore, Script>; 2] {
    [keyed(), keyed()].map(|store| Intercept::new(store, Script::default()))
}

/// Delays every call.
#[derive(Debug)]
struct Slow(Duration);

#[async_trait]
impl Interceptor<MemoryStore> for Slow {
    async fn around<T, C>(&self, _: Verb, call: C) -> Result<T, StoreError>
    where
        T: Send,
        C: Future<Output = Result<T, StoreError>> + Send,
    {
        sleep(self.0).await;
        call.await
    }
}

fn slow(store: &MemoryStore, delay: Duration) -> SharedStore {
    Arc::new(Intercept::new(store.clone(), Slow(delay)))
}

fn started_after(stack: Stack, stores: &[impl SessionStore + Clone; 2]) -> SharedStore {
    stack(stores.clone().map(|store| Arc::new(store) as _))
}

async fn started_before(stack: Stack, stores: &[impl SessionStore + Clone; 2]) -> SharedStore {
    let opening = stores.clone().map(Late::new);
    let store = stack(opening.each_ref().map(Late::store));
    for late in &opening {
        late.open().await;
    }
    store
}

/// A sign-in under an unkeyed alias, as a server of Release 15 makes it.
struct UnkeyedSignIn {
    store: SharedStore,
    ticket: Ticket,
    id: SessionId,
    record: NewRecord,
}

impl UnkeyedSignIn {
    async fn begin(stores: &[impl SessionStore + Clone; 2], user: &Subject) -> Self {
        // A store without a sharding key gets the same id, alias and entries.
        let unkeyed = MemoryStore::new();
        let id = sign_in(&hidden(Arc::new(unkeyed.clone())), user).await;
        let stored = stored_record(&unkeyed, id).await;
        let entry = |(name, text): (&str, &str)| {
            let text = JsonText::parse(text).unwrap();
            (EntryName::new(name).unwrap(), text)
        };

        let store = started_after(sharded, stores);
        let ticket = store.ticket(&subject(stored.subject().unwrap())).await;
        Self {
            ticket: ticket.unwrap(),
            record: new_record().with_entries(stored.entries().map(entry)),
            store,
            id,
        }
    }

    /// Returns `None` if it is refused.
    async fn finish(self) -> Option<SessionId> {
        let outcome = self
            .store
            .sign_in(&self.ticket, self.id, &self.record, None);
        matches!(outcome.await.unwrap(), SignInOutcome::Admitted { .. }).then_some(self.id)
    }
}

async fn sign_in_unkeyed(stores: &[impl SessionStore + Clone; 2], user: &Subject) -> SessionId {
    let sign_in = UnkeyedSignIn::begin(stores, user).await;
    sign_in.finish().await.unwrap()
}

/// Announces unkeyed aliases as a server of Release 15 does.
async fn announce(stores: &[impl SessionStore; 2]) {
    for store in stores {
        let ticket = metadata::ticket(store, KEYS).await.unwrap();
        let announced = metadata::insert(store, &ticket, &UnkeyedAliases, 14 * DAY);
        announced.await.unwrap();
    }
}

async fn check_keys(server: &SharedStore) {
    server.abilities().status.unwrap().status().await.unwrap();
}

async fn stored_record(source: &MemoryStore, id: SessionId) -> Record {
    let LoadOutcome::Live(record) = source.load(id, Freshness::Source).await.unwrap() else {
        panic!("the session is not in this store");
    };
    record
}

#[tokio::test(start_paused = true)]
async fn encryption_follows_stores_that_open_later() {
    assert_starts_do_not_matter(|[store, _]| encrypted(store)).await;
    assert_starts_do_not_matter(|stores| sharded(stores.map(encrypted))).await;
}

#[tokio::test(start_paused = true)]
async fn hidden_users_are_signed_out_whichever_started_first() {
    assert_starts_do_not_matter(|[_, store]| hidden(store)).await;
    assert_starts_do_not_matter(|stores| cached(hidden(sharded(stores)))).await;
    assert_starts_do_not_matter(|stores| hidden(cached(draining(stores)))).await;
}

#[tokio::test(start_paused = true)]
async fn each_server_opens_lists_and_revokes_the_sessions_of_the_other() {
    for stack in SHARDED {
        let stores = scripted();
        let servers = [
            started_before(stack, &stores).await,
            started_after(stack, &stores),
        ];
        let alice = subject("alice");

        for server in &servers {
            let mut all = [
                sign_in(&servers[0], &alice).await,
                sign_in(&servers[1], &alice).await,
                sign_in_unkeyed(&stores, &alice).await,
            ];
            all.sort_unstable();
            assert_eq!(ids(server, &alice).await, all);
            for id in all {
                let loaded = server.load(id, Freshness::Source).await.unwrap();
                assert_matches!(
                    loaded, LoadOutcome::Live(record) if record.subject() == Some("alice")
                );
            }
            assert_eq!(server.revoke(&alice, None).await.unwrap().len(), 3);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_revoke_refuses_a_sign_in_that_is_under_way_on_the_other_server() {
    for stack in SHARDED {
        let stores = scripted();
        let before = started_before(stack, &stores).await;
        let after = started_after(stack, &stores);

        for (first, second) in [(&before, &after), (&after, &before)] {
            let alice = subject("alice");
            let ticket = first.ticket(&alice).await.unwrap();
            second.revoke(&alice, None).await.unwrap();
            assert_eq!(finish(first, &ticket).await, None);
        }

        announce(&stores).await;
        let unkeyed = UnkeyedSignIn::begin(&stores, &subject("alice")).await;
        after.revoke(&subject("alice"), None).await.unwrap();
        assert_eq!(unkeyed.finish().await, None);
    }
}

#[tokio::test(start_paused = true)]
async fn the_alias_that_is_written_is_keyed_whichever_started_first() {
    let alice = subject("alice");
    let source = keyed();
    let opening = [Late::new(source.clone()), Late::new(source.clone())];
    let shards = sharded(opening.each_ref().map(Late::store));
    let before = hidden(opening[0].store());
    for late in &opening {
        late.open().await;
    }

    let shard = source.facts().sharding.shard_of(&alice);
    let prefix = format!("~user:{:04x}:", shard.number());
    for server in [before, hidden(shards), hidden(opening[0].store())] {
        let record = stored_record(&source, sign_in(&server, &alice).await).await;
        assert!(record.subject().unwrap().starts_with(&prefix));
    }
}

/// Earlier releases do not announce their aliases.
#[tokio::test(start_paused = true)]
async fn sessions_under_an_alias_that_nobody_has_announced_are_revoked() {
    for stack in SHARDED {
        let stores = scripted();
        let alice = subject("alice");
        let id = sign_in_unkeyed(&stores, &alice).await;

        let after = started_after(stack, &stores);
        assert_eq!(ids(&after, &alice).await, [id]);
        assert_eq!(after.revoke(&alice, None).await.unwrap(), [id]);
    }
}

/// The fence of an unkeyed alias would tell whose the keyed one is.
#[tokio::test(start_paused = true)]
async fn a_site_that_starts_after_its_stores_writes_no_unkeyed_alias() {
    let stores = scripted();
    let after = started_after(SHARDED[0], &stores);
    after.revoke(&subject("alice"), None).await.unwrap();

    // Alice's unkeyed shard is in the first store, and her keyed one in the second.
    assert!(!stores[0].calls().contains(&Verb::Revoke));
    assert!(stores[1].calls().contains(&Verb::Revoke));
}

#[tokio::test(start_paused = true)]
async fn the_store_of_the_unkeyed_alias_is_needed_only_if_a_server_writes_that() {
    for stack in SHARDED {
        let stores = scripted();
        let after = started_after(stack, &stores);
        // Bob's keyed shard is in the first store, and his unkeyed one in the second.
        let bob = subject("bob");
        let id = sign_in(&after, &bob).await;

        stores[1].fail_all(&Verb::ALL, Fault::Refused);
        assert_eq!(ids(&after, &bob).await, [id]);
        assert_eq!(after.revoke(&bob, None).await.unwrap(), [id]);
        stores[1].heal();

        announce(&stores).await;
        check_keys(&after).await;

        stores[1].fail_all(&Verb::ALL, Fault::Refused);
        let error = after.revoke(&bob, None).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable);
        assert!(after.sessions_of(&bob).await.is_err());
    }
}

/// Servers of Release 15 write and look for exactly this entry.
#[tokio::test(start_paused = true)]
async fn an_announcement_of_unkeyed_aliases_lasts_as_long_as_their_sessions_can() {
    let clock = ManualClock::default();
    let builder = MemoryStore::builder().sharding(Sharding::keyed(&[7; 32]));
    let store = builder.clock(clock.clone()).build();
    let server = hidden(Arc::new(store.clone()));
    announce(&[store.clone(), store.clone()]).await;

    for (days, expected) in [(0, vec!["null"]), (399, vec!["null"]), (2, vec![])] {
        clock.advance(days * DAY);
        check_keys(&server).await;

        let listed = store.sessions_of(&subject(KEYS)).await.unwrap();
        let announced: Vec<_> = listed
            .iter()
            .filter_map(|(_, record)| record.get("session:unkeyed-aliases"))
            .collect();
        assert_eq!(announced, expected);
    }
}

/// Lists and revokes a user's sessions while the other store hangs. Returns the time that each
/// took.
async fn wait_beside_a_hanging_store(stack: Stack, user: &str, hanging: usize) -> [Duration; 2] {
    let stores = scripted();
    let server = started_after(stack, &stores);
    let user = subject(user);
    let id = sign_in(&server, &user).await;
    let _pause = stores[hanging].pause(&Verb::ALL);

    let limit = 3 * server.facts().time_limit;
    let list = timeout(limit, timed(ids(&server, &user)));
    let (listed, listing) = list.await.expect("the list ends");
    let revoke = timeout(limit, timed(server.revoke(&user, None)));
    let (revoked, revoking) = revoke.await.expect("the revoke ends");

    assert_eq!(listed, [id]);
    assert_eq!(revoked.unwrap(), [id]);
    [listing, revoking]
}

#[expect(clippy::disallowed_methods, reason = "tokio's clock is paused")]
async fn timed<T>(call: impl Future<Output = T>) -> (T, Duration) {
    let began = Instant::now();
    (call.await, began.elapsed())
}

/// Each user's unkeyed shard is in the store that hangs. One of the two also has the list of keys.
const BESIDE_HANGING: [(&str, usize); 2] = [("alice", 0), ("bob", 1)];

#[tokio::test(start_paused = true)]
async fn a_store_that_hangs_delays_the_hidden_users_of_another_but_fails_no_call() {
    let limit = keyed().facts().time_limit;
    for stack in SHARDED {
        for (user, hanging) in BESIDE_HANGING {
            let [listing, revoking] = wait_beside_a_hanging_store(stack, user, hanging).await;
            assert!(listing <= limit, "{listing:?}");
            assert!(revoking <= 2 * limit, "{revoking:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_store_is_not_taken_for_empty() {
    for stack in SHARDED {
        for (user, unkeyed) in BESIDE_HANGING {
            for delay in [Duration::from_millis(600), 4 * SECOND] {
                let stores = [keyed(), keyed()];
                let user = subject(user);
                let id = sign_in_unkeyed(&stores, &user).await;

                let mut delays = [Duration::ZERO; 2];
                delays[unkeyed] = delay;
                let server = stack([0, 1].map(|at| slow(&stores[at], delays[at])));
                check_keys(&server).await;

                assert_eq!(ids(&server, &user).await, [id]);
                assert_eq!(server.revoke(&user, None).await.unwrap(), [id]);
            }
        }
    }
}

/// A revoke must not go by its last look at the list of keys only because the store is slow.
#[tokio::test(start_paused = true)]
async fn a_revoke_on_a_slow_store_notices_a_newer_key() {
    let source = keyed();
    let alice = subject("alice");
    let outdated = hidden(slow(&source, SECOND));
    sign_in(&outdated, &alice).await;

    let [old, new] = [KEY, &KEY.replace('b', "c")].map(|key| EncryptionKey::parse(key).unwrap());
    let updated = Encrypted::builder(source, new).accept(old).hide_users();
    sign_in(&updated.build(), &alice).await;

    let error = outdated.revoke(&alice, None).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config);
}

#[tokio::test(start_paused = true)]
async fn a_slow_store_is_ready_and_keeps_its_list_of_keys() {
    for layer in [encrypted, hidden] {
        let clock = ManualClock::default();
        let source = MemoryStore::builder().clock(clock.clone()).build();
        let server = layer(slow(&source, SECOND * 3 / 2));
        sign_in(&server, &subject("alice")).await;
        let sessions = Sessions::builder(server).cleanup_interval(None).build();

        // The cleanup asks for the status as a health check does.
        for _ in 0..15 {
            assert!(sessions.health().await.is_ready);
            sleep(60 * SECOND).await;
            clock.advance(24 * 3600 * SECOND);
        }

        let without_key = Sessions::new(source);
        assert!(!without_key.health().await.is_ready);
    }
}

#[tokio::test(start_paused = true)]
async fn a_store_that_hangs_makes_no_server_unready() {
    for stack in SHARDED {
        for (user, hanging) in BESIDE_HANGING {
            let stores = scripted();
            let server = started_after(stack, &stores);
            let sessions = Sessions::builder(server.clone())
                .cleanup_interval(None)
                .build();
            sign_in(&server, &subject(user)).await;
            assert!(sessions.health().await.is_ready);

            let _pause = stores[hanging].pause(&Verb::ALL);
            let tasks = Handle::current().metrics().num_alive_tasks();
            for _ in 0..3 {
                assert!(sessions.health().await.is_ready);
            }
            assert!(Handle::current().metrics().num_alive_tasks() <= tasks + 1);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_revoke_of_one_time_links_hardly_waits_for_the_list_of_keys() {
    let stores = scripted();
    let server = hidden(sharded(stores.clone().map(|store| Arc::new(store) as _)));
    sign_in(&server, &subject("alice")).await;

    let sharding = &server.facts().sharding;
    let store_of = |name: &str| usize::from(sharding.shard_of(&subject(name)).number() >> 15);
    let hanging = store_of("session:keys");
    let mut names = (0..).map(|number| format!("session:link:{number}"));
    let links = subject(&names.find(|name| store_of(name) != hanging).unwrap());

    let _pause = stores[hanging].pause(&Verb::ALL);
    let (outcome, wait) = timed(server.revoke(&links, None)).await;
    outcome.unwrap();
    assert!(wait < SECOND, "{wait:?}");
}

#[tokio::test(start_paused = true)]
async fn a_list_asks_only_the_users_own_store_if_no_server_hides_users() {
    let stacks: [Stack; 2] = [
        |stores| encrypted(sharded(stores)),
        |stores| sharded(stores.map(encrypted)),
    ];
    for stack in stacks {
        for (user, hanging) in BESIDE_HANGING {
            let [listing, revoking] = wait_beside_a_hanging_store(stack, user, hanging).await;
            assert_eq!(listing, Duration::ZERO);
            assert!(revoking <= SECOND, "{revoking:?}");
        }
    }
}

/// The list of keys forgets a server after two weeks, and its sessions may last longer.
#[tokio::test(start_paused = true)]
async fn a_revoke_finds_hidden_users_although_no_server_hides_them_any_more() {
    let stores = scripted();
    let alice = subject("alice");
    let id = sign_in_unkeyed(&stores, &alice).await;

    let plain = started_after(|stores| encrypted(sharded(stores)), &stores);
    assert_eq!(plain.revoke(&alice, None).await.unwrap(), [id]);
}

#[tokio::test(start_paused = true)]
async fn a_new_site_serves_the_users_of_the_shard_that_is_open() {
    let opening = [MemoryStore::new(), MemoryStore::new()].map(Late::new);
    let store = hidden(sharded(opening.each_ref().map(Late::store)));
    opening[0].open().await;
    sign_in(&store, &subject("alice")).await;
}

#[tokio::test(start_paused = true)]
async fn a_move_to_a_keyed_store_that_only_a_late_start_allows_goes_on_working() {
    let stores = [keyed(), MemoryStore::new()];
    let store = started_before(|stores| hidden(draining(stores)), &stores).await;

    let alice = subject("alice");
    let id = sign_in(&store, &alice).await;
    assert_eq!(store.revoke(&alice, None).await.unwrap(), [id]);
}

#[tokio::test(start_paused = true)]
async fn a_hidden_user_is_signed_out_of_the_store_that_can_be_reached_during_a_move() {
    for down in 0..2 {
        let stores = scripted();
        let servers = [[0, 1], [1, 0]].map(|order| {
            let stores = order.map(|index| stores[index].clone());
            started_after(|stores| hidden(draining(stores)), &stores)
        });
        let alice = subject("alice");
        for server in &servers {
            sign_in(server, &alice).await;
        }

        stores[down].fail_all(&Verb::ALL, Fault::Refused);
        servers[0].revoke(&alice, None).await.unwrap_err();

        let scan = stores[1 - down].abilities().scan.unwrap();
        let left: Vec<_> = scan.walk(Walk::InOrder).try_concat().await.unwrap();
        assert!(left.iter().all(|(_, record)| record.is_reserved()));
    }
}
