//! Logins to a store's server that are replaced while the application runs.

use std::error::Error;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::TryFutureExt as _;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::store::client::runtime::{self, Home};
use crate::store::client::wait::Deadline;
use crate::store::contract::error::{ErrorKind, StoreError};

/// The timeout of a lookup. Azure's credentials are reported to take up to 13 s.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The longest wait for the application's runtime to begin a lookup.
const HOME_TIMEOUT: Duration = Duration::from_secs(1);
/// The duration from which a lookup is too slow to repeat for each connection.
const SLOW: Duration = Duration::from_millis(100);
/// The time for which the result of a slow lookup is cached. Its callers may all have timed out.
const CACHE_TIME: Duration = Duration::from_secs(30);

const INTERRUPTED: &str = "the credentials lookup was interrupted";

/// The error of an application's function that looks up a login.
pub type LookupError = Box<dyn Error + Send + Sync>;

/// A user name, unless it is the configured one, and a password.
pub type Login = (Option<String>, String);

/// The function behind a builder's `password_from` or `login_from`. Callers share one lookup at a
/// time, which runs on the application's runtime for up to 30 s, even if they all give up.
#[derive(Clone)]
pub struct LoginProvider(Arc<Shared>);

struct Shared {
    lookup: Box<Lookup>,
    home: Home,
    latest: Mutex<Option<Flight>>,
    cached: Mutex<Option<(Login, Deadline)>>,
}

type Lookup = dyn Fn() -> BoxFuture<'static, Result<Login, LookupError>> + Send + Sync;

/// The result of a lookup, once there is one.
type Flight = watch::Receiver<Option<Result<Login, Arc<dyn Error + Send + Sync>>>>;

impl LoginProvider {
    /// A provider of passwords.
    pub fn passwords<P>(password: impl Fn() -> P + Send + Sync + 'static) -> Self
    where
        P: Future<Output = Result<String, LookupError>> + Send + 'static,
    {
        Self::new(Box::new(move || {
            Box::pin(password().map_ok(|password| (None, password)))
        }))
    }

    /// A provider of user names with their passwords.
    pub fn logins<L>(login: impl Fn() -> L + Send + Sync + 'static) -> Self
    where
        L: Future<Output = Result<(String, String), LookupError>> + Send + 'static,
    {
        Self::new(Box::new(move || {
            Box::pin(login().map_ok(|(user, password)| (Some(user), password)))
        }))
    }

    fn new(lookup: Box<Lookup>) -> Self {
        Self(Arc::new(Shared {
            lookup,
            // A builder may be made on another runtime than the one that connects.
            home: Home::of_first_caller(),
            latest: Mutex::default(),
            cached: Mutex::default(),
        }))
    }

    /// Waits for a first lookup. A store calls this at its start, outside its own timeouts.
    ///
    /// # Errors
    ///
    /// `Unavailable`, in the name of `store`, with the error of [`current`](Self::current).
    pub async fn warm_up(&self, store: &'static str) -> Result<(), StoreError> {
        if self.cached().is_none()
            && let Err(error) = self.current().await
        {
            return Err(StoreError::new(store, ErrorKind::Unavailable).because(error));
        }
        Ok(())
    }

    /// Calls `connect` with the cached result of a slow lookup, if there is one, and then with up
    /// to two new ones, for as long as the login `is_refused`: it may just have been replaced.
    ///
    /// # Errors
    ///
    /// The outer one is that of [`current`](Self::current), and the inner one that of `connect`.
    pub async fn log_in<T, E, F: Future<Output = Result<T, E>>>(
        &self,
        connect: impl Fn(Login) -> F,
        is_refused: impl Fn(&E) -> bool,
    ) -> Result<Result<T, E>, LookupError> {
        let mut cached = self.cached();
        let mut retries = if cached.is_some() { 0..2 } else { 0..1 };
        loop {
            let login = match cached.take() {
                Some(login) => login,
                None => self.current().await?,
            };
            match connect(login).await {
                Err(error) if is_refused(&error) && retries.next().is_some() => {}
                outcome => return Ok(outcome),
            }
        }
    }

    /// Looks up the current login, or waits for the lookup that is in flight.
    ///
    /// # Errors
    ///
    /// That of the application's function; or if it panics, or takes more than 30 s.
    pub async fn current(&self) -> Result<Login, LookupError> {
        let mut flight = self.flight();
        // If the lookup's task was dropped, the result stays `None`.
        let _ = flight.changed().await;

        let result = flight.borrow().clone().ok_or(INTERRUPTED)?;
        Ok(result?)
    }

    /// Drops the cached login, as when its user has lost their privileges.
    pub fn clear_cache(&self) {
        *self.0.cached.lock() = None;
    }

    fn cached(&self) -> Option<Login> {
        let (login, until) = self.0.cached.lock().clone()?;
        (!until.has_passed()).then_some(login)
    }

    /// Joins the lookup that is in flight, or starts one.
    fn flight(&self) -> Flight {
        let mut latest = self.0.latest.lock();
        // `Ok(false)`: its task is alive, and has sent no result yet.
        if let Some(flight) = &*latest
            && matches!(flight.has_changed(), Ok(false))
        {
            return flight.clone();
        }

        self.0.home.note_caller();
        let (sender, flight) = watch::channel(None);
        let provider = self.clone();
        runtime::shared().spawn(async move {
            let result = provider.look_up().await;
            sender.send_replace(Some(result.map_err(Arc::from)));
        });
        latest.insert(flight).clone()
    }

    async fn look_up(&self) -> Result<Login, LookupError> {
        let slow_from = Deadline::after(SLOW);
        let shared = Arc::clone(&self.0);
        let lookup = self
            .0
            .home
            .run(HOME_TIMEOUT, async move { (shared.lookup)().await });

        let finished = Deadline::after(TIMEOUT).within(lookup).await;
        let result = finished.ok_or("the credentials lookup timed out")?;
        let login = result.ok_or(INTERRUPTED)??;

        let entry = (login.clone(), Deadline::after(CACHE_TIME));
        // A fast lookup clears the cache, so the next connection looks the login up again.
        *self.0.cached.lock() = slow_from.has_passed().then_some(entry);
        Ok(login)
    }
}

impl fmt::Debug for LoginProvider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LoginProvider").finish_non_exhaustive()
    }
}
