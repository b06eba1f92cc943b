//! The log lines for a misconfigured deployment. These tests depend on the environment or on what a
//! process remembers, so each runs in a process of its own.

#![cfg(test)]

use std::process::Command;
use std::sync::Arc;
use std::time::Duration;
use std::{env, iter};

use http::{HeaderValue, Request, Response, request};
use session_core::{Client, ManualClock, Sessions, SignIn};
use session_http::{CookieOptions, SameOrigin, Site, Transport};
use store_memory::MemoryStore;
use test_support::log::{Level, Log};

/// Set in the process that runs a single test.
const CHILD: &str = "DEPLOYMENT_TEST_CHILD";

/// Runs a test in a new process with these variables, and returns what it has printed.
fn run_in_child(test: &str, variables: &[(&str, &str)]) -> String {
    let output = Command::new(env::current_exe().unwrap())
        .args(["--exact", test, "--nocapture"])
        .env(CHILD, "1")
        .env_remove("SITE_ALLOW_HTTP")
        .envs(variables.iter().copied())
        .output()
        .unwrap();

    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(text.contains("ok. 1 passed"), "{text}");
    text
}

/// Runs `body` in a new process. `test` is the name of the caller.
async fn alone(test: &str, body: impl Future<Output = ()>) {
    if env::var_os(CHILD).is_some() {
        Log::capture();
        body.await;
    } else {
        run_in_child(test, &[]);
    }
}

#[test]
fn plain_http_on_another_machine_needs_site_allow_http() {
    const TEST: &str = "plain_http_on_another_machine_needs_site_allow_http";
    const PLAIN: &str = "http://nas.local:3000";
    const WARNING: &str = "can read passwords and steal sessions";

    if env::var_os(CHILD).is_some() {
        return println!("{:?}", Site::from_env());
    }

    let start =
        |address, value| run_in_child(TEST, &[("SITE_URL", address), ("SITE_ALLOW_HTTP", value)]);

    let allowed = format!("{:?}", Site::allowing_http(PLAIN));
    for yes in ["true", "TRUE", "1", "yes", "Y", "on", "\"true\"\r"] {
        let output = start(PLAIN, yes);
        assert!(output.contains(&allowed), "{yes}: {output}");
        assert!(output.contains(WARNING), "{yes}: {output}");
    }

    let unset = run_in_child(TEST, &[("SITE_URL", PLAIN)]);
    let denied = ["false", "False", "0", "no", "n", "off", "", " "].map(|no| start(PLAIN, no));
    for output in iter::once(unset).chain(denied) {
        assert!(output.contains("Err(http://nas.local:3000"), "{output}");
        assert!(output.contains("SITE_ALLOW_HTTP=true"), "{output}");
    }

    for unclear in ["ture", "2", PLAIN] {
        let output = start(PLAIN, unclear);
        assert!(output.contains("Err(SITE_ALLOW_HTTP must be"), "{output}");
    }

    for address in ["https://example.com", "http://localhost:3000", "nas.local"] {
        let unchanged = format!("{:?}", Site::new(address));
        for stray in ["true", "ture"] {
            let output = start(address, stray);
            assert!(output.contains(&unchanged), "{address}: {output}");
            assert!(!output.contains(WARNING), "{address}: {output}");
        }
    }
}

const PLAIN_SITE: &str = "http://nas.local:3000";
const MISSING: &str = "did not send the session cookie";

struct App {
    clock: ManualClock,
    sessions: Sessions,
    transport: Arc<Transport>,
    site: Site,
}

impl App {
    fn at(address: &str) -> Self {
        Self::with(address, |transport| transport)
    }

    fn with(address: &str, choose: impl FnOnce(Transport) -> Transport) -> Self {
        let clock = ManualClock::default();
        let store = MemoryStore::builder().clock(clock.clone()).build();
        let site = Site::allowing_http(address).unwrap();
        Self {
            sessions: Sessions::builder(store).clock(clock.clone()).build(),
            transport: Arc::new(choose(Transport::for_site(&site))),
            clock,
            site,
        }
    }

