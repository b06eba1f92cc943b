//! The page of the lab, step by step.

mod readers;
mod timing;

use std::path::Path;
use std::process::Command;

use reqwest::Client;
use serde_json::{Value, json};
use test_servers::Application;

use crate::any_tab::AnyTab;
use crate::chromium::{Chromium, Tab};

/// The lab in a process of its own. It is killed on drop, and its servers end with it.
struct Lab {
    _process: Application,
    base: String,
}

impl Lab {
    fn start() -> Self {
        let redis = test_servers::program("redis-server", "redis-server").unwrap();
        Self::with_path(&[redis.parent().unwrap(), "/bin".as_ref()])
    }

    /// Starts the lab on a machine that has only the programs in these folders.
    fn with_path(programs: &[&Path]) -> Self {
        let path = std::env::join_paths(programs).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_lab"));
        let mut process = Application::start(command.arg("lab").env("PATH", path));
        Self {
            base: process.address(),
            _process: process,
        }
    }

    /// Kills or starts something behind the page's back.
    async fn does(&self, action: &str) {
        let request = Client::new().post(format!("{}/lab/{action}", self.base));
        let response = request.json(&json!({})).send().await.unwrap();
        assert!(response.status().is_success(), "{action}");
    }

    /// Opens the page in a browser of its own, in which nothing moves.
    async fn open(&self, chromium: &Chromium, step: u32) -> Tab {
        let tab = chromium.visit(&format!("{}/#{step}", self.base)).await;
        tab.set_width(1280, false).await;
        tab.prefers("prefers-reduced-motion", "reduce").await;
        signed_in(&tab, [30; 3]).await;
        tab
    }
}

/// The step that is shown.
const STEP: &str = ".step:not([hidden])";
const IS_IDLE: &str = "!document.body.classList.contains('busy')";

/// Returns an expression for the texts of some elements.
fn texts(selector: &str) -> String {
    format!("[...document.querySelectorAll({selector:?})].map((found) => found.textContent)")
}

/// Waits until an expression has this value.
async fn shows_json(tab: &Tab, expression: &str, expected: Value) {
    let expected = expected.to_string();
    tab.shows(&format!("JSON.stringify({expression}) === {expected:?}"))
        .await;
}

/// Waits until some elements of the current step have these texts.
async fn lists(tab: &Tab, selector: &str, expected: &[&str]) {
    shows_json(tab, &texts(&format!("{STEP} {selector}")), json!(expected)).await;
}

/// Waits until a row of step 6 has these numbers of visitors, for the three cures.
async fn counts(tab: &Tab, row: &str, expected: [u32; 3]) {
    let expected = expected.map(|count| format!("{count} of 30"));
    shows_json(tab, &texts(&format!("[data-row={row}]")), json!(expected)).await;
}

async fn signed_in(tab: &Tab, expected: [u32; 3]) {
    counts(tab, "now", expected).await;
}

/// Waits until the current step shows as many dots of a kind, for the three cures.
async fn dots(tab: &Tab, kind: &str, expected: [u32; 3]) {
    let cures = format!("[...document.querySelectorAll('{STEP} [data-way]')]");
    let shown = format!("{cures}.map((cure) => cure.querySelectorAll('{kind}').length)");
    shows_json(tab, &shown, json!(expected)).await;
}

/// Returns the sentence that says what the last press did, once its work is done.
async fn fact(tab: &Tab) -> String {
    tab.shows(IS_IDLE).await;
    tab.text_of(&format!("{STEP} .fact")).await
}

/// Presses a button, checks the sentence that results, and returns it.
async fn press(tab: &Tab, button: &str, expected: &str) -> String {
    tab.shows(IS_IDLE).await;
    tab.click(button).await;
    let fact = fact(tab).await;
    assert!(fact.contains(expected), "{button}: {fact}");
    fact
}

async fn go_to(tab: &Tab, step: u32) {
    tab.click(&format!("#steps a[href='#{step}']")).await;
    let number = format!("Step {step} of 10");
    tab.reads(&format!("{STEP} .eyebrow"), &number).await;
}

/// Checks that a finished step fits a laptop's screen, and the width of smaller ones.
async fn fits(tab: &Tab, step: u32) {
    for (width, is_phone) in [(320, true), (375, true), (820, true), (1280, false)] {
        tab.set_width(width, is_phone).await;
        let page = "document.documentElement";
        tab.shows(&format!(
            "innerWidth === {width} && {page}.scrollWidth <= {width}"
        ))
        .await;
        if !is_phone {
            tab.shows(&format!("{page}.scrollHeight <= 800")).await;
        }
        tab.picture(&format!("lab-{step}-{width}.png")).await;
    }
}

