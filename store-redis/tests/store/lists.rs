//! Lists of sessions: those of one user, and estimates from a sample.

use std::assert_matches;
use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::{StreamExt as _, TryStreamExt as _};
use session_conformance::{Proxy, Traffic};
use session_core::LimitPolicy;
use session_core::store::bulk::Walk;
use session_core::store::{
    Remember, Scan as _, SessionId, SessionStore as _, SignInLimit, SignInOutcome,
};
use test_servers::RedisServer;
use test_support::sessions::{fresh_subject, new_record, user, visitor, write};

use crate::support::{connect, count, start, steady_cluster};

/// Copies a session a thousand times, and adds as many keys of another application.
const FILL: &str = "for copy = ARGV[1] * 1000, ARGV[1] * 1000 + 999 do
    redis.call('COPY', KEYS[1], KEYS[1]:sub(1, -9) .. string.format('%08x', copy))
    redis.call('SET', 'cache:' .. KEYS[1]:sub(-8) .. ':' .. copy, '')
end
return 'OK'";

#[tokio::test]
async fn an_estimate_and_a_screenful_of_users_need_few_of_the_keys() {
    let (server, store) = start().await;
    visitor(&store).await;
    user(&store, &fresh_subject()).await;
    assert_eq!(store.estimate(0..=u16::MAX).await.unwrap(), Some(2));
    for key in server.ask(&["KEYS", "session:*:s:*"]).lines() {
        for part in 0..20 {
            let part = part.to_string();
            assert_eq!(server.ask(&["EVAL", FILL, "1", key, &part]), "OK");
        }
    }

    let estimate = store.estimate(0..=u16::MAX).await.unwrap().unwrap();
    assert!(estimate.abs_diff(40_000) < 4_000, "{estimate}");
    let reads = count(&server, "commandstats", "cmdstat_getrange:calls=");
    assert!(reads < 1_000, "{reads}");
    let users = store.some(100, |it| it.subject().is_some()).await.unwrap();
    assert_eq!(users.len(), 100);
    assert!(users.iter().all(|(_, record)| record.subject().is_some()));
    let scans = || count(&server, "commandstats", "cmdstat_scan:calls=");
    assert!((1..30).contains(&scans()));
    assert!(store.count().await.unwrap() >= 40_000);
    assert!(scans() > 150);
}

#[tokio::test]
async fn walks_in_order_that_take_turns_each_list_the_keys_once() {
    let (server, store) = start().await;
    let mut ids = join_all((0..450).map(|_| visitor(&store))).await;
    ids.sort();
    let scans = || count(&server, "commandstats", "cmdstat_scan:calls=");

    // Their first pages list the keys. One walk is a page ahead of the other.
    let mut walks = [store.walk(Walk::InOrder), store.walk(Walk::InOrder)];
    let mut found = [Vec::new(), Vec::new()];
    let mut read_page = async |turn: usize| {
        let page = walks[turn].try_next().await.unwrap();
        found[turn].extend(page.into_iter().flatten().map(|(id, _)| id));
    };
    for turn in [0, 0, 1] {
        read_page(turn).await;
    }
    let before = scans();
    for turn in [0, 1].repeat(5) {
        read_page(turn).await;
    }

    assert_eq!(scans(), before);
    assert_eq!(found, [ids.clone(), ids]);
}

/// `sessions end --all` relies on this.
#[tokio::test]
async fn a_walk_finds_users_who_sign_in_again_after_their_index_was_read() {
    let (_server, store) = start().await;
    let subjects: Vec<_> = (0..200).map(|_| fresh_subject()).collect();
    let ids = join_all(subjects.iter().map(|subject| user(&store, subject))).await;

    // The first page has read all indices, but not all sessions.
    let mut walk = store.walk(Walk::WithSubject);
    let mut found = walk.try_next().await.unwrap().unwrap();
    for (subject, id) in subjects.iter().zip(ids) {
        user(&store, subject).await;
        store.delete(id, Remember::Secrets).await.unwrap();
    }
    found.extend(walk.try_concat().await.unwrap());

    let users: BTreeSet<_> = found.iter().map(|(_, record)| record.subject()).collect();
    assert_eq!(users.len(), subjects.len());
}

