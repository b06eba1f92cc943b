//! Fuzz targets for the project's parsers. Each also checks a few invariants, and panics if one is
//! broken.
//!
//! A test runs them on the corpus in `kept`, and `cargo xtask fuzz` on generated inputs. The
//! parsers of `store-redis` and `store-cluster` are private, so their targets are in these crates.

#![allow(
    unexpected_cfgs,
    reason = "`cargo xtask fuzz` sets `fuzzing`, which cargo does not know"
)]
#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used,
    reason = "a broken law is a panic"
)]

mod binding;
mod json;
mod records;
mod requests;
mod tokens;

use session_core::adapter::{Commit, CookieAction, HandlerOutcome, Presented};
use session_core::{SessionHandle, Sessions, SignIn};
use session_token::{Secret, Tokens};
use store_memory::MemoryStore;

pub use binding::binding;
pub use json::json;
pub use records::records;
pub use requests::requests;
pub use tokens::{keys, tokens};

/// A fuzz target.
pub type Target = fn(&[u8]);

/// The fuzz targets, each with the name of the folder of its corpus.
pub fn targets() -> impl Iterator<Item = (&'static str, Target)> {
    let targets: [(_, Target); 6] = [
        ("binding", binding),
        ("json", json),
        ("keys", keys),
        ("records", records),
        ("requests", requests),
        ("tokens", tokens),
    ];
    #[cfg(fuzzing)]
    let targets = targets
        .into_iter()
        .chain(store_cluster::fuzz::TARGETS)
        .chain([("redis", store_redis::fuzz::redis as Target)]);
    targets.into_iter()
}

const ISSUER: &str = "https://api.example.com";
const SECRET: &str = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";

/// An application with its tokens, and one signed-in user.
struct Application {
    sessions: Sessions,
    tokens: Tokens,
    cookie: String,
    session: SessionHandle,
}

impl Application {
    async fn start() -> Self {
        let sessions = Sessions::builder(MemoryStore::new())
            .cleanup_interval(None)
            .build();
        let secret = Secret::parse(SECRET).unwrap();
        let tokens = Tokens::builder(sessions.clone(), ISSUER, secret).claim("role");
        let signing_in = sessions.open(Presented::nothing());
        let ticket = sessions.begin_sign_in("alice").await.unwrap();
        signing_in.sign_in(SignIn::new(ticket)).await.unwrap();
        let cookie = cookie_of(
            &sessions,
            &signing_in.commit(HandlerOutcome::Answered).await,
        );
        let session = sessions.open(sessions.read([cookie.as_bytes()]));
        Self {
            tokens: tokens.build().unwrap(),
            sessions,
            cookie,
            session,
        }
    }
}

fn cookie_of(sessions: &Sessions, sign_in: &Commit) -> String {
    let CookieAction::Set { token, .. } = &sign_in.cookie else {
        panic!("a sign-in sets a cookie");
    };
    sessions.encode(token)
}

/// Runs a future with a runtime of this thread.
fn wait<T>(future: impl Future<Output = T>) -> T {
    thread_local! {
        static RUNTIME: tokio::runtime::Runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .build()
            .unwrap();
    }
    RUNTIME.with(|runtime| runtime.block_on(future))
}
