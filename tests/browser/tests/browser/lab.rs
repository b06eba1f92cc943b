//! The page of the lab: what it shows is compared with what the servers say.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use reqwest::Client;
use serde_json::{Value, json};

use crate::any_tab::AnyTab;
use crate::chromium::{Chromium, Tab};

/// The lab in a process of its own. It is killed on drop, and its servers end with it.
struct Lab {
    child: Child,
    base: String,
}

impl Lab {
    fn start() -> Self {
        let redis = test_servers::program("redis-server", "redis-server").unwrap();
        let programs = [redis.parent().unwrap(), "/bin".as_ref()];
        let mut child = Command::new(env!("CARGO_BIN_EXE_lab"))
            .arg("lab")
            .env("PATH", std::env::join_paths(programs).unwrap())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut line = String::new();
        let mut output = BufReader::new(child.stdout.as_mut().unwrap());
        output.read_line(&mut line).unwrap();
        let base = line.split_whitespace().next().expect("an address");
        let base = base.to_owned();
        Self { child, base }
    }

    /// Asks a server itself how many sessions it keeps in one of the ways.
    async fn kept(&self, server: &str, way: &str) -> usize {
        let request = Client::new()
            .get(format!("{}/{way}/api/lab/kept", self.base))
            .header("cookie", format!("node={server}"));
        let response = request.send().await.unwrap();
        assert_eq!(response.headers()["lab-server"], server);
        response.json::<Vec<Value>>().await.unwrap().len()
    }

