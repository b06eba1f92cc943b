//! Logins change again and again, and the old ones are revoked: no request fails.
//!
//! A password changes every second, three times; for a release, every ten seconds for two minutes.

use std::fs::{self, Permissions};
use std::future::{Ready, ready};
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use session_conformance::Proxy;
use session_core::Sessions;
use session_core::store::login::LookupError;
use session_core::store::{ErrorKind, SessionStore};
use store_mysql::MySqlStore;
use store_postgres::PostgresStore;
use store_postgres::sqlx::{AssertSqlSafe, Connection as _, Executor as _, MySqlConnection};
use store_redis::RedisStore;
use test_example::Tier;
use test_servers::{MySqlServer, Pooler, PostgresServer, RedisServer, eventually};
use test_support::user::User;
use tokio::sync::{Mutex, watch};
use tokio::time::sleep;

use crate::{GENEROUS, MIXED};

tests![
    on_redis,
    on_postgres,
    behind_pgbouncer,
    on_mysql,
    dynamic_roles_on_redis,
    dynamic_roles_on_postgres,
    dynamic_roles_on_mysql,
    a_lookup_that_outlasts_the_timeout_is_finished_once_for_all,
];

/// The numbers of the password that is handed out next, and of the valid one. After a change,
/// one caller may get the old password, as if it had asked a moment too early.
#[derive(Clone, Default)]
struct Vault(Arc<Mutex<(u32, u32)>>);

impl Vault {
    async fn password(self) -> Result<String, LookupError> {
        let (next, valid) = &mut *self.0.lock().await;
        Ok(format!("secret{}", std::mem::replace(next, *valid)))
    }

    async fn login(self) -> Result<(String, String), LookupError> {
        Ok(("app".to_owned(), self.password().await?))
    }
}

async fn on_redis() {
    let server = RedisServer::start(&[]);
    let set = async |password: String| {
        let user = format!("ACL SETUSER app on resetpass >{password} ~* &* +@all");
        assert_eq!(server.ask(&Vec::from_iter(user.split(' '))), "OK");
    };
    let open = async |port, vault: Vault| {
        let builder = RedisStore::builder(&format!("redis://nobody@127.0.0.1:{port}"));
        let builder = builder.login_from(move || vault.clone().login());
        builder.timeout(GENEROUS).connect().await.unwrap()
    };
    rotate(server.port(), set, open).await;
}

async fn on_postgres() {
    let server = PostgresServer::start(&["fsync=off", "password_encryption=md5"]);
    let run = |statement: &str| psql(&server.url(), statement).unwrap();
    run("CREATE ROLE app LOGIN; GRANT ALL ON SCHEMA public TO app");
    let rules = "('host all app 127.0.0.1/32 md5'), ('host all all 127.0.0.1/32 trust')";
    run(&format!(
        "COPY (VALUES {rules}) TO '{}'; SELECT pg_reload_conf()",
        run("SHOW hba_file")
    ));
    let app = server.url().replace("postgres@", "app@");
    eventually("it needs a password", async || {
        psql(&app, "SELECT").is_none()
    })
    .await;
    let set = async |password| drop(run(&format!("ALTER ROLE app PASSWORD '{password}'")));
    let open = async |port, vault: Vault| {
        let builder =
            PostgresStore::builder(format!("postgres://nobody@127.0.0.1:{port}/postgres"));
        let builder = builder.login_from(move || vault.clone().login());
        builder.migrate().await.unwrap();
        builder.timeout(GENEROUS).connect().await.unwrap()
    };
    rotate(server.port(), set, open).await;
}

