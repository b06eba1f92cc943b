//! Tenants keep apart, although their users have the same numbers and stamps.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::Path;
use axum::response::Redirect;
use axum::routing::{get, post};
use axum::{Form, Router};
use http::{Request, request};
use maud::{Html, html};
use serde::Deserialize;
use session_tower::testing::{Reply, TestApp, TestClient};
use session_tower::tokens::{Secret, Stateless};
use session_tower::{
    Current, Error, LinkPurpose, ManualClock, RecentlySignedIn, SameOrigin, Session, SessionLayer,
    Sessions, Site, Timeouts, Timestamp,
};
use store_memory::MemoryStore;

use crate::KEY;
use crate::tenants::{Db, Tenants, User, routes};

const MINUTE: Duration = Duration::from_mins(1);
const RESET: LinkPurpose<User> = LinkPurpose::new("reset", MINUTE, |_| "alice@example.com");

/// The example, with a few more routes, and the tenants `acme`, `acme2` and `beta`.
struct Server {
    tenants: Tenants,
    app: TestApp,
    clock: ManualClock,
}

#[derive(Deserialize)]
struct Grant {
    access_token: String,
    refresh_token: String,
}

impl Server {
    async fn start() -> Self {
        let routes = routes()
            .route("/me", post(me))
            .route("/stateless", post(async |_: Stateless| {}))
            .route("/reset", post(issue_link))
            .route("/reset/{token}", post(spend_link));

        let clock = ManualClock::default();
        let tenants = Tenants {
            parent: Site::new("http://localhost:3000").unwrap(),
            store: Arc::new(MemoryStore::builder().clock(clock.clone()).build()),
            secret: Secret::parse(KEY).unwrap(),
            routes,
            by_host: Arc::default(),
        };
        for name in ["acme", "acme2", "beta"] {
            tenants.add(name, Timeouts::default()).await.unwrap();
        }

        Self {
            app: TestApp::new(tenants.store.clone(), |_| tenants.app()),
            tenants,
            clock,
        }
    }

    /// Returns a client that, unlike a browser, sends its cookie to every host.
    async fn sign_in(&self, tenant: &str, number: u64) -> TestClient {
        let client = self.app.client();
        send(&client, to(tenant, &format!("/sign-in/{number}"))).await;

        let me = send(&client, to(tenant, "/me")).await;
        assert_eq!(me.text(), format!("{tenant}/{number}"));
        client
    }

    /// Sends a request without cookies.
    async fn send(&self, request: request::Builder) -> Reply {
        send(&self.app.client(), request).await
    }

    async fn refresh(&self, tenant: &str, grant: &Grant) -> Reply {
        let token = &grant.refresh_token;
        let fields = format!("grant_type=refresh_token&refresh_token={token}");
        submit(&self.app.client(), to(tenant, "/token"), fields).await
    }
}

async fn me(Current(user): Current<User>) -> String {
    user.id
}

async fn issue_link(session: Session, Current(user): Current<User>) -> Result<String, Error> {
    let token = session.sessions().issue_link(RESET, &user).await?;
    Ok(format!("/reset/{token}"))
}

async fn spend_link(session: Session, Path(token): Path<String>) -> Result<String, Error> {
    Ok(session.spend_link(RESET, &token).await?.id)
}

fn to(tenant: &str, path: &str) -> request::Builder {
    Request::post(path).header("host", format!("{tenant}.localhost:3000"))
}

async fn send(client: &TestClient, request: request::Builder) -> Reply {
    client.request(request.body(Body::empty()).unwrap()).await
}

async fn submit(client: &TestClient, request: request::Builder, fields: String) -> Reply {
    let request = request.header("content-type", "application/x-www-form-urlencoded");
    client.request(request.body(fields.into()).unwrap()).await
}

async fn status_at(tenant: &str, client: &TestClient) -> http::StatusCode {
    send(client, to(tenant, "/me")).await.status()
}

