//! A user's browser, which loads a page after each step and reports what it sees.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cookie::Cookie;
use session_core::{Clock as _, ManualClock, Timestamp};
use test_support::log::Log;

use crate::program::{Call, Origin, Setup, Step, Visit};
use crate::world::{self, Entries, HOST, HOUR, Head, Peer, Reply, START};

/// The application's own cookie.
pub(crate) const THEME: &str = "theme";
/// Added to every wait, so that none ends at the very moment at which a session does.
const MARGIN: Duration = Duration::from_mins(2);

pub(crate) struct Browser<'a, P> {
    pub(crate) app: P,
    setup: &'a Setup,
    clock: ManualClock,
    jar: Jar,
    copy: Option<Jar>,
}

/// Cookies by name, each with its end if it outlives the browser.
///
/// Attributes and lifetimes are part of the comparison, and the shared `CookieJar` keeps neither.
type Jar = BTreeMap<String, (Cookie<'static>, Option<Timestamp>)>;

/// What can be seen of one step.
#[derive(Debug)]
pub(crate) struct Seen {
    pub(crate) reply: Reply,
    pub(crate) page: Reply,
    /// What the copy of the cookies opens.
    pub(crate) copy: Entries,
    /// The end of the session's cookie, if it outlives the browser.
    pub(crate) kept_until: Option<Timestamp>,
    pub(crate) attributes: BTreeSet<String>,
    pub(crate) log: String,
}

impl Seen {
    pub(crate) const fn entries(&self) -> &Entries {
        &self.page.notes.entries
    }
}

impl<'a, P: Peer> Browser<'a, P> {
    pub(crate) async fn new(setup: &'a Setup) -> Self {
        let clock = ManualClock::at(START);
        Self {
            app: P::new(setup, &clock).await,
            setup,
            clock,
            jar: Jar::new(),
            copy: None,
        }
    }

    pub(crate) async fn play(&mut self, step: &Step) -> Seen {
        let mut reply = Reply::default();
        match step {
            Step::Visit(visit) => reply = self.visit(visit).await,
            Step::Wait(hours) => self.clock.advance(HOUR * *hours + MARGIN),
            Step::CloseBrowser => self.jar.retain(|_, (_, end)| end.is_some()),
            Step::CopyCookies => self.copy = Some(self.jar.clone()),
        }
        let set_expiry = self.setup.page_life.map(|life| Call::SetExpiry(Some(life)));
        let look = Visit {
            calls: [Call::Read].into_iter().chain(set_expiry).collect(),
            ..Visit::default()
        };
        let page = self.visit(&look).await;
        let copy = match &self.copy {
            Some(copy) => self.send(copy, &look).await.notes.entries,
            None => Entries::new(),
        };
        self.drop_expired();
        let cookies = || (self.jar.values()).filter(|(cookie, _)| cookie.name() != THEME);
        Seen {
            reply,
            page,
            copy,
            kept_until: cookies().filter_map(|(_, end)| *end).max(),
            attributes: cookies().map(|(cookie, _)| attributes(cookie)).collect(),
            log: Log::take(),
        }
    }

    async fn visit(&mut self, visit: &Visit) -> Reply {
        self.drop_expired();
        let reply = self.send(&self.jar, visit).await;
        for text in &reply.cookies {
            let cookie = Cookie::parse(text.clone()).unwrap();
            let life = cookie.max_age().map(world::whole_minutes);
            let end = life.map(|life| self.clock.now() + life);
            self.jar.insert(cookie.name().to_owned(), (cookie, end));
        }
        reply
    }

    fn drop_expired(&mut self) {
        let now = self.clock.now();
        (self.jar).retain(|_, (_, end)| end.is_none_or(|end| now < end));
    }

    async fn send(&self, jar: &Jar, visit: &Visit) -> Reply {
        let (method, site) = match visit.origin {
            Origin::OwnLink | Origin::Prefetch => ("GET", Some("same-origin")),
            Origin::OwnForm => ("POST", Some("same-origin")),
            Origin::ForeignLink => ("GET", Some("cross-site")),
            Origin::ForeignForm => ("POST", Some("cross-site")),
            Origin::Script => ("POST", None),
        };
        let mut headers = vec![("host", HOST.to_owned())];
        headers.extend(site.map(|site| ("sec-fetch-site", site.to_owned())));
        if visit.origin == Origin::Prefetch {
            headers.push(("sec-purpose", "prefetch".to_owned()));
        }
        if !jar.is_empty() && !self.setup.withholds(visit.origin) {
            let pairs = jar.values().map(|(pair, _)| pair.stripped().to_string());
            headers.push(("cookie", Vec::from_iter(pairs).join("; ")));
        }
        self.app.send(Head { method, headers }, visit).await
    }
}

fn attributes(cookie: &Cookie<'_>) -> String {
    let flags = (cookie.secure(), cookie.http_only(), cookie.partitioned());
    let scope = (cookie.same_site(), cookie.domain(), cookie.path());
    format!("{flags:?} {scope:?}")
}
