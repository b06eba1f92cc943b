//! A store on Postgres while others hold a lock, or while its connection is lost.

use std::assert_matches;
use std::time::Duration;

use futures_util::future::join_all;
use session_core::Timeouts;
use session_core::store::record::SecretHash;
use session_core::store::{
    Applied, ApplyOutcome, Change, ErrorKind, Freshness, LoadOutcome, NewRecord, Record, Remember,
    SessionId, SessionStore, Sharding, SignInOutcome, Subject,
};
use sqlx::Executor as _;
use store_postgres::{PostgresStore, sqlx};
use test_support::postgres::Schema;
use test_support::sessions::{
    assert_refused, create, end_oldest, fresh_secret, new_record, renew, set, touch, visitor,
};
use test_support::time::times_out;

/// Long enough to make and lock a session, short enough to wait for.
const IDLE: Duration = Duration::from_secs(5);

fn edit() -> Change {
    set("a", "1").touch()
}

/// A visitor's session that expires after [`IDLE`], and its secret.
async fn short(store: &PostgresStore) -> (SessionId, SecretHash, Record) {
    let secret = fresh_secret();
    let new = NewRecord::new(secret, Timeouts::default().with_idle(IDLE));
    let (id, record) = create(store, &new).await;
    (id, secret, record)
}

async fn load(store: &PostgresStore, id: SessionId) -> LoadOutcome {
    store.load(id, Freshness::Source).await.unwrap()
}

async fn until_expired(schema: &Schema, id: SessionId) {
    let sleep = "SELECT pg_sleep(
            (LEAST(deadline, last_seen_at + idle) - {}.session_now(NULL) + 10) / 1000.0)
        FROM {}.session_records WHERE id = '\\x{id}'";
    schema.run(&sleep.replace("{id}", &id.to_string())).await;
}

/// Runs `step` on a session whose row is held until the session has expired, and returns its
/// result. `end` is the statement that releases the lock.
async fn past_the_expiry<T: Send + 'static>(
    schema: &Schema,
    id: SessionId,
    end: &str,
    step: impl Future<Output = T> + Send + 'static,
) -> T {
    let mut holder = schema.holder(id).await;
    let pid = sqlx::query_scalar("SELECT pg_backend_pid()").fetch_one(&mut holder);
    let pid: i32 = pid.await.unwrap();
    let waiting = tokio::spawn(step);
    let is_blocked = format!(
        "SELECT count(*) > 0 FROM pg_stat_activity WHERE {pid} = ANY (pg_blocking_pids(pid))"
    );
    schema.until(&is_blocked).await;
    until_expired(schema, id).await;
    let end = end.replace("{id}", &id.to_string());
    holder
        .execute(sqlx::raw_sql(schema.sql(&end)))
        .await
        .unwrap();
    waiting.await.unwrap()
}

/// The ends of a lock: without a change, or with one that makes the waiting statement judge its
/// conditions again.
const ENDS: [&str; 2] = [
    "ROLLBACK",
    "UPDATE {}.session_records SET nonce = 1 WHERE id = '\\x{id}'; COMMIT",
];

/// The control for the other tests: a plain statement does revive the session.
#[tokio::test]
async fn a_plain_update_that_waited_for_the_lock_revives_what_expired() {
    let schema = Schema::new();
    let store = schema.store().await;
    let (id, ..) = short(&store).await;
    let mut connection = schema.connection().await;
    let plain = "UPDATE {}.session_records SET last_seen_at = {}.session_now(NULL)
        WHERE id = '\\x{id}' AND {}.session_now(NULL) < LEAST(deadline, last_seen_at + idle)";
    let plain = schema.sql(&plain.replace("{id}", &id.to_string()));
    let updated = past_the_expiry(&schema, id, "ROLLBACK", async move {
        let done = sqlx::query(plain).execute(&mut connection).await.unwrap();
        done.rows_affected()
    });
    assert_eq!(updated.await, 1, "it judged the session before it waited");
}