async fn behind_pgbouncer() {
    let server = PostgresServer::start(&["fsync=off"]);
    let users = tempfile::NamedTempFile::new().unwrap();
    fs::set_permissions(&users, Permissions::from_mode(0o644)).unwrap();
    let writes = AtomicUsize::new(0);
    let write = |password: &str| {
        // PgBouncer skips a file that has kept its size and the second of its last change.
        let padding = "\n".repeat(writes.fetch_add(1, Ordering::SeqCst));
        fs::write(
            &users,
            format!("\"admin\" \"admin\"\n\"app\" \"{password}\"\n{padding}"),
        )
        .unwrap();
    };
    write("none");
    let file = format!("auth_file = {}", users.path().display());
    let pooler = Pooler::start(
        server.port(),
        &["auth_type = md5", &file, "admin_users = admin"],
    );
    let console = format!(
        "postgres://admin:admin@127.0.0.1:{}/pgbouncer",
        pooler.port()
    );
    let set = async |password: String| {
        write(&password);
        psql(&console, "RELOAD").unwrap();
    };
    let open = async |port, vault: Vault| {
        let builder =
            PostgresStore::builder(format!("postgres://app:wrong@127.0.0.1:{port}/postgres"));
        assert_eq!(
            builder.migrate().await.unwrap_err().kind(),
            ErrorKind::Config
        );
        let builder = builder.password_from(move || vault.clone().password());
        builder.migrate().await.unwrap();
        builder.timeout(GENEROUS).connect().await.unwrap()
    };
    rotate(pooler.port(), set, open).await;
}

async fn on_mysql() {
    let server = MySqlServer::start(&[]);
    let run = async |statement: String| {
        let mut root = MySqlConnection::connect(&server.url()).await.unwrap();
        root.execute(AssertSqlSafe(statement)).await.unwrap();
    };
    run("CREATE USER app; GRANT ALL ON app.* TO app".to_owned()).await;
    let set = async |password| run(format!("ALTER USER app IDENTIFIED BY '{password}'")).await;
    let open = async |port, vault: Vault| {
        let builder = MySqlStore::builder(format!("mysql://nobody@127.0.0.1:{port}/app"));
        let builder = builder.login_from(move || vault.clone().login());
        builder.migrate().await.unwrap();
        builder.timeout(GENEROUS).connect().await.unwrap()
    };
    rotate(server.port(), set, open).await;
}

fn psql(url: &str, statement: &str) -> Option<String> {
    let output = Command::new("psql")
        .args([url, "-XAtwc", statement])
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    output.status.success().then(|| text.trim().to_owned())
}

async fn rotate<S: SessionStore>(
    port: u16,
    set: impl AsyncFn(String),
    open: impl AsyncFnOnce(u16, Vault) -> S,
) {
    let (changes, seconds) = if Tier::Release.runs("two_minutes") {
        (12, 10)
    } else {
        (3, 1)
    };
    let (proxy, vault) = (Proxy::start(port).await, Vault::default());
    set("secret0".to_owned()).await;
    let sessions = Sessions::new(open(proxy.port(), vault.clone()).await);
    let visits = AtomicUsize::new(0);

    let changing = async {
        for number in 1..=changes {
            let mut passwords = vault.0.lock().await;
            // A visit may really have asked a moment too early, and a store retries only once.
            if visits.load(Ordering::SeqCst) > 0 {
                passwords.0 = number;
            }

            set(format!("secret{number}")).await;
            passwords.1 = number;
            drop(passwords);
            proxy.cut();
            tokio::join!(
                visit(&sessions, "carol"),
                sleep(Duration::from_secs(seconds))
            );
        }
    };
    let load = ["alice", "bob"].map(async |name| {
        loop {
            visits.fetch_add(1, Ordering::SeqCst);
            visit(&sessions, name).await;
            visits.fetch_sub(1, Ordering::SeqCst);
            sleep(Duration::from_millis(200)).await;
        }
    });
    tokio::select! {
        () = changing => {}
        _ = join_all(load) => {}
    }
}

async fn dynamic_roles_on_redis() {
    let server = RedisServer::start(&[]);
    let run = async |command: String| drop(server.ask(&Vec::from_iter(command.split(' '))));
    let open = async |role: Role| {
        let builder = RedisStore::builder(&server.url()).login_from(move || role.login());
        builder.timeout(GENEROUS).connect().await.unwrap()
    };

    let create = "ACL SETUSER {} on >secret ~* &* +@all";
    replace_roles(create, "ACL DELUSER {}", run, open).await;
}

async fn dynamic_roles_on_postgres() {
    let server = PostgresServer::start(&["fsync=off"]);
    let builder = PostgresStore::builder(server.url()).timeout(GENEROUS);
    builder.migrate().await.unwrap();
    let run = async |statement: String| drop(psql(&server.url(), &statement).unwrap());
    let open = async |role: Role| {
        let builder = builder.login_from(move || role.login());
        builder.connect().await.unwrap()
    };

    // Vault leaves the role's connections open.
    let create = "CREATE ROLE {} LOGIN; GRANT ALL ON ALL TABLES IN SCHEMA public TO {}";
    let revoke = "REVOKE ALL PRIVILEGES ON ALL TABLES IN SCHEMA public FROM {};
        REVOKE USAGE ON SCHEMA public FROM {}; DROP ROLE {}";
    replace_roles(create, revoke, run, open).await;
}

