//! Every subcommand on each store.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use session_admin::AdminServer;
use session_core::store::bulk::Page;
use session_core::store::{ErrorKind, SessionId, Sharding, SharedStore, StoreError, Subject};
use session_core::{ManualClock, Sessions};
use store_cluster::ClusterStore;
use store_layers::Sharded;
use store_memory::MemoryStore;
use test_intercept::{Intercept, Interceptor, Verb};

use crate::support::{fill, run, sign_in, socket, try_all};

async fn try_url(url: &str) {
    let missing = run(url, &["count"]);
    assert_ne!(missing.code, 0, "{url} is there already");
    run(url, &["migrate", "--json"]).assert_prints("{\"ready\":true}\n");
    fill(&Sessions::new(store_url::open(url).await.unwrap())).await;
    try_all(url);
}

#[test]
fn a_migration_says_that_it_is_done_and_leaves_one_file() {
    let folder = tempfile::tempdir().unwrap();
    let store = format!("sqlite:{}", folder.path().join("a.db").display());
    let migrated = run(&store, &["migrate"]);
    migrated.assert_prints("");
    assert_eq!(migrated.stderr, "the store is up to date\n");
    assert_eq!(folder.path().read_dir().unwrap().count(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn on_sqlite() {
    let folder = tempfile::tempdir().unwrap();
    try_url(&format!("sqlite:{}", folder.path().join("a.db").display())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn on_postgres() {
    let url = test_servers::postgres().url();
    let separator = if url.contains('?') { '&' } else { '?' };
    let schema = format!("command_{}", std::process::id());
    let url = format!("{url}{separator}schema={schema}");
    let printed = run(&url, &["migrate", "--print"]);
    assert!(printed.stdout.contains("CREATE TABLE") && printed.stdout.contains(&schema));
    try_url(&url).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn on_mysql() {
    let (url, prefix) = (test_servers::mysql().url(), std::process::id());
    let url = format!("{url}?table_prefix=command_{prefix}_");
    let printed = run(&url, &["migrate", "--print"]);
    assert!(printed.stdout.contains("CREATE TABLE") && printed.stdout.contains("command_"));
    try_url(&url).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn on_redis() {
    let url = format!(
        "{}?prefix=command{}:",
        test_servers::redis().url(),
        std::process::id()
    );
    fill(&Sessions::new(store_url::open(&url).await.unwrap())).await;
    try_all(&url);
}

#[tokio::test(flavor = "multi_thread")]
async fn in_the_memory_of_an_application() {
    let folder = tempfile::tempdir().unwrap();
    let sessions = Sessions::new(MemoryStore::new());
    fill(&sessions).await;
    let path = folder.path().join("shop.sock");
    let listening = AdminServer::new(sessions.clone())
        .listen(&path)
        .await
        .unwrap();
    assert!(AdminServer::new(sessions).listen(&path).await.is_err());
    try_all(&socket(folder.path(), "shop.sock"));
    drop(listening);
    let nobody = run(&socket(folder.path(), "shop.sock"), &["count"]);
    assert_eq!((nobody.code, &*nobody.stdout), (3, ""));
    run("memory:", &["count"]).assert_fails(2, "app:PATH");
}

#[tokio::test(flavor = "multi_thread")]
async fn in_a_cluster_of_two() {
    let folder = tempfile::tempdir().unwrap();
    let node = async |seeds: Vec<String>| {
        let node = ClusterStore::builder("shop")
            .listen("127.0.0.1:0")
            .timeout(Duration::from_mins(1))
            .insecure_plaintext()
            .seeds(seeds.iter().map(String::as_str))
            .start()
            .await
            .unwrap();
        node.ready().await;
        node
    };
    let first = node(vec![]).await;
    let second = node(vec![first.address().to_string()]).await;
    let is_ready = async || first.members().iter().any(|it| it.is_linked && it.is_ready);
    test_servers::eventually("the first node writes to the second", is_ready).await;
    // The first node must stay: without it, the second cannot know that an id is unknown.
    fill(&Sessions::new(first.clone())).await;
    let path = folder.path().join("cluster.sock");
    let _listening = AdminServer::new(Sessions::new(second.clone()))
        .forget(move |node| {
            let store = second.clone();
            async move { store.forget(&node).await }
        })
        .listen(path)
        .await
        .unwrap();
    try_all(&socket(folder.path(), "cluster.sock"));
}

#[tokio::test(flavor = "multi_thread")]
async fn ending_all_fails_on_a_node_whose_clock_has_jumped_ahead() {
    let folder = tempfile::tempdir().unwrap();
    let clock = ManualClock::default();
    let node = |clock| {
        let builder = ClusterStore::builder("shop").listen("127.0.0.1:0");
        builder.clock(clock).insecure_plaintext()
    };
    let first = node(ManualClock::default()).start().await.unwrap();
    let second = node(clock.clone()).seeds([first.address().to_string().as_str()]);
    let second = second.start().await.unwrap();
    second.ready().await;
    let path = folder.path().join("cluster.sock");
    let _listening = AdminServer::new(Sessions::new(second))
        .listen(path)
        .await
        .unwrap();

    clock.advance(Duration::from_hours(1));
    let ended = run(
        &socket(folder.path(), "cluster.sock"),
        &["end", "--all", "--yes"],
    );
    assert_ne!(ended.code, 0);
    assert!(
        ended.stderr.contains("clock has jumped"),
        "{}",
        ended.stderr
    );
}

/// A store that does not respond.
#[derive(Debug)]
struct Down;

#[async_trait]
impl Interceptor<MemoryStore> for Down {
    async fn around<T, C>(&self, _: Verb, _: C) -> Result<T, StoreError>
    where
        T: Send,
        C: Future<Output = Result<T, StoreError>> + Send,
    {
        Err(StoreError::new("down", ErrorKind::Unavailable))
    }

    async fn scan(
        &self,
        _: &MemoryStore,
        _: Option<SessionId>,
        _: usize,
    ) -> Result<Page, StoreError> {
        Err(StoreError::new("down", ErrorKind::Unavailable))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn with_one_shard_down_everybody_on_the_others_is_signed_out_and_the_command_fails() {
    let healthy = MemoryStore::new();
    let on_healthy = Sessions::new(healthy.clone());
    let users = (0..).map(|number| Subject::new(format!("user {number}")).unwrap());
    let of_last_store = |user: &Subject| Sharding::default().shard_of(user).number() >= 0xc000;
    for user in users.filter(of_last_store).take(205) {
        sign_in(&on_healthy, user.as_str()).await;
    }
    assert_eq!(on_healthy.count().await.unwrap(), 205);

    let stores: [SharedStore; 2] = [
        Arc::new(Intercept::new(MemoryStore::new(), Down)),
        Arc::new(healthy),
    ];
    let sessions = Sessions::new(Sharded::new(stores).unwrap());
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("shop.sock");
    let _listening = AdminServer::new(sessions).listen(path).await.unwrap();

    let store = socket(folder.path(), "shop.sock");
    run(&store, &["end", "--all", "--yes"]).assert_fails(3, "down store: out of reach");
    assert_eq!(on_healthy.count().await.unwrap(), 0);
}
