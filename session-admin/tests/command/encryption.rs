//! The command on an encrypted store, with and without the key.

use futures_util::{StreamExt as _, stream};
use session_admin::AdminServer;
use session_core::Sessions;
use session_core::adapter::{HandlerOutcome, Presented};
use session_core::store::encryption::KEYS;
use session_core::store::{SessionStore as _, Sharding, Subject};
use store_layers::{Encrypted, EncryptionKey};

use crate::support::{fill, id_of, run, sign_in, socket, try_all};

#[tokio::test(flavor = "multi_thread")]
async fn a_hidden_user_cannot_be_looked_up_without_the_key() {
    let folder = tempfile::tempdir().unwrap();
    let store = format!("sqlite:{}", folder.path().join("a.db").display());
    let sessions = Sessions::new(store_url::open(&store).await.unwrap());
    let hidden = Sharding::default().alias(&Subject::new("alice").unwrap(), &"a".repeat(32));
    sign_in(&sessions, hidden.unwrap().as_str()).await;
    assert_refused(&store, &["end", "--yes", "--user", "alice"]);
    assert_refused(&store, &["export", "--user", "alice"]);
    assert_eq!(run(&store, &["count"]).stdout, "1\n");
}

/// Only a search beyond the user's shard would come across the hidden user.
#[tokio::test(flavor = "multi_thread")]
async fn a_user_without_a_session_is_looked_for_in_one_shard() {
    let folder = tempfile::tempdir().unwrap();
    let store = format!("sqlite:{}", folder.path().join("a.db").display());
    let sessions = Sessions::new(store_url::open(&store).await.unwrap());
    // Late shards, which the sample of the first sessions does not reach.
    let sharding = Sharding::default();
    let names = (0..).map(|number| Subject::new(format!("user{number}")).unwrap());
    let mut late = names.filter(|name| sharding.shard_of(name).number() >= 0xff00);
    let (hidden, absent) = (late.next().unwrap(), late.next().unwrap());
    let alias = sharding.alias(&hidden, &"a".repeat(32)).unwrap();
    sign_in(&sessions, alias.as_str()).await;
    add_visitors(&sessions, 300).await;

    assert_refused(&store, &["end", "--user", hidden.as_str()]);
    let ended = run(&store, &["end", "--user", absent.as_str()]);
    assert_eq!(ended.code, 1, "{}", ended.stderr);
}

pub(crate) async fn add_visitors(sessions: &Sessions, count: usize) {
    let visit = async |_| {
        let visitor = sessions.open(Presented::nothing());
        visitor.insert("language", &"fr").await.unwrap();
        visitor.commit(HandlerOutcome::Answered).await;
    };
    stream::iter(0..count).for_each_concurrent(32, visit).await;
}

/// The application of a file, whose key is one of several.
pub(crate) async fn encrypted(url: &str, key: char, hides_users: bool) -> Sessions {
    let rest = "5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";
    let key = EncryptionKey::parse(&format!("{key}{rest}")).unwrap();
    let store = Encrypted::builder(store_url::open(url).await.unwrap(), key);
    let store = if hides_users {
        store.hide_users()
    } else {
        store
    };
    Sessions::builder(store.build())
        .cleanup_interval(None)
        .build()
}

fn assert_refused(store: &str, arguments: &[&str]) {
    let refused = run(store, arguments);
    assert_eq!((refused.code, &*refused.stdout), (2, ""), "{arguments:?}");
    assert!(refused.stderr.contains("app:PATH"), "{}", refused.stderr);
}

#[tokio::test(flavor = "multi_thread")]
async fn without_the_key_the_command_refuses_or_warns() {
    for hides_users in [false, true] {
        let folder = tempfile::tempdir().unwrap();
        let url = format!("sqlite:{}", folder.path().join("a.db").display());
        let sessions = encrypted(&url, 'a', hides_users).await;
        let id = id_of(&sign_in(&sessions, "alice").await).await;
        let file = store_url::open(&url).await.unwrap();
        let keyless = Sessions::builder(store_url::open(&url).await.unwrap());
        let admin_server = AdminServer::new(keyless.cleanup_interval(None).build());
        let _listening = admin_server.listen(folder.path().join("s")).await.unwrap();
        let check = |store: &str| {
            assert_refused(store, &["export", "--all"]);
            assert_refused(store, &["export", "--user", "alice"]);
            assert_refused(store, &["show", &id, "--contents"]);
            for incomplete in [&["list", "--limit", "1"][..], &["show", &id]] {
                let shown = run(store, incomplete);
                assert_eq!(shown.code, 0, "{}", shown.stderr);
                assert!(shown.stderr.contains("visitors"), "{}", shown.stderr);
            }
            if hides_users {
                assert_refused(store, &["count", "--user", "alice"]);
                assert_refused(store, &["end", "--user", "alice", "--yes"]);
            } else {
                assert_eq!(run(store, &["count", "--user", "alice"]).stdout, "1\n");
            }
        };
        check(&url);
        check(&socket(folder.path(), "s"));

        // An earlier release registers no keys, and a sample finds mostly visitors.
        add_visitors(&sessions, 1_000).await;
        let keys = Subject::new(KEYS).unwrap();
        file.revoke(&keys, None).await.unwrap();
        check(&url);
        let one: &[&str] = match hides_users {
            true => &["end", &id],
            false => &["end", "--user", "alice"],
        };
        assert_eq!(run(&url, one).stdout, "1 session ended\n");
        assert_eq!(run(&url, &["count"]).stdout, "1000\n");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn ending_all_sessions_recovers_from_a_lost_key() {
    let folder = tempfile::tempdir().unwrap();
    let url = format!("sqlite:{}", folder.path().join("a.db").display());
    fill(&encrypted(&url, 'a', true).await).await;
    let admin_server = AdminServer::new(encrypted(&url, 'b', true).await);
    let _listening = admin_server.listen(folder.path().join("s")).await.unwrap();
    let blind = run(&socket(folder.path(), "s"), &["end", "--all", "--yes"]);
    assert_eq!((blind.code, &*blind.stdout), (2, ""), "{}", blind.stderr);

    let ended = run(&url, &["end", "--all", "--yes"]);
    ended.assert_prints("4 sessions ended\n");
    let named = format!("ending sessions in {url} (from SESSION_STORE)\n");
    assert_eq!(ended.stderr, named);
    let restarted = encrypted(&url, 'b', true).await;
    fill(&restarted).await;
    let listening = AdminServer::new(restarted).listen(folder.path().join("t"));
    let _listening = listening.await.unwrap();
    try_all(&socket(folder.path(), "t"));
}
