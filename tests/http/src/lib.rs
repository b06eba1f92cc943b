//! The HTTP suite: how sessions behave over HTTP, in the adapter of any framework.
//!
//! An adapter serves one small application in a test program of its own, and gets all cases, over
//! real sockets, with sessions in memory and, encrypted, on Redis. `session-tower/tests/http.rs`
//! and `session-actix/tests/http.rs` show what it takes:
//!
//! ```no_run
//! fn main() -> std::process::ExitCode {
//!     test_http::main(async |listener, site| {
//!         // Serve the application below on `listener`.
//! #       let _: (std::net::TcpListener, test_http::Site) = (listener, site);
//!         Ok(())
//!     })
//! }
//! ```
//!
//! The application is inside the adapter's middleware, with the sessions and the transport of the
//! [`Site`]:
//!
//! | route | handler |
//! |---|---|
//! | `GET /plain` | takes no session; any text |
//! | `GET /me` | takes `SignedIn`; its subject |
//! | `GET /greet` | takes `Option<SignedIn>`; its subject, or `anonymous` |
//! | `GET /later` | takes the request; a stream that takes `Option<SignedIn>` from it; as `/greet` |
//! | `GET /recent` | takes `RecentlySignedIn<300>`; its subject |
//! | `GET /in-person` | takes `InPerson`; its subject |
//! | `GET /within` | takes `SignedIn`, requires `within` 60 s; its subject |
//! | any method, `/account/orders` | behind `require_sign_in("/sign-in")`, nested under `/account`; the subject |
//! | any method, `/account/recent` | the same, and takes `RecentlySignedIn<300>` |
//! | `GET /account/leave` | the same; takes `Session`, signs out, and fails with `NotSignedIn` |
//! | `GET /account/otp` | the same; takes `SignedIn`, requires the factor `otp` within 60 s, and returns `Error`; its subject |
//! | `GET /current` | takes `Current<User>`; name and role: `alice is editor` |
//! | `GET /maybe` | takes `Option<Current<User>>`; the name, or `anonymous` |
//! | `GET /query` | takes `SignInQuery`; the `Debug` form of its three fields, as a tuple |
//! | `GET /failing` | returns `Error`; fails with an `io::Error` |
//! | `GET /loop` | behind `require_sign_in("/loop")`; any text |
//! | `POST /grant` | takes `Tokens`; the `Grant` of [`Site::grant`] |
//! | `POST /write-and-grant` | sets `n` in its `Session`; then the same |
//! | `GET /bearer` | takes `Bearer<Claims>`; subject and role: `alice is editor` |
//! | `GET /stateless` | takes `Stateless<Claims>`; the same |
//! | any method, `/twice` | as all others, inside a second middleware |
//! | any method, `/guarded` | as all others, inside a second middleware with the settings `guarded` |
//! | any method, all others | takes `Session`; the response of [`Site::play`] |
//!
//! Under `/admin` there is a second middleware inside the first, with the sessions `admin_sessions`
//! and the settings `admin`. It has `GET /admin/me`, `GET /admin/bearer`, and `/admin` for any
//! method, as above.
//!
//! `/inner` and `/outer` have the framework's usual middleware inside the adapter's, and around it:
//! CORS for every origin, the default header `X-Frame-Options`, gzip, a log, and an error handler
//! that adds the header `Error-Page`. Each has `/current`, `/maybe` and `/play` below it, as above.
//!
//! And outside the middleware, with the [`Site`]'s tokens and verifier as the framework's shared
//! data:
//!
//! | route | handler |
//! |---|---|
//! | `GET /outside/session` | takes `Session` |
//! | `GET /outside/stateless` | as `/stateless` |
//! | `GET /outside/web-view` | the adapter's `web_view_page` |
//! | `POST /outside/provider` | takes the body; the `Answer` of [`Site::signed_out`] |
//! | `POST /outside/refresh`, `POST /outside/revoke`, `GET /outside/keys` | the adapter's handlers for tokens |

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    reason = "a test fails by panicking"
)]

#[macro_use]
mod suite;
mod browser;
mod cases;
mod client;
mod provider;
mod site;
mod world;

pub use site::{Claims, HandlerResponse, Site};
pub use suite::{main, main_except};
pub use test_example::User;
