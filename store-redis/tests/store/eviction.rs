//! A server that evicts keys may sign a user out, but must not keep one in.

use std::assert_matches;

use futures_util::future::join_all;
use session_core::store::feed::FeedItem;
use session_core::store::{
    ApplyOutcome, Record, Scan as _, SessionId, SessionStore as _, Subject, Watch as _,
};
use store_redis::RedisStore;
use test_servers::RedisServer;
use test_support::sessions::{
    applied, create, entry, fresh_subject, letters, live, new_record, set, touch, user, visitor,
    write,
};
use test_support::time::in_time;

use crate::support::{builder, count, index, key, start};

const POLICIES: [&str; 4] = ["volatile-lru", "volatile-lfu", "allkeys-lru", "allkeys-lfu"];

/// Makes all keys look as if they had not been used for a while, by the server's own measure.
const AGE: &str = "for _, key in ipairs(redis.call('KEYS', '*:[su]:*')) do
    local left, value = redis.call('PTTL', key), redis.call('DUMP', key)
    local is_user = key:find(':u:') or redis.call('STRLEN', key) < 1000
    local age = ARGV[1] == 'IDLETIME' and (is_user and 3600 or 600) or (is_user and 0 or 2)
    redis.call('RESTORE', key, left, value, 'REPLACE', ARGV[1], age)
end
return 'OK'";

struct User {
    subject: Subject,
    /// The sessions of two devices, in the order of their ids.
    devices: [(SessionId, Record); 2],
}

/// A server with twenty users who signed in long ago, and many visitors who came since.
struct Site {
    server: RedisServer,
    store: RedisStore,
    users: Vec<User>,
}

impl Site {
    async fn start(policy: &str) -> Self {
        let (server, store) = evicting(policy).await;
        let mut users = Vec::new();
        for _ in 0..20 {
            let subject = fresh_subject();
            let mut ids = [user(&store, &subject).await, user(&store, &subject).await];
            ids.sort();
            let devices = [
                (ids[0], live(&store, ids[0]).await.unwrap()),
                (ids[1], live(&store, ids[1]).await.unwrap()),
            ];
            users.push(User { subject, devices });
        }
        visitors(&store, 400).await;

        let measure = if policy.ends_with("lru") {
            "IDLETIME"
        } else {
            "FREQ"
        };
        assert_eq!(server.ask(&["EVAL", AGE, "0", measure]), "OK");
        Self {
            server,
            store,
            users,
        }
    }

    /// Lets further visitors take the place of the coldest keys. No user's session is among them.
    async fn evict(&self) {
        self.set_max_memory(count(&self.server, "memory", "used_memory:"));
        visitors(&self.store, 200).await;
        self.set_max_memory(0);

        assert!(count(&self.server, "stats", "evicted_keys:") > 100);
        for (id, _) in self.users.iter().flat_map(|user| &user.devices) {
            assert_eq!(self.server.ask(&["EXISTS", &key(*id)]), "1");
        }
    }

    fn set_max_memory(&self, bytes: u64) {
        let words = ["CONFIG", "SET", "maxmemory", &bytes.to_string()];
        assert_eq!(self.server.ask(&words), "OK");
    }
}

/// A server that evicts its coldest keys as exactly as it can, and a store on it.
async fn evicting(policy: &str) -> (RedisServer, RedisStore) {
    let server = RedisServer::start(&[
        "--maxmemory-policy",
        policy,
        "--maxmemory-samples",
        "64",
        "--lfu-decay-time",
        "0",
    ]);
    let store = builder(&server).allow_eviction(policy).connect().await;
    (server, store.unwrap())
}

/// Creates visitors one by one, so that the server's buffers stay small.
async fn visitors(store: &RedisStore, number: usize) {
    let record = new_record().with_entries([entry("cart", &letters(4000))]);
    for _ in 0..number {
        create(store, &record).await;
    }
}

#[tokio::test]
async fn use_keeps_the_index_from_being_evicted() {
    for policy in POLICIES {
        let site = Site::start(policy).await;
        let store = &site.store;

        // Behind a cache, the store sees only the changes of a session.
        let (direct, cached) = site.users.split_at(10);
        for _ in 0..10 {
            let direct = direct.iter().flat_map(|user| &user.devices);
            join_all(direct.map(|(id, _)| live(store, *id))).await;
            for (id, seen) in cached.iter().flat_map(|user| &user.devices) {
                applied(store.apply(*id, &touch(), Some(seen)).await);
            }
        }
        site.evict().await;

        for User { subject, devices } in &site.users {
            let mut ended = store.revoke(subject, None).await.unwrap();
            ended.sort();
            assert_eq!(ended, [devices[0].0, devices[1].0], "{policy}");
        }
    }
}

