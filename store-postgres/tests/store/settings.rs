//! Servers whose administrator has changed their settings.

use store_postgres::PostgresStore;
use store_postgres::sqlx::postgres::PgConnectOptions;
use test_servers::PostgresServer;
use test_support::postgres::Schema;
use test_support::sessions::{end_oldest, fresh_subject, live, new_record, sign_in, user};

use crate::tables::exercise;

/// Runs each kind of operation, and a sign-in that depends on the user's other sessions.
async fn exercise_with_limit(store: &PostgresStore) {
    exercise(store).await;

    let subject = fresh_subject();
    let first = user(store, &subject).await;
    sign_in(store, &subject, &new_record(), end_oldest(1)).await;
    assert!(live(store, first).await.is_none());
}

/// There, OpenSSL refuses MD5.
#[tokio::test]
async fn a_server_in_fips_mode_is_used() {
    let server = PostgresServer::start(&["fsync=off"]);
    let schema = Schema::on(server.url());
    for argument in ["bytea", "text"] {
        let remove = format!("ALTER FUNCTION md5({argument}) RENAME TO refused");
        schema.run(&remove).await;
    }
    exercise_with_limit(&schema.store().await).await;
}

#[tokio::test]
async fn settings_that_change_the_meaning_of_sql_do_no_harm() {
    for setting in [
        ("standard_conforming_strings", "off"),
        ("array_nulls", "off"),
        ("transform_null_equals", "on"),
        ("backslash_quote", "off"),
        ("bytea_output", "escape"),
        ("quote_all_identifiers", "on"),
        ("search_path", "nowhere"),
        ("IntervalStyle", "sql_standard"),
        ("default_transaction_isolation", "serializable"),
        ("plan_cache_mode", "force_generic_plan"),
        ("check_function_bodies", "off"),
        ("plpgsql.variable_conflict", "use_column"),
        ("plpgsql.variable_conflict", "use_variable"),
        ("plpgsql.extra_errors", "all"),
        ("exit_on_error", "on"),
    ] {
        println!("{setting:?}");
        let schema = Schema::new();
        let options: PgConnectOptions = schema.url().parse().unwrap();
        let builder = schema.builder_at(options.options([setting]));
        builder.migrate().await.unwrap();
        exercise_with_limit(&builder.connect().await.unwrap()).await;
    }
}