#[tokio::test]
async fn a_walk_reads_the_other_masters_before_it_fails() {
    let mut cluster = steady_cluster();
    let store = connect(&cluster.url()).await.unwrap();
    join_all((0..200).map(|_| visitor(&store))).await;
    let (first, others) = cluster.masters().split_first_mut().unwrap();
    let keys = |master: &RedisServer| master.ask(&["KEYS", "session:*:s:*"]).lines().count();
    let reachable: usize = others.iter().map(keys).sum();
    first.kill();

    let pages: Vec<_> = store.walk(Walk::Unordered).collect().await;
    assert!(pages.last().unwrap().is_err());
    assert_eq!(pages.iter().flatten().flatten().count(), reachable);
}

/// A sign-in under a limit is decided again if the user's sessions change meanwhile. Entries must
/// not count.
#[tokio::test(flavor = "multi_thread")]
async fn a_busy_session_does_not_make_its_users_sign_in_start_again() {
    let server = RedisServer::start(&[]);
    let proxy = Proxy::start(server.port()).await;
    let near = connect(&server.url()).await.unwrap();
    let far = connect(&format!("redis://127.0.0.1:{}", proxy.port()))
        .await
        .unwrap();
    let subject = fresh_subject();
    let busy = user(&near, &subject).await;
    let ticket = far.ticket(&subject).await.unwrap();
    proxy.set(Traffic::Delayed(Duration::from_millis(50)));

    let id = SessionId::generate(busy.shard());
    // Under so low a limit that evicts, the sessions are read first.
    let policy = LimitPolicy::EndOldest;
    let limit = SignInLimit {
        policy,
        ..at_most(5)
    };
    let record = new_record();
    let changing = async { while write(&near, busy, "n", "1").await.unwrap() {} };
    let lists = || count(&server, "commandstats", "cmdstat_zrange:calls=");
    let before = lists();
    tokio::select! {
        outcome = far.sign_in(&ticket, id, &record, Some(limit)) => drop(outcome.unwrap()),
        () = changing => panic!("the busy session has ended"),
    }
    // One list to decide on, and one to compare.
    assert_eq!(lists() - before, 2);
}

fn at_most(sessions: usize) -> SignInLimit {
    SignInLimit {
        max: NonZeroUsize::new(sessions).unwrap(),
        policy: LimitPolicy::Refuse,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn while_there_is_room_a_sign_in_is_one_script_and_the_limit_stays_exact() {
    let (server, store) = start().await;
    let subject = fresh_subject();
    let shard = store.facts().sharding.shard_of(&subject);
    let lists = || count(&server, "commandstats", "cmdstat_zrange:calls=");
    let before = lists();

    for number in 1..=11 {
        let ticket = store.ticket(&subject).await.unwrap();
        let id = SessionId::generate(shard);
        let limit = Some(at_most(10));
        let outcome = store.sign_in(&ticket, id, &new_record(), limit).await;

        if number <= 10 {
            assert_matches!(outcome, Ok(SignInOutcome::Admitted { .. }));
            assert_eq!(lists() - before, number);
        } else {
            assert_matches!(outcome, Ok(SignInOutcome::LimitReached));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_first_attempt_that_arrives_after_the_second_is_refused_although_there_is_room() {
    let (_server, store) = start().await;
    let subject = fresh_subject();
    let shard = store.facts().sharding.shard_of(&subject);
    let sign_in = async |ticket| {
        let id = SessionId::generate(shard);
        let limit = Some(at_most(10));
        store.sign_in(ticket, id, &new_record(), limit).await
    };

    let first = store.ticket(&subject).await.unwrap();
    let second = first.next_attempt();
    sign_in(&second).await.unwrap();
    assert_matches!(sign_in(&first).await, Ok(SignInOutcome::Revoked));
}
