//! The tables on Postgres: how they are made, who may use them, and what a person sees in them.

use std::assert_matches;
use std::time::Duration;

use session_core::adapter::SessionToken;
use session_core::store::record::{EntryName, SessionSecret};
use session_core::store::{
    ErrorKind, Freshness, LoadOutcome, NewRecord, PurgeExpired, Remember, Scan, SessionStore,
    Sharding, Subject,
};
use session_core::{JsonText, Timeouts, TokenFormat};
use sqlx::Row as _;
use sqlx::postgres::PgPoolOptions;
use store_postgres::{PostgresStore, PostgresStoreBuilder, sqlx};
use test_support::postgres::{Schema, USE_TABLES};
use test_support::sessions::{
    create, entry, fresh_secret, fresh_subject, live, load_error, new_record, sign_in, touch, user,
    visitor,
};
use tokio::net::TcpSocket;

fn alice() -> Subject {
    Subject::new("alice").unwrap()
}

/// Runs each kind of operation.
pub(crate) async fn exercise(store: &PostgresStore) {
    let (visitor, subject) = (visitor(store).await, alice());
    store.apply(visitor, &touch(), None).await.unwrap();
    let user = user(store, &subject).await;
    assert!(live(store, user).await.is_some());
    assert_eq!(store.sessions_of(&subject).await.unwrap().len(), 1);
    assert_eq!(store.revoke(&subject, None).await.unwrap(), [user]);
    assert!(store.delete(visitor, Remember::Id).await.unwrap());
    store.purge_expired(10).await.unwrap();
}

#[tokio::test]
async fn ten_processes_may_migrate_at_once() {
    let schema = Schema::new();
    let migrations: Vec<_> = (0..10)
        .map(|_| {
            let builder = schema.builder();
            tokio::spawn(async move { builder.migrate().await })
        })
        .collect();
    for migration in migrations {
        migration.await.unwrap().unwrap();
    }
    schema.builder().migrate().await.unwrap();
    assert_eq!(
        schema
            .value::<i64>("SELECT version FROM {}.session_meta")
            .await,
        1
    );
    exercise(&schema.store().await).await;
}

#[tokio::test]
async fn an_existing_schema_needs_no_privilege_to_create_one() {
    let schema = Schema::new();
    schema.run("CREATE SCHEMA {}").await;
    let grants = "GRANT USAGE, CREATE ON SCHEMA {} TO {role}";
    let options = schema.login(grants).await;
    let may_create = schema
        .value::<bool>("SELECT has_database_privilege('{role}', current_database(), 'CREATE')")
        .await;
    assert!(!may_create);
    let builder = schema.builder_at(options);
    builder.migrate().await.unwrap();
    exercise(&builder.connect().await.unwrap()).await;
}

#[tokio::test]
async fn a_role_that_may_not_create_the_schema_is_refused() {
    let schema = Schema::new();
    let builder = schema.builder_at(schema.login("").await);
    let error = builder.migrate().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config);
}

#[tokio::test]
async fn a_role_needs_only_the_documented_privileges() {
    let schema = Schema::new();
    schema.builder().migrate().await.unwrap();
    let builder = schema.builder_at(schema.login(USE_TABLES).await);
    // What already exists needs no privilege to create it.
    builder.migrate().await.unwrap();
    exercise(&builder.connect().await.unwrap()).await;
}

#[tokio::test]
async fn a_role_that_may_not_call_the_functions_is_refused() {
    let schema = Schema::new();
    schema.builder().migrate().await.unwrap();
    schema
        .run("REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA {} FROM PUBLIC")
        .await;
    let builder = schema.builder_at(schema.login(USE_TABLES).await);
    let error = builder.clone().connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config);
    schema
        .run("GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA {} TO {role}")
        .await;
    exercise(&builder.connect().await.unwrap()).await;
}

#[tokio::test]
async fn the_options_are_taken_from_an_applications_pool() {
    let schema = Schema::new();
    let pool = PgPoolOptions::new()
        .max_connections(1)
        .connect(schema.url())
        .await
        .unwrap();
    let builder = schema.builder_at(&pool);
    builder.migrate().await.unwrap();
    let store = builder.connect().await.unwrap();
    // The pool's only connection stays the application's.
    let _taken = pool.acquire().await.unwrap();
    exercise(&store).await;
}

#[tokio::test]
async fn a_set_up_that_cannot_work_is_refused() {
    let schema = Schema::new();
    let refused = async |builder: PostgresStoreBuilder, why: &str| {
        let error = builder.connect().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Config, "{why}");
    };
    refused(schema.builder(), "no tables").await;
    schema.builder().migrate().await.unwrap();
    refused(
        schema.builder().sharding(Sharding::keyed(&[7; 32])),
        "different sharding key",
    )
    .await;
    let other = schema.builder().sharding(Sharding::keyed(&[7; 32]));
    assert_eq!(other.migrate().await.unwrap_err().kind(), ErrorKind::Config);
    refused(schema.builder().schema("a\"; DROP TABLE x"), "a bad name").await;
    refused(schema.builder().table_prefix("Bad"), "a bad prefix").await;
    refused(PostgresStore::builder("no url"), "a bad URL").await;
    refused(
        schema.builder().through_transaction_pooler(),
        "nowhere to listen",
    )
    .await;
    schema.run("UPDATE {}.session_meta SET version = 2").await;
    refused(schema.builder(), "tables of another version").await;
}

