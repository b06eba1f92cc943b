//! The example `accounts`, from the sign-up to a forgotten password.

#[allow(dead_code, unreachable_pub, reason = "it is a program of its own")]
#[path = "../../../../examples/accounts/main.rs"]
mod example;

use std::sync::Arc;

use axum::response::Html;
use axum::routing::get;
use session_tower::Sessions;
use store_memory::MemoryStore;
use tokio::net::TcpListener;

use self::example::db::Db;
use self::example::routes::{App, router};
use crate::TIMEOUT;
use crate::any_tab::AnyTab;
use crate::chromium::{Chromium, Tab};

const ALICE: &str = "alice@example.com";

async fn listen() -> (TcpListener, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let origin = format!("http://{}", listener.local_addr().unwrap());
    (listener, origin)
}

async fn enter(tab: &Tab, password: &str) {
    tab.fill("[name=email]", ALICE).await;
    tab.fill("[name=password]", password).await;
    tab.submit("button").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_user_signs_up_signs_a_device_out_and_resets_the_password() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("accounts.db");
    let db = Db::open(file.to_str().unwrap()).await.unwrap();
    let (listener, origin) = listen().await;
    let (outbox, mut inbox) = tokio::sync::mpsc::unbounded_channel();
    let app = App {
        site: session_tower::Site::new(&origin).unwrap(),
        db: db.clone(),
        attempts: Default::default(),
        send_mail: Box::new(move |_, text| outbox.send(text.to_owned()).unwrap()),
    };
    let sessions = Sessions::builder(MemoryStore::new()).users(db.clone());
    tokio::spawn(axum::serve(listener, router(sessions.build(), Arc::new(app))).into_future());

    // A form on another origin creates no account.
    let (listener, other_origin) = listen().await;
    let form = format!(
        "<form method=post action={origin}/sign-up>
         <input name=email><input name=password><button>Send"
    );
    let other = axum::Router::new().route("/", get(Html(form)));
    tokio::spawn(axum::serve(listener, other).into_future());
    let chromium = Chromium::start().await;
    let laptop = chromium.visit(&other_origin).await;
    enter(&laptop, "wonderland").await;
    laptop.says("This did not come from our pages").await;
    assert!(db.by_email(ALICE).await.unwrap().is_none());

    laptop.open(&origin).await;
    laptop.submit("[href='/sign-up']").await;
    enter(&laptop, "wonderland").await;
    laptop
        .shows("document.querySelector('.success')?.innerText === 'Welcome!'")
        .await;

    let phone = chromium.visit(&origin).await;
    enter(&phone, "wonderland").await;
    laptop.reload().await;
    laptop
        .shows("Date.parse(document.querySelector('time')?.innerText) > 0")
        .await;
    laptop.picture("accounts-devices.png").await;
    laptop.submit("li button").await;
    phone.open(&origin).await;

    phone.submit("[href='/forgot']").await;
    phone.fill("[name=email]", ALICE).await;
    phone.submit("button").await;
    let mail = tokio::time::timeout(TIMEOUT, inbox.recv())
        .await
        .unwrap()
        .unwrap();
    let link = mail.rsplit(' ').next().unwrap();
    // A mail scanner comes first.
    for method in [reqwest::Method::HEAD, reqwest::Method::GET] {
        let scan = reqwest::Client::new().request(method, link).send();
        let response = scan.await.unwrap();
        assert!(response.status() == 200 && !response.headers().contains_key("set-cookie"));
    }
    // The link is opened where Alice is still signed in.
    laptop.open(link).await;
    laptop.fill("[name=password]", "jabberwocky").await;
    laptop.submit("button").await;
    laptop.says("Sign in with your new password.").await;
    enter(&laptop, "jabberwocky").await;
    laptop.submit("[action='/sign-out'] button").await;
    laptop.says("You are signed out.").await;

    enter(&phone, "wonderland").await;
    phone.says("Wrong email or password.").await;
    phone.picture("accounts-sign-in.png").await;
    phone.open(link).await;
    phone.says("This link no longer works").await;
    chromium.close().await;
}
