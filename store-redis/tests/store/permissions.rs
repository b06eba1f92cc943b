//! The permissions of the store's login.

use session_core::store::{Applied, ErrorKind, Freshness, Remember, SessionStore};
use store_redis::RedisStoreBuilder;
use test_servers::RedisServer;
use test_support::sessions::{fresh_subject, live, user, visitor, write};
use test_support::time::skip;

use crate::support::builder;

/// The permissions that the crate's documentation names.
const ACL: &str = "on >secret resetkeys ~app:* resetchannels &app:feed -@all \
    +eval +evalsha +time +get +set +getrange +setrange +del +pttl +pexpireat \
    +zadd +zrange +zrandmember +zrem +publish +subscribe +ping +info +scan +select";

fn with_acl(server: &RedisServer, rules: &str) -> RedisStoreBuilder {
    let mut words = vec!["ACL", "SETUSER", "app"];
    words.extend(rules.split_whitespace());
    assert_eq!(server.ask(&words), "OK");
    builder(server)
        .username("app")
        .password("secret")
        .prefix("app:")
        .database(1)
}

#[tokio::test]
async fn a_user_with_the_documented_permissions_can_do_everything() {
    let server = RedisServer::start(&[]);
    let builder = with_acl(&server, ACL).allow_eviction("volatile-lru");
    let store = builder.connect().await.unwrap();
    let (subject, visitor) = (fresh_subject(), visitor(&store).await);
    let user = user(&store, &subject).await;
    assert!(write(&store, visitor, "cart", "[1]").await.unwrap());
    assert!(live(&store, visitor).await.is_some());
    assert!(store.delete(visitor, Remember::Id).await.unwrap());
    assert_eq!(store.sessions_of(&subject).await.unwrap().len(), 1);
    let scan = store.abilities().scan.unwrap();
    assert_eq!(scan.scan(None, 10).await.unwrap()[0].0, user);
    assert_eq!(store.revoke(&subject, None).await.unwrap(), [user]);
}

#[tokio::test]
async fn a_user_who_lacks_a_permission_is_refused_when_it_connects() {
    let server = RedisServer::start(&[]);
    for lacking in [
        "-getrange",
        "-publish",
        "-zrandmember",
        "-subscribe",
        "resetchannels",
    ] {
        let rules = format!("{ACL} {lacking}");
        let error = with_acl(&server, &rules).connect().await.unwrap_err();
        let verdict = (error.kind(), error.applied());
        assert_eq!(verdict, (ErrorKind::Config, Applied::No), "{lacking}");
    }
}

#[tokio::test]
async fn a_login_or_a_permission_that_is_refused_later_is_an_outage() {
    let server = RedisServer::start(&[]);
    let store = with_acl(&server, ACL).connect().await.unwrap();
    let id = visitor(&store).await;
    let outage = async |rules: &str| {
        let _ = with_acl(&server, rules);
        let loaded = store.load(id, Freshness::Source).await;
        let written = write(&store, id, "a", "1").await;
        [loaded.err(), written.err()].map(|error| error.map(|error| error.kind()))
    };
    let unavailable = Some(ErrorKind::Unavailable);
    // A write needs `GETRANGE` only on a server without `SET … IFEQ`.
    assert_eq!(outage("-getrange").await[0], unavailable);
    assert_eq!(
        outage("+getrange -evalsha -eval").await,
        [None, unavailable]
    );
    let cannot_set = outage("+evalsha +eval -set").await;
    assert_eq!(cannot_set, [None, unavailable]);
    assert_eq!(outage("+set resetpass >other").await, [None; 2]);
    // From the next connection on.
    assert_ne!(server.ask(&["CLIENT", "KILL", "USER", "app"]), "0");
    assert_eq!(outage("").await, [unavailable; 2]);
    assert_eq!(outage(">secret").await, [None; 2]);
}

/// Azure closes a connection when the token of its last login expires.
#[tokio::test]
async fn open_connections_log_in_again_with_the_current_login() {
    let server = RedisServer::start(&[]);
    for user in ["first", "second"] {
        let create = ["ACL", "SETUSER", user, "on", ">secret", "~*", "&*", "+@all"];
        assert_eq!(server.ask(&create), "OK");
    }
    let (replace, user) = tokio::sync::watch::channel("first".to_owned());
    let login = move || std::future::ready(Ok((user.borrow().clone(), "secret".to_owned())));
    let store = builder(&server)
        .without_feed()
        .login_from(login)
        .connect()
        .await
        .unwrap();
    let ids_of = |user| {
        let clients = server.ask(&["CLIENT", "LIST"]);
        let clients = clients.lines().filter(|client| client.contains(user));
        Vec::from_iter(clients.map(|client| client.split(' ').next().unwrap().to_owned()))
    };
    let ids = ids_of("user=first");
    assert_eq!(ids.len(), 2);
    replace.send_replace("second".to_owned());
    for _ in 0..7 {
        visitor(&store).await;
        skip(std::time::Duration::from_secs(10)).await;
    }
    test_servers::eventually("both have logged in again", async || {
        ids_of("user=second") == ids
    })
    .await;
}
