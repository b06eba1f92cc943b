//! The layer that gives each request its session.

use std::sync::Arc;

use session_core::Sessions;
use session_http::Transport;
use tower_layer::Layer;

use crate::service::SessionService;

/// Gives each request its session, and commits it before the head of the response.
///
/// ```
/// use session_tower::{CookieOptions, SameSite, SessionLayer, Sessions, Site};
/// use store_memory::MemoryStore;
///
/// let sessions = Sessions::new(MemoryStore::new());
/// let cookie = CookieOptions::new().with_same_site(SameSite::Strict).build()?;
/// let layer = SessionLayer::for_site(sessions, &Site::from_env()?).with_cookie(cookie);
/// # Ok::<(), session_tower::BoxError>(())
/// ```
#[derive(Clone, Debug)]
pub struct SessionLayer {
    sessions: Sessions,
    // Shared: axum applies a layer to every route anew for each connection.
    transport: Arc<Transport>,
}

session_http::middleware_settings!(SessionLayer);

#[cfg(feature = "bound-cookies")]
impl SessionLayer {
    /// Binds the cookie of each sign-in to its device, if the browser can; see
    /// [`Binding`](crate::Binding).
    #[must_use]
    pub fn with_binding(self, binding: crate::Binding) -> Self {
        self.with(|transport| transport.with_binding(binding))
    }
}

#[cfg(any(feature = "tower-sessions-0-14", feature = "tower-sessions-0-15"))]
impl SessionLayer {
    pub(crate) const fn sessions(&self) -> &Sessions {
        &self.sessions
    }

    pub(crate) fn with_default_same_site(self, same_site: session_http::SameSite) -> Self {
        let cookie = self.transport.cookie().with_default_same_site(same_site);
        self.with_cookie(cookie)
    }
}

impl<S> Layer<S> for SessionLayer {
    type Service = SessionService<S>;

    fn layer(&self, inner: S) -> Self::Service {
        SessionService {
            inner,
            sessions: self.sessions.clone(),
            transport: Arc::clone(&self.transport),
        }
    }
}
