//! Servers that refuse a login, or a privilege, while the application runs. For its users that is
//! an outage, until somebody fixes it.

use futures_util::future::join_all;
use session_core::store::{Applied, Change, ErrorKind, Remember, SessionStore, Subject};
use store_mysql::sqlx::Executor as _;
use test_servers::MySqlServer;
use test_support::sessions::{live, load_error};

use crate::support::{HOUR, add, builder, open, run, try_open, visitor};

#[tokio::test(flavor = "multi_thread")]
async fn a_login_or_a_privilege_that_is_refused_later_is_an_outage() {
    let server = MySqlServer::start(&[]);
    let run = async |text: &str| drop(run(&server, text).await);
    run("CREATE USER shop IDENTIFIED BY 'first'; GRANT ALL ON app.* TO shop").await;
    let builder = builder(&server, "shop:first");
    let store = try_open(builder.clone()).await.unwrap();
    let id = visitor(&store, HOUR).await;
    run("REVOKE ALL ON app.* FROM shop; KILL USER shop").await;
    assert_eq!(load_error(&store, id).await, ErrorKind::Unavailable);
    run("GRANT ALL ON app.* TO shop; ALTER USER shop IDENTIFIED BY 'second'; KILL USER shop").await;
    assert_eq!(load_error(&store, id).await, ErrorKind::Unavailable);
    let started = builder.connect().await.unwrap_err();
    assert_eq!(started.kind(), ErrorKind::Config);
    run("ALTER USER shop IDENTIFIED BY 'first'").await;
    assert!(live(&store, id).await.is_some());
}

/// `read_only` does not bind an administrator, whose changes would be lost in a switchover.
#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_written_to_a_read_only_server() {
    let server = MySqlServer::start(&[]);
    let root = open(&server).await;
    run(&server, "CREATE USER app; GRANT ALL ON app.* TO app").await;
    let app = builder(&server, "app").connect().await.unwrap();
    let id = visitor(&app, HOUR).await;
    let seen = live(&root, id).await;
    run(&server, "SET GLOBAL read_only = 1").await;
    for store in [&app, &root] {
        for copy in [seen.as_ref(), None, None] {
            let refused = store.apply(id, &Change::new().clear(), copy).await;
            assert_eq!(refused.unwrap_err().applied(), Applied::No);
            assert_eq!(live(store, id).await, seen);
        }
    }
}

/// The connection was just in use, so the pool does not check it.
#[tokio::test(flavor = "multi_thread")]
async fn a_sign_out_is_not_written_to_a_server_that_has_just_become_read_only() {
    let server = MySqlServer::start(&[]);
    let root = open(&server).await;
    let mut admin = run(&server, "DO 0").await;
    let id = visitor(&root, HOUR).await;

    admin.execute("SET GLOBAL read_only = 1").await.unwrap();
    let refused = root.delete(id, Remember::Id).await;
    assert_eq!(refused.unwrap_err().applied(), Applied::No);
    assert!(live(&root, id).await.is_some());
}

/// A connection keeps the privileges that it had when it was opened.
#[tokio::test(flavor = "multi_thread")]
async fn changes_work_as_soon_as_a_privilege_is_granted_again() {
    let server = MySqlServer::start(&[]);
    let id = visitor(&open(&server).await, HOUR).await;
    run(
        &server,
        "CREATE USER app; GRANT SELECT, DELETE ON app.* TO app",
    )
    .await;
    let store = builder(&server, "app").connect().await.unwrap();
    let alice = Subject::new("alice").unwrap();
    for list in join_all((0..8).map(|_| store.sessions_of(&alice))).await {
        list.unwrap();
    }
    run(&server, "GRANT INSERT, UPDATE ON app.* TO app").await;
    for number in 0..8 {
        assert!(add(&store, id, &number.to_string(), None).await);
    }
}