#[tokio::test]
async fn only_the_sessions_are_unlogged_and_only_if_asked_for() {
    for (is_unlogged, expected) in [(false, "p"), (true, "u")] {
        let schema = Schema::new();
        let builder = schema.builder();
        let builder = if is_unlogged {
            builder.unlogged()
        } else {
            builder
        };
        builder.migrate().await.unwrap();
        for (table, expected) in [("records", expected), ("fences", "p")] {
            let kind = format!(
                "SELECT relpersistence::text FROM pg_class
                WHERE oid = '{{}}.session_{table}'::regclass"
            );
            assert_eq!(schema.value::<String>(&kind).await, expected, "{table}");
        }
        exercise(&builder.connect().await.unwrap()).await;
    }
}

#[tokio::test]
async fn no_password_is_shown() {
    let closed = TcpSocket::new_v4().unwrap();
    closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let url = format!(
        "postgres://alice:hunter2@{}/none",
        closed.local_addr().unwrap()
    );
    let builder = PostgresStore::builder(url).timeout(Duration::from_secs(1));
    assert!(!format!("{builder:?}").contains("hunter2"));
    let failure = builder.connect().await.unwrap_err();
    assert_eq!(failure.kind(), ErrorKind::Unavailable);
    let mut error: Option<&dyn std::error::Error> = Some(&failure);
    while let Some(reason) = error {
        assert!(!format!("{reason} {reason:?}").contains("hunter2"));
        error = reason.source();
    }
    let broken = PostgresStore::builder("postgres://alice:hunter2@[");
    assert!(!format!("{broken:?}").contains("hunter2"));
    let failure = broken.connect().await.unwrap_err();
    assert!(!format!("{failure:?}").contains("hunter2"));
}

#[tokio::test]
async fn stores_of_other_prefixes_in_one_schema_keep_apart() {
    let schema = Schema::new();
    let store = schema.store().await;
    let other = schema.builder().table_prefix("other_");
    other.migrate().await.unwrap();
    let other = other.connect().await.unwrap();
    let id = user(&store, &alice()).await;
    assert_matches!(
        other.load(id, Freshness::Source).await.unwrap(),
        LoadOutcome::Absent
    );
    assert!(other.revoke(&alice(), None).await.unwrap().is_empty());
    assert_eq!(store.sessions_of(&alice()).await.unwrap().len(), 1);
}

/// Clause 10.
#[tokio::test]
async fn a_session_that_cannot_be_read_hides_no_other_and_can_be_ended() {
    let schema = Schema::new();
    let store = schema.store().await;
    for damage in [
        "entries = '\\x'",
        "entries = '\\xffffffff'",
        "secrets = '\\x07'",
        "predecessor = '\\x07'",
    ] {
        let mut ids = Vec::new();
        for _ in 0..5 {
            ids.push(user(&store, &alice()).await);
        }
        ids.sort();
        let id = ids.remove(2);
        let update = format!("UPDATE {{}}.session_records SET {damage} WHERE id = '\\x{id}'");
        schema.run(&update).await;
        assert_eq!(load_error(&store, id).await, ErrorKind::Corrupt, "{damage}");

        let mut listed: Vec<_> = store.sessions_of(&alice()).await.unwrap();
        listed.sort_by_key(|(id, _)| *id);
        let listed: Vec<_> = listed.into_iter().map(|(id, _)| id).collect();
        assert_eq!(listed, ids, "{damage}");
        for page in [1, 2, 3, 4, 5] {
            let (mut found, mut after) = (Vec::new(), None);
            while let Some((last, _)) = store.scan(after, page).await.unwrap().last() {
                after = Some(*last);
                found.push(*last);
            }
            let expected: Vec<_> = ids.chunks(page).flat_map(<[_]>::last).copied().collect();
            assert_eq!(found, expected, "{damage}, in pages of {page}");
        }

        // It keeps nobody from signing in.
        user(&store, &alice()).await;
        assert!(store.delete(id, Remember::Id).await.unwrap());
        assert_eq!(store.revoke(&alice(), None).await.unwrap().len(), 5);
    }
}

