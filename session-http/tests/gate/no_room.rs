//! The table again, on a store and in a session that have no byte left.

use session_core::store::record::EntryName;
use session_core::store::{Change, Remember, SessionStore};
use session_core::{JsonText, SessionId};
use test_example::User;

use crate::scene::{BOUNDS, Scene};
use crate::table::{Credential, Ending, works};

async fn set(scene: &Scene, id: SessionId, name: usize, len: usize) -> bool {
    let name = EntryName::new(name.to_string()).unwrap();
    let change = Change::new().set(name, JsonText::encode(&"x".repeat(len)).unwrap());
    scene.store.apply(id, &change, None).await.is_ok()
}

/// Grows a session until the store refuses one more entry, and one more byte.
async fn fill(scene: &Scene, id: SessionId) {
    for name in 0..BOUNDS.entries {
        set(scene, id, name, 0).await;
    }

    let mut len = 0;
    for bit in (0..BOUNDS.session_bytes.ilog2()).rev() {
        if set(scene, id, 0, len + (1 << bit)).await {
            len += 1 << bit;
        }
    }
}

async fn fill_store(scene: &Scene) -> Vec<SessionId> {
    let mut ballast = Vec::new();
    for user in ["mallory", "trudy"] {
        let session = scene.tokens.new_session();
        session.sign_in_as(&User::new(user)).await.unwrap();
        ballast.extend(session.id().await.unwrap());
    }

    for id in &ballast {
        fill(scene, *id).await;
    }
    assert!(!set(scene, scene.id, 0, 0).await);
    ballast
}

/// E34: these calls also store a new record. They fail for it, after they have ended what exists.
fn stores_a_record(credential: Credential, ending: Ending) -> bool {
    let notes_former_system =
        credential == Credential::LegacyCookie && ending.signs_out_other_devices();
    notes_former_system || matches!(ending, Ending::FirstFactor | Ending::ProviderLogout)
}

/// SECURITY 130
#[tokio::test(start_paused = true)]
async fn a_full_store_prevents_no_ending() {
    let mut wrong = Vec::new();
    for &(credential, _) in Credential::ALL {
        for &(ending, _) in Ending::ALL {
            // These end a session only once they have stored a new one.
            if matches!(
                ending,
                Ending::NewSignIn | Ending::FirstFactorOfAnother | Ending::Eviction
            ) {
                continue;
            }
            let mut scene = Box::pin(Scene::before(credential, ending, true)).await;
            let ballast = fill_store(&scene).await;
            let is_done = Box::pin(scene.end(ending)).await.is_some();

            // The copy must not fail merely for lack of room.
            for id in ballast {
                scene.store.delete(id, Remember::Id).await.unwrap();
            }
            if !is_done && !stores_a_record(credential, ending) {
                wrong.push(format!("{ending:?} fails beside {credential:?}"));
            } else if scene.read().await != works(credential, ending) {
                wrong.push(format!("{credential:?} after {ending:?}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// SECURITY 130
#[tokio::test(start_paused = true)]
async fn a_full_session_prevents_no_ending() {
    let mut wrong = Vec::new();
    for &(credential, _) in Credential::ALL {
        for &(ending, _) in Ending::ALL {
            let mut scene = Box::pin(Scene::before(credential, ending, true)).await;
            fill(&scene, scene.id).await;
            let is_done = Box::pin(scene.end(ending)).await.is_some();
            scene.follow_redirect(ending).await;

            let clear = Change::new().clear();
            scene.store.apply(scene.id, &clear, None).await.unwrap();
            if !is_done {
                wrong.push(format!("{ending:?} fails beside {credential:?}"));
            } else if scene.read().await != works(credential, ending) {
                wrong.push(format!("{credential:?} after {ending:?}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// SECURITY 130: a phone needs a current access token to revoke anything.
#[tokio::test(start_paused = true)]
async fn a_phone_refreshes_without_room() {
    let mut scene = Box::pin(Scene::before(Credential::Cookie, Ending::Nothing, true)).await;
    fill_store(&scene).await;
    scene.phone.refresh(&scene.tokens).await.unwrap();

    let mut scene = Box::pin(Scene::before(Credential::Cookie, Ending::Nothing, true)).await;
    fill(&scene, scene.id).await;
    scene.phone.refresh(&scene.tokens).await.unwrap();
}

/// SECURITY 131
#[tokio::test(start_paused = true)]
async fn a_visitors_first_csrf_token_needs_room() {
    let scene = Box::pin(Scene::before(Credential::Cookie, Ending::Nothing, true)).await;
    let mut visitor = crate::client::Client::default();
    visitor
        .post(&scene.server, async |session| session.insert("n", &1).await)
        .await
        .unwrap();

    fill_store(&scene).await;
    let token = visitor.post(&scene.server, async |session| session.csrf_token().await);
    assert_eq!(token.await, None);
}