#[tokio::test(flavor = "multi_thread")]
async fn no_change_that_waited_past_the_expiry_revives_a_session() {
    let schema = Schema::new();
    let store = schema.store().await;
    let kinds = ["touch", "edit", "edit of a copy", "renewal"];
    let cases = ENDS.map(|end| kinds.map(|kind| (end, kind)));
    join_all(cases.into_iter().flatten().map(async |(end, kind)| {
        let (id, replaces, seen) = short(&store).await;
        let change = match kind {
            "touch" => touch(),
            "renewal" => renew(replaces).touch(),
            _ => edit(),
        };
        let copy = (kind == "edit of a copy").then_some(seen);
        let applying = store.clone();
        let reply = past_the_expiry(&schema, id, end, async move {
            applying.apply(id, &change, copy.as_ref()).await
        })
        .await
        .unwrap();
        assert_matches!(reply, ApplyOutcome::Absent, "{kind}, {end}");
        assert_matches!(load(&store, id).await, LoadOutcome::Absent, "{kind}");
    }))
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_delete_that_waited_past_the_expiry_ends_nothing() {
    let schema = Schema::new();
    let store = schema.store().await;
    join_all(ENDS.map(async |end| {
        let (id, ..) = short(&store).await;
        let deleting = store.clone();
        let deleted = past_the_expiry(&schema, id, end, async move {
            deleting.delete(id, Remember::Id).await
        })
        .await;
        assert!(!deleted.unwrap(), "{end}");
    }))
    .await;
}

/// A touch that is under way when the idle timeout passes is waited for before the session is said
/// to be absent.
#[tokio::test(flavor = "multi_thread")]
async fn a_load_waits_for_the_touch_that_keeps_the_session_alive() {
    let schema = Schema::new();
    let store = schema.store().await;
    let (id, ..) = short(&store).await;
    let loading = store.clone();
    let mut holder = schema.holder(id).await;
    let touch = "UPDATE {}.session_records SET last_seen_at = {}.session_now(NULL) + 60000
        WHERE id = '\\x{id}'";
    let touch = schema.sql(&touch.replace("{id}", &id.to_string()));
    holder.execute(sqlx::raw_sql(touch)).await.unwrap();
    until_expired(&schema, id).await;
    let loaded = tokio::spawn(async move { load(&loading, id).await });
    schema.until_waiting(1).await;
    holder.execute("COMMIT").await.unwrap();
    assert_matches!(loaded.await.unwrap(), LoadOutcome::Live(_));
}

/// The server gives up first, after half of the timeout, and by its own clock.
#[tokio::test(flavor = "multi_thread")]
async fn a_locked_row_ends_in_time_with_what_is_known_and_reads_go_on() {
    let schema = Schema::new();
    let other = schema.store().await;
    join_all([Some(touch()), Some(edit()), None].map(async |change| {
        let builder = schema.builder().timeout(Duration::from_secs(10));
        let store = builder.connections(1).connect().await.unwrap();
        let id = visitor(&other).await;
        let mut holder = schema.holder(id).await;
        let error = match change {
            Some(change) => store.apply(id, &change, None).await.unwrap_err(),
            None => store.delete(id, Remember::Id).await.unwrap_err(),
        };
        assert_eq!(error.kind(), ErrorKind::Unavailable);
        assert_eq!(error.applied(), Applied::No, "{error:?}");
        // The only connection is still good.
        assert_matches!(load(&store, id).await, LoadOutcome::Live(_));
        holder.execute("ROLLBACK").await.unwrap();
        assert!(store.delete(id, Remember::Id).await.unwrap());
    }))
    .await;
}

#[tokio::test]
async fn calls_beyond_the_connections_wait_and_end_in_time() {
    let schema = Schema::new();
    schema.builder().migrate().await.unwrap();
    let store = schema.builder().connections(1).connect().await.unwrap();
    let id = visitor(&store).await;
    let mut holder = schema.holder(id).await;
    let calls: Vec<_> = (0..8)
        .map(|_| {
            let store = store.clone();
            tokio::spawn(async move { store.apply(id, &touch(), None).await })
        })
        .collect();
    schema.until_waiting(1).await;
    for call in times_out(join_all(calls)).await {
        let error = call.unwrap().unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable);
    }
    holder.execute("ROLLBACK").await.unwrap();
    assert!(store.delete(id, Remember::Id).await.unwrap());
}

/// The connection is lost while a statement is in flight.
#[tokio::test(flavor = "multi_thread")]
async fn a_connection_lost_while_a_change_waits_leaves_it_unknown_and_the_store_recovers() {
    let schema = Schema::new();
    let store = schema.store().await;
    let id = visitor(&store).await;
    for change in [edit(), touch()] {
        let mut holder = schema.holder(id).await;
        let changing = store.clone();
        let change = tokio::spawn(async move { changing.apply(id, &change, None).await });
        schema.until_waiting(1).await;
        cut(&schema).await;
        holder.execute("ROLLBACK").await.unwrap();
        // It is a read that waits for the row. The store repeats it, unless the connection was new.
        match change.await.unwrap() {
            Ok(outcome) => assert_matches!(outcome, ApplyOutcome::Applied { .. }),
            Err(error) => assert_eq!(
                (error.kind(), error.applied()),
                (ErrorKind::Unavailable, Applied::No)
            ),
        }
    }

    let lock = "LOCK TABLE {}.session_records IN EXCLUSIVE MODE";
    let mut connection = schema.begin(lock).await;
    let changing = store.clone();
    let change = tokio::spawn(async move { changing.apply(id, &touch(), None).await });
    schema.until_waiting(1).await;
    cut(&schema).await;
    let error = change.await.unwrap().unwrap_err();
    assert_eq!(error.applied(), Applied::Unknown);

    connection.execute("ROLLBACK").await.unwrap();
    assert_matches!(load(&store, id).await, LoadOutcome::Live(_));
    assert!(store.delete(id, Remember::Id).await.unwrap());
}

