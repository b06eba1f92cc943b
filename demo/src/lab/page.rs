//! The page of the lab: its files, its state, and its buttons.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::extract::{Path, Request, State};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, Method, StatusCode, header};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use session_http::{OriginVerdict, RequestHead, SameOrigin};

use super::farm::Farm;
use super::measure::{Failure, Report, measure};
use super::status::NAMES;
use super::strategy::ByStrategy;
use super::{manual, proxy};
use crate::assets::{self, Asset, ICON, STYLE, asset};
use crate::guards;

const PAGE: Asset = asset!("lab.html", "text/html; charset=utf-8");
const ASSETS: [Asset; 17] = [
    STYLE,
    asset!("lab.css", "text/css; charset=utf-8"),
    asset!("lab/manual.css", "text/css; charset=utf-8"),
    asset!("lab/network.css", "text/css; charset=utf-8"),
    asset!("lab/steps.css", "text/css; charset=utf-8"),
    asset!("lab.js", "text/javascript; charset=utf-8"),
    asset!("tour.js", "text/javascript; charset=utf-8"),
    asset!("lab/basics.js", "text/javascript; charset=utf-8"),
    asset!("lab/comparison.js", "text/javascript; charset=utf-8"),
    asset!("lab/cures.js", "text/javascript; charset=utf-8"),
    asset!("lab/dom.js", "text/javascript; charset=utf-8"),
    asset!("lab/jwt.js", "text/javascript; charset=utf-8"),
    asset!("lab/network.js", "text/javascript; charset=utf-8"),
    asset!("lab/refresh.js", "text/javascript; charset=utf-8"),
    asset!("lab/requests.js", "text/javascript; charset=utf-8"),
    asset!("lab/state.js", "text/javascript; charset=utf-8"),
    ICON,
];

/// The response to an action that was not possible: a sentence for the person who tried.
struct Refused(StatusCode, String);

impl IntoResponse for Refused {
    fn into_response(self) -> Response {
        (self.0, self.1).into_response()
    }
}

impl From<String> for Refused {
    fn from(reason: String) -> Self {
        Self(StatusCode::CONFLICT, reason)
    }
}

type Done = Result<StatusCode, Refused>;

/// Returns the routes of the lab, which listens on `address`.
pub(super) fn routes(farm: &Arc<Farm>, address: SocketAddr) -> Router {
    let actions = Router::new()
        .route("/state", get(state))
        .route("/events", get(events))
        .route("/servers/{name}/kill", post(kill_server))
        .route("/servers/{name}/start", post(start_server))
        .route("/storage/kill", post(kill_storage))
        .route("/storage/start", post(start_storage))
        .route("/start-all", post(start_all))
        .route("/steal", post(steal))
        .route("/measure", post(measure_all))
        .route("/measure/{failure}", post(measure_one))
        .with_state(Arc::clone(farm));

    assets::routes(&ASSETS)
        .route("/", get(|| PAGE.serve()))
        .route("/manual/{*page}", get(manual::page))
        .nest("/lab", actions)
        .merge(proxy::routes(farm))
        .layer(from_fn_with_state(address, own_requests_only))
        .layer(from_fn(guards::security_headers))
}

/// Refuses requests that pages of other sites can make a browser send: those for another host name,
/// which may lead here all the same, and those that another site has sent. Links from other sites
/// to the page itself work.
async fn own_requests_only(
    State(address): State<SocketAddr>,
    request: Request,
    next: Next,
) -> Response {
    let guard = SameOrigin::new();
    let verdict = guard.judge(RequestHead::from(&request));
    let is_safe = request.method() == Method::GET && verdict == OriginVerdict::NeedsCsrfToken;
    let is_page = request.method() == Method::GET && request.uri().path() == "/";
    if is_own_host(request.headers(), address)
        && (verdict == OriginVerdict::Allowed || is_safe || is_page)
    {
        return next.run(request).await;
    }
    let reason = format!("This request did not come from the page at http://{address}.\n");
    Refused(StatusCode::FORBIDDEN, reason).into_response()
}

/// Accepts `localhost` and the IP addresses on which the lab listens. Any other name could belong
/// to another site (DNS rebinding).
fn is_own_host(headers: &HeaderMap, address: SocketAddr) -> bool {
    let host = headers
        .get(header::HOST)
        .and_then(|host| host.to_str().ok()?.parse::<Authority>().ok());
    host.is_some_and(|host| {
        let name = host.host().trim_matches(['[', ']']);
        let is_served = |ip: IpAddr| ip == address.ip() || address.ip().is_unspecified();
        host.port_u16().unwrap_or(80) == address.port()
            && (name == "localhost" || name.parse().is_ok_and(is_served))
    })
}

async fn state(State(farm): State<Arc<Farm>>) -> impl IntoResponse {
    let headers = [
        (header::CONTENT_TYPE, "application/json"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    (headers, farm.snapshot().await.to_string())
}

async fn events(State(farm): State<Arc<Farm>>) -> impl IntoResponse {
    farm.events().await
}

fn known(name: &str) -> Result<&'static str, Refused> {
    let known = NAMES.into_iter().find(|known| *known == name);
    known.ok_or_else(|| Refused(StatusCode::NOT_FOUND, "There is no such server.".to_owned()))
}

async fn kill_server(State(farm): State<Arc<Farm>>, Path(name): Path<String>) -> Done {
    let name = known(&name)?;
    let mut machines = farm.machines().await?;
    // To know what will be lost.
    farm.poll_servers().await;
    machines.kill(name).await;
    Ok(StatusCode::NO_CONTENT)
}

async fn start_server(State(farm): State<Arc<Farm>>, Path(name): Path<String>) -> Done {
    farm.machines().await?.start(known(&name)?).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn kill_storage(State(farm): State<Arc<Farm>>) -> Done {
    if let Some(reason) = farm.storage.note {
        return Err(reason.to_owned().into());
    }
    farm.machines().await?.kill_storage().await;
    Ok(StatusCode::NO_CONTENT)
}

async fn start_storage(State(farm): State<Arc<Farm>>) -> Done {
    farm.machines().await?.start_storage().await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Starts everything. The visitors sign in again.
async fn start_all(State(farm): State<Arc<Farm>>) -> Done {
    let mut machines = farm.machines().await?;
    farm.restore(&mut machines).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn steal(State(farm): State<Arc<Farm>>) -> StatusCode {
    farm.you.steal();
    StatusCode::NO_CONTENT
}

async fn measure_all(State(farm): State<Arc<Farm>>) -> Result<Json<Report>, Refused> {
    let mut machines = farm.machines().await?;
    Ok(Json(measure(&farm, &mut machines).await?))
}

/// Causes one failure, and counts the visitors who are still signed in. What it kills stays down.
async fn measure_one(
    State(farm): State<Arc<Farm>>,
    Path(failure): Path<String>,
) -> Result<Json<ByStrategy<u32>>, Refused> {
    let failure = match failure.as_str() {
        "restart" => Failure::Restart,
        "all" => Failure::AllServers,
        "storage" => Failure::Storage,
        server => Failure::Server(known(server)?),
    };
    let mut machines = farm.machines().await?;
    Ok(Json(failure.measure(&farm, &mut machines).await?))
}
