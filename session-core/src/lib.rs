//! Sessions for web applications, independent of the store that keeps them and of the framework.
//!
//! | you write | look at |
//! |---|---|
//! | a web application | `session-tower` or `session-actix`, which have the names of this page |
//! | any other program | [`Sessions::run`], and one store crate, which re-exports this one |
//! | a store | the trait [`SessionStore`](store::SessionStore), and the rest of [`store`] |
//! | an adapter for a web framework | [`adapter`], and the crate `session-http` |
//!
//! [`Sessions`] holds a store and the rules; each request gets a [`SessionHandle`]. Without a web
//! framework:
//!
//! ```
//! use std::time::Duration;
//! use store_memory::session_core::{Sessions, SignIn};
//!
//! #[tokio::main]
//! async fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     let sessions = Sessions::new(store_memory::MemoryStore::new());
//!     let mut token = None; // a secret string, which the first write sets and your client keeps
//!     sessions.run(&mut token, async |s| s.insert("score", &1).await).await?;
//!     sessions.run(&mut token, async |s| s.update("score", |n| n.unwrap_or(0) + 1).await).await?;
//!
//!     let ticket = sessions.begin_sign_in("alice").await?; // then verify her password
//!     sessions.run(&mut token, async |s| s.sign_in(SignIn::new(ticket)).await).await?;
//!     assert_eq!(sessions.run(&mut token, async |s| s.get("score").await).await?, Some(2));
//!
//!     sessions.run(&mut token, async |s| s.expire_in(Duration::from_secs(60)).await).await?;
//!     sessions.run(&mut token, async |s| s.sign_out().await).await?;
//!     Ok(())
//! }
//! ```
//!
//! # Randomness and time
//!
//! Ids, secrets and revisions come from the operating system's generator, the time from a
//! [`Clock`]. `Debug`, errors and [events](Event) never show a secret, a hash or a token.

#![cfg_attr(docsrs, feature(doc_cfg))]

pub mod adapter;
// For `session-token`.
#[doc(hidden)]
pub mod hex_key;
mod id;
mod limits;
mod name;
mod random;
mod session;
pub mod store;
mod ticket;
mod time;
mod token;
mod value;

pub use id::SessionId;
pub use limits::{LimitPolicy, SignInLimit, Timeouts};
pub use name::Subject;
pub use session::{
    Adopted, Adoption, BoxError, Client, CorruptPolicy, Device, EndCause, Event, EventKind,
    FlashLevel, FlashMessage, Health, Identity, Keep, Key, LinkPurpose, LinkRefusal, Observer,
    PendingSignIn, ProviderSession, ReusePolicy, SecondFactor, SessionError, SessionHandle,
    Sessions, SessionsBuilder, SignIn, Users, Verdict, Verified,
};
pub use store::{ErrorKind, Record, StoreError};
pub use ticket::Ticket;
pub use time::{Clock, ManualClock, SystemClock, Timestamp};
pub use token::{InvalidCookieKey, TokenFormat};
pub use value::JsonText;