#[tokio::test]
async fn sessions_end_with_their_evicted_index() {
    for policy in POLICIES {
        let site = Site::start(policy).await;
        let store = &site.store;

        // Servers of earlier releases read a session without its index.
        let devices = site.users.iter().flat_map(|user| &user.devices);
        let keys: Vec<_> = devices.map(|(id, _)| key(*id)).collect();
        let mut words = vec!["MGET"];
        words.extend(keys.iter().map(String::as_str));
        for _ in 0..10 {
            let _ = site.server.ask(&words);
        }
        site.evict().await;
        assert_eq!(site.server.ask(&["KEYS", "*:u:*"]), "", "{policy}");

        for (number, User { subject, devices }) in site.users.iter().enumerate() {
            let [(reader, _), (writer, seen)] = devices;
            store.revoke(subject, None).await.unwrap();
            // The next sign-in creates the index again, without the older sessions.
            if number % 2 == 0 {
                let next = user(store, subject).await;
                assert!(live(store, next).await.is_some());
            }

            assert!(live(store, *reader).await.is_none(), "{policy}");
            let written = store.apply(*writer, &set("a", "1"), Some(seen)).await;
            assert_matches!(written, Ok(ApplyOutcome::Absent));
        }
    }
}

/// A new session of a subject whose index is then lost.
async fn without_index(server: &RedisServer, store: &RedisStore, subject: &str) -> SessionId {
    let subject = Subject::new(subject).unwrap();
    let id = user(store, &subject).await;
    assert_eq!(server.ask(&["DEL", &index(id, &subject)]), "1");
    id
}

#[tokio::test]
async fn a_session_without_its_index_has_ended_for_changes_scans_caches_and_other_servers() {
    let (server, store) = evicting("volatile-lru").await;
    let mut feed = store.watch();
    let changed = without_index(&server, &store, "alice").await;
    let scanned = without_index(&server, &store, "bob").await;

    assert!(!write(&store, changed, "a", "1").await.unwrap());
    assert!(store.scan(None, 10).await.unwrap().is_empty());
    for id in [changed, scanned] {
        assert_eq!(in_time(feed.next()).await, Some(FeedItem::Ended(id)));
        // A tombstone has nine bytes.
        assert_eq!(server.ask(&["STRLEN", &key(id)]), "9");
    }
}

#[tokio::test]
async fn a_link_ends_with_its_index_but_a_used_token_stays_used() {
    let (server, store) = evicting("volatile-lru").await;
    let link = without_index(&server, &store, "session:link:reset").await;
    let note = without_index(&server, &store, "session:used:token").await;

    assert!(live(&store, link).await.is_none());
    assert!(live(&store, note).await.is_some());
}

#[tokio::test]
async fn a_callers_copy_with_another_subject_ends_no_session() {
    let (_server, store) = evicting("volatile-lru").await;
    let id = user(&store, &fresh_subject()).await;
    let other = user(&store, &fresh_subject()).await;
    let copy = live(&store, other).await;

    applied(store.apply(id, &set("a", "1"), copy.as_ref()).await);
    assert!(live(&store, id).await.is_some());
}

#[tokio::test]
async fn users_are_loaded_while_a_server_that_evicts_holds_writes_back() {
    let (server, store) = evicting("volatile-lru").await;
    let id = user(&store, &fresh_subject()).await;

    assert_eq!(server.ask(&["CLIENT", "PAUSE", "600000", "WRITE"]), "OK");
    assert!(live(&store, id).await.is_some());
}

#[tokio::test]
async fn indices_are_not_read_until_a_server_is_set_to_evict() {
    let (server, store) = start().await;
    let id = without_index(&server, &store, "alice").await;
    let anonymous = visitor(&store).await;
    assert_eq!(server.ask(&["CONFIG", "RESETSTAT"]), "OK");
    let index_reads = || count(&server, "commandstats", "cmdstat_zrange:calls=");

    let seen = live(&store, id).await;
    applied(store.apply(id, &set("a", "1"), seen.as_ref()).await);
    assert_eq!(index_reads(), 0);

    // What was evicted meanwhile is still lost once the policy is corrected.
    for policy in ["volatile-lru", "noeviction"] {
        let words = ["CONFIG", "SET", "maxmemory-policy", policy];
        assert_eq!(server.ask(&words), "OK");
        store.abilities().status.unwrap().status().await.unwrap();
    }
    assert!(live(&store, anonymous).await.is_some());
    assert_eq!(index_reads(), 0);
    assert!(live(&store, id).await.is_none());
}
