//! Hosts whose data API serves the tables that its roles have privileges on, as Supabase's does.
//!
//! Roles belong to a whole server, so each test has its own.

use session_core::store::ErrorKind;
use store_postgres::sqlx::{Executor as _, raw_sql};
use test_servers::PostgresServer;
use test_support::postgres::{Schema, USE_TABLES};
use test_support::sessions::{live, visitor};

use crate::tables::exercise;

/// The roles of Supabase and of Neon, and their default privileges.
const DATA_API: &str = "CREATE ROLE anon; CREATE ROLE anonymous; CREATE ROLE authenticated;
    CREATE ROLE authenticator LOGIN NOINHERIT IN ROLE anon, anonymous, authenticated;
    CREATE SCHEMA {};
    GRANT USAGE ON SCHEMA {} TO anon, anonymous, authenticated;
    ALTER DEFAULT PRIVILEGES IN SCHEMA {} GRANT ALL ON TABLES TO anon, anonymous, authenticated";

/// Leaves the tables as the migration of Release 13 did.
const EXPOSE: &str = "GRANT ALL ON ALL TABLES IN SCHEMA {} TO anon, anonymous, authenticated";

/// The number of ways in which a role of the API can use a table or the view.
const EXPOSED: &str = "SELECT count(*) FROM pg_class, pg_roles
    WHERE relnamespace = '{}'::regnamespace AND relkind IN ('r', 'v') AND relname <> 'products'
        AND rolname IN ('anon', 'anonymous', 'authenticated', 'authenticator')
        AND has_table_privilege(pg_roles.oid, pg_class.oid, 'SELECT, INSERT, UPDATE, DELETE, TRUNCATE')";

async fn host() -> (PostgresServer, Schema) {
    let server = PostgresServer::start(&["fsync=off"]);
    let schema = Schema::on(server.url());
    schema.run(DATA_API).await;
    (server, schema)
}

#[tokio::test]
async fn the_api_keeps_the_applications_tables_and_gets_none_of_the_stores() {
    let (_server, schema) = host().await;
    schema.run("CREATE TABLE {}.products ()").await;
    exercise(&schema.store().await).await;
    assert_eq!(schema.value::<i64>(EXPOSED).await, 0);

    let mut api = schema.connection().await;
    for (table, is_served) in [("products", true), ("session_records", false)] {
        let read = schema.sql(&format!("SET ROLE anon; TABLE {{}}.{table}"));
        assert_eq!(api.execute(raw_sql(read)).await.is_ok(), is_served);
    }
}

#[tokio::test]
async fn exposed_tables_are_refused_until_their_owner_has_migrated() {
    let (_server, schema) = host().await;
    schema.builder().migrate().await.unwrap();
    let builder = schema.builder_at(schema.login(USE_TABLES).await);
    let running = builder.clone().connect().await.unwrap();
    let id = visitor(&running).await;
    schema.run(EXPOSE).await;

    // The application's role may not revoke anything.
    builder.migrate().await.unwrap();
    let error = builder.clone().connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config);
    assert!(error.in_words().contains("`tables.sql`"), "{error:?}");

    schema.builder().migrate().await.unwrap();
    assert_eq!(schema.value::<i64>(EXPOSED).await, 0);
    assert!(live(&running, id).await.is_some());
    exercise(&builder.connect().await.unwrap()).await;
}

#[tokio::test]
async fn a_login_that_has_its_privileges_from_a_role_of_the_api_keeps_running() {
    let (_server, schema) = host().await;
    schema.builder().migrate().await.unwrap();
    let inherit = "GRANT authenticated TO {role}";
    let login = schema.login(&format!("{USE_TABLES}; {inherit}")).await;
    let running = schema.builder_at(login).connect().await.unwrap();
    let only_inherit = "REVOKE ALL ON ALL TABLES IN SCHEMA {} FROM {role}";
    schema.run(&format!("{EXPOSE}; {only_inherit}")).await;

    schema.builder().migrate().await.unwrap();
    assert_eq!(schema.value::<i64>(EXPOSED).await, 0);
    exercise(&running).await;
}

#[tokio::test]
async fn on_neon_the_roles_of_the_api_are_refused_and_revoked_although_they_can_log_in() {
    let (_server, schema) = host().await;
    let neon = "CREATE ROLE neon_superuser; ALTER ROLE anonymous LOGIN;
        ALTER ROLE authenticated LOGIN; DROP OWNED BY anon";
    schema.run(neon).await;
    exercise(&schema.store().await).await;
    assert_eq!(schema.value::<i64>(EXPOSED).await, 0);

    let expose = "GRANT SELECT ON ALL TABLES IN SCHEMA {} TO anonymous";
    schema.run(expose).await;
    let error = schema.builder().connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config);
}

#[tokio::test]
async fn a_login_that_only_has_the_name_of_such_a_role_keeps_its_privileges() {
    let server = PostgresServer::start(&["fsync=off"]);
    let schema = Schema::on(server.url());
    schema.builder().migrate().await.unwrap();
    let login = schema.login(USE_TABLES).await.username("anon");
    schema.run("ALTER ROLE {role} RENAME TO anon").await;

    schema.builder().migrate().await.unwrap();
    exercise(&schema.builder_at(login).connect().await.unwrap()).await;
}
