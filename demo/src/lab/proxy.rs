//! The proxy for the page's requests. It adds headers that describe each exchange.

use std::sync::Arc;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::State;
use axum::http::header::{AUTHORIZATION, COOKIE, SET_COOKIE};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Request, Response, StatusCode};

use super::balancer::NODE;
use super::farm::Farm;
use super::http::{Jar, MAX_BODY, texts, timed};
use super::page_user::Place;
use super::strategy::Strategy;
use super::trusted_cookie;

/// The header by which the page acts as somebody else: `thief`, `changed` (you, with a changed
/// cookie), or `stranger`.
const AS: HeaderName = HeaderName::from_static("lab-as");
/// The name of the server that answered.
const SERVER: HeaderName = HeaderName::from_static("lab-server");
/// The duration of the response, in microseconds.
const MICROS: HeaderName = HeaderName::from_static("lab-us");
/// The cookies that the server got, shortened.
const SENT: HeaderName = HeaderName::from_static("lab-sent");
/// The cookies that the server set, shortened.
const SET: HeaderName = HeaderName::from_static("lab-set");
/// The whole `Set-Cookie` of the session, with its value shortened.
const SET_IN_FULL: HeaderName = HeaderName::from_static("lab-set-cookie");
/// The name of the session's cookie.
const ID: &str = "id";
/// The number of characters that are shown of a cookie. They belong to the id of the session, which
/// is public.
const SHOWN: usize = 6;

/// Returns the routes of the ways, and of the cookie that is simply trusted.
pub(super) fn routes(farm: &Arc<Farm>) -> Router {
    let at = |place| {
        Router::new()
            .fallback(proxy)
            .with_state((Arc::clone(farm), place))
    };
    let ways = Strategy::ALL.into_iter();
    ways.fold(
        Router::new().nest("/cookie", at(None)),
        |routes, strategy| routes.nest(&format!("/{}", strategy.name()), at(Some(strategy))),
    )
}

/// Passes a request of the page on, with its cookies or those of a thief, and describes both ends
/// in headers.
async fn proxy(
    State((farm, place)): State<(Arc<Farm>, Place)>,
    request: Request<Body>,
) -> Response<Body> {
    let (mut parts, body) = request.into_parts();
    let Ok(body) = to_bytes(body, MAX_BODY).await else {
        let mut refused = Response::new(Body::from("The body is too long, or incomplete.\n"));
        *refused.status_mut() = StatusCode::PAYLOAD_TOO_LARGE;
        return refused;
    };

    let own = of_the_lab(Jar::sent(&parts.headers), place);
    let (jar, is_own) = match parts.headers.remove(AS).as_ref().map(HeaderValue::as_bytes) {
        Some(b"thief") => (farm.you.stolen(place), false),
        Some(b"changed") => (changed(own), false),
        Some(_) => (Jar::default(), false),
        // A token says nothing about the browser's cookies.
        None => (own, !parts.headers.contains_key(AUTHORIZATION)),
    };

    // The server sees the cookies of the client that the page simulates, and no others.
    parts.headers.remove(COOKIE);
    parts
        .headers
        .extend(jar.header().map(|header| (COOKIE, header)));
    let request = Request::from_parts(parts, body);

    let ((server, mut response), took) = timed(async {
        match place {
            Some(strategy) => {
                let round_robin = &farm.your_round_robin;
                farm.balancer.send(strategy, round_robin, &request).await
            }
            None => (None, trusted_cookie::respond(&request)),
        }
    })
    .await;
    let set = Jar::set(response.headers());
    let set_in_full = session_cookie(response.headers()).unwrap_or_default();

    // What a thief gets must not end up in the visitor's browser.
    if is_own {
        let path = request.uri().path();
        farm.you
            .remember(place, path, jar.clone(), server, &response);
    } else {
        response.headers_mut().remove(SET_COOKIE);
    }

    let headers = response.headers_mut();
    show(headers, SERVER, server.unwrap_or_default());
    show(headers, MICROS, &took.as_micros().to_string());
    show(headers, SENT, &shortened(&jar));
    show(headers, SET, &shortened(&set));
    show(headers, SET_IN_FULL, &set_in_full);
    response.map(Body::from)
}

/// Drops the cookies of other programs on this host, which a browser sends to every port.
fn of_the_lab(mut jar: Jar, place: Place) -> Jar {
    let names: &[&str] = match place {
        None => &trusted_cookie::NAMES,
        Some(Strategy::Sticky) => &[ID, NODE],
        // A program without a session may name the server that it wants to ask.
        Some(Strategy::Cluster | Strategy::Storage) if !jar.0.contains_key(ID) => &[NODE],
        Some(_) => &[ID],
    };
    jar.0.retain(|name, _| names.contains(&name.as_str()));
    jar
}

/// Returns the `Set-Cookie` of the session without its secret, if a response has one.
fn session_cookie(headers: &HeaderMap) -> Option<String> {
    let cookie =
        texts(headers, SET_COOKIE).find_map(|text| text.strip_prefix(ID)?.strip_prefix('='));
    let (value, attributes) = cookie?.split_once(';')?;
    Some(format!("{ID}={}...;{attributes}", value.get(..SHOWN)?))
}

fn show(headers: &mut HeaderMap, name: HeaderName, text: &str) {
    if !text.is_empty() {
        // The texts come from other headers, so they fit into one.
        headers.extend(HeaderValue::try_from(text).ok().map(|value| (name, value)));
    }
}

/// Describes cookies without giving away their secrets.
fn shortened(jar: &Jar) -> String {
    let shown = jar
        .0
        .iter()
        .map(|(name, value)| match value.char_indices().nth(SHOWN) {
            Some((end, _)) => format!(
                "{name}={}... ({} characters)",
                value.get(..end).unwrap_or_default(),
                value.chars().count()
            ),
            None => format!("{name}={value}"),
        });
    shown.collect::<Vec<_>>().join("; ")
}

/// Replaces the first letter of each credential by the next one of the alphabet.
fn changed(mut jar: Jar) -> Jar {
    for (name, value) in &mut jar.0 {
        let letter = value
            .char_indices()
            .find(|(_, letter)| letter.is_ascii_alphabetic());
        if name != NODE
            && let Some((at, letter)) = letter
        {
            let next = match letter {
                'z' => 'a',
                'Z' => 'A',
                letter => char::from_u32(u32::from(letter) + 1).unwrap_or(letter),
            };
            value.replace_range(at..=at, next.encode_utf8(&mut [0; 4]));
        }
    }
    jar
}

#[cfg(test)]
mod tests {
    use super::*;

    fn jar(pairs: &[(&str, &str)]) -> Jar {
        let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        Jar(pairs.iter().map(owned).collect())
    }

    #[test]
    fn only_the_start_of_a_credential_is_shown() {
        let jar = jar(&[("id", "Kf3mQ0secret"), ("node", "b")]);
        assert_eq!(shortened(&jar), "id=Kf3mQ0... (12 characters); node=b");
    }

    #[test]
    fn a_changed_credential_differs_in_one_letter() {
        let changed = changed(jar(&[("id", "0zx"), ("node", "b"), ("user", "alice")]));
        assert_eq!(
            changed,
            jar(&[("id", "0ax"), ("node", "b"), ("user", "blice")])
        );
    }
}
