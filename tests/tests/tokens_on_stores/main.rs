//! Tokens on two servers: each store is opened twice, with connections of its own. The cases are 1
//! to 5 of the table in `docs/reference/tokens-reference.md`. Then tokens and links in a full
//! store.

#![cfg(test)]

mod extremes;
mod suspend;

use std::time::Duration;

use session_conformance::{Outcome, Suite};
use session_core::adapter::{HandlerOutcome, Presented, Repeats};
use session_core::store::record::SessionSecret;
use session_core::store::{ErrorKind, NewRecord, SessionId, SessionStore, Shard};
use session_core::{ManualClock, SessionHandle, Sessions, SignIn, Subject, Timeouts};
use session_token::{Secret, TokenError, TokenResponse, Tokens};
use store_cluster::{ClusterStoreBuilder, WriteAck};
use store_layers::{Encrypted, EncryptionKey};
use store_memory::MemoryStore;
use store_redis::RedisStore;
use test_servers::RedisServer;
use test_support::authority::Authority;
use test_support::postgres::Schema;
use test_support::{cluster, redis};

const SECRET: &str = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";

/// Two servers of one application, by a clock of the test's own.
struct Site {
    servers: [Tokens; 2],
    forgiving: [Tokens; 2],
    clock: ManualClock,
}

impl Site {
    fn new<S: SessionStore>(stores: [S; 2], clock: ManualClock) -> Self {
        let sessions = stores.map(Sessions::new);
        let builder = |sessions: &Sessions| {
            let secret = Secret::parse(SECRET).unwrap();
            Tokens::builder(sessions.clone(), "https://api.example.com", secret)
        };
        let forgiving = sessions.each_ref().map(builder);
        Self {
            servers: sessions
                .each_ref()
                .map(builder)
                .map(|it| it.window(Duration::from_secs(30)).build().unwrap()),
            forgiving: forgiving.map(|it| it.build().unwrap()),
            clock,
        }
    }

    fn pass(&self, seconds: u64) {
        self.clock.advance(Duration::from_secs(seconds));
    }

    async fn sign_in(&self) -> TokenResponse {
        let sessions = self.servers[0].sessions();
        let session = sessions.open(Presented::nothing());
        let alice = Subject::new("alice").unwrap();
        let ticket = sessions.begin_sign_in(&alice).await.unwrap();
        session.sign_in(SignIn::new(ticket)).await.unwrap();
        self.servers[0].issue(&session).await.unwrap()
    }

    fn request(&self, held: &TokenResponse) -> SessionHandle {
        let tokens = &self.servers[0];
        let (_, presented) = tokens.read(&held.access_token).unwrap();
        tokens.sessions().open(presented)
    }

    async fn is_taken(&self, server: usize, access_token: &str) -> bool {
        let tokens = &self.servers[server];
        let (_, presented) = tokens.read(access_token).unwrap();
        let session = tokens.sessions().open(presented);
        session.subject().await.unwrap().is_some()
    }
}

fn refresh_of(response: &TokenResponse) -> &str {
    response.refresh_token.as_deref().unwrap()
}

async fn trade(tokens: &Tokens, held: &TokenResponse) -> Option<TokenResponse> {
    match tokens.refresh(refresh_of(held)).await {
        Ok(next) => Some(next),
        Err(TokenError::InvalidGrant) => None,
        Err(error) => panic!("{error:?}"),
    }
}

/// SECURITY 73; case 1: fifty refreshes of one token, on both servers, while others write to the
/// session.
async fn fifty_refreshes_give_one_successor(site: &Site) {
    let first = site.sign_in().await;
    let writes = (0..10).map(|number| {
        let tokens = site.servers[number % 2].clone();
        let (_, presented) = tokens.read(&first.access_token).unwrap();
        tokio::spawn(async move {
            let session = tokens.sessions().open(presented);
            session
                .insert(&format!("entry {number}"), &number)
                .await
                .unwrap();
            session.commit(HandlerOutcome::Answered).await;
        })
    });
    let writes: Vec<_> = writes.collect();
    let trades = (0..50).map(|number| {
        let (tokens, held) = (site.servers[number % 2].clone(), first.clone());
        tokio::spawn(async move { trade(&tokens, &held).await.expect("nobody is signed out") })
    });
    let trades: Vec<_> = trades.collect();
    let mut successors = std::collections::BTreeSet::new();
    for trade in trades {
        successors.insert(trade.await.unwrap().refresh_token);
    }
    for write in writes {
        write.await.unwrap();
    }
    assert_eq!(successors.len(), 1);
}

