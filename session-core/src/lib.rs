//! Sessions for web applications, independent of the store that keeps them and of the framework.
//!
//! | you write | look at |
//! |---|---|
//! | an application | `session-tower`, which has all you need; the names are those of this page |
//! | a store | [`store`] |
//! | an adapter for a web framework | [`adapter`], and the crate `session-http` |
//!
//! [`Sessions`] holds a store and the rules; each request gets a [`SessionHandle`]. Without a web
//! framework:
//!
//! ```
//! use session_core::{Key, Sessions};
//! use session_core::adapter::{HandlerOutcome, Presented};
//! use store_memory::MemoryStore;
//!
//! const CART: Key<Vec<String>> = Key::new("cart");
//!
//! # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
//! # let db = test_example::Db::default();
//! // `db` is your table of users, which implements `Users`.
//! let sessions = Sessions::builder(MemoryStore::new()).users(db.clone()).build();
//! let session = sessions.open(Presented::nothing());
//! session.update(CART, |cart| {
//!     let mut cart = cart.unwrap_or_default();
//!     cart.push("a book".to_owned());
//!     cart
//! }).await?;
//!
//! let user = db.verify("alice", "wonderland").await.ok_or("wrong name or password")?;
//! session.sign_in_as(&user).await?;
//! assert_eq!(session.subject().await?.as_deref(), Some("alice"));
//! assert_eq!(session.get(CART).await?.map(|cart| cart.len()), Some(1));
//!
//! session.sign_out().await?;
//! session.commit(HandlerOutcome::Answered).await;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! # })?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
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
