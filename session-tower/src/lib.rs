//! Sessions for tower services and, with the feature `axum`, extractors for axum.
//!
//! The [guides](guide) cover what applications need, from signing in to tokens for phones.
//!
//! ```
//! # #[cfg(feature = "axum")] {
//! use axum::{Router, routing::get};
//! use session_tower::{Error, Key, Session, SessionLayer, Sessions, Site};
//! use store_memory::MemoryStore;
//!
//! const VISITS: Key<u32> = Key::new("visits");
//!
//! async fn visit(session: Session) -> Result<String, Error> {
//!     let visits = session.update(VISITS, |visits| visits.unwrap_or(0) + 1).await?;
//!     Ok(format!("This is visit {visits}."))
//! }
//!
//! let app: Router = Router::new()
//!     .route("/", get(visit))
//!     .layer(SessionLayer::for_site(Sessions::new(MemoryStore::new()), &Site::from_env()?));
//! # }
//! # Ok::<(), session_tower::InvalidSite>(())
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
//! Any other service finds its session in the request's extensions:
//!
//! ```
//! use http::{Request, Response};
//! use session_tower::{SessionError, SessionHandle, SessionLayer, Sessions, Site};
//! use store_memory::MemoryStore;
//! use tower::{Layer, ServiceExt, service_fn};
//!
//! # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
//! let sessions = Sessions::new(MemoryStore::new());
//! let service = SessionLayer::for_site(sessions, &Site::from_env()?).layer(service_fn(
//!     async |request: Request<()>| {
//!         if let Some(session) = request.extensions().get::<SessionHandle>() {
//!             session.insert("visits", &1).await?;
//!         }
//!         Ok::<_, SessionError>(Response::new(String::from("hello")))
//!     },
//! ));
//! let response = service.oneshot(Request::new(())).await?;
//! assert!(response.headers().contains_key("set-cookie"));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! # })?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! This page lists what nearly every application uses, and the [modules](#modules) have the rest by
//! topic. Except for `bridge`, `service`, `testing` and `tokens`, their names can also be
//! imported from the root.
//!
//! [`session_http`] describes how a request can end, and what then happens to its session. If the
//! inner service fails with an error instead of a response, edits are dropped, and the error is
//! passed on.

#![cfg_attr(docsrs, feature(doc_cfg))]

#[cfg(any(feature = "tower-sessions-0-14", feature = "tower-sessions-0-15"))]
pub mod bridge;
#[cfg(feature = "axum")]
mod extract;
#[cfg(all(doc, not(doctest)))] // Its examples need every store: the package `examples` tests them.
pub mod guide;
#[cfg(feature = "axum")]
mod handlers;
mod head;
mod layer;
mod require_sign_in;
mod response;
pub mod service;
#[cfg(feature = "testing")]
pub mod testing;
#[cfg(feature = "axum")]
pub mod tokens;

#[cfg(feature = "axum")]
pub use extract::{Current, Error, Session, SignInQuery, SignedIn};
pub use layer::SessionLayer;
pub use require_sign_in::require_sign_in;
#[doc(inline)]
pub use session_http::topics::{adoption, cookies, origins, policies, records, root::*};

// Programs can import every name from the root, but the reference shows these under their topics.
#[cfg(feature = "axum")]
#[doc(hidden)]
pub use extract::{InPerson, RecentlySignedIn, SessionRejection};
#[cfg(feature = "axum")]
#[doc(hidden)]
pub use handlers::{Answer, healthz, livez, web_view_page};
#[doc(hidden)]
pub use session_http::application::*;

/// Signing in and out: options, second factors, one-time links, devices and identity providers.
pub mod authentication {
    #[doc(inline)]
    pub use session_http::topics::authentication::*;

    #[cfg(feature = "axum")]
    pub use crate::extract::{InPerson, RecentlySignedIn};
    #[cfg(feature = "axum")]
    pub use crate::handlers::{Answer, web_view_page};
}

/// Events and health checks.
pub mod monitoring {
    #[doc(inline)]
    pub use session_http::topics::monitoring::*;

    #[cfg(feature = "axum")]
    pub use crate::handlers::{healthz, livez};
}

/// Errors, and the responses and error pages that they become.
pub mod rejections {
    #[doc(inline)]
    pub use session_http::topics::rejections::*;

    #[cfg(feature = "axum")]
    pub use crate::extract::SessionRejection;
}
