//! The example `passkeys`, with Chromium's virtual authenticator.

// Included by path: the example is tested as it stands, and nothing can depend on a program.
#[allow(dead_code, unreachable_pub, reason = "it is a program of its own")]
#[path = "../../../../examples/passkeys/main.rs"]
mod example;

use std::time::Duration;

use chromiumoxide::cdp::browser_protocol::web_authn::{
    AddVirtualAuthenticatorParams, AuthenticatorId, EnableParams, RemoveVirtualAuthenticatorParams,
    SetAutomaticPresenceSimulationParams, SetUserVerifiedParams,
};
use serde_json::json;
use session_tower::{ManualClock, Sessions, Site};
use store_memory::MemoryStore;
use tempfile::TempDir;
use test_intercept::{Fault, Intercept, Script, Verb};
use tokio::net::TcpListener;

use self::example::app::App;
use self::example::db::Db;
use crate::any_tab::AnyTab;
use crate::chromium::{Chromium, Tab};
use crate::people::fits;

const MINUTE: Duration = Duration::from_mins(1);
const ADD: &str = "[data-passkey=create] button";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_user_signs_up_signs_in_confirms_and_replaces_a_passkey() {
    let live = Deployment::start().await;
    let chromium = Chromium::start().await;
    let tab = chromium.visit(&live.site.url("/")).await;
    let laptop = plug_in(&tab, "internal").await;

    fits(&tab, "passkeys-sign-in").await;
    assert_eq!(live.sessions.count().await.unwrap(), 0);
    sign_up(&tab).await;
    fits(&tab, "passkeys-account").await;

    // By the button.
    tab.submit("button").await;
    tab.says("You are signed out.").await;
    tab.submit("button").await;
    tab.says("You are signed in as <b>Alice.").await;

    // By autofill, with the keyboard. The virtual authenticator picks the passkey by itself.
    tab.submit("button").await;
    tab.open(&live.site.url("/passkeys")).await;
    for _ in ["the link to the account", "the field"] {
        tab.press_key("Tab").await;
    }
    tab.reads("h1", "Your passkeys").await;
    fits(&tab, "passkeys-one").await;

    // The sensitive page.
    live.clock.advance(4 * MINUTE);
    tab.reload().await;
    tab.reads("h1", "Confirm that it is you").await;
    fits(&tab, "passkeys-confirm").await;
    tab.submit("button").await;
    tab.says("Last used").await;

    replace_the_passkey(&live, &tab, laptop).await;
    chromium.close().await;
}