async fn cut(schema: &Schema) {
    let cut = "SELECT count(pg_terminate_backend(pid, 60000)) FROM pg_stat_activity
        WHERE wait_event_type = 'Lock' AND query LIKE '%{}%' AND pid <> pg_backend_pid()";
    assert_eq!(schema.value::<i64>(cut).await, 1);
}

/// Every connection that the store holds is closed by the server while idle.
#[tokio::test(flavor = "multi_thread")]
async fn no_load_fails_because_the_server_closed_all_idle_connections() {
    let schema = Schema::new();
    schema.builder().migrate().await.unwrap();
    let options: sqlx::postgres::PgConnectOptions = schema.url().parse().unwrap();
    let builder = schema.builder_at(options.application_name(schema.name()));
    let store = builder.connect().await.unwrap();
    let id = visitor(&store).await;
    let many: Vec<_> = (0..10)
        .map(|_| {
            let store = store.clone();
            tokio::spawn(async move { load(&store, id).await })
        })
        .collect();
    for one in many {
        one.await.unwrap();
    }
    let close = "SELECT count(pg_terminate_backend(pid, 60000)) FROM pg_stat_activity
        WHERE application_name = '{}' AND pid <> pg_backend_pid()";
    for _ in 0..20 {
        assert!(schema.value::<i64>(close).await >= 1);
        assert_matches!(load(&store, id).await, LoadOutcome::Live(_));
    }
}

/// A sign-in that counted before it waited would let too many in.
#[tokio::test(flavor = "multi_thread")]
async fn the_limit_holds_whatever_isolation_level_the_role_has() {
    let schema = Schema::new();
    schema.builder().migrate().await.unwrap();
    let role = "ALTER ROLE {role} SUPERUSER;
        ALTER ROLE {role} SET default_transaction_isolation = 'serializable'";
    let builder = schema.builder_at(schema.login(role).await).connections(20);
    let store = builder.clone().connect().await.unwrap();
    let alice = Subject::new("alice").unwrap();
    let limit = end_oldest(3);
    let ticket = store.ticket(&alice).await.unwrap();
    let sign_ins: Vec<_> = (0..50)
        .map(|_| {
            let (store, ticket) = (store.clone(), ticket.clone());
            let id = SessionId::generate(Sharding::default().shard_of(ticket.subject()));
            let record = new_record();
            tokio::spawn(async move { store.sign_in(&ticket, id, &record, limit).await })
        })
        .collect();
    for sign_in in sign_ins {
        let admission = sign_in.await.unwrap().unwrap();
        assert_matches!(admission, SignInOutcome::Admitted { .. });
    }
    assert_eq!(store.sessions_of(&alice).await.unwrap().len(), 3);

    // A store that may not set its connections up refuses rather than miscounts.
    let pooled = builder
        .through_transaction_pooler()
        .without_feed()
        .connect()
        .await
        .unwrap();
    let id = SessionId::generate(Sharding::default().shard_of(&alice));
    let outcome = pooled.sign_in(&ticket, id, &new_record(), limit).await;
    assert_refused(outcome, ErrorKind::Unavailable);
}

#[tokio::test]
async fn a_page_waits_for_a_locked_session_without_holding_the_others() {
    let schema = Schema::new();
    let store = schema.store().await;
    let ids = [visitor(&store).await, visitor(&store).await];
    let mut holder = schema.holder(ids[1]).await;

    let mut ended = Vec::new();
    let release = async {
        let has_ended = async || matches!(load(&store, ids[0]).await, LoadOutcome::Ended(_));
        test_servers::eventually("the other session ends", has_ended).await;
        holder.execute("COMMIT").await.unwrap();
    };
    let (result, ()) = tokio::join!(store.delete_many(&ids, &mut ended), release);

    result.unwrap();
    assert_eq!(ended, ids);
}
