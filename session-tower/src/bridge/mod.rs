//! Runs code that was written for tower-sessions on this crate's sessions.
//!
//! A [`Bridge`] replaces `SessionManagerLayer`. Handlers, axum-login, axum-messages and other
//! middleware find the `Session` of tower-sessions as before, and this crate's extractors work
//! beside them. Turn on the feature for each version of tower-sessions that your application uses:
//! `tower-sessions-0-15`, `tower-sessions-0-14`, or both.
//!
//! [The guide](crate::guide::from_tower_sessions) shows the set-up, and [one
//! table](crate::guide::bridge_differences) has all differences.

mod adoption;
mod peer;
mod service;

use std::sync::Arc;
use std::time::Duration;

use session_core::adapter::bridge::{Expiry, OldStore, Settings};
use session_http::{PreviousCookie, SameSite};
use tower_layer::Layer;

pub use self::adoption::{OldCookie, PeerStore};
pub use self::peer::PeerExpiry;
pub use self::service::BridgeService;
use crate::SessionLayer;
use crate::service::SessionService;

/// The entry in which axum-login keeps the user by default.
const AXUM_LOGIN_ENTRY: &str = "axum-login.data";

/// A [`SessionLayer`] that also gives each request the `Session` of tower-sessions.
///
/// ```
/// # #[cfg(all(feature = "axum", feature = "tower-sessions-0-15"))] {
/// use axum::{Router, routing::get};
/// use session_tower::{SessionLayer, Sessions, Site, bridge::Bridge};
/// use store_memory::MemoryStore;
///
/// async fn greet(session: tower_sessions::Session) -> String {
///     let name = session.get::<String>("name").await.ok().flatten();
///     format!("Hello, {}!", name.as_deref().unwrap_or("visitor"))
/// }
///
/// let sessions = Sessions::new(MemoryStore::new());
/// let bridge = Bridge::new(SessionLayer::for_site(sessions, &Site::from_env()?));
/// let app: Router = Router::new().route("/", get(greet)).layer(bridge);
/// # }
/// # Ok::<(), session_tower::InvalidSite>(())
/// ```
#[derive(Clone, Debug)]
pub struct Bridge {
    layer: SessionLayer,
    settings: Arc<Settings>,
    legacy: Option<(PreviousCookie, OldStore)>,
    keeps_legacy_cookie: bool,
}

impl Bridge {
    /// Creates a bridge with the defaults of tower-sessions, where the application has chosen
    /// nothing else: the cookie is `SameSite=Strict`, and a sign-in lasts until the browser is
    /// closed or has not been used for two weeks.
    #[must_use]
    pub fn new(layer: SessionLayer) -> Self {
        Self {
            layer: layer.with_default_same_site(SameSite::Strict),
            settings: Arc::new(Settings::new(Expiry::OnSessionEnd(peer::DEFAULT_LIFE))),
            legacy: None,
            keeps_legacy_cookie: false,
        }
    }

    /// Says where the application keeps the signed-in user: in `entry`, at the JSON pointer
    /// `pointer` (RFC 6901), which is empty if the entry is the id itself. Writing an id there is a
    /// sign-in, and removing it a sign-out.
    ///
    /// Without this, every session is a visitor's: no device list has it, no limit counts it, and
    /// "sign out everywhere" misses it.
    ///
    /// ```
    /// # use session_tower::{SessionLayer, Sessions, bridge::Bridge};
    /// # let site = session_tower::Site::new("https://example.com").unwrap();
    /// # let sessions = Sessions::new(store_memory::MemoryStore::new());
    /// # let layer = SessionLayer::for_site(sessions, &site);
    /// // For `session.insert("user", json!({ "id": 7, "name": "Alice" }))`.
    /// let bridge = Bridge::new(layer).user_at("user", "/id");
    /// ```
    #[must_use]
    pub fn user_at(self, entry: &'static str, pointer: &str) -> Self {
        self.with(|settings| settings.set_user_at(entry, pointer))
    }

    /// Sets the life of new sessions by an `Expiry` of tower-sessions, instead of the timeouts of
    /// the [`Sessions`](crate::Sessions).
    ///
    /// ```
    /// # #[cfg(feature = "tower-sessions-0-15")] {
    /// # use session_tower::{SessionLayer, Sessions, bridge::Bridge};
    /// # let site = session_tower::Site::new("https://example.com").unwrap();
    /// # let sessions = Sessions::new(store_memory::MemoryStore::new());
    /// # let layer = SessionLayer::for_site(sessions, &site);
    /// use tower_sessions::Expiry;
    ///
    /// let bridge = Bridge::new(layer).with_expiry(Expiry::OnInactivity(time::Duration::days(1)));
    /// # }
    /// ```
    #[must_use]
    pub fn with_expiry(self, expiry: impl PeerExpiry) -> Self {
        self.with(|settings| settings.expiry = Some(expiry.into_expiry()))
    }

    /// Refuses a sign-in that does not come from the application's own pages, with 403. This is off
    /// by default, because it also refuses OAuth callbacks, and tests that send no `Origin`.
    ///
    /// ```
    /// # use session_tower::{SessionLayer, Sessions, bridge::Bridge};
    /// # let site = session_tower::Site::new("https://example.com").unwrap();
    /// # let sessions = Sessions::new(store_memory::MemoryStore::new());
    /// # let layer = SessionLayer::for_site(sessions, &site);
    /// let bridge = Bridge::new(layer).user_at("user", "").with_same_origin_sign_in(true);
    /// ```
    #[must_use]
    #[doc(alias = "CSRF")]
    pub fn with_same_origin_sign_in(self, is_required: bool) -> Self {
        self.with(|settings| settings.checks_origin = is_required)
    }