async fn replace_the_passkey(live: &Deployment, tab: &Tab, laptop: AuthenticatorId) {
    tab.fill("[name=name]", "The <i>security key on my key ring")
        .await;
    tab.click(ADD).await;
    tab.says("This device already has a passkey").await;

    tab.execute(RemoveVirtualAuthenticatorParams::new(laptop))
        .await;
    plug_in(tab, "usb").await;
    tab.submit(ADD).await;
    tab.says("The <i>security key on my key ring\nNot used yet")
        .await;
    fits(tab, "passkeys-two").await;

    // The user cancels the question.
    let remove = "li:first-child button";
    tab.shows("window.confirm = text => (window.question = text, false); true")
        .await;
    tab.click(remove).await;
    tab.shows("window.question?.startsWith('Remove the passkey')")
        .await;
    assert!(tab.holds("!isBusy").await);

    // A page that was left open asks for a passkey again, and comes back.
    let agree = "window.confirm = () => true; true";
    tab.shows(agree).await;
    live.clock.advance(6 * MINUTE);
    tab.submit(remove).await;
    tab.reads("h1", "Confirm that it is you").await;
    tab.submit("button").await;

    // A double click sends one request.
    tab.shows(agree).await;
    let twice = format!(
        "let requests = 0;
         const send = fetch;
         window.fetch = (...parts) => (requests++, send(...parts));
         for (const _ of [1, 2]) document.querySelector({remove:?}).click();
         requests === 1"
    );
    assert!(tab.holds(&twice).await);
    tab.says("The passkey was removed").await;
    tab.shows("document.querySelectorAll('li').length === 1")
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_page_says_what_went_wrong() {
    let live = Deployment::start().await;
    let chromium = Chromium::start().await;
    let tab = chromium.visit(&live.site.url("/")).await;
    let device = plug_in(&tab, "internal").await;
    sign_up(&tab).await;
    tab.submit("button").await;

    tab.execute(SetUserVerifiedParams::new(device.clone(), false))
        .await;
    tab.click("button").await;
    tab.says("The prompt was cancelled").await;
    tab.shows("document.activeElement.id === 'error'").await;
    fits(&tab, "passkeys-cancelled").await;
    tab.execute(SetUserVerifiedParams::new(device.clone(), true))
        .await;

    live.store.fail_all(&Verb::ALL, Fault::Refused);
    tab.click("button").await;
    tab.says("The site is not available").await;
    live.store.heal();

    // The user takes six minutes over the prompt.
    let linger = "const get = navigator.credentials.get.bind(navigator.credentials);
                  navigator.credentials.get = async options => {
                      await new Promise(resolve => window.agree = resolve);
                      return get(options);
                  };
                  true";
    assert!(tab.holds(linger).await);
    tab.click("button").await;
    tab.shows("'agree' in window").await;
    live.clock.advance(6 * MINUTE);
    assert!(tab.holds("agree(), true").await);
    tab.says("This attempt has expired").await;

    tab.shows("delete window.PublicKeyCredential").await;
    tab.click("button").await;
    tab.says("This browser cannot use passkeys").await;

    // The button takes over from an autofill that is waiting.
    let presence = |is_there| SetAutomaticPresenceSimulationParams::new(device.clone(), is_there);
    let watch = "const original = navigator.credentials.get.bind(navigator.credentials);
                 navigator.credentials.get = options => {
                     window.mediation = options.mediation;
                     return original(options);
                 };
                 true";
    tab.reload().await;
    tab.execute(presence(false)).await;
    assert!(tab.holds(watch).await);
    tab.fill("[name=name]", "Alice").await;
    tab.shows("window.mediation === 'conditional'").await;
    tab.execute(presence(true)).await;
    tab.click("button").await;
    tab.says("That passkey is for another name").await;

    tab.shows("document.querySelector('[name=name]').value = '<b>alice'; true")
        .await;
    tab.click("button").await;
    tab.says("You are signed in").await;
    chromium.close().await;
}

async fn sign_up(tab: &Tab) {
    tab.submit("[href^='/sign-up']").await;
    tab.fill("[name=name]", "<b>Alice").await;
    fits(tab, "passkeys-sign-up").await;
    tab.press_key("Enter").await;
    tab.says("You are signed in as <b>Alice.").await;
    tab.shows("document.readyState === 'complete'").await;
}

/// Gives the tab an authenticator whose user agrees to every prompt.
async fn plug_in(tab: &Tab, transport: &str) -> AuthenticatorId {
    let options = json!({
        "protocol": "ctap2",
        "transport": transport,
        "hasResidentKey": true,
        "hasUserVerification": true,
        "isUserVerified": true,
    });
    let add = AddVirtualAuthenticatorParams {
        options: serde_json::from_value(options).unwrap(),
    };

    tab.execute(EnableParams::default()).await;
    tab.execute(add).await.authenticator_id
}

struct Deployment {
    site: Site,
    sessions: Sessions,
    clock: ManualClock,
    store: Intercept<MemoryStore, Script>,
    _folder: TempDir,
}

impl Deployment {
    async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let site = Site::new(&format!("http://localhost:{port}")).unwrap();

        let folder = TempDir::new().unwrap();
        let db = Db::open(folder.path().join("users.db")).await.unwrap();
        let clock = ManualClock::default();
        let memory = MemoryStore::builder().clock(clock.clone()).build();
        let store = Intercept::new(memory, Script::default());
        let sessions = Sessions::builder(store.clone()).users(db.clone()).build();

        let router = example::router(sessions.clone(), App::new(site.clone(), db).unwrap());
        tokio::spawn(axum::serve(listener, router).into_future());
        Self {
            site,
            sessions,
            clock,
            store,
            _folder: folder,
        }
    }
}
