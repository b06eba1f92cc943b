//! The restrictions of hosted services, imitated on real servers.

use std::time::Duration;

use futures_util::future::join_all;
use session_conformance::Proxy;
use session_core::store::{ErrorKind, Scan as _, SessionStore as _, StoreError};
use session_core::{Clock as _, Sessions, SystemClock};
use store_postgres::{PostgresStore, PostgresStoreBuilder};
use store_redis::{RedisStore, RedisStoreBuilder};
use test_servers::{Pooler, PostgresServer, RedisServer, eventually};
use test_support::log::Log;
use test_support::postgres::{Schema, USE_TABLES};
use test_support::relay::rewrite;
use test_support::user::User;
use tokio::time::sleep;

use crate::{GENEROUS, MIXED};

tests![
    redis_works_without_time_in_scripts_and_without_scripts_that_have_no_key,
    a_redis_that_cannot_work_is_refused_with_the_name_of_the_service,
    a_page_ends_behind_a_proxy_in_front_of_several_servers,
    upstash_gets_a_warning,
    active_active_gets_a_warning,
    subscriptions_get_a_warning_only_in_both_directions,
    pglogical_gets_a_warning_only_in_both_directions,
    a_catalog_that_is_hidden_or_locked_does_not_fail_the_start,
    yugabyte_is_refused_without_read_committed,
    behind_a_full_session_pooler_calls_share_the_open_connections,
    an_idle_application_lets_postgres_sleep,
];

/// A command that every Redis forbids in scripts.
const FORBIDDEN: &str = "'SAVE'";

/// The remedy wherever two sides accept writes.
const ONE_PRIMARY: &str = "a single writable primary";

fn redis(port: u16) -> RedisStoreBuilder {
    RedisStore::builder(&format!("redis://127.0.0.1:{port}")).timeout(GENEROUS)
}

async fn redis_works_without_time_in_scripts_and_without_scripts_that_have_no_key() {
    let server = RedisServer::start(&[]);
    let port = rewrite(server.port(), "'TIME'", FORBIDDEN).await;
    // The number of keys follows the last line of a script.
    let port = rewrite(port, "\n\r\n$1\r\n0\r\n", "\n\r\n$1\r\n?\r\n").await;
    let store = redis(port).connect().await.unwrap();
    let sessions = Sessions::new(store.clone());
    let user = User::sign_in(&sessions, "alice").await.unwrap();
    let session = user.session(&sessions);
    session.insert("cart", &1).await.unwrap();
    session.save().await.unwrap();
    let (stored, now) = (
        store.scan(None, 1).await.unwrap()[0].1.created_at(),
        SystemClock.now(),
    );
    assert!(stored.since(now).max(now.since(stored)) < GENEROUS);
    assert_eq!(store.estimate(0..=u16::MAX).await.unwrap(), None);
    assert_eq!(store.count().await.unwrap(), 1);
    session.sign_out().await.unwrap();
    assert!(!user.is_signed_in(&sessions).await.unwrap());
    assert!(
        !server
            .ask(&["INFO", "commandstats"])
            .contains("cmdstat_time")
    );
    assert_eq!(server.ask(&["KEYS", "*:clock"]), "");
}

async fn a_redis_that_cannot_work_is_refused_with_the_name_of_the_service() {
    let server = RedisServer::start(&[]);
    for (old, new, service) in [
        ("'PTTL', try", FORBIDDEN, "ElastiCache Serverless"),
        ("noeviction", "volatile", "ElastiCache Serverless"),
        ("\r\nredis_version:", "\nredis_version:.", "Azure"),
    ] {
        let port = rewrite(server.port(), old, new).await;
        let error = redis(port).connect().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Config, "{error:?}");
        assert!(format!("{error:?}").contains(service), "{error:?}");
    }
}

async fn a_page_ends_behind_a_proxy_in_front_of_several_servers() {
    let server = RedisServer::start(&[]);
    // One proxy sends a script to the server of its first key, and one refuses it.
    let first_key = (
        "for _, key in ipairs(KEYS) do\n    local header",
        "do local key = KEYS[1] local header",
    );
    let refusal = ("-- KEYS: the sessions. ARGV:", "assert(#KEYS == 1) --");
    for (old, new) in [first_key, refusal] {
        let port = rewrite(server.port(), old, new).await;
        let store = redis(port).connect().await.unwrap();
        let sessions = Sessions::new(store.clone());
        for _ in 0..2 {
            User::sign_in(&sessions, "alice").await.unwrap();
        }
        let ids = sessions.ids_of("alice").await.unwrap();
        assert_eq!(ids.len(), 2);

        let mut ended = Vec::new();
        store.delete_many(&ids, &mut ended).await.unwrap();
        assert_eq!(ended, ids);
    }
}

