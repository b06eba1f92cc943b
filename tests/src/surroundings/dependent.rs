//! Sessions that end with other ones, while the answers of the server are lost: staff who act as a
//! user, web views that a phone opens, and users whom their identity provider signs out.
//!
//! Each function prepares somebody on a healthy server, lets one request go over the `broken` way,
//! and judges by what a healthy server has: nothing may be left half done.

use session_core::{ProviderSession, SessionError, SessionHandle, Sessions};

use crate::browser::Browser;
use crate::context::fresh_subject;

type Outcome = Result<(), SessionError>;

fn fresh_name() -> String {
    fresh_subject().as_str().to_owned()
}

/// Whoever sees a user's pages is the user, or acts as the user and is marked so. Until the answer
/// arrives, the member of staff is signed in as before.
pub(super) async fn staff_act(broken: &Sessions, healthy: &Sessions) -> Outcome {
    let [bob, carol] = [fresh_name(), fresh_name()];
    let mut browser = Browser::signed_in(healthy, &bob, |it| it).await?;
    let user = carol.clone();
    let act = |session: SessionHandle| async move { session.act_as(user).await };
    let [own, acting] = [[bob.clone(), String::new()], [carol, bob]];
    let expected = match browser.ask(broken, act).await {
        Ok(()) => acting.clone(),
        Err(_) => own.clone(),
    };
    assert_eq!(browser.people(healthy).await?, Some(expected.clone()));
    if expected != acting {
        return Ok(());
    }
    let back = |session: SessionHandle| async move { session.stop_acting().await };
    let is_back = browser.ask(broken, back).await;
    let people = browser.people(healthy).await?;
    match is_back {
        Ok(_) => assert_eq!(people, Some(own)),
        // If only the answer was lost, the browser has the cookie of what is over.
        Err(_) => assert!(people.is_none_or(|people| people == acting)),
    }
    Ok(())
}

/// A code opens one web view at most, however often it is tried.
pub(super) async fn a_phone_opens_a_web_view(broken: &Sessions, healthy: &Sessions) -> Outcome {
    let dora = fresh_name();
    let mut phone = Browser::signed_in(healthy, &dora, |it| it).await?;
    let code = |session: SessionHandle| async move { session.web_view_code().await };
    let code = phone.ask(healthy, code).await?;
    let open = |session: SessionHandle| {
        let code = code.clone();
        async move { session.open_web_view(&code).await }
    };
    let mut opened = 0;
    for server in [broken, healthy, healthy] {
        let mut view = Browser::default();
        let is_open = view.ask(server, open).await.is_ok();
        assert_eq!(view.people(healthy).await?.is_some(), is_open);
        opened += usize::from(is_open);
    }
    assert!(opened <= 1, "{opened} web views were opened by one code");
    assert!(phone.people(healthy).await?.is_some());
    Ok(())
}

/// No session survives a sign-out that was reported as done; and one that failed can be repeated.
pub(super) async fn a_provider_signs_out(broken: &Sessions, healthy: &Sessions) -> Outcome {
    let emil = fresh_name();
    let names = ProviderSession::new("https://login.example.com", Some(&emil), Some(&emil));
    let sign_in = |it: session_core::SignIn| it.provider(names.clone());
    let mut browser = Browser::signed_in(healthy, &emil, sign_in).await?;
    if broken.sign_out_by_provider(&names).await.is_err() {
        healthy.sign_out_by_provider(&names).await?;
    }
    assert_eq!(browser.people(healthy).await?, None);
    Ok(())
}
