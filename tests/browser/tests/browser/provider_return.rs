//! A bank or an identity provider sends the user back with a `POST`, as in `docs/guide/csrf.md`.

use axum::response::Html as Page;
use axum::routing::{get, post};
use axum::{Form, Router};
use maud::{Html, html};
use session_tower::{Error, Key, SameOrigin, Session, SessionLayer, Sessions};
use store_memory::MemoryStore;

use crate::any_tab::AnyTab;
use crate::chromium::Chromium;
use crate::firefox::Firefox;
use crate::other_sites::{embeds, other_site};
use crate::server::serve;

async fn payment_return(Form(fields): Form<Vec<(String, String)>>) -> Html {
    html! {
        form method="post" action="/payment/finish" {
            @for (name, value) in &fields {
                input type="hidden" name=(name) value=(value);
            }
            button { "Continue" }
        }
        script { "document.querySelector('button').click()" }
    }
}

const ORDER: Key<u32> = Key::new("order");

async fn begin(session: Session, page: String) -> Result<Page<String>, Error> {
    session.insert(ORDER, &7).await?;
    Ok(Page(page))
}

async fn finish(session: Session, fields: String) -> Result<Page<String>, Error> {
    let order = session.take(ORDER).await?;
    let tell_shop =
        "<script>top !== self && top.postMessage(document.body.innerText, '*')</script>";
    Ok(Page(format!("<p>{order:?} is paid: {fields}{tell_shop}")))
}

async fn the_return_finds_the_session(tab: &impl AnyTab) {
    // The bank's page needs the shop's port, which it takes from its own address.
    let bank = "<form method=post><input name=submit value='a\"<b'></form><script>\
        document.forms[0].action = `http://localhost:${location.hash.slice(1)}/payment/return`;\
        HTMLFormElement.prototype.submit.call(document.forms[0])</script>";
    let bank = other_site(bank.to_owned()).await;
    let leaves = format!("<script>location.href = '{bank}#' + location.port</script>");
    let frames = embeds("about:blank")
        + &format!("<script>frames[0].location = '{bank}#' + location.port</script>");

    for page in [leaves, frames] {
        let csrf = SameOrigin::for_browsers().with_exemption(|path| path == "/payment/return");
        let layer = SessionLayer::for_site(Sessions::new(MemoryStore::new()), &crate::site());
        let app = Router::new()
            .route("/pay", get(move |session| begin(session, page)))
            .route("/payment/return", post(payment_return))
            .route("/payment/finish", post(finish))
            .layer(layer.with_same_origin(csrf));

        let shop = format!("http://localhost:{}/pay", serve(app).await);
        tab.value(&format!("location.href = '{shop}'")).await;
        tab.says("Some(7) is paid: submit=a%22%3Cb").await;
        tab.open("about:blank").await;
    }
}

#[test]
fn the_guide_shows_the_handler_that_is_tested() {
    let guide = include_str!("../../../../docs/guide/csrf.md");
    let (_, handler) = guide.split_once("async fn payment_return").unwrap();
    let (handler, _) = handler.split_once("\n}\n").unwrap();
    assert!(include_str!("provider_return.rs").contains(handler));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chromium_returns_to_its_session_in_a_tab_and_in_a_frame() {
    let chromium = Chromium::start().await;
    the_return_finds_the_session(&chromium.tab().await).await;
    chromium.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn firefox_returns_to_its_session_in_a_tab_and_in_a_frame() {
    let firefox = Firefox::start().await;
    the_return_finds_the_session(&firefox.tab().await).await;
}