async fn dynamic_roles_on_mysql() {
    let server = MySqlServer::start(&[]);
    let builder = MySqlStore::builder(server.url()).timeout(GENEROUS);
    builder.migrate().await.unwrap();
    let run = async |statement: String| {
        let mut root = MySqlConnection::connect(&server.url()).await.unwrap();
        root.execute(AssertSqlSafe(statement)).await.unwrap();
    };
    let open = async |role: Role| {
        let builder = builder.login_from(move || role.login());
        builder.connect().await.unwrap()
    };

    let create = "CREATE USER {} IDENTIFIED BY 'secret'; GRANT ALL ON app.* TO {}";
    let revoke = "REVOKE ALL PRIVILEGES, GRANT OPTION FROM {}; DROP USER {}";
    replace_roles(create, revoke, run, open).await;
}

/// The name of the role that Vault has issued last.
struct Role(watch::Receiver<&'static str>);

impl Role {
    fn login(&self) -> Ready<Result<(String, String), LookupError>> {
        ready(Ok((self.0.borrow().to_string(), "secret".to_owned())))
    }
}

async fn replace_roles<S: SessionStore>(
    create: &str,
    revoke: &str,
    run: impl AsyncFn(String),
    open: impl AsyncFnOnce(Role) -> S,
) {
    let (issue, issued) = watch::channel("v1");
    run(create.replace("{}", "v1")).await;
    let sessions = Sessions::new(open(Role(issued)).await);

    for role in ["v2", "v3"] {
        // Fills the pool with connections of the old role.
        join_all((0..10).map(|_| visit(&sessions, "alice"))).await;
        let user = User::sign_in(&sessions, "bob").await.unwrap();
        let session = user.session(&sessions);
        session.insert("cart", &1).await.unwrap();

        run(create.replace("{}", role)).await;
        run(revoke.replace("{}", issue.send_replace(role))).await;

        // A read is the first to meet them in one round, and a write in the other.
        if role == "v2" {
            visit(&sessions, "carol").await;
        }
        session.save().await.unwrap();
    }
}

async fn a_lookup_that_outlasts_the_timeout_is_finished_once_for_all() {
    let redis = RedisServer::start(&[]);
    let postgres = PostgresServer::start(&["fsync=off"]);
    let mysql = MySqlServer::start(&[]);
    let on_redis = RedisStore::builder(&redis.url()).username("default");
    let on_postgres = PostgresStore::builder(postgres.url());
    let on_mysql = MySqlStore::builder(mysql.url());
    on_postgres.migrate().await.unwrap();
    on_mysql.migrate().await.unwrap();

    let lookups = Arc::new(AtomicUsize::new(0));
    let slow = || {
        let lookups = Arc::clone(&lookups);
        move || {
            lookups.fetch_add(1, Ordering::SeqCst);
            async {
                sleep(MIXED * 6 / 5).await;
                Ok(String::new())
            }
        }
    };
    let (on_redis, on_postgres, on_mysql) = tokio::join!(
        Box::pin(on_redis.password_from(slow()).timeout(MIXED).connect()),
        Box::pin(on_postgres.password_from(slow()).timeout(MIXED).connect()),
        Box::pin(on_mysql.password_from(slow()).timeout(MIXED).connect()),
    );

    visit(&Sessions::new(on_redis.unwrap()), "alice").await;
    visit(&Sessions::new(on_postgres.unwrap()), "alice").await;
    visit(&Sessions::new(on_mysql.unwrap()), "alice").await;
    assert_eq!(lookups.load(Ordering::SeqCst), 3);
}

async fn visit(sessions: &Sessions, name: &str) {
    let user = User::sign_in(sessions, name).await.unwrap();
    let session = user.session(sessions);
    session.insert("cart", &1).await.unwrap();
    session.save().await.unwrap();
    assert!(user.is_signed_in(sessions).await.unwrap());
    user.session(sessions).sign_out().await.unwrap();
}
