//! Callbacks that reach two servers on PostgreSQL eight times at once.

use axum::body::Body;
use axum::http::Request;
use futures_util::future::join_all;
use serde_json::json;
use session_tower::Site;
use session_tower::testing::{Reply, TestApp};
use test_servers::PostgresServer;

use super::{SITE, StandIn, bff, parameters, web};

#[tokio::test]
async fn a_code_is_redeemed_once_and_other_tabs_keep_their_attempts() {
    let postgres = PostgresServer::start(&["fsync=off"]);
    let stand_in = StandIn::start().await;

    let web = || web_server(&postgres, &stand_in.issuer);
    play(&[web().await, web().await], &stand_in).await;

    let bff = || bff_server(&postgres, &stand_in.issuer);
    play(&[bff().await, bff().await], &stand_in).await;
}

#[tokio::test]
async fn a_back_channel_logout_ends_one_session_and_no_later_one() {
    let postgres = PostgresServer::start(&["fsync=off"]);
    let provider = StandIn::start().await;
    let web = || web_server(&postgres, &provider.issuer);
    let servers = [web().await, web().await];

    let laptop = servers[0].client();
    let tablet = servers[1].client();
    provider.sign_in(&laptop, json!({ "sid": "1" })).await;
    provider.sign_in(&tablet, json!({ "sid": "2" })).await;

    let now = servers[0].sessions().now().as_millis() / 1000;
    let form = provider.key.logout_form(&provider.issuer, "shop", "1", now);
    let send = async |index: usize| {
        let logout = Request::post("/back-channel-logout").body(Body::from(form.clone()));
        let reply = servers[index % 2].client().request(logout.unwrap()).await;
        reply.status().as_u16()
    };

    let mut statuses = join_all((0..8).map(send)).await;
    statuses.retain(|status| *status != 400);
    statuses.dedup();
    assert_eq!(statuses, [200]);
    assert_eq!(laptop.get("/account").await.status(), 401);
    assert_eq!(tablet.get("/account").await.status(), 200);

    provider.sign_in(&laptop, json!({ "sid": "3" })).await;
    assert_eq!(send(0).await, 400);
    assert_eq!(laptop.get("/account").await.status(), 200);
}

async fn web_server(postgres: &PostgresServer, issuer: &str) -> TestApp {
    let site = Site::new(SITE).unwrap();
    let provider = web::provider::Provider::discover(site, issuer, "shop", "secret");
    let provider = provider.await.unwrap();
    let store = store_url::open(&url_of(postgres)).await.unwrap();
    TestApp::new(store, |sessions| web::app(sessions, provider))
}

async fn bff_server(postgres: &PostgresServer, issuer: &str) -> TestApp {
    let site = Site::new(SITE).unwrap();
    let provider = bff::provider::Provider::discover(site, issuer, "shop", "secret");
    let provider = provider.await.unwrap();
    let store = store_url::open(&url_of(postgres)).await.unwrap();
    TestApp::new(store, |sessions| bff::app(sessions, provider).unwrap())
}

/// The long timeout is for a busy machine.
fn url_of(postgres: &PostgresServer) -> String {
    format!("{}?timeout=60s", postgres.url())
}

async fn play(servers: &[TestApp; 2], provider: &StandIn) {
    let [one, other] = servers;
    let authorize = |tab| provider.authorize(&parameters(tab), json!({}), &provider.key, None);

    let first_tab = open(one, "/sign-in?return_to=/first", "").await;
    let before = cookie(&first_tab).unwrap();
    let second_tab = open(other, "/sign-in?return_to=/second", before).await;
    let callback = authorize(&first_tab);

    // Neither spends an attempt, nor creates a session.
    for (path, sent) in [("/callback?code=1&state=x", before), (&callback, "")] {
        let reply = open(one, path, sent).await;
        assert_eq!(reply.status(), 403);
        assert_eq!(cookie(&reply), None);
    }

    // The stand-in refuses a second redemption, which would be a 502.
    let clicks = (0..8).map(|index| open(&servers[index % 2], &callback, before));
    let mut replies = join_all(clicks).await;
    replies.push(open(one, &callback, before).await);
    replies.sort_by_key(Reply::status);

    let (winner, others) = replies.split_first().unwrap();
    assert_eq!(winner.location(), "/first");
    for reply in others {
        super::assert_offers_a_link(reply, 403, "used");
        assert_eq!(cookie(reply), None);
    }

    let second = open(other, &authorize(&second_tab), cookie(winner).unwrap()).await;
    assert_eq!(second.location(), "/second");
}

/// Opens a page with this cookie, as after the BFF's forwarding page.
async fn open(server: &TestApp, path: &str, cookie: &str) -> Reply {
    let request = Request::get(format!("{path}&forwarded"))
        .header("cookie", cookie)
        .header("sec-fetch-site", "same-origin")
        .header("sec-fetch-mode", "navigate")
        .header("sec-fetch-dest", "document");
    let request = request.body(Body::empty()).unwrap();
    server.client().request(request).await
}

fn cookie(reply: &Reply) -> Option<&str> {
    let header = reply.headers().get("set-cookie")?;
    header.to_str().unwrap().split(';').next()
}
