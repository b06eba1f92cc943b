//! One MariaDB or MySQL, with a user of its own for the store.

use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use session_conformance::Event;
use session_core::store::{SessionId, SharedStore, StoreError};
use store_mysql::MySqlStore;
use store_mysql::sqlx::mysql::{MySqlConnectOptions, MySqlPool, MySqlRow};
use store_mysql::sqlx::{
    AssertSqlSafe, Connection as _, MySqlConnection, Row as _, query_scalar, raw_sql,
};
use test_servers::MySqlServer;
use test_support::time::skip;

pub(crate) struct Environment {
    server: MySqlServer,
    /// The server that is going to take over.
    replica: Option<MySqlServer>,
    password: &'static str,
    /// The pools of which stores take their options.
    pools: Mutex<Vec<MySqlPool>>,
    /// Servers that were the primary, and copies.
    others: Vec<MySqlServer>,
    /// Whoever keeps changes from going on.
    holder: Option<MySqlConnection>,
    limit: Duration,
}

async fn connect(server: &MySqlServer) -> MySqlConnection {
    MySqlConnection::connect(&server.url()).await.unwrap()
}

async fn run(server: &MySqlServer, statements: &str) -> Vec<MySqlRow> {
    let statements = raw_sql(AssertSqlSafe(statements));
    statements
        .fetch_all(&mut connect(server).await)
        .await
        .unwrap()
}

/// Chooses between the SQL of MariaDB and that of MySQL.
async fn dialect<T>(server: &MySqlServer, mariadb: T, mysql: T) -> T {
    let version = run(server, "SELECT VERSION()").await;
    let is_mariadb = version[0].get::<&str, _>(0).contains("MariaDB");
    if is_mariadb { mariadb } else { mysql }
}

fn start_with_binlog() -> MySqlServer {
    let id = format!("server-id={}", fastrand::u32(1..));
    MySqlServer::start(&["log-bin=binlog", "loose-log-slave-updates", &id])
}

async fn start() -> MySqlServer {
    let server = start_with_binlog();
    let user = "CREATE USER app IDENTIFIED BY 'first'; GRANT ALL ON app.* TO app";
    run(&server, user).await;
    server
}

/// Starts a replica, which replays the primary's binary log from its beginning.
async fn replica_of(primary: &MySqlServer) -> MySqlServer {
    let (replica, port) = (start_with_binlog(), primary.port());
    let mariadb = format!(
        "CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = {port}, MASTER_USER = 'root',
            MASTER_USE_GTID = no"
    );
    let mysql = format!(
        "CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = {port},
            SOURCE_USER = 'root', GET_SOURCE_PUBLIC_KEY = 1"
    );
    let change = dialect(&replica, mariadb, mysql).await;
    run(
        &replica,
        &format!("SET GLOBAL read_only = 1; {change}; START REPLICA"),
    )
    .await;
    catch_up(&replica, primary).await;
    replica
}

async fn catch_up(replica: &MySqlServer, primary: &MySqlServer) {
    let last = run(primary, "SHOW BINARY LOGS").await.pop().unwrap();
    let (file, end): (&str, u64) = (last.get(0), last.get(1));
    let wait = dialect(replica, "MASTER_POS_WAIT", "SOURCE_POS_WAIT").await;
    let caught_up = format!("SELECT 1 FROM DUAL WHERE {wait}('{file}', {end}, 60) >= 0");
    assert_eq!(
        run(replica, &caught_up).await.len(),
        1,
        "it does not catch up"
    );
}

/// Starts a server with a copy of the data, made as the documentation says, by the programs that
/// came with the server.
async fn copy_of(server: &MySqlServer) -> MySqlServer {
    let copy = start().await;
    let [from, to] = [server, &copy].map(|server| server.port().to_string());
    let copying = tokio::task::spawn_blocking(move || {
        let copy = "PATH=${SESSION_TEST_MYSQL_SERVER:+${SESSION_TEST_MYSQL_SERVER%/*}:}$PATH
            mysqldump --no-defaults --single-transaction -h127.0.0.1 -uroot -P$1 app |
            mysql --no-defaults -h127.0.0.1 -uroot -P$2 app";
        let mut command = Command::new("sh");
        command.args(["-c", copy, "copy", &from, &to]);
        command.status().unwrap()
    });
    assert!(copying.await.unwrap().success());
    copy
}

impl Environment {
    pub(crate) async fn start(limit: Duration) -> Self {
        Self {
            server: start().await,
            replica: None,
            password: "first",
            pools: Mutex::default(),
            others: Vec::new(),
            holder: None,
            limit,
        }
    }

    async fn run(&self, statements: &str) {
        run(&self.server, statements).await;
    }

