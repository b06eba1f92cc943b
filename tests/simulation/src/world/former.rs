//! The session system that the site used before. Its sessions began before the story, and it does
//! nothing but say which of them are live.

use std::future::ready;
use std::time::Duration;

use session_core::adapter::{CookieAction, HandlerOutcome, Presented};
use session_core::{Adopted, Adoption, Sessions};
use store_memory::MemoryStore;

use super::World;
use crate::setup::{Feature, HOUR};

pub(crate) const COOKIE: &str = "sessionid";
/// The time into the story at which all its sessions end.
pub(crate) const LIFETIME: Duration = HOUR.saturating_mul(8);
/// The note in each of its sessions.
pub(crate) const NOTE: &str = "from before";

/// A cookie is `<user>.<number>`, and a visitor's has no name.
fn find(cookie: &str) -> Option<Adopted> {
    let adopted = Adopted::new(format!("{cookie:16}")).entry("note", NOTE);
    Some(match cookie.split_once('.')? {
        ("", _) => adopted,
        (user, _) => adopted.user(user),
    })
}

impl World<'_> {
    pub(super) fn adoption(&self) -> Option<Adoption> {
        let clock = self.clock.clone();
        let hook =
            move |cookie: String| ready(Ok(find(&cookie).filter(|_| clock.elapsed() < LIFETIME)));
        (self.setup.has(Feature::Adoption)).then(|| Adoption::new(LIFETIME, hook))
    }
}

/// Returns the cookie that a former one is exchanged for, which is the same on every store.
pub(crate) async fn exchanged(cookie: &str) -> String {
    let sessions = Sessions::builder(MemoryStore::new())
        .cleanup_interval(None)
        .build();
    let adoption = Adoption::new(LIFETIME, |cookie: String| ready(Ok(find(&cookie))));
    let session =
        sessions.open(Presented::nothing().with_adoptable(&adoption, [cookie.as_bytes()]));
    session.id().await.unwrap();
    match session.commit(HandlerOutcome::Answered).await.cookie {
        CookieAction::Set { token, .. } => sessions.encode(&token),
        other => panic!("a former cookie is answered with {other:?}"),
    }
}
