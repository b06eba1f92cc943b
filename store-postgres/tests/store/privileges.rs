//! Servers that refuse a login, or a privilege, while the application runs. For its users that is
//! an outage, until somebody fixes it.

use session_core::store::{Applied, ErrorKind, Freshness, LoadOutcome, SessionId, SessionStore};
use test_servers::PostgresServer;

use crate::support::postgres::Schema;
use crate::support::visitor;

/// The kind of the error of a read; `None` if it found the session.
async fn error(store: &dyn SessionStore, id: SessionId) -> Option<ErrorKind> {
    match store.load(id, Freshness::Source).await {
        Ok(LoadOutcome::Live(_)) => None,
        Ok(other) => panic!("{other:?}"),
        Err(error) => Some(error.kind()),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_or_a_privilege_that_is_refused_later_is_an_outage() {
    let schema = Schema::new();
    schema.builder().migrate().await.unwrap();
    schema
        .run(
            "CREATE ROLE {role} LOGIN; GRANT USAGE ON SCHEMA {} TO {role};
            GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA {} TO {role}",
        )
        .await;
    let role = format!("{}@", schema.role());
    let builder = schema.builder_at(schema.url().replace("postgres@", &role));
    let store = builder.clone().connect().await.unwrap();
    let id = visitor(&store).await.unwrap();
    let records = "SELECT ON {}.session_records";
    schema.run(&format!("REVOKE {records} FROM {{role}}")).await;
    assert_eq!(error(&store, id).await, Some(ErrorKind::Unavailable));
    schema.run(&format!("GRANT {records} TO {{role}}")).await;
    assert_eq!(error(&store, id).await, None);

    let end = "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
        WHERE usename = '{role}'";
    schema.run("ALTER ROLE {role} NOLOGIN").await;
    schema.run(end).await;
    assert_eq!(error(&store, id).await, Some(ErrorKind::Unavailable));
    // At start-up, it is a configuration error.
    let started = builder.connect().await.unwrap_err();
    assert_eq!(started.kind(), ErrorKind::Config);
    schema.run("ALTER ROLE {role} LOGIN").await;
    assert_eq!(error(&store, id).await, None);
}

/// Supabase advises to turn row-level security on for all tables. Without a policy, the role then
/// sees empty ones.
#[tokio::test]
async fn row_level_security_is_an_outage_and_signs_nobody_out() {
    let schema = Schema::new();
    schema.builder().migrate().await.unwrap();
    schema
        .run(
            "CREATE ROLE {role} LOGIN; GRANT USAGE ON SCHEMA {} TO {role};
            GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA {} TO {role}",
        )
        .await;
    let url = schema
        .url()
        .replace("postgres@", &format!("{}@", schema.role()));
    let store = schema.builder_at(url).connect().await.unwrap();
    let id = visitor(&store).await.unwrap();
    schema
        .run("ALTER TABLE {}.session_records ENABLE ROW LEVEL SECURITY")
        .await;
    let loaded = store.load(id, Freshness::Source).await;
    assert_eq!(loaded.unwrap_err().kind(), ErrorKind::Unavailable);
}

/// supabase #32689: a provider lets a database that fills its disk only be read, until there is
/// room again.
#[tokio::test(flavor = "multi_thread")]
async fn a_read_only_database_signs_nobody_out() {
    let server = PostgresServer::start(&[]);
    let schema = Schema::on(server.url());
    let store = schema.store().await;
    let id = visitor(&store).await.unwrap();
    let only_read = async |only: &str| {
        let set = format!("ALTER DATABASE postgres SET default_transaction_read_only = {only}");
        schema
            .run(&format!("BEGIN READ WRITE; {set}; COMMIT"))
            .await;
        schema
            .run(
                "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
                WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()",
            )
            .await;
    };
    only_read("on").await;
    let loaded = store.load(id, Freshness::Source).await.unwrap();
    assert!(matches!(loaded, LoadOutcome::Live(_)));
    let refused = visitor(&store).await.unwrap_err();
    assert_eq!(refused.kind(), ErrorKind::Unavailable);
    assert_eq!(refused.applied(), Applied::No);
    only_read("off").await;
    visitor(&store).await.unwrap();
}
