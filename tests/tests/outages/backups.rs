//! Backups that are restored with the commands of `docs/on-call.md`: whoever has signed out since
//! stays signed out.

use std::process::Command;

use session_core::Sessions;
use store_mysql::MySqlStore;
use store_postgres::PostgresStore;
use tempfile::{TempDir, tempdir};
use test_servers::{MySqlServer, PostgresServer, RedisServer};
use test_soak::prepare;

use crate::user::User;
use crate::{GENEROUS, opened};

tests![
    a_restored_postgres_signs_nobody_in_again,
    a_postgres_dump_has_no_sessions_of_any_schema,
    a_restored_mysql_signs_nobody_in_again,
    a_restored_redis_signs_nobody_in_again,
];

/// Returns the command that begins with these words, from the page's row for a store.
fn recipe(store: &str, beginning: &str) -> String {
    let page = include_str!("../../../docs/on-call.md");
    let (_, section) = page.split_once("## Backup and restore").unwrap();
    let row = section
        .lines()
        .find(|line| line.starts_with(&format!("| {store}")));
    let command = row
        .unwrap()
        .split('`')
        .find(|part| part.starts_with(beginning));
    command.expect("the page has it").replace("\\|", "|")
}

/// An operator's shell, in a folder for backups.
struct Shell {
    folder: TempDir,
    /// Points the programs at the test's server.
    profile: String,
}

impl Shell {
    fn with(profile: String) -> Self {
        let folder = tempdir().unwrap();
        Self { folder, profile }
    }

    fn run(&self, commands: &str) {
        let output = Command::new("sh")
            .args(["-ec", &format!("{}\n{commands}", self.profile)])
            .current_dir(&self.folder)
            .output()
            .unwrap();
        assert!(output.status.success(), "{commands}: {output:?}");
    }
}

/// Starts an application.
async fn application(url: &str) -> Sessions {
    if url.starts_with("mysql") {
        let builder = MySqlStore::builder(url).time_limit(GENEROUS);
        builder.migrate().await.unwrap();
        return Sessions::new(builder.connect().await.unwrap());
    }
    prepare(url).await.unwrap();
    Sessions::shared_builder(opened(url, GENEROUS).await).build()
}

/// Signs a user out, whose cookie a thief keeps.
async fn signs_out(user: &User, url: &str) {
    user.session(&application(url).await)
        .destroy()
        .await
        .unwrap();
    assert!(!gets_in(user, url).await);
}

/// Starts an application, checks that it works, and returns whether it accepts the user's cookie.
async fn gets_in(user: &User, url: &str) -> bool {
    let sessions = application(url).await;
    User::sign_in(&sessions, "bob").await.unwrap();
    user.is_signed_in(&sessions).await.unwrap()
}

/// Tries both remedies. The shell has the functions `sql`, which reads statements, and `lose_all`.
async fn restores_a_database(store: &str, dump: &str, url: &str, shell: &Shell) {
    let alice = User::sign_in(&application(url).await, "alice")
        .await
        .unwrap();
    shell.run(&format!("{dump} app >all.sql"));
    shell.run(&recipe(store, dump));
    signs_out(&alice, url).await;

    shell.run("lose_all; sql <all.sql");
    assert!(gets_in(&alice, url).await, "the backup has her session");
    shell.run(&format!("echo '{}' | sql", recipe(store, "TRUNCATE")));
    assert!(!gets_in(&alice, url).await);

    shell.run("lose_all; sql <backup.sql");
    // Not every application may create a table that is missing.
    shell.run("echo 'SELECT id FROM session_records' | sql");
    assert!(!gets_in(&alice, url).await);
}

/// Starts a server with the database `app`, and returns it with that URL and a shell.
fn postgres() -> (PostgresServer, String, Shell) {
    let postgres = PostgresServer::start(&["fsync=off"]);
    let port = postgres.port();
    let shell = Shell::with(format!(
        "export PGHOST=127.0.0.1 PGPORT={port} PGUSER=postgres
        sql() {{ psql --no-psqlrc --set=ON_ERROR_STOP=1 app; }}
        lose_all() {{ dropdb --force app; createdb app; }}"
    ));
    shell.run("createdb app");
    let url = format!("postgres://postgres@127.0.0.1:{port}/app");
    (postgres, url, shell)
}

async fn a_restored_postgres_signs_nobody_in_again() {
    let (_server, url, shell) = postgres();
    restores_a_database("PostgreSQL", "pg_dump", &url, &shell).await;
}

async fn a_postgres_dump_has_no_sessions_of_any_schema() {
    let (_server, url, shell) = postgres();
    let builder = PostgresStore::builder(url)
        .schema("sessions")
        .time_limit(GENEROUS);
    builder.migrate().await.unwrap();
    let start = async || Sessions::new(builder.clone().connect().await.unwrap());
    let alice = User::sign_in(&start().await, "alice").await.unwrap();
    shell.run(&recipe("PostgreSQL", "pg_dump"));
    shell.run("lose_all; sql <backup.sql");
    assert!(!alice.is_signed_in(&start().await).await.unwrap());
}

async fn a_restored_mysql_signs_nobody_in_again() {
    let mysql = MySqlServer::start(&[
        "innodb-flush-log-at-trx-commit=2",
        "log-bin=binlog",
        "loose-gtid-mode=ON",
        "loose-enforce-gtid-consistency=ON",
    ]);
    let login = format!("--no-defaults -h127.0.0.1 -P{} -uroot", mysql.port());
    let shell = Shell::with(format!(
        r#"PATH=${{SESSION_TEST_MYSQL_SERVER:+${{SESSION_TEST_MYSQL_SERVER%/*}}:}}$PATH
        mysqldump() {{ command mysqldump {login} "$@"; }}
        sql() {{ mysql {login} app; }}
        lose_all() {{
            echo 'DROP DATABASE app; CREATE DATABASE app' | sql
            echo 'RESET BINARY LOGS AND GTIDS' | sql || echo 'RESET MASTER' | sql
        }}"#
    ));
    restores_a_database("MySQL", "mysqldump", &mysql.url(), &shell).await;
}

async fn a_restored_redis_signs_nobody_in_again() {
    let mut redis = RedisServer::start(&[]);
    let alice = User::sign_in(&application(&redis.url()).await, "alice")
        .await
        .unwrap();
    assert_eq!(redis.ask(&["SET", "stock", "12"]), "OK");
    assert_eq!(redis.ask(&["SAVE"]), "OK");
    signs_out(&alice, &redis.url()).await;

    redis.kill();
    redis.restart();
    assert!(
        gets_in(&alice, &redis.url()).await,
        "the snapshot has her session"
    );
    let program = test_servers::program("redis-cli", "redis-tools").unwrap();
    let shell = Shell::with(format!("cli='{} -p {}'", program.display(), redis.port()));
    shell.run(&recipe("Redis", "redis-cli").replace("redis-cli", "$cli"));
    assert!(!gets_in(&alice, &redis.url()).await);
    assert_eq!(redis.ask(&["GET", "stock"]), "12");
}
