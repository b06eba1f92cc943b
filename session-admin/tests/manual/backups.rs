//! Backups that are restored with the commands of `docs/operations/backups.md`: whoever has signed
//! out since stays signed out.

use session_admin::AdminServer;
use session_core::Sessions;
use session_core::store::{SessionStore, Sharding};
use store_layers::{Encrypted, EncryptionKey};
use store_sqlite::SqliteStore;
use test_servers::{MySqlServer, PostgresServer, RedisServer};
use test_support::user::User;

use crate::shell::Shell;

/// Returns the page's commands that begin with these words.
fn recipe(beginning: &str) -> String {
    let lines = include_str!("../../../docs/operations/backups.md").lines();
    let commands: Vec<_> = lines.filter(|line| line.starts_with(beginning)).collect();
    assert!(!commands.is_empty(), "the page has no {beginning}");
    commands.join("\n")
}

fn with_hidden_users(store: impl SessionStore) -> Sessions {
    let key = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";
    let store = Encrypted::builder(store, EncryptionKey::parse(key).unwrap());
    Sessions::builder(store.hide_users().build())
        .cleanup_interval(None)
        .build()
}

/// Follows the steps that keep a restored backup's sessions, all but Alice's.
async fn sign_out_again(sessions: Sessions, shell: &Shell) {
    let listening = AdminServer::new(sessions).listen(shell.path("sessions.sock"));
    let _listening = listening.await.unwrap();
    shell.run(&recipe("sessions --store app:").replace("/run/shop/", ""));
}

/// The configuration of an application.
struct Shop {
    url: String,
    hides_users: bool,
}

impl Shop {
    async fn start(&self) -> Sessions {
        let store = store_url::open(&self.url).await.unwrap();
        match self.hides_users {
            true => with_hidden_users(store),
            false => Sessions::builder(store).cleanup_interval(None).build(),
        }
    }

    async fn sign_in(&self) -> [User; 2] {
        let sessions = self.start().await;
        let sign_in = async |name| User::sign_in(&sessions, name).await.unwrap();
        [sign_in("alice").await, sign_in("bob").await]
    }

    /// Starts the application, checks that it works, and returns whose cookies it accepts.
    async fn accepts(&self, [alice, bob]: &[User; 2]) -> [bool; 2] {
        let sessions = self.start().await;
        User::sign_in(&sessions, "carol").await.unwrap();
        let accepts = async |user: &User| user.is_signed_in(&sessions).await.unwrap();
        [accepts(alice).await, accepts(bob).await]
    }

    /// Tries each remedy for a backup that has sessions. `remove` is the store's own command.
    async fn try_remedies(
        &self,
        users: &[User; 2],
        shell: &Shell,
        remove: &str,
        mut restore: impl FnMut(),
    ) {
        let end_all = format!("SESSION_STORE='{}' {}", self.url, recipe("sessions end"));
        for remove in [remove, &end_all] {
            restore();
            assert_eq!(self.accepts(users).await, [true, true]);
            sign_out_again(self.start().await, shell).await;
            assert_eq!(self.accepts(users).await, [false, true]);
            shell.run(remove);
            assert_eq!(self.accepts(users).await, [false, false], "{remove}");
        }
    }

    /// The shell has the functions `sql`, which reads statements, and `lose_all`.
    async fn restore_database(&self, shell: &Shell, dump: &str, schema: &str, prefix: &str) {
        let users = self.sign_in().await;
        shell.run(&format!("{dump} app >all.sql"));
        shell.run(&recipe(dump).replace("session_", prefix));

        let truncate = recipe("TRUNCATE").replace("session_", &format!("{schema}{prefix}"));
        let truncate = format!("echo '{truncate}' | sql");
        let restore = || shell.run("lose_all; sql <all.sql");
        self.try_remedies(&users, shell, &truncate, restore).await;

        shell.run("lose_all; sql <backup.sql");
        // Not every application may create a table that is missing.
        shell.run(&format!(
            "echo 'SELECT id FROM {schema}{prefix}records' | sql"
        ));
        assert_eq!(self.accepts(&users).await, [false, false]);
    }
}

/// Returns a shop with the defaults, and one with hidden users and these `names`.
fn shops(url: &str, names: &str) -> [Shop; 2] {
    [("", false), (names, true)].map(|(names, hides_users)| Shop {
        url: format!("{url}?timeout=60s{names}"),
        hides_users,
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_postgres_signs_nobody_in_again() {
    let postgres = PostgresServer::start(&["fsync=off"]);
    let port = postgres.port();
    let shell = Shell::with(format!(
        "export PGHOST=127.0.0.1 PGPORT={port} PGUSER=postgres
        sql() {{ psql --no-psqlrc --set=ON_ERROR_STOP=1 app; }}
        lose_all() {{ dropdb --force app; createdb app; }}"
    ));
    shell.run("createdb app");
    let url = format!("postgres://postgres@127.0.0.1:{port}/app");
    let [default, custom] = shops(&url, "&schema=web&table_prefix=shop_");
    default
        .restore_database(&shell, "pg_dump", "", "session_")
        .await;
    custom
        .restore_database(&shell, "pg_dump", "web.", "shop_")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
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
    let [default, custom] = shops(&mysql.url(), "&table_prefix=shop_");
    default
        .restore_database(&shell, "mysqldump", "", "session_")
        .await;
    custom
        .restore_database(&shell, "mysqldump", "", "shop_")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_redis_signs_nobody_in_again() {
    let mut redis = RedisServer::start(&[]);
    let program = test_servers::program("redis-cli", "redis-tools").unwrap();
    let shell = Shell::with(format!("cli='{} -p {}'", program.display(), redis.port()));
    let [default, custom] = shops(&redis.url(), "&prefix=shop:");
    assert_eq!(redis.ask(&["SET", "stock", "12"]), "OK");
    for (shop, prefix) in [(default, "session:"), (custom, "shop:")] {
        let users = shop.sign_in().await;
        assert_eq!(redis.ask(&["SAVE"]), "OK");
        let remove = recipe("redis-cli")
            .replace("redis-cli", "$cli")
            .replace("session:", prefix)
            + "\ntest $($cli get stock) = 12";
        let restore = || {
            redis.kill();
            redis.restart();
        };
        shop.try_remedies(&users, &shell, &remove, restore).await;
    }
}

/// As `docs/topics/encryption.md` sets it up. The command cannot open such a store itself.
#[tokio::test(flavor = "multi_thread")]
async fn a_restored_file_with_keyed_sharding_signs_nobody_in_again() {
    let shell = Shell::with(String::new());
    let start = async |file| {
        let store = SqliteStore::builder(shell.path(file)).sharding(Sharding::keyed(&[7; 32]));
        with_hidden_users(store.open().await.unwrap())
    };
    let lost = start("lost.db").await;
    let alice = User::sign_in(&lost, "alice").await.unwrap();
    let bob = User::sign_in(&lost, "bob").await.unwrap();
    let restore = |name| shell.run(&format!("cp lost.db {name}; cp lost.db-wal {name}-wal"));

    restore("kept.db");
    let kept = start("kept.db").await;
    sign_out_again(kept.clone(), &shell).await;
    assert!(!alice.is_signed_in(&kept).await.unwrap());
    assert!(bob.is_signed_in(&kept).await.unwrap());

    restore("sessions.db");
    shell.run(&recipe("rm "));
    assert!(!bob.is_signed_in(&start("sessions.db").await).await.unwrap());
}
