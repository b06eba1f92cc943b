//! Tokens for child sessions: in a web view, and during impersonation.

use std::assert_matches;

use session_core::adapter::Presented;
use session_core::{SessionError, SessionHandle, Sessions, SignIn};
use session_token::TokenError;
use store_memory::MemoryStore;

use crate::support::{World, refresh_of};

#[tokio::test]
async fn a_web_view_gets_an_access_token_but_no_refresh_token() {
    let world = World::new();
    let tokens = &world.tokens;
    let phone = world.sign_in().await;
    let code = tokens.web_view_code(refresh_of(&phone)).await.unwrap();
    let view = tokens.sessions().open(Presented::nothing());
    view.open_web_view(&code).await.unwrap();

    let response = tokens.access(&view).await.unwrap();
    assert_eq!(response.refresh_token, None);
    let token = tokens.verify(&response.access_token).unwrap();
    assert_eq!(token.subject(), "alice");
    assert_eq!(Some(token.session()), view.id().await.unwrap());
    assert_matches!(
        tokens.issue(&view).await,
        Err(TokenError::Session(SessionError::NotSignedIn))
    );
}

#[tokio::test]
async fn an_impersonator_gets_no_token() {
    let world = World::new();
    let session = world.signed_in().await;
    session.act_as("customer 17").await.unwrap();
    let tokens = &world.tokens;
    for answer in [tokens.access(&session).await, tokens.issue(&session).await] {
        let is_refused = matches!(answer, Err(TokenError::Session(SessionError::Acting)));
        assert!(is_refused, "{answer:?}");
    }
}

/// The store cannot count a child towards its user's share, so children leave room for sign-ins.
#[tokio::test]
async fn children_have_room_that_visitors_lack_but_cannot_fill_the_memory() {
    let sessions = Sessions::new(MemoryStore::builder().max_sessions(20).build());
    let browser = || sessions.open(Presented::nothing());
    let write = async |session: &SessionHandle| {
        session.insert("cart", &[1, 2]).await?;
        session.save().await
    };
    let sign_in = async |name| {
        let session = browser();
        let ticket = sessions.begin_sign_in(name).await.unwrap();
        session.sign_in(SignIn::new(ticket)).await.unwrap();
        session
    };
    let alice = sign_in("alice").await;
    let staff = sign_in("staff").await;
    while write(&browser()).await.is_ok() {}

    let open_view = async || {
        let view = browser();
        view.open_web_view(&alice.web_view_code().await?).await?;
        write(&view).await
    };
    open_view().await.unwrap();
    staff.act_as("customer 17").await.unwrap();
    write(&staff).await.unwrap();

    open_view().await.unwrap_err();
    sign_in("bob").await;
}
