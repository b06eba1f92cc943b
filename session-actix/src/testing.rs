//! Tests of an application: in this process, without a socket, by clients that keep cookies.
//!
//! ```
//! use std::time::Duration;
//!
//! use actix_web::{App, web};
//! use session_actix::testing::TestApp;
//! use session_actix::{ManualClock, SessionMiddleware, SignedIn, Site};
//! use store_memory::MemoryStore;
//!
//! async fn me(session: SignedIn) -> String {
//!     session.subject().to_string()
//! }
//!
//! # actix_web::rt::System::new().block_on(async {
//! let clock = ManualClock::default();
//! let store = MemoryStore::builder().clock(clock.clone()).build();
//! let site = Site::new("https://app.test").unwrap();
//! let app = TestApp::new(store, |sessions| {
//!     let sessions = SessionMiddleware::for_site(sessions, &site);
//!     App::new().route("/me", web::get().to(me)).wrap(sessions)
//! });
//! let alice = app.signed_in("alice").await;
//! assert_eq!(alice.get("/me").await.text(), "alice");
//!
//! clock.advance(Duration::from_mins(31));
//! assert_eq!(alice.get("/me").await.status(), 401);
//! # });
//! ```
//!
//! Mark such a test with `#[actix_web::test]`. The same works on any other store that takes a test
//! clock. Whatever goes wrong panics, with a reason.

#![expect(clippy::expect_used, reason = "a test fails by panicking")]

use std::fmt;
use std::rc::Rc;

use actix_web::body::{BoxBody, MessageBody, to_bytes_limited};
use actix_web::dev::{Service, ServiceFactory, ServiceRequest, ServiceResponse};
use actix_web::http::header::{AUTHORIZATION, COOKIE, HeaderMap};
use actix_web::http::{Method, StatusCode};
use actix_web::test::{TestRequest, init_service};
use actix_web::web::Bytes;
use actix_web::{App, Error, HttpMessage, HttpResponse};
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use session_http::testing::{self, Framework, MAX_BODY, Sender, Serve, Setup};

use crate::head;

/// An application under test, which is an [`App`]. See [its methods](testing::TestApp).
pub type TestApp = testing::TestApp<Actix>;

/// A browser, or a mobile app. See [its methods](testing::TestClient).
pub type TestClient = testing::TestClient<Actix>;

/// The application's response. See [its methods](testing::Reply).
pub type Reply = testing::Reply<Actix>;

/// The way in which a [`TestClient`] reaches an actix-web application. Tests need not name it.
#[derive(Clone)]
pub struct Actix(Rc<Call>);

/// Calls the application's service, whose type has no name.
type Call = dyn Fn(TestRequest, Option<Setup>) -> LocalBoxFuture<'static, HttpResponse>;

impl<T, B> Serve<App<T>> for Actix
where
    T: ServiceFactory<
            ServiceRequest,
            Config = (),
            Response = ServiceResponse<B>,
            Error = Error,
            InitError = (),
        > + 'static,
    B: MessageBody + 'static,
{
    fn serve(app: App<T>) -> Self {
        // The first request starts the service, so that `TestApp::new` need not be awaited.
        let service = init_service(app).map(Rc::new).shared();

        Self(Rc::new(move |request, setup| {
            let request = request.to_request();
            if let Some(setup) = setup {
                request.extensions_mut().insert(setup);
            }

            let service = service.clone();
            Box::pin(async move {
                match service.await.call(request).await {
                    Ok(response) => response.map_into_boxed_body().into(),
                    // The server, too, makes a response of an error that has passed all middleware.
                    Err(error) => error.error_response(),
                }
            })
        }))
    }
}

impl Framework for Actix {
    type Request = TestRequest;
    type Method = Method;
    type StatusCode = StatusCode;
    type HeaderMap = HeaderMap;
    type Body = LocalBoxFuture<'static, Bytes>;

    async fn send(self, mut request: TestRequest, sender: Sender) -> http::Response<Self::Body> {
        if let Some(cookies) = sender.cookies {
            request = request.insert_header((COOKIE, cookies.as_bytes()));
        }
        if let Some(authorization) = sender.authorization {
            request = request.insert_header((AUTHORIZATION, authorization.as_bytes()));
        }
        if let Some(peer) = sender.peer {
            request = request.peer_addr(peer);
        }

        let response = self.0(request, sender.setup).await;
        let head = head::of_response(&response);
        http::Response::from_parts(head, read(response.into_body()).boxed_local())
    }

    fn request(request: http::Request<Bytes>) -> TestRequest {
        let (head, body) = request.into_parts();
        let method = head.method.as_str().parse().expect("a method");

        let mut request = TestRequest::with_uri(&head.uri.to_string()).method(method);
        for (name, value) in &head.headers {
            request = request.append_header((name.as_str(), value.as_bytes()));
        }
        request.set_payload(body)
    }

    fn head(status: http::StatusCode, headers: http::HeaderMap) -> (StatusCode, HeaderMap) {
        let mut copy = HeaderMap::new();
        head::append(&mut copy, &headers);
        (head::actix_status(status), copy)
    }
}

impl fmt::Debug for Actix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Actix").finish_non_exhaustive()
    }
}

async fn read(body: BoxBody) -> Bytes {
    to_bytes_limited(body, MAX_BODY)
        .await
        .expect("the response body should be within the limit")
        .expect("the response body should be readable")
}
