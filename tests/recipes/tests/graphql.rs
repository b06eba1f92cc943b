//! The GraphQL server of `docs/frameworks/front-ends.md`.

use http::Method;
use serde_json::{Value, json};
use session_tower::testing::{TestApp, TestClient};
use test_recipes::{Db, User, World, recipe};

recipe!("front-ends/graphql-1.rs");

fn start() -> (World, TestApp) {
    let world = World::default();
    let router = |sessions| app(sessions, &world.site, world.db.clone());
    let app = TestApp::with_sessions(world.sessions.clone(), router);
    (world, app)
}

async fn send(client: &TestClient, query: &str) -> Value {
    let request = json!({ "query": query });
    client.json(Method::POST, "/graphql", &request).await.json()
}

async fn sign_in(client: &TestClient, password: &str) -> Value {
    let mutation = format!(r#"mutation {{ signIn(name: "alice", password: "{password}") }}"#);
    send(client, &mutation).await
}

fn status(response: Value) -> Value {
    response["errors"][0]["extensions"]["status"].clone()
}

#[tokio::test]
async fn a_user_signs_in_and_out() {
    let client = start().1.client();
    assert_eq!(sign_in(&client, "wrong").await["data"]["signIn"], false);
    assert_eq!(status(send(&client, "{ me }").await), 401);

    assert_eq!(sign_in(&client, "wonderland").await["data"]["signIn"], true);
    assert_eq!(send(&client, "{ me }").await["data"]["me"], "alice");

    send(&client, "mutation { signOut }").await;
    assert_eq!(status(send(&client, "{ me }").await), 401);
}

#[tokio::test]
async fn thirty_resolvers_load_the_user_once() {
    let (world, app) = start();
    let alice = app.signed_in("alice").await;
    world.db.users.take_loads();

    let fields: String = (0..30).map(|n| format!("me{n}: me ")).collect();
    let response = send(&alice, &format!("{{ {fields} }}")).await;
    assert_eq!(response["data"]["me29"], "alice");
    assert_eq!(world.db.users.take_loads(), 1);

    // Neither do they try thirty times if the database is down.
    world.db.users.set_down(true);
    let response = send(&alice, &format!("{{ {fields} }}")).await;
    assert_eq!(status(response), 503);
    assert_eq!(world.db.users.take_loads(), 1);
}

#[tokio::test]
async fn an_outage_is_a_503_and_no_sign_out() {
    let (world, app) = start();
    let alice = app.signed_in("alice").await;

    world.begin_outage();
    assert_eq!(status(send(&alice, "{ me }").await), 503);
    assert_eq!(status(sign_in(&app.client(), "wonderland").await), 503);

    world.store.heal();
    assert_eq!(send(&alice, "{ me }").await["data"]["me"], "alice");
}

#[tokio::test]
async fn a_sign_out_during_an_outage_removes_the_cookie() {
    let (world, app) = start();
    let alice = app.signed_in("alice").await;

    world.begin_outage();
    assert_eq!(status(send(&alice, "mutation { signOut }").await), 503);

    world.store.heal();
    assert_eq!(status(send(&alice, "{ me }").await), 401);
}

#[tokio::test]
async fn a_sign_out_needs_no_database_of_users() {
    let (world, app) = start();
    let alice = app.signed_in("alice").await;

    world.db.users.set_down(true);
    let response = send(&alice, "mutation { signOut }").await;
    assert_eq!(response["data"]["signOut"], true);
}

#[tokio::test]
async fn an_error_of_the_database_is_not_shown() {
    let response = sign_in(&start().1.client(), "fail").await;
    assert!(!response.to_string().contains("secret"), "{response}");
    assert_eq!(status(response), 500);
}

#[tokio::test]
async fn a_link_runs_no_mutation() {
    let alice = start().1.signed_in("alice").await;
    let response = alice.visit("/graphql?query=mutation%7BsignOut%7D").await;
    assert_eq!(response.status(), 405);
}
