//! The headers and cookies of device-bound sessions.

use std::time::Duration;

use http::{Request, Response};
use session_core::adapter::{HandlerOutcome, Presented, Proved, WithoutProof};
use session_core::{ManualClock, Sessions, SignIn};
use session_http::{Binding, RequestHead, Site, Transport};
use store_memory::MemoryStore;

use crate::wait;

/// The example of RFC 7517, A.1. No input is going to be signed by it.
const KEY: &str = r#"{"kty":"EC","crv":"P-256","x":"MKBCTNIcKUSDii11ySs3526iDZ8AiTo7Tu6KPAqv7D4","y":"4Etl6SRW2YiLUrN5vfvVHuhp7x8PxltmWWlbbM4IFyM"}"#;

/// Three lines: `Sec-Secure-Session-Id`, `Secure-Session-Response`, and the bound cookie. `{id}`
/// stands for that of a bound session. Parts of the proof that begin with `{` are encoded.
///
/// # Panics
///
/// If they get a bound cookie, or open the session.
pub fn binding(input: &[u8]) {
    let Ok(text) = std::str::from_utf8(input) else {
        return;
    };
    wait(async {
        let (sessions, id, cookie) = bound_session().await;
        let text = text.replace("{id}", &id);
        let mut lines = text.lines();
        let [id, proof, bound] = [(); 3].map(|()| lines.next().unwrap_or_default());
        let cookies = format!("__Host-id={cookie}; __Host-id-bound={bound}");
        let mut request = Request::post("/session/binding").header("cookie", cookies);
        if !id.is_empty() {
            request = request.header("sec-secure-session-id", id);
        }
        let Ok(request) = request
            .header("secure-session-response", encoded(proof))
            .body(())
        else {
            return;
        };
        let site = Site::new("https://example.com").unwrap();
        let transport = Transport::for_site(&site).with_binding(Binding::new());
        let (exchange, session) = transport.read(&sessions, RequestHead::from(&request));
        assert!(
            !matches!(session.subject().await, Ok(Some(_))),
            "it opens the session"
        );
        let (mut head, ()) = Response::new(()).into_parts();
        exchange.finish(&session, &mut head, false).await.unwrap();
        let mut cookies = head.headers.get_all("set-cookie").iter();
        assert!(
            cookies.all(|it| it.as_bytes().ends_with(b"Max-Age=0")),
            "it gets a cookie"
        );
    });
}

fn encoded(proof: &str) -> String {
    use base64::Engine as _;
    let parts = proof.split('.').map(|part| match part.starts_with('{') {
        true => base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(part),
        false => part.to_owned(),
    });
    parts.collect::<Vec<_>>().join(".")
}

/// Returns sessions with one that requires its bound cookie, its id, and its own cookie.
async fn bound_session() -> (Sessions, String, String) {
    let clock = ManualClock::default();
    let store = MemoryStore::builder().clock(clock.clone()).build();
    let sessions = Sessions::builder(store).cleanup_interval(None).build();
    let open = |presented: Presented, bound: &str| {
        sessions.open(presented.with_bound_cookies([bound.as_bytes()], WithoutProof::Anonymous))
    };
    let session = open(Presented::nothing(), "");
    let ticket = sessions.begin_sign_in("alice").await.unwrap();
    session.sign_in(SignIn::new(ticket)).await.unwrap();
    let commit = session.commit(HandlerOutcome::Answered).await;
    let cookie = crate::cookie_of(&sessions, &commit);
    let challenge = commit.binding_challenge.unwrap();
    let registered = sessions
        .bind(&challenge, KEY, Duration::from_mins(10))
        .await;
    let Ok(Proved::Cookie(id, bound)) = registered else {
        panic!("the key is refused");
    };
    open(sessions.read([cookie.as_bytes()]), &bound)
        .id()
        .await
        .unwrap();
    clock.advance(Duration::from_secs(30));
    (sessions, id.to_string(), cookie)
}
