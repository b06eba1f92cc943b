//! Tokens for child sessions: in a web view, and during impersonation.

use session_core::SessionError;
use session_core::adapter::Presented;
use session_token::TokenError;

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
    assert!(matches!(
        tokens.issue(&view).await,
        Err(TokenError::Session(SessionError::NotSignedIn))
    ));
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