/// Leaves a finished step for the next one.
async fn finish(tab: &Tab, step: u32) {
    fits(tab, step).await;
    tab.click(&format!("{STEP} .next")).await;
    let number = format!("Step {} of 10", step + 1);
    tab.reads(&format!("{STEP} .eyebrow"), &number).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_tour_shows_what_the_servers_say() {
    let lab = Lab::start();
    let chromium = Chromium::start().await;
    let tab = lab.open(&chromium, 1).await;

    // Other programs on this host have left their cookies.
    for cookie in ["id=foreign", "node=c", "user=mallory"] {
        tab.text(&format!("document.cookie = '{cookie}; path=/'"))
            .await;
    }

    http_forgets_and_a_session_remembers(&tab).await;
    a_cookie_has_five_parts(&tab).await;
    servers_disagree(&tab).await;
    the_cures_work_and_have_a_price(&tab, &lab, &chromium).await;
    an_edited_token_is_refused(&tab).await;
    a_token_cannot_be_taken_back(&tab).await;
    a_replayed_refresh_token_ends_the_session(&tab).await;
    the_code_is_that_of_the_manual(&tab).await;
    chromium.close().await;
}

async fn http_forgets_and_a_session_remembers(tab: &Tab) {
    press(tab, "#ask-twice", "you were anonymous").await;
    let responses = ["Server A says: alice", "Server A says: anonymous"];
    lists(tab, ".transcript b:has(.pill)", &responses).await;
    finish(tab, 1).await;

    press(tab, "#keep-cookie", "knew that you were alice").await;
    let jar = tab.text_of("#session .browser small").await;
    let id = jar.strip_prefix("cookie id=").unwrap();
    lists(tab, ".server small", &[&format!("session {id} is alice")]).await;
    let headers = [format!("Set-Cookie: id={id}"), format!("Cookie: id={id}")];
    lists(tab, "mark", &[&headers[0], &headers[1]]).await;

    tab.reload().await;
    lists(tab, ".server small", &[&format!("session {id} is alice")]).await;
    finish(tab, 2).await;
}

async fn a_cookie_has_five_parts(tab: &Tab) {
    press(tab, "#sign-in-twice", "an expiry of 30 days").await;
    lists(tab, "#plain-cookie .expiry", &[]).await;
    let expiry = tab.text_of("#remembered-cookie .expiry").await;
    assert!(expiry.starts_with("Max-Age=259"), "{expiry}");
    lists(
        tab,
        "[data-part=domain] td",
        &["not set: only 127.0.0.1"; 2],
    )
    .await;
    lists(tab, "[data-part=path] td", &["/isolated and below"; 2]).await;
    finish(tab, 3).await;
}

async fn servers_disagree(tab: &Tab) {
    let fact = press(tab, "#visit-isolated", "known at 2 of 6 visits").await;
    let keeper = tab.text_of("#problem .has-yours b").await.replace('S', "s");
    assert!(fact.contains(&format!("Only {keeper} had")), "{fact}");
    lists(tab, ".log tr:has(.yes) .by", &[keeper.as_str(); 3]).await;
    finish(tab, 4).await;
}

async fn the_cures_work_and_have_a_price(tab: &Tab, lab: &Lab, chromium: &Chromium) {
    press(tab, "#visit-cures", "Each cure knew you at all 6 visits").await;
    let trails = "[...document.querySelectorAll('.trail')]";
    let servers = format!("{trails}.map((trail) => new Set(trail.textContent).size)");
    shows_json(tab, &servers, json!([1, 3, 3])).await;
    dots(tab, ".dot", [31, 93, 31]).await;

    // Your sessions are not those of a second browser.
    let second = lab.open(chromium, 5).await;
    dots(&second, ".dot", [31, 93, 31]).await;
    dots(&second, ".you", [0; 3]).await;
    second.open("about:blank").await;
    dots(tab, ".you", [1, 3, 1]).await;
    finish(tab, 5).await;

    let stranger =
        "With sticky sessions, you are anonymous. With clustering and storage, you are known.";
    press(tab, "#kill-yours", stranger).await;
    signed_in(tab, [20, 30, 30]).await;
    dots(tab, ".lost", [11, 0, 0]).await;
    dots(tab, ".lost.you", [1, 0, 0]).await;
    finish(tab, 6).await;

    // The next step starts what was killed.
    tab.shows("document.querySelector('#down').hidden").await;
}

async fn an_edited_token_is_refused(tab: &Tab) {
    press(tab, "#get-token", "accepted the token, with 0 calls").await;
    let parts = format!("{}.join('.')", texts("#token span"));
    let genuine = tab.text(&parts).await;

    // Every field of the token is explained, and no other.
    let decoded =
        "(part) => Object.keys(JSON.parse(atob(part.replace(/-/g, '+').replace(/_/g, '/'))))";
    let real = format!("{parts}.split('.').slice(0, 2).flatMap({decoded}).sort().join()");
    let explained = format!("{}.sort().join()", texts(".field code"));
    assert_eq!(tab.text(&real).await, tab.text(&explained).await);

    tab.fill("input[name=sub]", "x").await;
    tab.says("401, refused").await;
    let edited = tab.text(&parts).await;
    let is_same = genuine
        .split('.')
        .zip(edited.split('.'))
        .map(|(a, b)| a == b);
    assert_eq!(is_same.collect::<Vec<_>>(), [true, false, true]);

    tab.press_key("Backspace").await;
    tab.says("you are alice").await;
    press(tab, "#forge", "refused the edited token").await;
    finish(tab, 7).await;
}

async fn a_token_cannot_be_taken_back(tab: &Tab) {
    let (is_in, is_out) = ("Still gets in", "Out at once");
    let (none, one) = ("0 store calls", "1 store call");
    for (row, sentence, cells) in [
        ("asked", "All four knew you.", [none, one, none, one]),
        (
            "changed",
            "letter: the cookie alone.",
            ["Fooled", "Not fooled", "Not fooled", "Not fooled"],
        ),
        (
            "remembered",
            " to 7,",
            ["Lost", "In the store", "In the token", "In the store"],
        ),
        (
            "stolen",
            "the cookie alone and the token alone.",
            [is_in, is_out, is_in, is_out],
        ),
        (
            "limited",
            "the cookie alone and the token alone.",
            [is_in, is_out, is_in, is_out],
        ),
    ] {
        press(tab, &format!("#{row} button"), sentence).await;
        lists(tab, &format!("#{row} b"), &cells).await;
    }
    finish(tab, 8).await;
}

async fn a_replayed_refresh_token_ends_the_session(tab: &Tab) {
    tab.click("#phone-sign-in").await;
    tab.says("The access token has expired").await;
    assert!(fact(tab).await.ends_with("with 0 calls to the store."));
    lists(tab, ".state", &["expired", "unused", "live"]).await;
    lists(tab, ".log tr:last-child .no", &["401 refused"]).await;

    press(tab, "#phone-refresh", "gave a new pair").await;
    tab.reads("#refresh-tile h3", "Refresh token 2").await;
    press(tab, "#phone-replay", "ended the session for both").await;
    tab.reads("#refresh-tile .state", "refused").await;
    tab.reads("#session-tile .state", "ended").await;

    let asked_the_store = ["Sign in", "Refresh", "The thief refreshes", "You refresh"];
    lists(tab, ".log tr:has(.store) th", &asked_the_store).await;
    finish(tab, 9).await;
}

async fn the_code_is_that_of_the_manual(tab: &Tab) {
    let missing = "Promise.all([...document.querySelectorAll('#code a[href^=\"/manual\"]')].map(async (link) => {
        const page = await fetch(link.href);
        const line = link.closest('.recipe')?.querySelector('mark').textContent ?? '';
        return page.ok && (await page.text()).includes(line) ? '' : link.textContent;
    })).then((names) => names.join(''))";
    assert_eq!(tab.text(missing).await, "");
    fits(tab, 10).await;

    tab.click("#code .button").await;
    tab.reads("main h1", "Tutorial: sign-up, sign-in and sign-out")
        .await;
    tab.click("main a[href$='go-live.md']").await;
    tab.reads("main h1", "Before you go live").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_step_pretends_while_all_servers_are_killed() {
    let lab = Lab::start();
    let chromium = Chromium::start().await;
    let tab = lab.open(&chromium, 7).await;
    press(&tab, "#get-token", "accepted").await;
    go_to(&tab, 9).await;
    tab.click("#phone-sign-in").await;
    press(&tab, "#phone-refresh", "gave a new pair").await;
    go_to(&tab, 6).await;

    let switch = |place| format!("#switches [data-place={place}]");
    press(&tab, &switch("a"), "Server A was killed.").await;
    press(&tab, &switch("b"), "Server B was killed.").await;
    press(
        &tab,
        &switch("c"),
        "Server C was killed. No server answered you.",
    )
    .await;
    signed_in(&tab, [0; 3]).await;
    // The storage still has the visitors, you and your phone.
    dots(&tab, ".dot:not(.lost)", [0, 0, 32]).await;
    tab.picture("lab-all-killed.png").await;

    go_to(&tab, 1).await;
    signed_in(&tab, [30; 3]).await;
    tab.shows(IS_IDLE).await;
    for server in ["a", "b", "c"] {
        lab.does(&format!("servers/{server}/kill")).await;
    }
    tab.says("Server A, server B and server C are not running.")
        .await;

    let rows = ["asked", "changed", "remembered", "stolen", "limited"];
    let rows = rows.map(|row| format!("#{row} button"));
    for (step, buttons) in [
        (1, &["#ask-twice"][..]),
        (2, &["#keep-cookie"]),
        (3, &["#sign-in-twice"]),
        (4, &["#visit-isolated"]),
        (5, &["#visit-cures"]),
        (7, &["#forge", "#get-token"]),
        (8, &rows.each_ref().map(String::as_str)),
        (9, &["#phone-refresh", "#phone-replay", "#phone-sign-in"]),
    ] {
        go_to(&tab, step).await;
        for button in buttons {
            assert_eq!(
                press(&tab, button, "").await,
                "No server answered.",
                "{button}"
            );
        }
    }

    tab.click("#start-all").await;
    press(&tab, "#phone-refresh", "gave a new pair").await;

    drop(lab);
    tab.displays("#gone").await;
    press(&tab, "#phone-refresh", "The lab is not responding.").await;
    chromium.close().await;
}