async fn upstash_gets_a_warning() {
    let server = RedisServer::start(&[]);
    redis(server.port()).connect().await.unwrap();
    assert!(!Log::text().contains("Upstash"));
    let port = rewrite(server.port(), "redis_git_dirty", "upstash_version").await;
    redis(port).connect().await.unwrap();
    assert!(Log::text().contains("Upstash"));
}

/// Awaits the start of a store, and counts the warnings with this remedy that it has logged.
async fn warnings<S>(remedy: &str, start: impl Future<Output = Result<S, StoreError>>) -> usize {
    let before = Log::text().matches(remedy).count();
    start.await.unwrap();
    Log::text().matches(remedy).count() - before
}

async fn active_active_gets_a_warning() {
    let server = RedisServer::start(&[]);
    let section = "# CRDT Context\r\ncrdt_config_version:1\r\n";
    assert_eq!(server.ask(&["SET", "section", section]), "OK");

    // The request for the section is replaced by an inline command.
    let request = "*2\r\n$4\r\nINFO\r\n$4\r\ncrdt";
    for (command, expected) in [("INFO crdt", 0), ("REFUSED", 0), ("GET section", 1)] {
        let port = rewrite(server.port(), request, command).await;
        let logged = warnings(ONE_PRIMARY, Box::pin(redis(port).connect())).await;
        assert_eq!(logged, expected, "{command}");
    }
}

/// Creates the tables, and returns a store whose role has only the documented privileges.
async fn unprivileged(schema: &Schema) -> PostgresStoreBuilder {
    schema.builder().migrate().await.unwrap();
    schema.builder_at(schema.login(USE_TABLES).await)
}

async fn subscriptions_get_a_warning_only_in_both_directions() {
    let server = PostgresServer::start(&["fsync=off", "wal_level=logical"]);
    let here = Schema::on(server.url());
    here.run("CREATE DATABASE there").await;
    let there = Schema::on(format!("{}?dbname=there", server.url()));

    // Both databases have the default tables, and publish them. Those of the two schemas are
    // published, too, but nobody subscribes to them.
    let mut stores = Vec::new();
    for side in [&here, &there] {
        side.builder().schema("public").migrate().await.unwrap();
        let store = unprivileged(side).await;
        side.run("GRANT SELECT ON ALL TABLES IN SCHEMA public TO {role}")
            .await;
        side.run("CREATE PUBLICATION sessions FOR TABLE session_records")
            .await;
        side.run("CREATE PUBLICATION unused FOR TABLES IN SCHEMA {}")
            .await;
        stores.extend([store.clone().schema("public"), store]);
    }
    let logged = async || {
        let mut counts = Vec::new();
        for store in &stores {
            counts.push(warnings(ONE_PRIMARY, store.clone().connect()).await);
        }
        counts
    };

    // Within one server, a subscription cannot create its own slot.
    let subscribe = async |subscriber: &Schema, publisher: &Schema| {
        let (slot, url) = (subscriber.name(), publisher.url());
        let create_slot =
            format!("SELECT pg_create_logical_replication_slot('{slot}', 'pgoutput')");
        publisher.run(&create_slot).await;

        let create = format!(
            "CREATE SUBSCRIPTION {slot} CONNECTION '{url}' PUBLICATION sessions
            WITH (create_slot = false, copy_data = false)"
        );
        subscriber.run(&create).await;
    };

    subscribe(&there, &here).await;
    assert_eq!(logged().await, [0, 0, 0, 0]);

    subscribe(&here, &there).await;
    assert_eq!(logged().await, [1, 0, 1, 0]);

    // One side no longer receives the sessions, and the other no longer sends them.
    here.run("ALTER SUBSCRIPTION {} DISABLE").await;
    there
        .run("ALTER PUBLICATION sessions DROP TABLE session_records")
        .await;
    assert_eq!(logged().await, [0, 0, 0, 0]);
}

