//! The route on which a browser registers its key, and proves it for each bound cookie.
//!
//! Chromium ends a binding for good after any 4xx but a 403 with a challenge, and that signs its
//! user out. So every failure that may be temporary is a 503.

use http::header::{
    CACHE_CONTROL, CONTENT_TYPE, HeaderName, HeaderValue, SET_COOKIE, X_FRAME_OPTIONS,
};
use http::{Method, Response};
use serde_json::{Value, json};
use session_core::adapter::Proved;
use session_core::{SessionId, Sessions};
use session_token::dbsc;

use super::Binding;
use crate::cookie::Marker;
use crate::request::head::{Head, Name};
use crate::response::problem::Problem;
use crate::transport::Transport;

const CHALLENGE: HeaderName = HeaderName::from_static("secure-session-challenge");

/// Returns the string in a header. The draft has it in quotes, perhaps with parameters; Chromium
/// sends it bare. Neither an id nor a proof has a character that would be escaped.
fn string(head: &Head, name: Name) -> Option<&str> {
    let text = head.text(name)?.trim_ascii();
    match text.strip_prefix('"') {
        Some(quoted) => Some(quoted.split_once('"')?.0),
        None => text.split(';').next(),
    }
}

impl Binding {
    pub(crate) fn is_endpoint(&self, transport: &Transport, head: &Head) -> bool {
        head.method == Method::POST
            && transport.in_browser(head, head.path()) == self.url(transport, head)
    }

    /// Returns the endpoint's path as browsers see it.
    pub(super) fn url(&self, transport: &Transport, head: &Head) -> String {
        transport.in_browser(head, &self.path).into_owned()
    }

    pub(super) async fn respond(
        &self,
        transport: &Transport,
        sessions: &Sessions,
        head: &Head,
    ) -> Response<String> {
        let proof = string(head, Name::SecureSessionResponse);
        let id = string(head, Name::SecSecureSessionId).map(str::parse::<SessionId>);

        // A refresh names its session. A registration does not, and brings the key instead.
        let proved = match (id.as_ref(), proof.and_then(dbsc::registration)) {
            (Some(Ok(id)), _) => {
                let verify = proof.map(|proof| |key: &str| dbsc::signed_challenge(proof, key));
                sessions.prove(*id, verify, self.lifetime).await
            }
            // A malformed id names no session, so the browser can stop refreshing it.
            (Some(Err(_)), _) => Ok(Proved::Ended),
            (None, Some((key, challenge))) => sessions.bind(&challenge, &key, self.lifetime).await,
            (None, None) => Ok(Proved::Refused),
        };

        let id = id.and_then(Result::ok);
        let mut response = match proved {
            Ok(Proved::Cookie(id, value)) => {
                let mut response = instructions(&self.describe(id, transport, head));
                let cookie = transport
                    .cookie
                    .companion(Marker::Bound, &value, self.lifetime);
                response
                    .headers_mut()
                    .extend(cookie.map(|cookie| (SET_COOKIE, cookie)));
                response
            }
            Ok(Proved::Challenge(challenge)) => refusal_with_challenge(id, &challenge),
            Ok(Proved::Refused) => Problem::PROOF_REFUSED.response(),
            Ok(Proved::Ended) => {
                instructions(&json!({ "session_identifier": id, "continue": false }))
            }
            Err(_) => Problem::UNAVAILABLE.response(),
        };

        // The draft advises this, so that no other site can time the response in a frame.
        response
            .headers_mut()
            .insert(X_FRAME_OPTIONS, HeaderValue::from_static("DENY"));
        response
    }

    /// Tells the browser which cookie to keep fresh, and where.
    fn describe(&self, id: SessionId, transport: &Transport, head: &Head) -> Value {
        let cookie = &transport.cookie;
        json!({
            "session_identifier": id,
            "refresh_url": self.url(transport, head),
            "scope": { "include_site": false },
            "credentials": [{
                "type": "cookie",
                "name": cookie.companion_name(Marker::Bound),
                // If these differ from the cookie's own, every request causes a refresh.
                "attributes": cookie.attributes(),
            }],
            "allowed_refresh_initiators": self.initiators,
        })
    }
}

/// Returns the 403 that makes the browser sign `challenge` and try again.
fn refusal_with_challenge(id: Option<SessionId>, challenge: &str) -> Response<String> {
    let mut response = Problem::PROOF_REFUSED.response();
    if let Some(id) = id
        && let Ok(value) = HeaderValue::try_from(format!(r#""{challenge}";id="{id}""#))
    {
        response.headers_mut().insert(CHALLENGE, value);
    }
    response
}

/// Returns a 200 with the JSON that tells the browser how to continue the binding, or to end it.
fn instructions(json: &Value) -> Response<String> {
    let mut response = Response::new(json.to_string());
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}
