//! Applications that share a PostgreSQL database, and are kept apart by their schemas.

use session_core::{ErrorKind, StoreError};
use store_postgres::PostgresStore;
use store_postgres::sqlx::{PgPool, raw_sql};
use store_url::AnyStore;
use test_servers::PostgresServer;
use test_support::sessions::{live, visitor};

use crate::{error_chain, postgres_with};

fn assert_refused<T>(outcome: Result<T, StoreError>, query: &str) {
    let error = outcome.map(drop).expect_err(query);
    let text = error_chain(&error);
    assert_eq!(error.kind(), ErrorKind::Config, "{query}: {text}");
    assert!(text.contains("sessions are in `public`"), "{query}: {text}");
}

#[tokio::test]
async fn a_connection_with_a_schema_of_its_own_needs_that_of_the_store() {
    for query in [
        "currentSchema=staging",
        "search_path=staging,public",
        "search_path=$user,staging",
        "options=-c%20search_path%3Dstaging",
        "options=-csearch_path=staging%20-cwork_mem=8MB",
        "options=--search-path=staging",
        "options=-c%20SEARCH_PATH=public%20-c%20SEARCH_PATH=staging",
        "options[search_path]=$user,%20staging",
    ] {
        let url = postgres_with(query);
        assert_refused(PostgresStore::open(&url).await, query);
        assert_refused(store_url::open(&url).await, query);
        assert_refused(AnyStore::open_existing(&url).await, query);
        assert_refused(AnyStore::migration(&url), query);
    }

    // Only `store-url` takes this option for the store's.
    let query = "schema=staging";
    assert_refused(PostgresStore::open(postgres_with(query)).await, query);

    let query = "options[search_path]=staging";
    let pool = PgPool::connect_lazy(&postgres_with(query)).unwrap();
    assert_refused(PostgresStore::open(pool).await, query);
}

#[tokio::test]
async fn a_search_path_that_begins_with_public_needs_no_schema() {
    for query in [
        "currentSchema=public",
        "search_path=public,extensions",
        "search_path=%22$user%22,%20public",
        "options=-c%20search_path%3Dpg_catalog,%22public%22",
        "options[search_path]=$user,%20PUBLIC",
        "options=-c%20app.search_path=staging",
        "application_name=search_path=staging",
    ] {
        let builder = PostgresStore::builder(postgres_with(query));
        builder.migrate().await.expect(query);
    }
}

#[tokio::test]
async fn one_application_keeps_its_sessions_in_public_and_the_other_no_longer_sees_them() {
    let server = PostgresServer::start(&["fsync=off"]);
    let open = async |query: &str| {
        let url = format!("{}?timeout=60s&{query}", server.url());
        store_url::open(&url).await.unwrap()
    };
    let id = visitor(&*open("").await).await;

    let production = open("currentSchema=production&schema=public").await;
    assert!(live(&*production, id).await.is_some());

    let staging = open("currentSchema=staging&schema=staging").await;
    assert!(live(&*staging, id).await.is_none());
}

/// The store does not look at a role's search path, because its privileges keep the roles apart.
#[tokio::test]
async fn a_second_role_with_a_search_path_of_its_own_cannot_use_the_tables_of_the_first() {
    let server = PostgresServer::start(&["fsync=off"]);
    let roles = "CREATE ROLE production LOGIN; ALTER ROLE production SET search_path = production;
        CREATE ROLE staging LOGIN; ALTER ROLE staging SET search_path = staging;
        GRANT ALL ON SCHEMA public TO production, staging";
    let superuser = PgPool::connect(&server.url()).await.unwrap();
    raw_sql(roles).execute(&superuser).await.unwrap();
    let open = async |login| {
        let url = server.url().replace("postgres@", login);
        store_url::open(&format!("{url}?timeout=60s")).await
    };

    open("production@").await.unwrap();
    let error = open("staging@").await.map(drop).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config, "{error:?}");
}
