//! The live part of the panel: session events, sent to the browser as they happen (Server-Sent
//! Events).

use std::collections::VecDeque;
use std::convert::Infallible;
use std::pin::Pin;
use std::time::Duration;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::sse::{Event as Message, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use futures_util::Stream;
use futures_util::stream::unfold;
use session_core::store::feed::{Feed, FeedItem};
use session_core::store::{Freshness, LoadOutcome, Record};
use session_core::{Event, EventKind};
use session_tower::Session;
use tokio::sync::{broadcast, watch};
use tokio::time::{Interval, MissedTickBehavior, interval, sleep};

use crate::app::App;
use crate::live::Place;
use crate::pages::details;
use crate::problem::{Kind, Problem};

/// The interval at which the record is read again, for changes that no feed reports.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The duration of one stream. The browser reconnects by itself.
const LASTS: Duration = Duration::from_secs(15 * 60);

/// Opens the event stream of one panel. Without a session the answer is 204, so that the browser
/// does not reconnect.
pub(crate) async fn live(State(app): State<App>, session: Session) -> Result<Response, Problem> {
    let (Some(id), Some(record)) = (session.id().await?, session.record().await?) else {
        return Ok(StatusCode::NO_CONTENT.into_response());
    };
    let Some(place) = app.live().open(id, record.subject().is_none()) else {
        return Err(Problem::new(
            Kind::TooManyRequests,
            "too many panels are open",
        ));
    };
    let listener = Listener::new(app, session, record, place);
    Ok(Sse::new(listener.messages())
        .keep_alive(KeepAlive::default())
        .into_response())
}

/// The event stream of one open panel.
struct Listener {
    app: App,
    /// A future that resolves when the cookie that opened the panel is no longer accepted.
    refused: Pin<Box<dyn Future<Output = ()> + Send>>,
    /// The record that the panel currently shows.
    shown: Record,
    feed: Option<Feed>,
    events: broadcast::Receiver<Event>,
    look: Interval,
    stopping: watch::Receiver<bool>,
    waiting: VecDeque<Message>,
    has_ended: bool,
    place: Place,
}

/// An event that a listener waits for.
enum News {
    Refused,
    OfFeed(FeedItem),
    OfEvents(Event),
    Look,
    Stop,
}

impl Listener {
    fn new(app: App, session: Session, shown: Record, place: Place) -> Self {
        let watch = app.sessions().store().abilities().watch;
        let feed = watch.map(session_core::store::Watch::watch);
        let mut look = interval(LOOK_EVERY);
        look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self {
            refused: Box::pin(async move { session.ended().await }),
            feed,
            events: app.live().events(),
            look,
            stopping: app.stopping(),
            waiting: VecDeque::new(),
            has_ended: false,
            place,
            app,
            shown,
        }
    }

    fn messages(self) -> impl Stream<Item = Result<Message, Infallible>> {
        let end = Box::pin(sleep(LASTS));
        unfold((self, end), async |(mut listener, mut end)| {
            loop {
                if let Some(message) = listener.waiting.pop_front() {
                    return Some((Ok(message), (listener, end)));
                }
                if listener.has_ended {
                    return None;
                }
                tokio::select! {
                    news = listener.news() => listener.take(news).await,
                    () = &mut end => return None,
                }
            }
        })
    }

    async fn news(&mut self) -> News {
        let of_feed = async {
            match &mut self.feed {
                Some(feed) => feed.next().await,
                None => None,
            }
        };
        let of_session = async {
            tokio::select! {
                Some(item) = of_feed => News::OfFeed(item),
                event = self.events.recv() => match event {
                    Ok(event) => News::OfEvents(event),
                    Err(_) => News::Look,
                },
                _ = self.look.tick() => News::Look,
                _ = self.stopping.wait_for(|stopping| *stopping) => News::Stop,
            }
        };
        tokio::select! {
            // Checked first: data written after the cookie was replaced must not reach the holder
            // of the old cookie.
            biased;
            () = &mut self.refused => News::Refused,
            news = of_session => news,
        }
    }

    async fn take(&mut self, news: News) {
        match news {
            News::Refused => self.refuse().await,
            News::OfFeed(FeedItem::Renewed(id)) if id == self.place.id => {
                self.tell("The store's feed: a secret was issued, or used for the first time");
                self.look().await;
            }
            News::OfFeed(FeedItem::Changed(id)) if id == self.place.id => {
                self.tell("The store's feed: the record has changed");
                self.look().await;
            }
            News::OfFeed(_) => {}
            News::OfEvents(event) => {
                if let Some(text) = self.text(&event) {
                    self.tell(text);
                }
            }
            News::Look => self.look().await,
            News::Stop => self.has_ended = true,
        }
    }

    /// Ends the stream, and tells the panel if the session has ended. Otherwise the cookie was only
    /// replaced, and the browser reconnects with the new one.
    async fn refuse(&mut self) {
        let store = self.app.sessions().store();
        let loaded = store.load(self.place.id, Freshness::Source).await;
        if let Ok(LoadOutcome::Ended(_) | LoadOutcome::Absent) = loaded {
            let text = "The session has ended: it was signed out, or it expired.";
            self.waiting
                .push_back(Message::default().event("ended").data(text));
        }
        self.has_ended = true;
    }

    /// Updates the panel if the record has changed. Reading the record here does not count as use
    /// and moves no timeout.
    async fn look(&mut self) {
        let store = self.app.sessions().store();
        // On an error, the next look will try again.
        let Ok(LoadOutcome::Live(record)) = store.load(self.place.id, Freshness::Any).await else {
            return;
        };
        if record == self.shown {
            return;
        }
        if record.entries_block() != self.shown.entries_block() {
            self.tell("Its entries have changed");
        }
        let details = details(&self.app, Some((self.place.id, &record))).into_string();
        self.waiting
            .push_back(Message::default().event("session").data(details));
        self.shown = record;
    }

    fn text(&self, event: &Event) -> Option<&'static str> {
        if event.session == Some(self.place.id) {
            return match event.kind {
                EventKind::Renewed => Some("It was given a new secret; its id stays"),
                EventKind::Confirmed => Some("The password was confirmed"),
                EventKind::SupersededToken => Some("An old cookie was presented and refused"),
                EventKind::ReuseSuspected => {
                    Some("An old secret was presented: the cookie may have been stolen")
                }
                EventKind::WriteRefused => Some("A late write was refused"),
                _ => None,
            };
        }
        let subject = event.subject.as_ref()?.as_str();
        if self.shown.subject() != Some(subject) {
            return None;
        }
        match event.kind {
            EventKind::SignedIn => Some("You signed in on another device"),
            EventKind::Destroyed(_) => Some("One of your other devices was signed out"),
            _ => None,
        }
    }

    fn tell(&mut self, text: &str) {
        self.waiting
            .push_back(Message::default().event("happened").data(text));
    }
}
