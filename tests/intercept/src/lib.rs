//! A session store in front of another, for tests.
//!
//! [`Intercept`] passes every call on to the store behind it. Its [`Interceptor`] may do something
//! else first, afterwards or instead. [`Script`] is the one for most tests: it fails calls, loses
//! answers, lets other tasks run, holds calls back until the test lets them go, and records them.
//!
//! ```
//! use session_core::Sessions;
//! use session_core::adapter::Presented;
//! use store_memory::MemoryStore;
//! use test_intercept::{Fault, Intercept, Script, Verb};
//!
//! # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
//! let store = Intercept::new(MemoryStore::new(), Script::default());
//! let session = Sessions::new(store.clone()).open(Presented::nothing());
//! session.insert("n", &1).await?;
//!
//! store.fail(Verb::Create, Fault::Refused);
//! assert!(session.save().await.is_err());
//! assert_eq!(store.calls(), [Verb::Create]);
//! # Ok::<(), session_core::SessionError>(())
//! # })?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod intercept;
mod interceptor;
mod script;

pub use intercept::Intercept;
pub use interceptor::{Interceptor, Verb};
pub use script::{Fault, Pause, Script};
