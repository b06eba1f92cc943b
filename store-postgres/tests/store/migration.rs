//! The tables as SQL, for those whose applications may not change tables.

use session_core::ErrorKind;
use store_postgres::sqlx::{AssertSqlSafe, Executor as _, raw_sql};
use test_support::postgres::{Schema, USE_TABLES};

use crate::tables::exercise;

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
    let earlier_release = "DROP FUNCTION {}.session_lock_subject_2;
        UPDATE {}.session_meta SET additions = 1;
        GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA {} TO {role}";
    let grants = format!("{USE_TABLES}; {earlier_release}");
    let login = schema.login(&grants).await;

    schema.builder().migrate().await.unwrap();
    let hardened = "REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA {} FROM PUBLIC";
    schema.run(hardened).await;
    exercise(&schema.builder_at(login).connect().await.unwrap()).await;
}