/// Cases 2 to 5.
async fn lost_answers_and_thieves(site: &Site) {
    let [here, there] = &site.servers;
    // 2 and 4: the answer is lost, or the process has died after the change; the client asks the
    // other server.
    let first = site.sign_in().await;
    let lost = trade(here, &first).await.unwrap();
    site.pass(29);
    let again = trade(there, &first).await.unwrap();
    assert_eq!(again.refresh_token, lost.refresh_token);

    // 3: the same, later.
    site.pass(1);
    assert!(trade(there, &first).await.is_none());
    for server in [0, 1] {
        assert!(
            !site.is_taken(server, &again.access_token).await,
            "{server}"
        );
    }

    // 3, with lost answers forgiven: the successor that was lost is void.
    let [here, there] = &site.forgiving;
    let first = site.sign_in().await;
    let lost = trade(here, &first).await.unwrap();
    site.pass(600);
    let next = trade(there, &first).await.unwrap();
    assert_ne!(next.refresh_token, lost.refresh_token);
    assert!(trade(here, &next).await.is_some());
    assert!(trade(there, &lost).await.is_none());

    // 5: thief and owner take turns, on different servers.
    for tokens in [&site.servers, &site.forgiving] {
        let owner = site.sign_in().await;
        let mut held = [owner.clone(), owner];
        let mut turns = 0;
        loop {
            site.pass(60);
            let turn = turns % 2;
            turns += 1;
            match trade(&tokens[turn], &held[turn]).await {
                Some(next) => held[turn] = next,
                None => break,
            }
        }
        assert!(turns <= 4, "{turns}");
        for server in [0, 1] {
            assert!(!site.is_taken(server, &held[0].access_token).await);
        }
    }
}

/// The store has applied an exchange, but the phone got an error, and retries after a long outage.
async fn a_refresh_without_a_response_starts_no_window(site: &Site) {
    let first = site.sign_in().await;
    let repeats = Repeats {
        window: Duration::from_secs(30),
        forgive: false,
    };
    let failed = site.request(&first);
    failed.exchange_number(0, repeats).await.unwrap();

    site.pass(600);
    assert!(trade(&site.servers[1], &first).await.is_some());
    site.pass(30);
    assert!(trade(&site.servers[0], &first).await.is_none());
}

/// SECURITY 130
async fn the_owner_ends(site: &Site, copy: &TokenResponse) {
    let tokens = &site.servers[0];
    let owner = trade(tokens, copy).await.unwrap();
    let owner = tokens
        .sign_out_others(&site.request(&owner), refresh_of(&owner))
        .await
        .unwrap();

    assert!(!site.is_taken(1, &copy.access_token).await);
    assert!(site.is_taken(1, &owner.access_token).await);
}

async fn a_full_session_gets_new_tokens(site: &Site) {
    let copy = site.sign_in().await;
    let thief = site.request(&copy);
    let used = thief.record().await.unwrap().unwrap().entries().count();
    for name in used..thief.sessions().store().facts().bounds.entries {
        thief.insert(&name.to_string(), &0).await.unwrap();
    }
    thief.save().await.unwrap();

    the_owner_ends(site, &copy).await;
}

