//! Whole requests, from their head to the head of the response.

use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, StatusCode};
use session_http::{ApiClients, OriginVerdict, RequestHead, SameOrigin, Site, Transport};

use crate::{Application, wait};

/// A request: the method and the target in the first line, then a header in each line. `{cookie}`
/// and `{token}` stand for those of somebody who is signed in.
///
/// # Panics
///
/// If somebody is signed in without having sent either, or if a page of another host passes for the
/// application's own.
pub fn requests(input: &[u8]) {
    wait(async {
        let application = Application::start().await;
        let Some((request, has_credential)) = request(input, &application).await else {
            return;
        };
        let guard = SameOrigin::new().with_api_clients(ApiClients::NeedCsrfToken);
        let site = Site::new("https://example.com").unwrap();
        let transport = Transport::for_site(&site).with_tokens(application.tokens.clone());
        let transport = transport.with_same_origin(guard);
        let sessions = &application.sessions;
        let (exchange, session) = transport.read(sessions, RequestHead::from(&request));
        if exchange.verdict() == OriginVerdict::Allowed {
            let headers = request.headers();
            is_own(headers, request.uri().host());
        }
        let mut status = StatusCode::OK;
        if let Err(problem) = exchange.guard(&session).await {
            status = problem.status();
        } else {
            let subject = session.subject().await.unwrap();
            assert!(
                subject.is_none() || has_credential,
                "an anonymous visitor is signed in"
            );
            let _ = session.insert("n", &1).await;
        }
        let commit = exchange.commit(&session, status).await;
        let mut headers = HeaderMap::new();
        exchange.write(sessions, &commit, &mut headers);
        exchange.challenge(&commit, status, &mut headers);
        let _ = exchange.problem(&commit).map(|problem| problem.response());
    });
}

/// Without fetch metadata, only an `Origin` with the requested host is the application's own.
fn is_own(headers: &HeaderMap, target: Option<&str>) {
    let (None, Some(origin)) = (headers.get("sec-fetch-site"), headers.get("origin")) else {
        return;
    };
    if headers.contains_key("authorization") {
        return;
    }
    let origin = origin.to_str().unwrap().to_ascii_lowercase();
    let host = headers.get("host").and_then(|host| host.to_str().ok());
    let host = target.or(host).unwrap_or_default().to_ascii_lowercase();
    let host = host.split(':').next().unwrap_or_default();
    let is_page = ["http://", "https://"]
        .iter()
        .any(|scheme| origin.starts_with(scheme));
    assert!(
        is_page && origin.contains(host),
        "{origin} passes for {host}"
    );
}

async fn request(input: &[u8], application: &Application) -> Option<(Request<()>, bool)> {
    let text = std::str::from_utf8(input).ok()?;
    let mut lines = text.lines();
    let (method, target) = lines.next()?.split_once(' ')?;
    let method = Method::from_bytes(method.as_bytes()).ok()?;
    let mut request = Request::builder()
        .method(method)
        .uri(target)
        .body(())
        .ok()?;
    let mut has_credential = false;
    for line in lines {
        let (name, value) = line.split_once(": ")?;
        let name = HeaderName::from_bytes(name.as_bytes()).ok()?;
        let mut value = value.replace("{cookie}", &application.cookie);
        if value.contains("{token}") {
            let issued = application.tokens.access(&application.session).await;
            value = value.replace("{token}", &issued.unwrap().access_token);
        }
        has_credential |= line.contains("{cookie}") || line.contains("{token}");
        let value = HeaderValue::from_str(&value).ok()?;
        request.headers_mut().append(name, value);
    }
    Some((request, has_credential))
}