    /// Makes the server read-only, and returns its replica.
    async fn demote(&self) -> MySqlServer {
        let replica = replica_of(&self.server).await;
        self.run("SET GLOBAL read_only = 1").await;
        replica
    }
}

#[async_trait]
impl session_conformance::Surroundings for Environment {
    fn port(&self) -> u16 {
        self.server.port()
    }

    async fn open(&self, port: u16) -> Result<SharedStore, StoreError> {
        let options = MySqlConnectOptions::new().host("127.0.0.1").port(port);
        let login = options.username("app").password(self.password);
        let pool = MySqlPool::connect_lazy_with(login.database("app"));
        self.pools.lock().push(pool.clone());
        let builder = MySqlStore::builder(pool).timeout(self.limit);
        builder.migrate().await?;
        Ok(Arc::new(builder.connect().await?))
    }

    fn timeout(&self) -> Duration {
        self.limit
    }

    async fn quiet_minute(&mut self) {
        skip(Duration::from_mins(1)).await;
    }

    async fn begin(&mut self, event: Event) -> bool {
        match event {
            Event::Restart => {
                self.server.kill();
                self.server.restart();
            }
            Event::Demotion => self.replica = Some(self.demote().await),
            Event::FailOver => {
                let next = match self.replica.take() {
                    Some(replica) => replica,
                    None => self.demote().await,
                };
                catch_up(&next, &self.server).await;
                let promote = "STOP REPLICA; RESET REPLICA ALL; SET GLOBAL read_only = 0";
                run(&next, promote).await;
                self.others.push(std::mem::replace(&mut self.server, next));
            }
            Event::NewPassword => {
                self.password = "second";
                run(&self.server, "ALTER USER app IDENTIFIED BY 'second'").await;
                for pool in &*self.pools.lock() {
                    let options = MySqlConnectOptions::clone(&pool.connect_options());
                    pool.set_connect_options(options.password(self.password));
                }
            }
            Event::Freeze => self.server.pause(),
            Event::HungChanges => {
                let mut holder = connect(&self.server).await;
                let lock = raw_sql("FLUSH TABLES WITH READ LOCK");
                lock.execute(&mut holder).await.unwrap();
                self.holder = Some(holder);
            }
            Event::HungCommits => {
                let mariadb = "SET GLOBAL rpl_semi_sync_master_timeout = 3600000,
                    GLOBAL rpl_semi_sync_master_enabled = ON";
                let mysql = "INSTALL PLUGIN rpl_semi_sync_source SONAME 'semisync_source.so';
                    SET GLOBAL rpl_semi_sync_source_timeout = 3600000, GLOBAL rpl_semi_sync_source_enabled = ON";
                self.run(dialect(&self.server, mariadb, mysql).await).await;
            }
            // Hosted services do this when the disk is nearly full.
            Event::Full => self.run("SET GLOBAL read_only = 1").await,
            Event::MissingRight => {
                let revoke = "REVOKE INSERT, UPDATE, DELETE ON app.* FROM app";
                run(&self.server, revoke).await;
                // An open connection keeps its rights.
                let mut connection = connect(&self.server).await;
                let open = "SELECT CONCAT('KILL ', id) FROM information_schema.processlist WHERE user = 'app'";
                let kills: Vec<String> =
                    query_scalar(open).fetch_all(&mut connection).await.unwrap();
                for kill in kills {
                    // It may have ended meanwhile.
                    let _ = raw_sql(AssertSqlSafe(kill)).execute(&mut connection).await;
                }
            }
            _ => return false,
        }
        true
    }

    async fn end(&mut self, event: Event) {
        match event {
            Event::Freeze => self.server.resume(),
            Event::HungChanges => self.holder = None,
            Event::HungCommits => {
                let role = dialect(&self.server, "master", "source").await;
                self.run(&format!("SET GLOBAL rpl_semi_sync_{role}_enabled = OFF"))
                    .await;
            }
            Event::Full => self.run("SET GLOBAL read_only = 0").await,
            _ => self.run("GRANT ALL ON app.* TO app").await,
        }
    }

    async fn connections(&self) -> Option<usize> {
        let all = "SELECT id FROM information_schema.processlist WHERE user = 'app'";
        Some(run(&self.server, all).await.len())
    }

    async fn spoil(&mut self, id: SessionId) -> bool {
        let spoil = format!("UPDATE session_records SET data = x'07' WHERE id = x'{id}'");
        self.run(&spoil).await;
        true
    }

    async fn open_backup(&mut self) -> Option<SharedStore> {
        let copy = copy_of(&self.server).await;
        let store = self.open(copy.port()).await;
        self.others.push(copy);
        Some(store.unwrap())
    }
}