/// Lists the page's requests from now on, and holds them back until `release()`.
const HOLD_REQUESTS: &str = "(() => {
    const held = new Promise((release) => Object.assign(window, { release, sent: [] }));
    window.send ??= fetch;
    window.fetch = (url, how) => (sent.push(url), held.then(() => send(url, how)));
    return true;
})()";

/// Notes the kinds of everything that moves along a wire from now on.
const WATCH_PACKETS: &str = "(() => {
    window.packets = [];
    const animate = Element.prototype.animate;
    Element.prototype.animate = function (...how) { packets.push(this.classList[1]); return animate.apply(this, how); };
    return true;
})()";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn impatient_clicks_are_dropped_and_the_keyboard_is_enough() {
    let lab = Lab::start();
    let chromium = Chromium::start().await;
    let tab = lab.open(&chromium, 5).await;

    // Neither the same button nor one of another step takes a press while the first one works.
    assert!(tab.holds(HOLD_REQUESTS).await);
    for _ in 0..3 {
        tab.click("#visit-cures").await;
    }
    tab.displays("#visit-cures[aria-busy=true]").await;
    go_to(&tab, 6).await;
    tab.click("#kill-yours").await;
    tab.click("#switches button").await;
    go_to(&tab, 5).await;
    assert!(tab.holds("sent.length === 3 && !release()").await);
    assert_eq!(fact(&tab).await, "Each cure knew you at all 6 visits.");

    let other_requests = "sent.filter((url) => !/session|sign-in|state/.test(url)).join()";
    assert_eq!(tab.text(other_requests).await, "");
    assert_eq!(tab.text_of("[data-way=sticky] .trail").await.len(), 6);

    let focus = async |on: &str| {
        let has_focus = format!("document.activeElement.matches({on:?})");
        for _ in 0..50 {
            if tab.holds(&has_focus).await {
                return;
            }
            tab.press_key("Tab").await;
        }
        panic!("the focus never came to {on}");
    };
    assert!(tab.holds(WATCH_PACKETS).await);
    focus("#steps a[href='#1']").await;
    tab.press_key("Enter").await;
    focus("#ask-twice").await;
    tab.press_key("Enter").await;
    assert!(fact(&tab).await.contains("you were anonymous"));
    assert!(tab.holds("packets.length === 0").await, "reduced motion");

    tab.prefers("prefers-reduced-motion", "no-preference").await;
    focus(".next").await;
    tab.press_key("Enter").await;
    tab.shows("document.activeElement.matches('#session h2')")
        .await;
    focus("#keep-cookie").await;
    tab.press_key("Enter").await;
    assert!(fact(&tab).await.contains("you were alice"));
    shows_json(&tab, "packets", json!(["request", "yes", "request", "yes"])).await;
    chromium.close().await;
}
