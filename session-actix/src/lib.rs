//! Sessions for actix-web.
//!
//! ```no_run
//! use actix_web::{App, HttpServer, web};
//! use session_actix::{Error, Key, Session, SessionMiddleware, Sessions, Site};
//! use store_memory::MemoryStore;
//!
//! const VISITS: Key<u32> = Key::new("visits");
//!
//! async fn visit(session: Session) -> Result<String, Error> {
//!     let visits = session.update(VISITS, |visits| visits.unwrap_or(0) + 1).await?;
//!     Ok(format!("This is visit {visits}."))
//! }
//!
//! #[actix_web::main]
//! async fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     tracing_subscriber::fmt().init(); // the log explains errors and refusals
//!     let sessions = Sessions::new(MemoryStore::new());
//!     let sessions = SessionMiddleware::for_site(sessions, &Site::from_env()?);
//!     HttpServer::new(move || App::new().route("/", web::get().to(visit)).wrap(sessions.clone()))
//!         .bind("127.0.0.1:3000")?
//!         .run()
//!         .await?;
//!     Ok(())
//! }
//! ```
//!
//! To sign users in, implement [`Users`] for your database, pass it to [`SessionsBuilder::users`],
//! and call [`sign_in_as`](SessionHandle::sign_in_as). Handlers then take the user as
//! `Current<User>`, and [`require_sign_in()`] redirects anonymous visitors to your sign-in page,
//! which reads the return URL with `SignInQuery`. [`SameOrigin`] configures CSRF protection.
//! For "remember me", add [`remember_if`](SignIn::remember_if) to the sign-in.
//!
//! To keep sessions across restarts, replace `store-memory` with `store-sqlite`, `store-redis`,
//! `store-postgres`, `store-mysql` or `store-cluster`.
//!
//! All names are those of `session-tower`, except for [`SessionMiddleware`], which is called
//! `SessionLayer` there. Only actix-web needs [`LocalError`] and [`catch_rejections`].
//!
//! This page lists what nearly every application uses, and the [modules](#modules) have the rest by
//! topic. Except for `bridge`, `testing` and `tokens`, their names can also be imported from the
//! root.
//!
//! [`session_http`] describes how a request can end, and what then happens to its session. An error
//! is a response like any other: edits are committed if its status is below 500. Middleware further
//! out finds it unchanged, or as an [`AnsweredError`] if its response has headers of the session.

#![cfg_attr(docsrs, feature(doc_cfg))]

mod answered;
#[cfg(any(
    feature = "actix-session-0-10",
    feature = "actix-session-0-11",
    feature = "actix-session-0-12"
))]
pub mod bridge;
mod extract;
mod handlers;
mod head;
mod interrupt;
mod middleware;
mod rejection;
mod require_sign_in;
#[cfg(feature = "testing")]
pub mod testing;
pub mod tokens;

pub use extract::{Current, Session, SignInQuery, SignedIn};
pub use middleware::{SessionMiddleware, SessionService};
pub use rejection::Error;
pub use require_sign_in::require_sign_in;
#[doc(inline)]
pub use session_http::topics::{adoption, cookies, origins, policies, records, root::*};

// Programs can import every name from the root, but the reference shows these under their topics.
#[doc(hidden)]
pub use answered::AnsweredError;
#[doc(hidden)]
pub use extract::{InPerson, RecentlySignedIn};
#[doc(hidden)]
pub use handlers::{Answer, healthz, livez, web_view_page};
#[doc(hidden)]
pub use interrupt::catch_rejections;
#[doc(hidden)]
pub use rejection::{LocalError, SessionRejection};
#[doc(hidden)]
pub use session_http::application::*;

/// Signing in and out: options, second factors, one-time links, devices and identity providers.
pub mod authentication {
    #[doc(inline)]
    pub use session_http::topics::authentication::*;

    pub use crate::extract::{InPerson, RecentlySignedIn};
    pub use crate::handlers::{Answer, web_view_page};
}

/// Events and health checks.
pub mod monitoring {
    #[doc(inline)]
    pub use session_http::topics::monitoring::*;

    pub use crate::handlers::{healthz, livez};
}

/// Errors, and the responses and error pages that they become.
pub mod rejections {
    #[doc(inline)]
    pub use session_http::topics::rejections::*;

    pub use crate::answered::AnsweredError;
    pub use crate::interrupt::catch_rejections;
    pub use crate::rejection::{LocalError, SessionRejection};
}
