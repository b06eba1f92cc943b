//! The tables. To change them, append a file to each list. Never edit one that has been applied.
//!
//! `AnyPool` reads only numbers, text, bytes and PostgreSQL's booleans, so times are Unix seconds.

use sqlx::migrate::{Migration, MigrationType, Migrator};
use sqlx::{AnyPool, SqlSafeStr};

pub const SQLITE: &[&str] = &[
    include_str!("sqlite/1_accounts.sql"),
    include_str!("sqlite/2_empty_attempts.sql"),
];
pub const POSTGRES: &[&str] = &[
    include_str!("postgres/1_accounts.sql"),
    include_str!("postgres/2_empty_attempts.sql"),
];

/// Applies the files that are new. On PostgreSQL, servers that start together take turns.
pub async fn run(pool: &AnyPool, files: &[&'static str]) -> sqlx::Result<()> {
    let migrations = (1..).zip(files).map(|(version, file)| {
        let sql = file.into_sql_str();
        Migration::new(version, "".into(), MigrationType::Simple, sql, false)
    });

    // The previous version of the site must still start once the next one has migrated.
    let mut migrator = Migrator::with_migrations(migrations.collect());
    Ok(migrator.set_ignore_missing(true).run(pool).await?)
}
