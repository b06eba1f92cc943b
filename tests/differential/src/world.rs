//! What the applications of all peers share: requests, the peer's store, our settings, the log.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use session_core::{Clock as _, ManualClock, Sessions, Timeouts, Timestamp};
use session_http::{CookieOptions, PreviousCookie, SameOrigin, Site, Transport};
use store_memory::MemoryStore;

use crate::program::{End, Feature, Framework, Setup, Visit};

pub(crate) const HOUR: Duration = Duration::from_hours(1);
pub(crate) const START: Timestamp = Timestamp::from_millis(1_800_000_000_000);
pub(crate) const HOST: &str = "example.com";
pub(crate) const PATH: &str = "/shop";
/// The name of the cookie with [`Feature::OwnCookie`].
pub(crate) const NAME: &str = "sid";
pub(crate) const USER: &str = "user";

/// An application for one version of a peer, with both layers.
pub(crate) trait Peer {
    const FRAMEWORK: Framework;
    const MINOR_VERSION: u64;

    /// Starts the application on the peer's own layer.
    async fn new(setup: &Setup, clock: &ManualClock) -> Self;

    /// Replaces that layer with the bridge, as the guide says.
    async fn switch(&mut self, adopts: bool);

    async fn send(&self, head: Head, visit: &Visit) -> Reply;
}

pub(crate) struct Head {
    pub(crate) method: &'static str,
    pub(crate) headers: Vec<(&'static str, String)>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Reply {
    pub(crate) status: u16,
    pub(crate) cookies: Vec<String>,
    pub(crate) has_cache_control: bool,
    pub(crate) notes: Notes,
}

pub(crate) type Entries = BTreeMap<&'static str, String>;

/// What a handler has learnt from its session.
#[derive(Clone, Debug, Default)]
pub(crate) struct Notes {
    /// The result of the last `Call::Read`.
    pub(crate) entries: Entries,
    /// The results of other calls.
    pub(crate) results: Vec<String>,
    /// `is_empty` or `status`.
    pub(crate) state: String,
    /// The id at the end of the handler.
    pub(crate) id: Option<String>,
}

impl End {
    /// Ends a handler: returns its status, or panics.
    pub(crate) fn status(self) -> u16 {
        match self {
            Self::Success => 200,
            Self::Refused => 403,
            Self::ClientError => 422,
            Self::ServerError => 500,
            Self::Panic => std::panic::resume_unwind(Box::new("as asked")),
        }
    }
}

/// A peer's store, in simulated time.
#[derive(Clone, Debug)]
pub(crate) struct OldStore<T> {
    clock: ManualClock,
    sessions: Arc<Mutex<HashMap<String, (T, Timestamp)>>>,
}

impl<T: Clone> OldStore<T> {
    pub(crate) fn new(clock: &ManualClock) -> Self {
        let (clock, sessions) = (clock.clone(), Arc::default());
        Self { clock, sessions }
    }

    pub(crate) fn get(&self, key: &str) -> Option<(T, Timestamp)> {
        let session = self.sessions.lock().get(key).cloned();
        session.filter(|(_, end)| self.clock.now() < *end)
    }

    pub(crate) fn set(&self, key: &str, session: T, life: cookie::time::Duration) {
        let end = self.clock.now() + whole_minutes(life);
        self.sessions.lock().insert(key.to_owned(), (session, end));
    }

    pub(crate) fn remove(&self, key: &str) {
        self.sessions.lock().remove(key);
    }
}

/// Rounds up, which hides the real time that passes while a peer reads the system's clock.
pub(crate) fn whole_minutes(life: cookie::time::Duration) -> Duration {
    let seconds = u64::try_from(life.whole_seconds()).unwrap_or(0);
    Duration::from_secs(seconds.next_multiple_of(60))
}

pub(crate) fn sessions(setup: &Setup, clock: &ManualClock) -> Sessions {
    let store = MemoryStore::builder().clock(clock.clone()).build();
    let mut sessions = Sessions::builder(store)
        .cleanup_interval(None)
        .without_log();
    if setup.has(Feature::OptIns) {
        sessions = sessions.timeouts(Timeouts::default().without_renewal());
    }
    sessions.build()
}

pub(crate) fn site(setup: &Setup) -> Site {
    let is_plain = setup.has(Feature::PlainHttp);
    let scheme = if is_plain { "http" } else { "https" };
    Site::allowing_http(&format!("{scheme}://{HOST}")).unwrap()
}

pub(crate) fn transport(setup: &Setup, is_partitioned: bool) -> Transport {
    let mut transport = Transport::for_site(&site(setup));
    let mut cookie = CookieOptions::new().with_partitioned(is_partitioned);
    if let Some(same_site) = setup.same_site {
        cookie = cookie.with_same_site(same_site);
    }
    if setup.has(Feature::PlainHttp) {
        cookie = cookie.with_name("id").with_secure(false);
    }
    if setup.has(Feature::OwnCookie) {
        cookie = cookie.with_name(NAME).with_http_only(false);
        cookie = cookie.with_path(PATH).with_domain(HOST);
    }
    if setup.has(Feature::OptIns) {
        cookie = cookie.with_cross_site_writes(true);
        transport = transport.with_same_origin(SameOrigin::new().without_check_on_all_routes());
    }
    transport.with_cookie(cookie.build().unwrap())
}

pub(crate) fn old_cookie(setup: &Setup) -> PreviousCookie {
    match setup.has(Feature::OwnCookie) {
        true => PreviousCookie::new(NAME).with_path(PATH).with_domain(HOST),
        false => PreviousCookie::new("id"),
    }
}
