//! The example `accounts` as it is deployed, for a user who clicks every button twice.

mod deployment;
// Included by path: the example is tested as it stands, and nothing can depend on a program.
#[allow(dead_code, unreachable_pub, reason = "it is a program of its own")]
#[path = "../../../../../examples/accounts/main.rs"]
pub(crate) mod example;

use axum::response::Html;
use axum::routing::get;

use self::deployment::Deployment;
#[cfg(unix)]
pub(crate) use self::deployment::start_nginx;
use crate::any_tab::AnyTab;
use crate::chromium::{Chromium, Tab};
use crate::server::serve;

const ALICE: &str = "alice@a.test";
const BOB: &str = "bob@a.test";
const MOVED: &str = "alice@b.test";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_double_click_on_any_form_counts_as_one() {
    let mut live = Deployment::start().await;
    let chromium = Chromium::start().await;
    let laptop = chromium.visit("about:blank").await;
    let phone = chromium.visit("about:blank").await;

    post_from_another_origin(&live, &laptop).await;
    sign_up(&mut live, &laptop).await;
    reset_the_password(&mut live, &laptop, &phone).await;
    change_the_password(&mut live, &laptop).await;
    sign_a_phone_in_by_mail_and_out(&mut live, &laptop, &phone).await;
    invite(&mut live, &laptop, &phone).await;
    change_the_address(&mut live, &laptop).await;
    delete_the_account(&mut live, &laptop).await;

    assert!(live.inbox.is_empty());
    chromium.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_scripts_the_first_click_counts_and_the_page_says_so() {
    let mut live = Deployment::start().await;
    let chromium = Chromium::start().await;
    let tab = chromium.visit("about:blank").await;
    tab.without_scripts().await;

    for (path, subject, password) in [
        ("/sign-up", "Confirm your address", "alice-in-wonderland"),
        ("/forgot", "Choose a new password", "beware-the-jabberwock"),
    ] {
        enter_address(&live, &tab, path, ALICE).await;
        tab.submit("button").await;
        tab.open(&live.mail(ALICE, subject).await).await;
        choose(&tab, password).await;
        live.send_twice(&tab).await;
        tab.says("the first click saved what you entered").await;

        tab.submit("[href='/sign-in']").await;
        enter_login(&tab, password).await;
        live.send_twice(&tab).await;
        tab.says("You are signed in").await;
    }
    live.mail(ALICE, "Your password was reset").await;

    tab.submit("[href='/password']").await;
    tab.fill("[name=current]", "beware-the-jabberwock").await;
    choose(&tab, "frumious-bandersnatch").await;
    live.send_twice(&tab).await;
    tab.says("sign in with the new one").await;
    live.mail(ALICE, "Your password was changed").await;

    enter_address(&live, &tab, "/magic", ALICE).await;
    tab.submit("button").await;
    tab.open(&live.mail(ALICE, "Sign in").await).await;
    live.send_twice(&tab).await;
    tab.says("ask for a new link").await;

    tab.submit("[href='/sign-in']").await;
    enter_login(&tab, "frumious-bandersnatch").await;
    tab.submit("button").await;
    tab.says("You are signed in").await;
    chromium.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_typo_and_a_dead_link_do_not_lose_the_requested_page() {
    let mut live = Deployment::start().await;
    let chromium = Chromium::start().await;
    let tab = chromium.visit(&live.site.url("/team")).await;

    tab.submit("[href^='/sign-up']").await;
    tab.fill("[name=email]", "alice@a").await;
    tab.submit("button").await;
    tab.says("Check the spelling").await;
    tab.shows("(document.forms[0].email.value = '') === ''")
        .await;
    tab.fill("[name=email]", ALICE).await;
    tab.submit("button").await;

    let link = live.mail(ALICE, "Confirm your address").await;
    tab.open(&link).await;
    choose(&tab, "alice-in-wonderland").await;
    tab.submit("button").await;
    tab.reads("h1", "Teams").await;

    let phone = chromium.visit(&link).await;
    phone.submit("#sign-in").await;
    enter_login(&phone, "alice-in-wonderland").await;
    phone.submit("button").await;
    phone.reads("h1", "Teams").await;
    chromium.close().await;
}

async fn post_from_another_origin(live: &Deployment, tab: &Tab) {
    let action = live.site.url("/sign-up");
    let form = format!("<form method=post action={action}><button name=email value={BOB}>Send");
    let port = serve(axum::Router::new().route("/", get(Html(form)))).await;

    tab.open(&format!("http://127.0.0.1:{port}")).await;
    tab.submit("button").await;
    tab.says("We could not verify this request").await;
}

async fn sign_up(live: &mut Deployment, tab: &Tab) {
    enter_address(live, tab, "/sign-up", ALICE).await;
    live.double_click(tab, "button").await;

    tab.open(&live.mail(ALICE, "Confirm your address").await)
        .await;
    choose(tab, "alice-in-wonderland").await;
    live.double_click(tab, "button").await;
    tab.reads(".success", "Welcome!").await;
}

async fn reset_the_password(live: &mut Deployment, tab: &Tab, scanner: &Tab) {
    enter_address(live, tab, "/forgot", ALICE).await;
    live.double_click(tab, "button").await;
    let link = live.mail(ALICE, "Choose a new password").await;

    scanner.open(&link).await;
    assert!(scanner.cookies(&link).await.is_empty());

    tab.open(&link).await;
    choose(tab, "beware-the-jabberwock").await;
    live.double_click(tab, "button").await;
    tab.says("Sign in with your new password.").await;
    tab.picture("accounts-sign-in.png").await;
    live.mail(ALICE, "Your password was reset").await;

    scanner.reload().await;
    scanner.says("This link no longer works").await;

    enter_login(tab, "beware-the-jabberwock").await;
    live.double_click(tab, "button").await;
}

async fn change_the_password(live: &mut Deployment, tab: &Tab) {
    tab.submit("[href='/password']").await;
    tab.fill("[name=current]", "beware-the-jabberwock").await;
    choose(tab, "frumious-bandersnatch").await;
    live.double_click(tab, "button").await;

    tab.says("Your password has been changed.").await;
    live.mail(ALICE, "Your password was changed").await;
}

async fn sign_a_phone_in_by_mail_and_out(live: &mut Deployment, laptop: &Tab, phone: &Tab) {
    enter_address(live, phone, "/magic", ALICE).await;
    live.double_click(phone, "button").await;
    phone.open(&live.mail(ALICE, "Sign in").await).await;
    live.double_click(phone, "button").await;
    phone.says("You are signed in").await;

    laptop.reload().await;
    laptop
        .shows(r"/ \d+[:.]\d\d/.test(document.querySelector('time')?.innerText)")
        .await;
    laptop.picture("accounts-devices.png").await;
    live.double_click(laptop, "li button").await;

    phone.reload().await;
    phone.reads("h1", "Sign in").await;
}

async fn invite(live: &mut Deployment, host: &Tab, guest: &Tab) {
    enter_address(live, host, "/team", BOB).await;
    live.double_click(host, "#invite button").await;

    guest.open(&live.mail(BOB, "You are invited").await).await;
    choose(guest, "can-we-fix-it-yes").await;
    live.double_click(guest, "button").await;
    live.double_click(guest, "[action$=accept] button").await;
    guest.says(&format!("You are in the team of {ALICE}")).await;
    guest.picture("accounts-team.png").await;

    enter_address(live, host, "/team", MOVED).await;
    live.double_click(host, "#invite button").await;
    live.mail(MOVED, "You are invited").await;
    live.double_click(host, "[action$=withdraw] button").await;
    host.says("Withdrawn.").await;

    live.double_click(host, "[action$=remove] button").await;
    host.says("Removed.").await;

    guest.submit("nav a").await;
    live.double_click(guest, "[action='/sign-out'] button")
        .await;
    guest.says("You are signed out.").await;
}

async fn change_the_address(live: &mut Deployment, tab: &Tab) {
    enter_address(live, tab, "/email", MOVED).await;
    tab.fill("[name=current]", "frumious-bandersnatch").await;
    live.double_click(tab, "button").await;

    let approval = live.mail(ALICE, "Approve the change of your address").await;
    tab.open(&approval).await;
    live.double_click(tab, "button").await;
    tab.says(&format!("we have sent to {MOVED}")).await;

    tab.open(&live.mail(MOVED, "Confirm your new address").await)
        .await;
    live.double_click(tab, "button").await;
    tab.says(&format!("You are signed in as {MOVED}")).await;
    live.mail(ALICE, "Your address was changed").await;
}

async fn delete_the_account(live: &mut Deployment, tab: &Tab) {
    tab.submit("[href='/delete']").await;
    tab.fill("[name=current]", "frumious-bandersnatch").await;
    live.double_click(tab, "button").await;

    tab.says("Your account has been deleted").await;
    live.mail(MOVED, "Your account was deleted").await;
    assert!(tab.cookies(&live.site.url("/")).await.is_empty());
}

async fn enter_address(live: &Deployment, tab: &Tab, path: &str, email: &str) {
    tab.open(&live.site.url(path)).await;
    tab.fill("[name=email]", email).await;
}

async fn enter_login(tab: &Tab, password: &str) {
    tab.fill("[name=email]", ALICE).await;
    tab.fill("[name=password]", password).await;
}

async fn choose(tab: &Tab, password: &str) {
    tab.fill("[name=password]", password).await;
    tab.fill("[name=again]", password).await;
}