    /// Returns a request from the sign-in page.
    fn page(&self) -> request::Builder {
        Request::get(self.site.url("/account"))
            .header("user-agent", "Mozilla/5.0")
            .header("accept", "text/html")
            .header("referer", self.site.url("/sign-in"))
    }

    fn form(&self) -> request::Builder {
        let form = self.page().method("POST");
        form.header("origin", self.site.url("/").trim_end_matches('/'))
    }

    async fn sign_in(&self, form: request::Builder) -> String {
        self.serve(form, true).await.unwrap()
    }

    async fn visit(&self, request: request::Builder) {
        assert_eq!(self.serve(request, false).await, None);
    }

    /// Serves a request as an adapter does, and returns the cookie that the response sets.
    async fn serve(&self, request: request::Builder, signs_in: bool) -> Option<String> {
        let request = request.body(()).unwrap();
        let peer = request.extensions().get().copied();
        let sessions = self.sessions.for_client(Client::new(peer, None));
        let (exchange, session) = self
            .transport
            .open(sessions, (&request).into(), iter::empty());

        exchange.guard(&session).await.unwrap();
        if signs_in {
            let ticket = self.sessions.begin_sign_in("alice").await.unwrap();
            let sign_in = SignIn::new(ticket).from_any_origin();
            session.sign_in(sign_in).await.unwrap();
        }

        let (mut head, ()) = Response::new(()).into_parts();
        assert_eq!(exchange.finish(&session, &mut head, false).await, None);
        let cookie = head.headers.get("set-cookie")?.to_str().unwrap();
        Some(cookie.split_once(';')?.0.to_owned())
    }
}

/// Sets a header, in place of any that the request has.
fn with(mut request: request::Builder, name: &'static str, value: &str) -> request::Builder {
    let value = HeaderValue::try_from(value).unwrap();
    request.headers_mut().unwrap().insert(name, value);
    request
}

#[track_caller]
fn assert_no_cookie_is_missed() {
    let log = Log::take();
    assert!(!log.contains(MISSING), "{log}");
}

#[tokio::test]
async fn a_cookie_that_does_not_come_back_gets_one_warning() {
    alone("a_cookie_that_does_not_come_back_gets_one_warning", async {
        let app = App::at(PLAIN_SITE);

        // Over plain HTTP, a site can work on its own, and fail in a frame.
        let cookie = app.sign_in(app.form()).await;
        app.visit(app.page().header("cookie", cookie)).await;

        app.sign_in(app.form()).await;
        app.visit(with(app.page(), "user-agent", "curl/8.5")).await;
        app.visit(with(app.page(), "accept", "*/*")).await;
        assert_no_cookie_is_missed();

        for _ in 0..3 {
            app.visit(app.page()).await;
            app.sign_in(app.form()).await;
        }
        Log::assert_one_line(MISSING);
    })
    .await;
}

#[tokio::test]
async fn a_dead_cookie_does_not_pass_for_the_new_one() {
    alone("a_dead_cookie_does_not_pass_for_the_new_one", async {
        let app = App::at("https://example.com");
        let dead = app.sign_in(app.form()).await;
        app.clock.advance(Duration::from_hours(24));

        app.sign_in(app.form().header("cookie", &dead)).await;
        app.visit(app.page().header("cookie", &dead)).await;
        Log::assert_one_line(MISSING);
    })
    .await;
}

