//! The scripts of `docs/frameworks/front-ends.md`, in Chromium and Node.

use std::collections::HashMap;
use std::env;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use axum::extract::WebSocketUpgrade;
use axum::routing::{get, post};
use axum::{Json, Router};
use session_tower::{Current, Error, Problem, SameOrigin, Session, Site};
use test_recipes::{Db, User, World, listen, recipe, script};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};
use tower_http::cors::CorsLayer;

recipe!("front-ends/a-rendering-server-2.rs");

const CLIENT: &str = script!("front-ends/sign-in-with-fetch-1.js");
const VITE_CONFIG: &str = script!("front-ends/vite-1.js");
const RENDERER: &str = script!("front-ends/a-rendering-server-1.js");

#[tokio::test]
async fn a_user_signs_in_through_the_proxy_with_and_without_change_origin() {
    let steps = r#"
        await signIn(api, "alice", "wrong"),
        await currentUser(api),
        await signIn(api, "alice", "wonderland"),
        await currentUser(api),
        await new Promise((resolve) => {
            const socket = new WebSocket(`ws://${location.host}/api/socket`);
            socket.onopen = socket.onerror = (event) => resolve(event.type);
        }),
    "#;
    for change_origin in [false, true] {
        let setup = Setup {
            page_host: "localhost",
            change_origin,
            ..Setup::default()
        };
        assert_eq!(setup.run(steps).await, "false null true alice open");
    }
}

#[tokio::test]
async fn another_origin_needs_credentials_and_the_same_host() {
    let steps = r#"
        await signIn(api, "alice", "wonderland").catch(() => false),
        await currentUser(api),
        (await fetch(`${api}/me`)).status,
    "#;
    for (host, expected) in [
        ("localhost", "true alice 401"),
        ("127.0.0.1", "false null 401"),
    ] {
        let setup = Setup {
            page_host: "localhost",
            api_host: Some(host),
            ..Setup::default()
        };
        assert_eq!(setup.run(steps).await, expected);
    }
}

#[tokio::test]
async fn a_rendering_server_on_a_sibling_host_needs_a_domain() {
    let steps = r#"
        await signIn(api, "alice", "wonderland"),
        await (await fetch("/rendered")).text(),
    "#;
    for (domain, expected) in [(None, "true null"), (Some("shop.test"), "true alice")] {
        let setup = Setup {
            page_host: "app.shop.test",
            api_host: Some("api.shop.test"),
            domain,
            ..Setup::default()
        };
        assert_eq!(setup.run(steps).await, expected);
    }
}

#[tokio::test]
async fn a_rendering_server_passes_a_renewed_cookie_on() {
    let steps = r#"
        await signIn(api, "alice", "wonderland"),
        await (async () => {
            const cookie = async () => (await fetch("/api/cookie")).text();
            await fetch("/rendered");
            const before = await cookie();
            await fetch("/api/wait");
            await fetch("/rendered");
            return before === await cookie() ? "kept" : "renewed";
        })(),
        await currentUser(api),
    "#;
    let setup = Setup {
        page_host: "localhost",
        ..Setup::default()
    };
    assert_eq!(setup.run(steps).await, "true renewed alice");
}

#[tokio::test]
async fn an_outage_is_neither_a_sign_out_nor_a_wrong_password() {
    let steps = r#"
        await signIn(api, "alice", "wonderland"),
        (await fetch("/api/outage")).ok,
        await currentUser(api).catch((error) => error.message),
        await signIn(api, "alice", "wonderland").catch((error) => error.message),
        await (await fetch("/rendered")).text(),
    "#;
    let setup = Setup {
        page_host: "localhost",
        ..Setup::default()
    };
    let expected = "true true HTTP 503 HTTP 503 HTTP 503";
    assert_eq!(setup.run(steps).await, expected);
}

#[derive(Default)]
struct Setup {
    page_host: &'static str,
    /// Without one, the page calls the API through the proxy.
    api_host: Option<&'static str>,
    domain: Option<&'static str>,
    change_origin: bool,
}