/// Imitates the traces that pglogical 2.4 leaves in the catalog: all three, and any two.
async fn pglogical_gets_a_warning_only_in_both_directions() {
    let server = PostgresServer::start(&["fsync=off", "wal_level=logical"]);
    let schema = Schema::on(server.url());
    let store = unprivileged(&schema).await;
    let logged = async || warnings(ONE_PRIMARY, store.clone().connect()).await;

    let add_subscriber = "SELECT pg_create_logical_replication_slot('pgl_app_a_b', 'pgoutput')";
    let add_to_set = "CREATE TRIGGER queue_truncate_trigger_1 BEFORE UPDATE ON {}.session_records
        FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()";
    schema.run(add_subscriber).await;
    schema.run(add_to_set).await;
    assert_eq!(logged().await, 0, "it only sends");

    let subscribe = "SET application_name = 'pglogical apply 5:1'";
    let _worker = schema.begin(subscribe).await;
    assert_eq!(logged().await, 1);

    let drop_subscriber = "SELECT pg_drop_replication_slot('pgl_app_a_b')";
    schema.run(drop_subscriber).await;
    assert_eq!(logged().await, 0, "it only receives");

    let drop_trigger = "DROP TRIGGER queue_truncate_trigger_1 ON {}.session_records";
    schema.run(add_subscriber).await;
    schema.run(drop_trigger).await;
    assert_eq!(logged().await, 0, "it replicates other tables");
}

async fn a_catalog_that_is_hidden_or_locked_does_not_fail_the_start() {
    let server = PostgresServer::start(&["fsync=off"]);
    let schema = Schema::on(server.url());
    let store = unprivileged(&schema).await;

    let hide = "REVOKE SELECT ON pg_replication_slots FROM PUBLIC";
    schema.run(hide).await;
    assert_eq!(warnings(ONE_PRIMARY, store.clone().connect()).await, 0);

    let _lock = schema.begin("LOCK pg_subscription_rel").await;
    store.timeout(MIXED).connect().await.unwrap();
}

async fn yugabyte_is_refused_without_read_committed() {
    let server = PostgresServer::start(&["fsync=off"]);
    let schema = Schema::on(server.url());
    // PostgreSQL accepts an unknown setting only if its name has a dot.
    let port = rewrite(server.port(), "yb_effective", "yb.effective").await;
    let store = schema.builder_at(format!("postgres://postgres@127.0.0.1:{port}/postgres"));
    store.migrate().await.unwrap();

    let start_at = async |level: &str| {
        let setting = "yb.effective_transaction_isolation_level";
        let set = format!("ALTER DATABASE postgres SET {setting} = '{level}'");
        schema.run(&set).await;
        store.clone().connect().await
    };
    start_at("read committed").await.unwrap();

    let error = start_at("repeatable read").await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config, "{error:?}");
    let remedy = "yb_enable_read_committed_isolation";
    assert!(error.in_words().contains(remedy), "{error:?}");
}

async fn behind_a_full_session_pooler_calls_share_the_open_connections() {
    let server = PostgresServer::start(&["fsync=off"]);
    let pooler = Pooler::start(
        server.port(),
        &["pool_mode = session", "default_pool_size = 3"],
    );
    let builder = PostgresStore::builder(pooler.url()).timeout(GENEROUS);
    builder.migrate().await.unwrap();
    let sessions = Sessions::new(builder.clone().connect().await.unwrap());
    let sign_in = async |number| {
        User::sign_in(&sessions, &format!("user-{number}"))
            .await
            .unwrap()
    };
    join_all((0..16).map(sign_in)).await;

    let another = builder.timeout(crate::SHORT).connect().await.unwrap_err();
    assert!(format!("{another:?}").contains("pooler"), "{another:?}");
}

async fn an_idle_application_lets_postgres_sleep() {
    let server = PostgresServer::start(&["fsync=off"]);
    let proxy = Proxy::start(server.port()).await;
    let url = format!("postgres://postgres@127.0.0.1:{}/postgres", proxy.port());
    let builder = PostgresStore::builder(url).without_feed().timeout(GENEROUS);
    builder.migrate().await.unwrap();
    let sessions = Sessions::builder(builder.connect().await.unwrap())
        .cleanup_interval(Some(Duration::from_hours(6)))
        .build();
    let user = User::sign_in(&sessions, "alice").await.unwrap();
    eventually("it is silent for longer than a feed", async || {
        let before = proxy.passed();
        sleep(Duration::from_secs(3)).await;
        proxy.passed() == before
    })
    .await;
    // The database is suspended.
    proxy.cut();
    assert!(user.is_signed_in(&sessions).await.unwrap());
}
