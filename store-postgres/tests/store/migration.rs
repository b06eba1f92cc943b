//! The tables as SQL, for those whose applications may not change tables.

use session_core::{ErrorKind, Sessions};
use store_postgres::sqlx::{AssertSqlSafe, Executor as _, raw_sql};
use test_support::postgres::{Schema, USE_TABLES};

use crate::tables::exercise;

/// Takes the last addition back.
const EARLIER_RELEASE: &str = "DROP FUNCTION {}.session_lock_subject_2;
    UPDATE {}.session_meta SET additions = 1";

#[tokio::test]
async fn an_application_needs_only_the_privileges_that_the_sql_names() {
    let schema = Schema::new();
    let sql = schema.builder().migration().unwrap();
    let mut owner = schema.connection().await;
    for _ in 0..2 {
        owner.execute(raw_sql(AssertSqlSafe(&*sql))).await.unwrap();
    }

    // The application may do nothing that the SQL does not name.
    let hardened = "REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA {} FROM PUBLIC";
    let builder = schema.builder_at(schema.login(hardened).await);
    let refused = builder.clone().connect().await.unwrap_err();
    assert_eq!(refused.kind(), ErrorKind::Config);
    let grants = sql.lines().filter_map(|line| line.strip_prefix("-- GRANT"));
    for grant in grants {
        let grant = grant.replace("TO app;", "TO {role}");
        schema.run(&format!("GRANT{grant}")).await;
    }
    // There is nothing left to migrate, which needs no privilege.
    builder.migrate().await.unwrap();
    exercise(&builder.connect().await.unwrap()).await;
}

#[tokio::test]
async fn a_role_needs_no_new_grant_after_an_upgrade() {
    let schema = Schema::new();
    schema.builder().migrate().await.unwrap();
    let use_functions = "GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA {} TO {role}";
    let grants = format!("{USE_TABLES}; {EARLIER_RELEASE}; {use_functions}");
    let login = schema.login(&grants).await;

    schema.builder().migrate().await.unwrap();
    let hardened = "REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA {} FROM PUBLIC";
    schema.run(hardened).await;
    exercise(&schema.builder_at(login).connect().await.unwrap()).await;
}

#[tokio::test]
async fn a_role_that_may_not_upgrade_the_tables_is_told_the_remedy() {
    let schema = Schema::new();
    schema.builder().migrate().await.unwrap();
    schema.run(EARLIER_RELEASE).await;

    let builder = schema.builder_at(schema.login(USE_TABLES).await);
    let error = builder.migrate().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config);
    for words in ["session_meta", "`sessions migrate`", "`tables.sql`"] {
        assert!(error.in_words().contains(words), "{}", error.in_words());
    }
}

#[tokio::test]
async fn a_role_that_owns_the_tables_but_not_the_functions_upgrades_them() {
    let schema = Schema::new();
    schema.builder().migrate().await.unwrap();
    schema.run(EARLIER_RELEASE).await;
    let owns_tables = "GRANT USAGE, CREATE ON SCHEMA {} TO {role};
        ALTER TABLE {}.session_meta OWNER TO {role};
        ALTER TABLE {}.session_records OWNER TO {role};
        ALTER TABLE {}.session_fences OWNER TO {role}";

    let builder = schema.builder_at(schema.login(owns_tables).await);
    builder.migrate().await.unwrap();
    exercise(&builder.connect().await.unwrap()).await;
}

/// An administrator's default privileges may withhold `EXECUTE` from the functions that they add.
#[tokio::test]
async fn the_health_check_names_the_grant_that_a_function_lacks() {
    let schema = Schema::new();
    schema.builder().migrate().await.unwrap();
    // The administrator has another search path, so the message must name the schema.
    let grants = format!("{USE_TABLES}; ALTER ROLE {{role}} SET search_path = {{}}");
    let builder = schema.builder_at(schema.login(&grants).await);

    for function in ["lock_subject_2", "revoke", "purge"] {
        let withhold = format!("REVOKE EXECUTE ON FUNCTION {{}}.session_{function} FROM PUBLIC");
        schema.run(&withhold).await;
        let store = builder.clone().connect().await.unwrap();
        let sessions = Sessions::builder(store.clone())
            .cleanup_interval(None)
            .build();

        let health = sessions.health().await.to_string();
        let grant = health.split('`').find(|part| part.starts_with("GRANT"));
        schema.run(grant.expect(&health)).await;

        assert_eq!(sessions.health().await.to_string(), "ready\n");
        exercise(&store).await;
    }
}