impl Setup {
    /// Evaluates a list of expressions in a page of the front end, and returns their values.
    async fn run(&self, steps: &str) -> String {
        let (listener, address) = listen().await;
        let api_origin = self
            .api_host
            .map(|host| format!("http://{host}:{}", address.port()));
        let api = api_origin.as_deref().unwrap_or_default();
        let page = format!(
            r#"<script type="module">{CLIENT}
            const api = "{api}/api";
            const run = async () => [{steps}].map(String).join(" ");
            fetch("/report", {{ method: "POST", body: await run().catch(String) }});
            </script>"#
        );

        let options = format!("changeOrigin: {}, target:", self.change_origin);
        let mut node = Command::new("node")
            .arg("tests/front_end.mjs")
            .env("NODE_PATH", "/usr/share/nodejs")
            .env("API", format!("http://{address}"))
            .env("PAGE", page)
            .env("VITE_CONFIG", VITE_CONFIG.replace("target:", &options))
            .env("RENDERER", RENDERER)
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .expect("Node: `cargo xtask test --only recipes` installs it");
        let mut lines = BufReader::new(node.stdout.take().unwrap()).lines();
        let mut next_line = async || {
            let line = tokio::time::timeout(Duration::from_mins(3), lines.next_line());
            line.await.unwrap().unwrap().expect("a line from Node")
        };

        let page_origin = format!("http://{}:{}", self.page_host, next_line().await);
        let app = self.api(&page_origin, api_origin.as_deref());
        tokio::spawn(axum::serve(listener, app).into_future());

        let profile = tempfile::tempdir().unwrap();
        let _browser = open_in_chromium(&page_origin, profile.path());
        next_line().await
    }

    fn api(&self, page_origin: &str, own_origin: Option<&str>) -> Router {
        let World {
            sessions,
            clock,
            db,
            ..
        } = World::default();
        let origin = own_origin.unwrap_or(page_origin);
        let site = Site::new(origin).or_else(|_| Site::allowing_http(origin));

        let mut layer = SessionLayer::for_site(sessions, &site.unwrap());
        if own_origin.is_some() {
            let csrf = SameOrigin::for_browsers().with_origins([page_origin]);
            layer = layer.with_same_origin(csrf.unwrap());
        }
        if let Some(domain) = self.domain {
            layer = share_cookie(layer, domain).unwrap();
        }

        let socket =
            async |_: Current<User>, socket: WebSocketUpgrade| socket.on_upgrade(async |_| {});
        let cookie = async |headers: http::HeaderMap| headers["cookie"].as_bytes().to_vec();
        let wait = move || async move { clock.advance(Duration::from_mins(16)) };
        let outage = move || async move { db.users.set_down(true) };
        Router::new()
            .route("/api/sign-in", post(sign_in))
            .route("/api/me", get(async |user: Current<User>| user.0.name))
            .route("/api/socket", get(socket))
            .route("/api/cookie", get(cookie))
            .route("/api/wait", get(wait))
            .route("/api/outage", get(outage))
            .layer(layer)
            .layer(CorsLayer::very_permissive())
    }
}

async fn sign_in(session: Session, login: Json<HashMap<String, String>>) -> Result<(), Error> {
    let user = Db::default()
        .verify(&login["user"], &login["password"])
        .await?;
    let user = user.ok_or(Problem::NOT_SIGNED_IN)?;
    Ok(session.sign_in_as(&user).await?)
}

fn open_in_chromium(url: &str, profile: &Path) -> Child {
    let hosts = "MAP *.test 127.0.0.1, MAP localhost 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1";
    Command::new(env::var_os("SESSION_TEST_CHROMIUM").unwrap_or("chromium".into()))
        .args([
            "--headless",
            "--no-sandbox",
            "--disable-gpu",
            "--no-proxy-server",
        ])
        .args(["--disable-background-networking", "--password-store=basic"])
        // Keeps the browser open after the page has loaded.
        .arg("--remote-debugging-port=0")
        .arg(format!("--host-resolver-rules={hosts}"))
        .arg(format!("--user-data-dir={}", profile.display()))
        .arg(url)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .expect("Chromium: `cargo xtask test --only recipes` installs it")
}