#[tokio::test]
async fn a_cookie_signs_nobody_in_at_another_tenant() {
    let server = Server::start().await;

    for (home, other) in [("acme", "beta"), ("acme", "acme2"), ("acme2", "acme")] {
        let namesake = server.sign_in(other, 1).await;
        let client = server.sign_in(home, 1).await;

        assert_eq!(status_at(other, &client).await, 401);
        assert_eq!(status_at(other, &namesake).await, 200);
    }
}

#[tokio::test]
async fn an_access_token_works_only_at_its_tenant() {
    let server = Server::start().await;
    let grant: Grant = server.send(to("acme", "/phone/1")).await.json();
    let bearer = format!("Bearer {}", grant.access_token);

    for path in ["/stateless", "/me"] {
        for (tenant, status) in [("beta", 401), ("acme2", 401), ("acme", 200)] {
            let request = to(tenant, path).header("authorization", &bearer);
            let reply = server.send(request).await;
            assert_eq!(reply.status(), status, "{tenant}{path}");
        }
    }
}

#[tokio::test]
async fn a_refresh_token_works_only_at_its_tenant() {
    let server = Server::start().await;

    for (tenant, status) in [("beta", 400), ("acme2", 400), ("acme", 200)] {
        let grant = server.send(to("acme", "/phone/1")).await.json();
        let reply = server.refresh(tenant, &grant).await;
        assert_eq!(reply.status(), status, "{tenant}");
    }
}

#[tokio::test]
async fn a_link_works_only_at_its_tenant() {
    let server = Server::start().await;
    let client = server.sign_in("acme", 1).await;

    for (tenant, status) in [("beta", 403), ("acme2", 403), ("acme", 200)] {
        let link = send(&client, to("acme", "/reset")).await;
        let reply = server.send(to(tenant, link.text())).await;
        assert_eq!(reply.status(), status, "{tenant}");
    }
}

#[tokio::test]
async fn a_page_posts_only_to_its_tenant() {
    let server = Server::start().await;
    let client = server.sign_in("acme", 1).await;

    for (page, status) in [("beta", 403), ("acme", 200)] {
        let request = to("acme", "/me").header("origin", format!("http://{page}.localhost:3000"));
        assert_eq!(send(&client, request).await.status(), status, "{page}");
    }
}

#[tokio::test]
async fn a_sign_out_stays_within_its_tenant() {
    for (action, admin_status) in [("/ban/1", 200), ("/sign-out-all", 401)] {
        let server = Server::start().await;
        let admin = server.sign_in("acme", 2).await;
        let at_acme = server.sign_in("acme", 1).await;
        let at_acme2 = server.sign_in("acme2", 1).await;
        let at_beta = server.sign_in("beta", 1).await;
        let phone = server.send(to("acme", "/phone/1")).await.json();

        send(&admin, to("acme", action)).await;
        assert_eq!(server.app.sessions().ids_of("acme/1").await.unwrap(), []);
        assert_eq!(status_at("acme", &at_acme).await, 401);
        assert_eq!(server.refresh("acme", &phone).await.status(), 400);

        assert_eq!(status_at("acme", &admin).await, admin_status);
        assert_eq!(status_at("acme2", &at_acme2).await, 200);
        assert_eq!(status_at("beta", &at_beta).await, 200);
    }
}

#[tokio::test]
async fn a_tenant_is_added_to_a_running_server_with_its_own_timeouts() {
    let server = Server::start().await;
    let at_acme = server.sign_in("acme", 1).await;
    assert_eq!(status_at("gamma", &at_acme).await, 404);

    let strict = Timeouts::default().with_idle(5 * MINUTE);
    server.tenants.add("gamma", strict).await.unwrap();
    let at_gamma = server.sign_in("gamma", 1).await;

    server.clock.advance(6 * MINUTE);
    assert_eq!(status_at("gamma", &at_gamma).await, 401);
    assert_eq!(status_at("acme", &at_acme).await, 200);
}