async fn hold(site: Site) {
    fifty_refreshes_give_one_successor(&site).await;
    lost_answers_and_thieves(&site).await;
    a_refresh_without_a_response_starts_no_window(&site).await;
    a_full_session_gets_new_tokens(&site).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn in_memory() {
    let clock = ManualClock::default();
    let store = MemoryStore::builder().clock(clock.clone()).build();
    hold(Site::new([store.clone(), store], clock)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn on_redis() {
    let clock = ManualClock::default();
    let builder = RedisStore::builder(test_servers::redis().url()).clock(clock.clone());
    hold(Site::new(redis::two(builder).await, clock)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn on_postgres() {
    let clock = ManualClock::default();
    let schema = Schema::new();
    hold(Site::new(schema.two(clock.clone()).await, clock)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn in_a_cluster() {
    let clock = ManualClock::default();
    let choose = |builder: ClusterStoreBuilder| {
        let builder = builder.clock(clock.clone());
        builder.acknowledge(WriteAck::AllAlive)
    };
    let nodes = cluster::nodes(&Authority::new(), choose).await;
    hold(Site::new(nodes, clock)).await;
}

#[tokio::test]
async fn a_full_encrypted_session_gets_new_tokens() {
    let clock = ManualClock::default();
    let memory = MemoryStore::builder().clock(clock.clone()).build();
    let store = Encrypted::builder(memory, EncryptionKey::parse(SECRET).unwrap()).build();
    a_full_session_gets_new_tokens(&Site::new([store.clone(), store], clock)).await;
}

#[tokio::test]
async fn a_full_redis_replaces_tokens() {
    let server = RedisServer::start(&[]);
    let stores = redis::two(RedisStore::builder(&server.url())).await;
    let site = Site::new(stores, ManualClock::default());
    let copy = site.sign_in().await;

    assert_eq!(server.ask(&["CONFIG", "SET", "maxmemory", "1"]), "OK");
    the_owner_ends(&site, &copy).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_cluster_replaces_tokens() {
    let choose =
        |builder: ClusterStoreBuilder| builder.max_bytes(1 << 16).acknowledge(WriteAck::AllAlive);
    let nodes = cluster::nodes(&Authority::new(), choose).await;
    let site = Site::new(nodes, ManualClock::default());
    let copy = site.sign_in().await;

    let mut len = 0;
    for bit in (0..16).rev() {
        let thief = site.request(&copy);
        thief
            .insert("ballast", &"x".repeat(len + (1 << bit)))
            .await
            .unwrap();
        if thief.save().await.is_ok() {
            len += 1 << bit;
        }
    }
    the_owner_ends(&site, &copy).await;
}

/// Returns how many visitors, then one-time links, then users a store takes, of `tries` each.
async fn admitted(store: &impl SessionStore, tries: usize) -> [usize; 3] {
    let mut counts = [0; 3];
    for (kind, prefix) in [None, Some("session:link:"), Some("user ")]
        .iter()
        .enumerate()
    {
        for number in 0..tries {
            let record = NewRecord::new(SessionSecret::generate().hash(), Timeouts::default());
            let inserted = if let Some(prefix) = prefix {
                let subject = Subject::new(format!("{prefix}{number}")).unwrap();
                let id = SessionId::generate(store.facts().sharding.shard_of(&subject));
                let ticket = store.ticket(&subject).await.unwrap();
                store.sign_in(&ticket, id, &record, None).await.map(drop)
            } else {
                store
                    .create(SessionId::generate(Shard::random()), &record)
                    .await
                    .map(drop)
            };

            match inserted {
                Ok(()) => counts[kind] += 1,
                Err(error) => assert_eq!(error.kind(), ErrorKind::Full),
            }
        }
    }
    counts
}

/// SECURITY 131
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn visitors_leave_room_for_links_and_links_for_sign_ins() {
    let memory = MemoryStore::builder().max_sessions(20).build();
    let [node] = cluster::nodes(&Authority::new(), |builder| builder.max_sessions(20)).await;
    let counts = [admitted(&memory, 20).await, admitted(&node, 20).await];
    assert_eq!(counts, [[16, 2, 2]; 2]);
}

/// SECURITY 131
#[test]
fn visitors_who_grow_leave_room_in_stores_that_limit_their_bytes() {
    const BYTES: usize = 1 << 20;
    let memory = || async { MemoryStore::builder().max_bytes(BYTES).build() };
    let node = || async {
        let [node] = cluster::nodes(&Authority::new(), |builder| builder.max_bytes(BYTES)).await;
        node
    };

    let case = "bounded_keeps_room_for_links_and_sign_ins_when_visitors_grow";
    for suite in [
        Suite::new(memory).bounded(move |_| memory()),
        Suite::new(node).bounded(move |_| node()),
    ] {
        assert_eq!(suite.run_case(case), Outcome::Passed);
    }
}

/// SECURITY 131
#[tokio::test]
async fn redis_refuses_visitors_first_and_links_next() {
    let server = RedisServer::start(&[]);
    let _ = server.ask(&["SETRANGE", "ballast", "64000000", "x"]);
    let info = server.ask(&["INFO", "memory"]);
    let used = info
        .lines()
        .find_map(|line| line.strip_prefix("used_memory:"));
    let used: u64 = used.unwrap().trim().parse().unwrap();

    for (percent, expected) in [(85, [0, 1, 1]), (95, [0, 0, 1])] {
        let max = (used * 100 / percent).to_string();
        assert_eq!(server.ask(&["CONFIG", "SET", "maxmemory", &max]), "OK");
        let [store, _] = redis::two(RedisStore::builder(&server.url())).await;
        assert_eq!(admitted(&store, 1).await, expected);
    }
}
