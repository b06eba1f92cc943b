//! Names that releases had do the same as those that have replaced them.

use std::fmt::Debug;
use std::time::Duration;

use session_core::{Keep, SessionStore as _, Sessions, SignIn, Subject};
use session_token::{Secret, Tokens};
use session_tower::{Binding, SameOrigin};
use store_cluster::ClusterStore;
use store_memory::MemoryStore;
use store_mysql::MySqlStore;
use store_postgres::PostgresStore;
use store_redis::RedisStore;
use store_sqlite::SqliteStore;

const SECRET: &str = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";
const TIME: Duration = Duration::from_secs(321);

/// Asserts that both setters change a builder, and in the same way.
#[track_caller]
fn assert_same<B: Debug>(builder: impl Fn() -> B, former: fn(B) -> B, current: fn(B) -> B) {
    let expected = format!("{:?}", current(builder()));
    assert_eq!(format!("{:?}", former(builder())), expected);
    assert_ne!(format!("{:?}", builder()), expected);
}

/// Signs alice in on a new device, and returns its token.
async fn sign_in(sessions: &Sessions) -> Option<String> {
    let ticket = sessions.begin_sign_in("alice").await.unwrap();
    let mut token = None;
    let signing_in = sessions.run(&mut token, async |session| {
        session.sign_in(SignIn::new(ticket)).await?;
        session.insert("language", &"de").await
    });
    signing_in.await.unwrap();
    token
}

#[test]
fn former_setters_set_the_same() {
    macro_rules! assert_same_timeout {
        ($builder:expr) => {
            assert_same(
                || $builder,
                |builder| builder.time_limit(TIME),
                |builder| builder.timeout(TIME),
            )
        };
    }
    assert_same_timeout!(RedisStore::builder("redis://127.0.0.1"));
    assert_same_timeout!(PostgresStore::builder("postgres://127.0.0.1/app"));
    assert_same_timeout!(MySqlStore::builder("mysql://127.0.0.1/app"));
    assert_same_timeout!(SqliteStore::builder("app.db"));
    assert_same_timeout!(ClusterStore::builder("shop"));

    let store = MemoryStore::builder().ticket_life(TIME).build();
    assert_eq!(store.facts().ticket_life, TIME);

    assert_same(
        || Sessions::builder(store.clone()),
        |sessions| sessions.upkeep(Some(TIME)),
        |sessions| sessions.cleanup_interval(Some(TIME)),
    );
    assert_same(
        Binding::new,
        |binding| binding.with_life(TIME).unwrap(),
        |binding| binding.with_lifetime(TIME).unwrap(),
    );

    assert_same(
        SameOrigin::new,
        |csrf| csrf.with_unsafe_methods(true),
        |csrf| csrf.with_check_on_all_routes(true),
    );

    let sessions = Sessions::new(store);
    let tokens = || {
        let secret = Secret::parse(SECRET).unwrap();
        Tokens::builder(sessions.clone(), "https://api.example.com", secret)
    };
    assert_same(
        tokens,
        |tokens| tokens.life(TIME),
        |tokens| tokens.lifetime(TIME),
    );
    assert_same(
        tokens,
        session_token::TokensBuilder::forgive_lost_answers,
        session_token::TokensBuilder::allow_lost_responses,
    );
}

#[tokio::test]
async fn former_sign_outs_end_the_same_sessions() {
    let sessions = Sessions::new(MemoryStore::new());
    let mut laptop = sign_in(&sessions).await;
    sign_in(&sessions).await;
    sign_in(&sessions).await;

    let leaving = sessions.run(&mut laptop, async |session| {
        session.destroy_keeping(Keep::All).await?;
        session.names().await
    });
    assert_eq!(leaving.await.unwrap(), ["language"]);

    let devices = sessions.devices_of("alice").await.unwrap();
    assert_eq!(devices.len(), 2);
    let alice = Subject::new("alice").unwrap();
    let ended = sessions.sign_out_everywhere(&alice, Some(devices[0].id));
    assert_eq!(ended.await.unwrap(), [devices[1].id]);

    assert_eq!(sessions.sign_out("alice").await.unwrap(), 1);
}

#[tokio::test]
async fn the_former_expiry_shortens_a_session() {
    let sessions = Sessions::new(MemoryStore::new());
    let mut token = sign_in(&sessions).await;

    let shortening = sessions.run(&mut token, async |session| {
        session.expire_in(TIME).await?;
        session.time_left().await
    });
    assert!(shortening.await.unwrap().unwrap() <= TIME);
}

#[cfg(unix)]
#[tokio::test]
async fn the_former_admin_server_listens() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("sessions.sock");

    let server = session_admin::Answers::new(Sessions::new(MemoryStore::new()));
    let _listening = server.listen(&path).await.unwrap();
    tokio::net::UnixStream::connect(&path).await.unwrap();
}
