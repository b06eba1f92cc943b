//! Tables that the application's tools have dropped, emptied or changed.

use std::assert_matches;

use rusqlite::Connection;
use session_core::store::feed::FeedItem;
use session_core::store::{
    ErrorKind, Remember, SessionId, SessionStore as _, SignInOutcome, StoreError, Watch as _,
};
use store_sqlite::SqliteStore;
use test_support::sessions::{
    assert_refused, fresh_subject, live, new_record, try_visitor, user, visitor,
};
use test_support::sqlite::File;
use test_support::time::{TIME_LIMIT, in_time};

fn run(file: &File, statements: &str) {
    let tool = Connection::open(file.path()).unwrap();
    tool.busy_timeout(TIME_LIMIT).unwrap();
    tool.execute_batch(statements).unwrap();
}

/// Returns the SQL of all tables, indices and views.
fn schema(file: &File) -> String {
    let all = "SELECT group_concat(sql) FROM (SELECT sql FROM sqlite_master ORDER BY name)";
    let tool = Connection::open(file.path()).unwrap();
    tool.query_row(all, [], |row| row.get(0)).unwrap()
}

fn assert_says(outcome: Result<SqliteStore, StoreError>, words: &str) {
    let error = outcome.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config, "{error:?}");
    assert!(error.in_words().contains(words), "{error:?}");
}

#[tokio::test]
async fn what_the_tables_lack_is_restored_at_a_start() {
    // Alembic drops the tables that it does not know, and leaves views.
    let alembic = "DROP TABLE session_records; DROP TABLE session_fences;
        DROP TABLE session_feed; DROP TABLE session_meta";

    for (damage, keeps_sessions) in [
        (alembic, false),
        ("DROP TABLE session_records", false),
        ("DROP VIEW session_list; DROP TABLE session_records", false),
        (
            "DELETE FROM session_records; DROP TABLE session_fences",
            false,
        ),
        ("DROP TABLE session_feed", true),
        ("DROP TABLE session_meta", true),
        ("DELETE FROM session_meta", true),
        ("DROP INDEX session_records_subject", true),
    ] {
        let file = File::new();
        let subject = fresh_subject();
        let id = user(&file.builder().open().await.unwrap(), &subject).await;
        let whole = schema(&file);
        run(&file, damage);

        let store = file.builder().open().await.expect(damage);
        assert_eq!(schema(&file), whole, "{damage}");
        assert_eq!(live(&store, id).await.is_some(), keeps_sessions, "{damage}");
        let id = user(&store, &subject).await;
        assert!(store.revoke(&subject, None).await.unwrap().contains(&id));

        // This fails while a view refers to a missing table.
        run(&file, "CREATE TABLE a (id); ALTER TABLE a RENAME TO b");
    }
}

/// Some schema tools stumble over the view, and the store does not need it.
#[tokio::test]
async fn a_view_that_was_dropped_alone_stays_away() {
    let file = File::new();
    drop(file.builder().open().await.unwrap());
    run(&file, "DROP VIEW session_list");

    visitor(&file.builder().open().await.unwrap()).await;
    assert!(!schema(&file).contains("session_list"));
}

/// A session may hold the ticket of a sign-in that only its fence refuses.
#[tokio::test]
async fn lost_fences_are_not_replaced_while_there_are_sessions() {
    let file = File::new();
    visitor(&file.builder().open().await.unwrap()).await;
    run(&file, "DROP TABLE session_fences");

    let remedy = "DELETE FROM session_records";
    assert_says(file.builder().open().await, remedy);
    run(&file, remedy);
    user(&file.builder().open().await.unwrap(), &fresh_subject()).await;
}

#[tokio::test]
async fn a_table_that_is_not_as_the_store_made_it_is_refused_and_left_alone() {
    let applications = "CREATE TABLE session_feed (number INTEGER PRIMARY KEY, title TEXT)";
    let file = File::new();
    run(&file, applications);
    assert_says(file.builder().open().await, "no such column");
    assert_eq!(schema(&file), applications);

    for change in [
        "ALTER TABLE session_records DROP COLUMN secrets",
        "ALTER TABLE session_records RENAME TO old",
    ] {
        let file = File::new();
        drop(file.builder().open().await.unwrap());
        run(&file, change);
        let changed = schema(&file);

        assert_says(file.builder().open().await, "drop");
        assert_eq!(schema(&file), changed);
    }
}

/// It would record its own sharding, and so lock out an application that has another.
#[tokio::test]
async fn a_tool_leaves_emptied_tables_to_the_application() {
    let file = File::new();
    drop(file.builder().open().await.unwrap());
    run(&file, "DELETE FROM session_meta");

    assert_refused(file.builder().existing().open().await, ErrorKind::Config);
}

#[tokio::test]
async fn a_table_that_is_dropped_while_in_use_is_an_outage_until_any_process_starts() {
    let file = File::new();
    let store = file.builder().open().await.unwrap();
    run(&file, "DROP TABLE session_records");

    let error = try_visitor(&store).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable, "{error:?}");
    assert!(error.in_words().contains("restart"), "{error:?}");

    drop(file.builder().open().await.unwrap());
    visitor(&store).await;
}

/// After `.restore`, or with an emptied table, the feed uses its numbers a second time.
#[tokio::test]
async fn a_feed_that_was_set_back_reports_a_gap_and_then_every_end() {
    let reused = "UPDATE session_feed SET id = randomblob(16)";
    for setback in ["DELETE FROM session_feed", reused] {
        let file = File::new();
        let store = file.builder().open().await.unwrap();
        let mut feed = store.watch();
        let mut items_until_echo = async || {
            store.echo(1).await.unwrap();
            let mut items = Vec::new();
            loop {
                match in_time(feed.next()).await.unwrap() {
                    FeedItem::Echo(_) => return items,
                    item => items.push(item),
                }
            }
        };
        let end = async || {
            let id = visitor(&store).await;
            store.delete(id, Remember::Id).await.unwrap();
            FeedItem::Ended(id)
        };
        let ended = [end().await, end().await];
        assert_eq!(items_until_echo().await, ended);

        run(&file, setback);
        assert_eq!(items_until_echo().await, [FeedItem::Gap], "{setback}");
        let ended = [end().await];
        assert_eq!(items_until_echo().await, ended, "{setback}");
    }
}

#[tokio::test]
async fn a_revoke_refuses_earlier_tickets_although_the_fence_was_damaged() {
    // The third is what earlier releases have made of the second.
    for fence in [
        "-5",
        "9223372036854775807",
        "9223372036854775807 + 1",
        "'a'",
    ] {
        let file = File::new();
        let store = file.builder().open().await.unwrap();
        let subject = fresh_subject();
        store.revoke(&subject, None).await.unwrap();
        run(&file, &format!("UPDATE session_fences SET fence = {fence}"));
        let ticket = store.ticket(&subject).await.unwrap();

        store.revoke(&subject, None).await.unwrap();
        let id = SessionId::generate(store.facts().sharding.shard_of(&subject));
        let outcome = store.sign_in(&ticket, id, &new_record(), None).await;
        assert_matches!(outcome, Ok(SignInOutcome::Revoked), "{fence}: {outcome:?}");

        // A later ticket is admitted.
        user(&store, &subject).await;
    }
}
