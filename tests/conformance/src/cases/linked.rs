//! Linked sessions, which end with other ones, above every store: impersonation, web views that a
//! phone opened, and sign-ins through an identity provider. Each step goes to another handle, as to
//! another server.

use futures_util::future::join_all;
use session_core::{ProviderSession, SessionHandle, Sessions};

use crate::browser::{Browser, application};
use crate::case::Case;
use crate::context::{Context, fresh_subject};

pub(super) fn cases() -> Vec<Case> {
    cases![
        /// Starts and stops an impersonation, starts another, then signs the administrator out.
        people_of_the_staff_act_as_a_user_until_they_go_back_or_are_signed_out,
        /// Six browsers use one web view code at once. Then the user is signed out.
        people_open_one_web_view_by_a_code_and_it_ends_with_their_phone,
        /// Signs in twice through a provider, which ends one session and then all.
        people_are_signed_out_by_their_provider_where_it_says_so,
    ]
}

fn servers(given: &Context) -> [Sessions; 2] {
    [0, 1].map(|index| application(&given.handle(index)))
}

async fn signed_in(server: &Sessions, user: &str) -> Browser {
    Browser::signed_in(server, user, |sign_in| sign_in)
        .await
        .unwrap()
}

async fn people_of_the_staff_act_as_a_user_until_they_go_back_or_are_signed_out(given: Context) {
    let [here, there] = servers(&given);
    let bob = fresh_subject().as_str().to_owned();
    let carol = fresh_subject().as_str().to_owned();
    let own = [bob.clone(), String::new()];
    let impersonating = [carol.clone(), bob.clone()];
    let act = |session: SessionHandle| {
        let carol = carol.clone();
        async move { session.act_as(carol).await }
    };

    let mut browser = signed_in(&here, &bob).await;
    browser.request(&there, act).await.unwrap();
    let mut copy = browser.clone();
    expect_eq!(
        browser.identities(&here).await.unwrap(),
        Some(impersonating.clone())
    );

    assert!(here.devices_of(&carol).await.unwrap().is_empty());
    let devices = here.devices_of(&bob).await.unwrap();
    let acting_as = devices[0].acting_as.as_ref().map(|user| user.as_str());
    expect_eq!(acting_as, Some(carol.as_str()));

    let back = |session: SessionHandle| async move { session.stop_acting().await };
    assert!(browser.request(&here, back).await.unwrap());
    expect_eq!(browser.identities(&there).await.unwrap(), Some(own));
    expect_eq!(copy.identities(&there).await.unwrap(), None);

    browser.request(&there, act).await.unwrap();
    expect_eq!(here.sign_out_user(&bob).await.unwrap(), 1);
    expect_eq!(browser.identities(&there).await.unwrap(), None);
}

async fn people_open_one_web_view_by_a_code_and_it_ends_with_their_phone(given: Context) {
    let servers = servers(&given);
    let [here, there] = &servers;
    let dora = fresh_subject().as_str().to_owned();
    let mut phone = signed_in(here, &dora).await;
    let code = |session: SessionHandle| async move { session.web_view_code().await };
    let code = phone.request(there, code).await.unwrap();

    // Several browsers come with the same link at the same moment.
    let open = |session: SessionHandle| {
        let code = code.clone();
        async move { session.open_web_view(&code).await }
    };
    let mut views = vec![Browser::default(); 6];
    let requests = views
        .iter_mut()
        .zip(servers.iter().cycle())
        .map(|(view, server)| view.request(server, open));
    let opened = join_all(requests).await;

    let accepted = opened.iter().filter(|opened| opened.is_ok()).count();
    if !given.is_across_nodes {
        expect_eq!(accepted, 1, "the browsers that were admitted: {opened:?}");
    }
    assert!(Browser::default().request(here, open).await.is_err());

    let mut signed_in = Vec::new();
    for mut view in views {
        if let Some([user, _]) = view.identities(there).await.unwrap() {
            expect_eq!(user, dora);
            signed_in.push(view);
        }
    }
    expect_eq!(
        signed_in.len(),
        1,
        "the browsers that are signed in, after {opened:?}"
    );

    expect_eq!(here.sign_out_user(&dora).await.unwrap(), 1);
    expect_eq!(signed_in[0].identities(there).await.unwrap(), None);
}

async fn people_are_signed_out_by_their_provider_where_it_says_so(given: Context) {
    let [here, there] = servers(&given);
    let emil = fresh_subject().as_str().to_owned();
    // The provider identifies the user by `sub`, and each session by `sid`.
    let names = |sid: &str| {
        let sid = format!("{sid} of {emil}");
        ProviderSession::new("https://login.example.com", Some(&emil), Some(&sid))
    };

    let sign_in = async |server, sid| {
        Browser::signed_in(server, &emil, |sign_in| sign_in.provider(names(sid)))
            .await
            .unwrap()
    };
    let mut ended = sign_in(&here, "a").await;
    let mut other = sign_in(&there, "b").await;

    expect_eq!(there.sign_out_by_provider(&names("a")).await.unwrap(), 1);
    expect_eq!(ended.identities(&here).await.unwrap(), None);
    assert!(other.identities(&here).await.unwrap().is_some());

    let all = ProviderSession::new("https://login.example.com", Some(&emil), None);
    expect_eq!(here.sign_out_by_provider(&all).await.unwrap(), 1);
    expect_eq!(other.identities(&there).await.unwrap(), None);
}