    /// Returns the layer that replaces axum-login's `AuthManagerLayer`. `manager` is
    /// `AuthManager::new`, of version 0.18 or 0.19.
    ///
    /// It sets [`user_at`](Self::user_at) to axum-login's default. For another data key, call
    /// `user_at(key, "/user_id")` first.
    ///
    /// ```
    /// # #[cfg(feature = "axum")] {
    /// use axum::Router;
    /// use axum_login::{AuthManager, AuthnBackend};
    /// use session_tower::SessionLayer;
    /// use session_tower::bridge::Bridge;
    ///
    /// fn app(routes: Router, layer: SessionLayer, users: impl AuthnBackend + 'static) -> Router {
    ///     routes.layer(Bridge::new(layer).axum_login(users, AuthManager::new))
    /// }
    /// # }
    /// ```
    #[must_use]
    pub fn axum_login<B, F>(self, backend: B, manager: F) -> AxumLogin<B, F> {
        let (entry, bridge) = match self.settings.user_entry() {
            Some(entry) => (entry, self),
            None => (AXUM_LOGIN_ENTRY, self.user_at(AXUM_LOGIN_ENTRY, "/user_id")),
        };
        AxumLogin {
            bridge,
            entry,
            backend,
            manager,
        }
    }

    /// Adopts each session in a store of tower-sessions at its first request, so that the switch
    /// signs nobody out. The store is only read. See [`Adoption`](crate::Adoption).
    ///
    /// `lifetime` is the longest expiry that the application has set, "remember me" included: two
    /// weeks if it has set none. Remove this call once that time has passed.
    ///
    /// ```
    /// # #[cfg(feature = "tower-sessions-0-15")] {
    /// # use std::time::Duration;
    /// # use session_tower::{SessionLayer, Sessions};
    /// # let site = session_tower::Site::new("https://example.com").unwrap();
    /// # let sessions = Sessions::new(store_memory::MemoryStore::new());
    /// # let layer = SessionLayer::for_site(sessions, &site);
    /// # let legacy_store = tower_sessions::MemoryStore::default();
    /// use session_tower::bridge::{Bridge, OldCookie};
    ///
    /// let two_weeks = Duration::from_hours(14 * 24);
    /// let bridge = Bridge::new(layer)
    ///     .user_at("user_id", "")
    ///     .adopting(legacy_store, OldCookie::plain("id"), two_weeks);
    /// # }
    /// ```
    #[must_use]
    pub fn adopting<Version>(
        mut self,
        store: impl PeerStore<Version>,
        cookie: OldCookie,
        lifetime: Duration,
    ) -> Self {
        let name = cookie.cookie.clone();
        self.legacy = Some((name, adoption::legacy_store(store, cookie, lifetime)));
        self.update_adoption()
    }

    /// Lets browsers keep the legacy cookie after [adoption](Self::adopting), so that a session
    /// outlives the browser exactly as long as it would have. Set this if handlers call
    /// `set_expiry`: the legacy store does not record who has chosen "remember me".
    ///
    /// Adopted sessions then get no automatic renewal, which would revoke the legacy cookie.
    ///
    /// **Do not use this to run both systems side by side:** a sign-out on a legacy server does not
    /// end the adopted session.
    #[must_use]
    pub fn with_old_cookie_kept(mut self, is_kept: bool) -> Self {
        self.keeps_legacy_cookie = is_kept;
        self.update_adoption()
    }

    fn with(mut self, change: impl FnOnce(&mut Settings)) -> Self {
        change(Arc::make_mut(&mut self.settings));
        self.update_adoption()
    }

    /// Rebuilds the adoption from the settings, so that the order of the calls does not matter.
    fn update_adoption(mut self) -> Self {
        if let Some((cookie, store)) = &self.legacy {
            let adoption = store
                .adoption(self.layer.sessions(), &self.settings)
                .with_old_cookie_kept(self.keeps_legacy_cookie);
            self.layer = self.layer.with_adoption(cookie.clone(), adoption);
        }
        self
    }
}

impl<S> Layer<S> for Bridge {
    type Service = SessionService<BridgeService<S>>;

    fn layer(&self, inner: S) -> Self::Service {
        let settings = Arc::clone(&self.settings);
        self.layer.layer(BridgeService::new(inner, settings))
    }
}

/// A [`Bridge`] around axum-login's `AuthManager`, as [`Bridge::axum_login`] makes it.
#[derive(Clone, Debug)]
pub struct AxumLogin<B, F> {
    bridge: Bridge,
    entry: &'static str,
    backend: B,
    manager: F,
}

impl<S, B, F, Manager> Layer<S> for AxumLogin<B, F>
where
    B: Clone,
    F: Fn(S, B, &'static str) -> Manager,
{
    type Service = SessionService<BridgeService<Manager>>;

    fn layer(&self, inner: S) -> Self::Service {
        let manager = (self.manager)(inner, self.backend.clone(), self.entry);
        self.bridge.layer(manager)
    }
}