    /// Waits until the page shows as many dots as there are sessions, according to the servers that
    /// are up.
    async fn is_shown_by(&self, tab: &Tab) {
        let up = tab.text(UP).await;
        let servers: Vec<_> = up.split(',').filter(|place| *place != "storage").collect();
        let mut kept = Vec::new();
        for server in &servers {
            kept.push(json!([
                self.kept(server, "sticky").await,
                self.kept(server, "cluster").await,
                0
            ]));
        }
        if up.ends_with("storage") {
            kept.push(json!([0, 0, self.kept(servers[0], "storage").await]));
        }
        shows_json(tab, DOTS, json!(kept)).await;
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The servers and the storage that are up, according to the page.
const UP: &str = "[...document.querySelectorAll('.place:not(.down)')].map((row) => row.id).join()";
/// The number of dots in each cell of their rows.
const DOTS: &str = "[...document.querySelectorAll('.place:not(.down)')].map((row) => [...row.cells].slice(1).map(\
    (cell) => cell.querySelectorAll('.dot:not(.none, [hidden] *)').length))";
/// The server that has your sticky session, according to the page.
const HERE: &str = "document.querySelector('.place:has(td:nth-child(2) .yours:not([hidden]))').id";

/// Waits until an expression has this value.
async fn shows_json(tab: &Tab, expression: &str, expected: Value) {
    tab.shows(&format!("JSON.stringify({expression}) === '{expected}'"))
        .await;
}

/// Waits until the page says that as many people are signed in, in the three ways.
async fn signed_in(tab: &Tab, expected: [u32; 3]) {
    let shown = "[...document.querySelectorAll('#signed-in b')].map((number) => Number(number.textContent))";
    shows_json(tab, shown, json!(expected)).await;
}

/// Presses the button of the tour's card, once it says this.
async fn press(tab: &Tab, button: &str) {
    tab.reads("#do", button).await;
    tab.click("#do").await;
}

/// The line of the card that says what the last press did, and the lines that prove it.
async fn proof(tab: &Tab) -> Vec<String> {
    tab.reads("#do", "Next").await;
    let lines = tab.text("document.querySelector('#proof').innerText").await;
    lines
        .lines()
        .filter(|line| !line.is_empty())
        .map(str::to_owned)
        .collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_tour_shows_what_the_servers_say() {
    let lab = Lab::start();
    let chromium = Chromium::start().await;
    let tab = chromium.visit(&lab.base).await;
    signed_in(&tab, [30; 3]).await;
    lab.is_shown_by(&tab).await;
    tab.shows("document.querySelector('#who td:empty:not(thead *)') === null")
        .await;
    crate::fits(&tab, "lab").await;

    press(&tab, "Ask twice").await;
    let lines = proof(&tab).await;
    assert_eq!(lines[0], "Neither server knows you.");
    let server = |line: &str| line.split_once("server ").unwrap().1[..1].to_owned();
    assert!(lines[1].contains("no cookie") && lines[2].contains("no cookie"));
    assert_ne!(server(&lines[1]), server(&lines[2]));

    press(&tab, "Next").await;
    press(&tab, "Sign in as alice").await;
    signed_in(&tab, [31; 3]).await;
    lab.is_shown_by(&tab).await;
    let lines = proof(&tab).await;
    assert_eq!(lines[0], "All three ways know you.");
    assert!(lines[1].contains("Set-Cookie: id="), "{lines:?}");
    assert!(lines[2].contains("Cookie: id="), "{lines:?}");
    assert!(lines[2].ends_with("you are alice"), "{lines:?}");

    press(&tab, "Next").await;
    press(&tab, "Visit five times").await;
    let here = tab.text(HERE).await;
    let name = here.to_uppercase();
    let lines = proof(&tab).await;
    assert!(
        lines[1].ends_with(&[name.as_str(); 5].join(" ")),
        "{lines:?}"
    );
    for others in &lines[2..] {
        let answered =
            ["A", "B", "C"].map(|server| others.split_whitespace().any(|it| it == server));
        assert_eq!(answered, [true; 3], "{lines:?}");
    }

    press(&tab, "Next").await;
    press(&tab, &format!("Kill server {name}")).await;
    signed_in(&tab, [20, 31, 31]).await;
    lab.is_shown_by(&tab).await;
    let sentence = format!(
        "Server {name} was killed, and 11 sticky sessions with it. Clustering and storage know you. Sticky session \
         does not know you."
    );
    assert_eq!(proof(&tab).await[0], sentence);
    tab.shows(&format!(
        "document.querySelector('#{here}').innerText.includes('you and 10 lost')"
    ))
    .await;
    tab.picture("lab-killed.png").await;

    press(&tab, "Next").await;
    press(&tab, "Get a token").await;
    signed_in(&tab, [31; 3]).await;
    lab.is_shown_by(&tab).await;
    let lines = proof(&tab).await;
    assert!(lines[2].contains(r#""sub":"alice""#), "{lines:?}");

    press(&tab, "Next").await;
    press(&tab, "Steal a copy, then sign out").await;
    let lines = proof(&tab).await;
    let verdicts: Vec<_> = lines[1..]
        .iter()
        .map(|line| line.rsplit(": ").next().unwrap())
        .collect();
    assert_eq!(
        verdicts,
        [
            "you are alice",
            "you are anonymous",
            "you are alice",
            "refused"
        ]
    );
    signed_in(&tab, [30; 3]).await;
    lab.is_shown_by(&tab).await;
    press(&tab, "Next").await;
    tab.says("You are signed out").await;
    chromium.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn everything_can_be_killed_and_started() {
    let lab = Lab::start();
    let chromium = Chromium::start().await;
    let tab = chromium.visit(&format!("{}/#you", lab.base)).await;
    tab.click("#sign").await;
    signed_in(&tab, [31; 3]).await;

    for place in ["a", "b", "c", "storage"] {
        tab.click(&format!("#{place} button")).await;
        tab.reads(&format!("#{place} button"), "Start").await;
    }
    signed_in(&tab, [0; 3]).await;
    // The result of a table's button appears at that table, not in the card.
    tab.shows("document.querySelector('#ways .said').textContent.includes('storage was killed')")
        .await;
    assert_eq!(tab.text_of("#card .said").await, "");
    tab.picture("lab-all-killed.png").await;
    for place in ["storage", "a", "b", "c"] {
        tab.click(&format!("#{place} button")).await;
        tab.reads(&format!("#{place} button"), "Kill").await;
    }
    signed_in(&tab, [31; 3]).await;
    lab.is_shown_by(&tab).await;

    let row = async |id: &str, expected: [&str; 4]| {
        tab.click(&format!("#{id} button")).await;
        let shown = format!(
            "[...document.getElementById({id:?}).cells].slice(1).map((cell) => cell.textContent)"
        );
        shows_json(&tab, &shown, json!(expected)).await;
    };
    row(
        "changed",
        ["You are blice", "You are anonymous", "Refused", "Refused"],
    )
    .await;
    let kept = "The server keeps them";
    row(
        "remembered",
        ["Your browser drops them", kept, "Nobody keeps them", kept],
    )
    .await;
    chromium.close().await;
}

/// Counts everything that moves from now on.
const COUNT_MOTION: &str = "(() => {
    window.moved = 0;
    addEventListener('transitionrun', () => moved++, true);
    const animate = Element.prototype.animate;
    Element.prototype.animate = function (...how) { moved++; return animate.apply(this, how); };
    return true;
})()";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_lab_fits_every_screen_needs_no_mouse_and_respects_reduced_motion() {
    let lab = Lab::start();
    let chromium = Chromium::start().await;
    let tab = chromium.visit(&format!("{}/#4", lab.base)).await;
    tab.prefers("prefers-reduced-motion", "reduce").await;
    signed_in(&tab, [30; 3]).await;
    tab.shows(COUNT_MOTION).await;

    let focus = async |on: &str| {
        let has_focus = format!("document.activeElement === document.querySelector({on:?})");
        for _ in 0..50 {
            if tab.holds(&has_focus).await {
                return;
            }
            tab.press_key("Tab").await;
        }
        panic!("the focus never came to {on}");
    };
    focus("#do").await;
    tab.press_key("Enter").await;
    tab.shows("document.querySelector('#do').textContent.startsWith('Kill server')")
        .await;
    signed_in(&tab, [31; 3]).await;
    let here = tab.text(HERE).await;
    tab.press_key("Enter").await;
    signed_in(&tab, [20, 31, 31]).await;
    // The focus stays on a button that now says something else.
    tab.shows("document.activeElement.textContent === 'Next'")
        .await;
    focus(&format!("#{here} button")).await;
    tab.shows("document.activeElement.textContent === 'Start'")
        .await;
    tab.press_key("Enter").await;
    tab.shows("document.activeElement.textContent === 'Kill'")
        .await;
    signed_in(&tab, [31; 3]).await;
    tab.shows("moved === 0 && document.getAnimations().length === 0")
        .await;

    tab.prefers("prefers-reduced-motion", "no-preference").await;
    tab.press_key("Enter").await;
    tab.shows("moved > 0").await;
    for (width, is_phone) in [(320, true), (375, true), (820, true), (1280, false)] {
        for step in ["1", "4", "6", "you"] {
            tab.set_width(width, is_phone).await;
            tab.click(&format!("nav a[href='#{step}']")).await;
            tab.shows(&format!(
                "innerWidth === {width} && document.documentElement.scrollWidth === {width}"
            ))
            .await;
            tab.picture(&format!("lab-{step}-{width}.png")).await;
        }
    }
    chromium.close().await;
}

mod timing {
    use super::*;

    /// The lab counts a visitor whose response takes two seconds as signed out.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "measures time: cargo xtask test --only timing"]
    async fn the_page_measures_what_every_way_loses() {
        let lab = Lab::start();
        let chromium = Chromium::start().await;
        let tab = chromium.visit(&format!("{}/#you", lab.base)).await;
        tab.click("#sign").await;
        signed_in(&tab, [31; 3]).await;

        tab.click("#measure button").await;
        let shown = "[...document.querySelectorAll('#measure ~ tr')].map((row) => [...row.cells].slice(1).map(\
                 (cell) => parseInt(cell.textContent)))";
        let expected = json!([
            [20, 30, 30],
            [0, 30, 30],
            [0, 0, 30],
            [30, 30, 0],
            [30, 30, 30]
        ]);
        let measured = format!("JSON.stringify({shown}) === '{expected}'");
        tab.shows_within(Duration::from_secs(180), &measured).await;
        signed_in(&tab, [31; 3]).await;
        chromium.close().await;
    }
}
