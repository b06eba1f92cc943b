//! Requests to a router in this process, without a network.

use axum::Router;
use axum::body::Body;
use axum::http::header::SET_COOKIE;
use axum::http::{HeaderMap, Request, Response, StatusCode, Uri};
use tower::ServiceExt as _;

use super::browser::{Browser, Shape};
use super::{App, HTTP, HttpLength, IGNORE, ROUTES, Site, SiteRow, SiteSetup, Tier, start_of};
use crate::statistics::turns;
use crate::stopwatch::Stopwatch;

/// The requests of a turn: so few that most turns are not interrupted by other processes.
const TURN: u32 = 128;

/// A signed-in user who sends the same request again and again.
#[derive(Clone, Debug)]
pub(super) struct Visitor {
    router: Router,
    target: Uri,
    headers: HeaderMap,
}

impl Visitor {
    pub(super) async fn new(router: &Router, tier: Tier, route: &str, shape: Shape) -> Self {
        let mut browser = Browser::new();
        let at = |browser: &Browser, route: &str| Self {
            // As a server does, once for a connection.
            router: router.clone().with_state(()),
            target: shape.target(route).parse().unwrap(),
            headers: browser.header_map(shape),
        };
        if tier == Tier::None {
            browser.keep("__Host-id=Zm9yIGEgc2l0ZSB0aGF0IGRvZXMgbm90IHJlYWQgaXQ");
            return at(&browser, route);
        }
        // The route may set cookies of its own, and a session's first use costs more.
        for route in [&start_of(route), route] {
            browser.wait();
            let response = at(&browser, route).send().await;
            for cookie in response.headers().get_all(SET_COOKIE) {
                browser.keep(cookie.to_str().unwrap());
            }
        }
        at(&browser, route)
    }

    pub(super) async fn repeat(&self, times: u32) {
        for _ in 0..times {
            self.send().await;
        }
    }

    async fn send(&self) -> Response<Body> {
        let mut request = Request::new(Body::empty());
        *request.uri_mut() = self.target.clone();
        *request.headers_mut() = self.headers.clone();
        let response = self.router.clone().oneshot(request).await.unwrap();
        assert_eq!(response.status(), StatusCode::OK);
        response
    }
}

/// Times every route in every shape, in rounds.
pub(super) async fn measure(
    sites: &[Site],
    setup: &SiteSetup,
    length: HttpLength,
    seed: u64,
) -> Vec<SiteRow> {
    eprintln!("{HTTP}: in process");
    let mut cases = Vec::new();
    for site in sites.iter().filter(|site| site.is_in_process) {
        let App::Router(router) = (site.open)(setup.clone()).await else {
            panic!("{} has no router", site.name);
        };
        for shape in Shape::ALL {
            for route in [IGNORE].into_iter().chain(ROUTES).filter(|it| site.has(it)) {
                let visitor = Visitor::new(&router, site.tier, route, shape).await;
                cases.push((SiteRow::new(site, route, shape), visitor));
            }
        }
    }
    for at in turns(cases.len(), length.rounds_in_process, seed) {
        let (row, visitor) = &mut cases[at];
        let watch = Stopwatch::start();
        visitor.repeat(TURN).await;
        row.rounds.push(watch.seconds() / f64::from(TURN));
    }
    cases.into_iter().map(|(row, _)| row).collect()
}