#[tokio::test]
async fn other_requests_are_not_taken_for_the_next_page() {
    alone("other_requests_are_not_taken_for_the_next_page", async {
        let app = App::at(PLAIN_SITE);
        let neighbour: std::net::IpAddr = "192.168.1.8".parse().unwrap();

        for request in [
            app.page().extension(neighbour),
            app.page().header("x-forwarded-for", "192.168.1.8"),
            app.page().uri("http://other.local:3000/"),
            app.page().header("sec-fetch-site", "same-site"),
            app.page().header("sec-purpose", "prefetch"),
            with(app.page(), "user-agent", "Mozilla/5.0 (iPhone)"),
            with(app.page(), "referer", "http://nas.local:3000/help"),
            with(app.page(), "accept", "application/json"),
            // The second click of a double click.
            app.form(),
        ] {
            app.sign_in(app.form()).await;
            app.visit(request).await;
            assert_no_cookie_is_missed();
        }

        // Another layer has a cookie of its own.
        let cookie = CookieOptions::new().with_name("admin").with_path("/admin");
        let admin = App::with(PLAIN_SITE, |layer| {
            layer.with_cookie(cookie.build().unwrap())
        });
        admin
            .visit(admin.page().uri(admin.site.url("/admin")))
            .await;

        // Browsers do not send that one outside its path.
        let form = admin.form().uri(admin.site.url("/admin"));
        admin.sign_in(form).await;
        admin.visit(admin.page()).await;
        assert_no_cookie_is_missed();
    })
    .await;
}

#[tokio::test]
async fn a_working_site_misses_no_cookie() {
    alone("a_working_site_misses_no_cookie", async {
        let csrf = SameOrigin::new().with_exemption(|_| true);
        let app = App::with(PLAIN_SITE, |layer| layer.with_same_origin(csrf));

        // The cookie comes back. Then its user signs out.
        let cookie = app.sign_in(app.form()).await;
        app.visit(app.page().header("cookie", &cookie)).await;
        app.visit(app.page()).await;

        // Another tab is under way while the cookie is replaced.
        app.sign_in(app.form().header("cookie", &cookie)).await;
        app.visit(app.page().header("cookie", &cookie)).await;

        // Another server has served the next page.
        app.sign_in(app.form()).await;
        app.clock.advance(Duration::from_secs(6));
        app.visit(app.page()).await;

        // A monitor keeps no cookies.
        let monitor = |request| with(request, "user-agent", "Mozilla/5.0 (compatible; Probe)");
        app.sign_in(monitor(app.form())).await;
        app.visit(monitor(app.page())).await;

        // After a link or a form on another site, `SameSite=Strict` withholds the cookie.
        for arrival in [app.page(), with(app.form(), "origin", "http://other.local")] {
            app.sign_in(arrival).await;
            app.visit(app.page()).await;
        }

        // Over HTTPS, one cookie that came back shows that the fault is a browser's own.
        let app = App::at("https://example.com");
        let cookie = app.sign_in(app.form()).await;
        app.visit(app.page().header("cookie", cookie)).await;
        app.sign_in(app.form()).await;
        app.visit(app.page()).await;

        assert_no_cookie_is_missed();
    })
    .await;
}

#[tokio::test]
async fn two_instances_on_one_host_get_a_hint() {
    alone("two_instances_on_one_host_get_a_hint", async {
        Log::capture_at(Level::INFO);

        for (addresses, hints) in [
            (["https://example.com", "https://example.com"], 0),
            (["http://nas.local:3000", "http://nas.local:3001"], 1),
        ] {
            let apps = addresses.map(App::at);
            let mut cookie = String::new();
            for app in apps.iter().cycle().take(6) {
                cookie = app.sign_in(app.form().header("cookie", cookie)).await;
            }

            let log = Log::take();
            let is_hint = |line: &&str| line.contains("its own cookie name");
            let lines: Vec<_> = log.lines().filter(is_hint).collect();
            assert_eq!(lines.len(), hints, "{log}");
            assert!(lines.iter().all(|line| line.contains("INFO")), "{log}");
        }
    })
    .await;
}

#[tokio::test]
async fn an_insecure_cookie_is_blamed_on_its_option() {
    alone("an_insecure_cookie_is_blamed_on_its_option", async {
        let options = CookieOptions::new().with_name("id").with_secure(false);
        let cookie = options.build().unwrap();

        App::with("https://example.com", |site| site.with_cookie(cookie));
        Log::assert_one_line("remove any call to `for_plain_http` or `with_secure(false)`");
    })
    .await;
}
