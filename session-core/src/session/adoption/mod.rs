//! Moving in from another session system: its sessions are adopted at their first request.
//!
//! | file | job |
//! |---|---|
//! | `adopted` | a session of the legacy system, as the application's hook describes it |
//! | `adopt` | turning it into one of ours |
//! | `notes` | the metadata that keeps a sign-out final |

pub(crate) mod adopt;
pub(crate) mod adopted;
mod notes;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;

use super::users::BoxError;
use crate::limits::Timeouts;
use adopted::Adopted;

type Find = dyn Fn(String) -> BoxFuture<'static, Result<Option<Adopted>, BoxError>> + Send + Sync;

/// The hook through which sessions move in from the system that the application used before, so
/// that nobody is signed out. Give it to the middleware's `with_adoption`.
///
/// It is called when a request uses its session, and has the legacy system's cookie but none of
/// ours that is accepted. Each legacy session is adopted once, and never after its user was signed
/// out everywhere.
///
/// ```
/// use session_core::{Adopted, Adoption};
/// # use std::time::Duration;
/// # struct Row { key: String, user_id: u64, cart: Vec<u32> }
/// # async fn legacy_session(_: &str) -> Result<Option<Row>, std::io::Error> { Ok(None) }
///
/// const TWO_WEEKS: Duration = Duration::from_hours(14 * 24);
///
/// let adoption = Adoption::new(TWO_WEEKS, async |cookie| {
///     let Some(row) = legacy_session(&cookie).await? else { return Ok(None) };
///     Ok(Some(Adopted::new(row.key).user(row.user_id).entry("cart", &row.cart)))
/// });
/// ```
#[derive(Clone)]
#[doc(alias = "migration", alias = "legacy session")]
pub struct Adoption {
    find: Arc<Find>,
    lifetime: Duration,
    /// `true` if browsers keep the legacy cookie for as long as it opens the session.
    keeps_cookie: bool,
}

impl Adoption {
    /// Creates the hook. `lifetime` is the longest that a session lasts in the legacy system
    /// without being used there, "remember me" included: sign-outs are remembered for that long.
    ///
    /// `find` gets the cookie's value without its quotes, and must verify it. It returns `None`
    /// if the cookie opens no live session, and must not extend one that it finds. An error, or no
    /// result within 5 s, is an outage: the response is 503, and the cookie stays.
    pub fn new<F>(lifetime: Duration, find: impl Fn(String) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<Option<Adopted>, BoxError>> + Send + 'static,
    {
        Self {
            find: Arc::new(move |cookie| find(cookie).boxed()),
            lifetime: lifetime.min(Timeouts::MAX_ABSOLUTE),
            keeps_cookie: false,
        }
    }

    /// Lets browsers keep the legacy cookie, so that a session outlives the browser exactly as long
    /// as it would have. Set this if the legacy system does not record "remember me".
    ///
    /// Adopted sessions then ignore [`Adopted::remember`], and get no automatic renewal, which
    /// would revoke that cookie.
    ///
    /// **Do not use this to run both systems side by side.** A sign-out in the legacy system does
    /// not end the adopted session, so the browser's next user would get this one's account.
    ///
    /// ```
    /// # use session_core::Adoption;
    /// # let adoption = Adoption::new(std::time::Duration::MAX, async |_| Ok(None));
    /// let adoption = adoption.with_old_cookie_kept(true);
    /// ```
    #[must_use]
    pub const fn with_old_cookie_kept(mut self, is_kept: bool) -> Self {
        self.keeps_cookie = is_kept;
        self
    }
}

/// Two are equal if one is a clone of the other.
impl PartialEq for Adoption {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.find, &other.find)
    }
}

impl Eq for Adoption {}

impl fmt::Debug for Adoption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Adoption")
            .field("lifetime", &self.lifetime)
            .finish_non_exhaustive()
    }
}

/// The legacy system's cookies in a request, and the hook that can verify them.
#[derive(Clone)]
pub(crate) struct Adoptable {
    adoption: Adoption,
    cookies: Vec<String>,
}

impl fmt::Debug for Adoptable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Adoptable(..)")
    }
}
