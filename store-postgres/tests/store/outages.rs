//! A store on Postgres when connections hang.

use futures_util::future::join_all;
use session_conformance::Proxy;
use session_core::store::{SessionStore, Subject};
use sqlx::Executor as _;
use sqlx::postgres::PgConnectOptions;
use store_postgres::{PostgresStore, sqlx};
use test_servers::PostgresServer;
use test_support::postgres::Schema;
use test_support::sessions::{end_oldest, fresh_subject, live, new_record, sign_in, user};
use test_support::time::{after_outage, fast_forward, in_time, times_out};

/// The connections that changes may take, of ten.
const WRITERS: usize = 8;

/// A store behind a proxy, with several idle connections.
async fn open_with_idle_connections(schema: &Schema) -> (PostgresStore, Proxy) {
    schema.builder().migrate().await.unwrap();
    let server: PgConnectOptions = schema.url().parse().unwrap();
    let proxy = Proxy::start(server.get_port()).await;
    let server = server.host("127.0.0.1").port(proxy.port());
    let builder = schema.builder_at(server).without_feed();
    let store = builder.connect().await.unwrap();
    let subject = Subject::new("alice").unwrap();
    for ended in join_all((0..WRITERS).map(|_| store.revoke(&subject, None))).await {
        ended.unwrap();
    }
    (store, proxy)
}

/// The server has answered, so nothing there holds the connections' slots.
#[tokio::test]
async fn connections_that_hang_in_the_middle_of_calls_are_replaced() {
    let schema = Schema::new();
    let (store, proxy) = open_with_idle_connections(&schema).await;
    let alice = Subject::new("alice").unwrap();
    let lock = "LOCK TABLE {}.session_fences IN ACCESS EXCLUSIVE MODE";
    let mut holder = schema.begin(lock).await;
    let mut calls = join_all((0..WRITERS).map(|_| store.revoke(&alice, None)));
    tokio::select! {
        ended = &mut calls => panic!("{ended:?}"),
        () = schema.until_waiting(WRITERS) => proxy.forget(),
    }
    holder.execute("ROLLBACK").await.unwrap();
    assert!(times_out(calls).await.iter().all(Result::is_err));
    // The store has to find out first that the server is done with them.
    let again = after_outage(async || fast_forward(store.revoke(&alice, None)).await);
    again.await.unwrap();
}

#[tokio::test]
async fn reads_are_served_while_the_commits_of_sign_ins_hang() {
    let server = PostgresServer::start(&["fsync=off"]);
    let schema = Schema::on(server.url());
    let store = schema.store().await;
    let alice = fresh_subject();
    let id = user(&store, &alice).await;
    let wait_for_standby = async |name: &str| {
        let set = format!("ALTER SYSTEM SET synchronous_standby_names = '{name}'");
        // Commits wait only once the checkpointer has read the setting, too.
        for statement in [&set, "SELECT pg_reload_conf()", "CHECKPOINT"] {
            schema.run(statement).await;
        }
    };
    wait_for_standby("gone").await;

    let record = new_record();
    let mut users: Vec<_> = (0..600).map(|_| fresh_subject()).collect();
    users.push(alice.clone());
    let limits = [None, end_oldest(3), end_oldest(100)].into_iter().cycle();
    let sign_ins = users.iter().zip(limits);
    let sign_ins = sign_ins.map(|(name, limit)| sign_in(&store, name, &record, limit));

    let reads = in_time(async {
        let hanging = "SELECT count(*) >= 3 FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
        schema.until(hanging).await;
        for _ in 0..20 {
            assert!(live(&store, id).await.is_some());
            assert_eq!(store.sessions_of(&alice).await.unwrap().len(), 1);
            store.ticket(&alice).await.unwrap();
        }
        wait_for_standby("").await;
    });
    tokio::join!(join_all(sign_ins), reads);
}
