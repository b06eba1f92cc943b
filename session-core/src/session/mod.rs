//! The lifecycle of a session, the same for every store.
//!
//! `SessionHandle` and `Sessions` have their methods in the file of the feature:
//!
//! | folder | features |
//! |---|---|
//! | `request/` | entries, updates, flash messages, renewal, idle timeout, streams, the commit |
//! | `auth/` | sign-in, sign-out, the current user, second factors, CSRF protection, devices |
//! | `linked/` | impersonation, web views, identity providers, refresh token rotation |
//! | `adoption/` | moving in from another session system |
//! | `bridge/` | the session as tower-sessions and actix-session see it |
//! | `binding/` | sessions that are bound to a key on their device |
//! | `observe/` | events, the log, metrics, health |

mod adoption;
mod auth;
mod binding;
pub(crate) mod bridge;
mod builder;
mod cleanup;
mod clock;
mod encryption;
mod error;
mod linked;
mod observe;
mod request;
mod reserved;
mod retry;
mod sessions;
mod timeouts;

pub use adoption::Adoption;
pub use adoption::adopted::Adopted;
pub use auth::device::Device;
pub use auth::identity::Identity;
pub use auth::keep::Keep;
pub use auth::second_factor::{PendingSignIn, SecondFactor};
pub use auth::sign_in::Verified;
pub use auth::sign_in_options::SignIn;
pub use auth::users::{BoxError, Users};
pub use binding::enforce::WithoutProof;
pub use binding::proof::Proved;
pub use builder::SessionsBuilder;
pub use error::SessionError;
pub use linked::child::children_of;
pub use linked::provider::ProviderSession;
pub use linked::rotation::Repeats;
pub use observe::event::{EndCause, Event, EventKind, Observer};
pub use observe::health::Health;
pub use request::client::Client;
pub use request::commit::{Commit, CommitOutcome, CookieAction, HandlerOutcome};
pub use request::handle::SessionHandle;
pub use request::key::{Key, Named};
pub use request::presented::{MAX_PRESENTED, Presented, RequestOrigin};
pub use request::verdict::Verdict;
pub(crate) use reserved::LINEAGE;
pub use sessions::{CorruptPolicy, ReusePolicy, Sessions};