#[tokio::test]
async fn unknown_hosts_and_illegal_names_create_nothing() {
    let server = Server::start().await;

    for name in ["", "acme/1", "www.acme", "Gamma", &"a".repeat(64)] {
        assert!(server.tenants.add(name, Timeouts::default()).await.is_err());
        assert_eq!(server.send(to(name, "/sign-in/1")).await.status(), 404);
    }
    assert_eq!(server.send(Request::get("/")).await.status(), 404);

    assert_eq!(server.tenants.by_host.read().await.len(), 3);
    assert_eq!(server.app.sessions().count().await.unwrap(), 0);
}

#[tokio::test]
async fn a_host_is_found_in_upper_case_without_a_port_and_in_the_uri() {
    let server = Server::start().await;
    let client = server.sign_in("acme", 1).await;

    for request in [
        to("ACME", "/me"),
        Request::post("/me").header("host", "acme.localhost"),
        Request::post("http://acme.localhost:3000/me"),
    ] {
        assert_eq!(send(&client, request).await.text(), "acme/1");
    }
}

// The manual's recipe for a central sign-in.

const HANDOFF: LinkPurpose<User> =
    LinkPurpose::new("handoff", Duration::from_secs(30), |user| &user.id);

/// On the central host. `sessions` and `site` are those of the user's tenant.
async fn hand_off(sessions: &Sessions, site: &Site, user: &User) -> Result<Html, Error> {
    let token = sessions.issue_link(HANDOFF, user).await?;
    Ok(html! {
        // Under a stricter policy, the form would send `Origin: null`.
        meta name="referrer" content="strict-origin";
        form method="post" action=(site.url("/arrive")) {
            input type="hidden" name="token" value=(token);
            noscript { button { "Continue" } }
        }
        script { "document.forms[0].submit()" }
    })
}

#[derive(Deserialize)]
struct Handoff {
    token: String,
}

/// `POST /arrive`, on the tenant's host.
async fn arrive(session: Session, Form(form): Form<Handoff>) -> Result<Redirect, Error> {
    let user = session.spend_link(HANDOFF, &form.token).await?;
    let sign_in = session.sign_in_as(&user);
    sign_in.authenticated_at(Timestamp::MIN).await?;
    Ok(Redirect::to("/"))
}

#[tokio::test]
async fn a_handoff_works_once_from_the_central_host_and_is_no_recent_sign_in() {
    let central = "https://login.app.test";
    let site = Site::new("https://acme.app.test").unwrap();
    let csrf = SameOrigin::for_browsers().with_origins([central]).unwrap();
    let sessions = Sessions::builder(MemoryStore::new()).users(Db::new("acme"));
    let acme = TestApp::with_sessions(sessions.build(), |sessions| {
        Router::new()
            .route("/arrive", post(arrive))
            .route("/me", get(me))
            .route("/billing", get(async |_: RecentlySignedIn<300>| {}))
            .layer(SessionLayer::for_site(sessions, &site).with_same_origin(csrf))
    });

    let id = "acme/1".to_owned();
    let page = hand_off(acme.sessions(), &site, &User { id }).await;
    let page = page.unwrap().into_string();
    let attribute = |name| page.split_once(name).unwrap().1.split('"').nth(1).unwrap();

    let browser = acme.client();
    let beta = "https://beta.app.test";
    for (origin, status) in [(beta, 403), (central, 303), (central, 403)] {
        let request = Request::post(attribute("action="))
            .header("origin", origin)
            .header("sec-fetch-site", "same-site");
        let fields = format!("token={}", attribute("value="));
        assert_eq!(submit(&browser, request, fields).await.status(), status);
    }

    assert_eq!(browser.get("/me").await.text(), "acme/1");
    assert_eq!(browser.get("/billing").await.status(), 401);
}
