//! Handlers with these extractors in a document of `aide`.

use aide::axum::ApiRouter;
use aide::axum::routing::get;
use aide::openapi::OpenApi;
use serde_json::json;
use session_tower::tokens::Bearer;
use session_tower::{Current, Error, RecentlySignedIn, Session};
use test_example::User;

async fn pay(_: Current<User>, _: RecentlySignedIn<300>) -> Result<String, Error> {
    Ok(String::new())
}

#[test]
fn an_operation_has_the_security_and_the_refusals_of_its_extractors() {
    aide::generate::on_error(|error| unreachable!("{error}"));
    let mut api = OpenApi::default();
    let _: axum::Router = ApiRouter::new()
        .api_route("/pay", get(pay))
        .api_route("/phone", get(async |_: Bearer| String::new()))
        .api_route("/cart", get(async |_: Session| String::new()))
        .finish_api(&mut api);
    let api = json!(api);
    let of = |path: &str, part: &str| api.pointer(&format!("/paths/~1{path}/get/{part}"));
    assert_eq!(of("pay", "security"), Some(&json!([{ "session": [] }])));
    assert_eq!(of("phone", "security"), Some(&json!([{ "bearer": [] }])));
    assert_eq!(of("cart", "security"), None);
    for status in ["200", "401", "403", "503", "default"] {
        assert!(
            of("pay", &format!("responses/{status}")).is_some(),
            "{status}"
        );
    }
}