/// A later release may write rows that only it can read.
#[tokio::test]
async fn a_session_of_a_newer_release_is_distinguished_from_a_corrupt_one() {
    let schema = Schema::new();
    let store = schema.store().await;
    let id = user(&store, &alice()).await;
    schema
        .run("UPDATE {}.session_records SET secrets = overlay(secrets PLACING '\\x09' FROM 49)")
        .await;
    assert_eq!(load_error(&store, id).await, ErrorKind::Newer);
    let error = store.apply(id, &touch(), None).await;
    assert_eq!(error.unwrap_err().kind(), ErrorKind::Newer);
    assert!(store.delete(id, Remember::Id).await.unwrap());
}

/// A later release adds to the tables while servers of this one use them, and start again.
#[tokio::test]
async fn tables_with_additions_of_a_later_release_are_used() {
    let schema = Schema::new();
    let store = schema.store().await;
    schema
        .run(
            "ALTER TABLE {}.session_records ADD COLUMN place text;
            UPDATE {}.session_meta SET additions = 1000",
        )
        .await;
    exercise(&store).await;
    schema.builder().migrate().await.unwrap();
    exercise(&schema.builder().connect().await.unwrap()).await;
}

/// With `psql` a person can see who is signed in, since when, until when.
#[tokio::test]
async fn a_person_can_read_who_is_signed_in_since_when_until_when() {
    let schema = Schema::new();
    let store = schema.store().await;
    let timeouts = Timeouts::new(Duration::from_hours(1)).without_idle();
    let record = NewRecord::new(fresh_secret(), timeouts).with_entries([entry("cart", "[1]")]);
    let id = sign_in(&store, &alice(), &record, None).await;
    let gone = sign_in(&store, &fresh_subject(), &record, None).await;
    assert!(store.delete(gone, Remember::Id).await.unwrap());
    let record = live(&store, id).await.unwrap();

    let mut connection = schema.connection().await;
    let rows = sqlx::query(schema.sql(
        "SELECT id, subject, to_char(created AT TIME ZONE 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS.MS'),
            (extract(epoch FROM created) * 1000)::bigint,
            (extract(epoch FROM last_seen) * 1000)::bigint,
            (extract(epoch FROM expires) * 1000)::bigint, bytes
        FROM {}.session_list",
    ))
    .fetch_all(&mut connection)
    .await
    .unwrap();
    assert_eq!(rows.len(), 1, "only those that live are listed");
    let row = &rows[0];
    assert_eq!(row.get::<&str, _>(0), id.to_string());
    assert_eq!(row.get::<&str, _>(1), "alice");
    assert!(row.get::<&str, _>(2).starts_with("20"));
    let millis = |column| u64::try_from(row.get::<i64, _>(column)).unwrap();
    assert_eq!(millis(3), record.created_at().as_millis());
    assert_eq!(millis(4), record.last_seen_at().as_millis());
    assert_eq!(millis(5), record.expires_at().as_millis());
    assert!(row.get::<i32, _>(6) > 0);
}

/// SECURITY 3
#[tokio::test]
async fn a_raw_dump_contains_no_usable_token() {
    let schema = Schema::new();
    let store = schema.store().await;
    let secret = SessionSecret::generate();
    let record = NewRecord::new(secret.hash(), Timeouts::default());
    let id = sign_in(&store, &alice(), &record, None).await;
    let hash: String = secret
        .hash()
        .as_bytes()
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect();

    let mut connection = schema.connection().await;
    let mut dump = String::new();
    for table in ["records", "fences", "meta", "list"] {
        let text = format!("SELECT t::text FROM {{}}.session_{table} AS t");
        let rows: Vec<String> = sqlx::query_scalar(schema.sql(&text))
            .fetch_all(&mut connection)
            .await
            .unwrap();
        dump.extend(rows);
    }
    assert!(dump.contains(&hash), "the dump holds the session");
    let token = TokenFormat::default().encode(&SessionToken { id, secret });
    assert!(!dump.contains(&token));
    // What follows the 16 bytes of the public id is the secret.
    let hex: String = sqlx::query_scalar(
        "SELECT encode(decode(translate($1 || '==', '-_', '+/'), 'base64'), 'hex')",
    )
    .bind(&token)
    .fetch_one(&mut connection)
    .await
    .unwrap();
    assert_eq!(hex[..32], id.to_string());
    assert!(!dump.contains(&hex[32..]), "the secret is there");
}

#[tokio::test]
async fn long_entries_are_compressed_by_the_fast_method_if_the_server_has_it() {
    let schema = Schema::new();
    let store = schema.store().await;
    let text = JsonText::encode(&"a book, ".repeat(2_000)).unwrap();
    let entries = [(EntryName::new("cart").unwrap(), text)];
    create(&store, &new_record().with_entries(entries)).await;
    let is_built_with =
        "SELECT 'lz4' = ANY (enumvals) FROM pg_settings WHERE name = 'default_toast_compression'";
    let method = match schema.value::<bool>(is_built_with).await {
        true => "lz4",
        false => "pglz",
    };
    let used = "SELECT pg_column_compression(entries) FROM {}.session_records";
    assert_eq!(schema.value::<String>(used).await, method);
}
