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
use crate::live::Permit;
use crate::pages::details;
use crate::problem::{Kind, Problem};

/// The interval at which the record is read again, for changes that no feed reports.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The duration of one stream. The browser reconnects by itself.
const STREAM_DURATION: Duration = Duration::from_mins(15);

/// Opens the event stream of one panel. Without a session the response is 204, so that the browser
/// does not reconnect.
pub(crate) async fn live(State(app): State<App>, session: Session) -> Result<Response, Problem> {
    let (Some(id), Some(record)) = (session.id().await?, session.record().await?) else {
        return Ok(StatusCode::NO_CONTENT.into_response());
    };
    let Some(permit) = app.live().open(id, record.subject().is_none()) else {
        return Err(Problem::new(
            Kind::TooManyRequests,
            "too many panels are open",
        ));
    };
    let listener = Listener::new(app, session, record, permit);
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
    poll: Interval,
    stopping: watch::Receiver<bool>,
    pending: VecDeque<Message>,
    has_ended: bool,
    permit: Permit,
}

/// An event that a listener waits for.
enum Notification {
    Refused,
    Feed(FeedItem),
    Event(Event),
    Poll,
    Stop,
}

impl Listener {
    fn new(app: App, session: Session, shown: Record, permit: Permit) -> Self {
        let watch = app.sessions().store().abilities().watch;
        let feed = watch.map(session_core::store::Watch::watch);
        let mut poll = interval(POLL_INTERVAL);
        poll.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self {
            refused: Box::pin(async move { session.ended().await }),
            feed,
            events: app.live().events(),
            poll,
            stopping: app.stopping(),
            pending: VecDeque::new(),
            has_ended: false,
            permit,
            app,
            shown,
        }
    }

    fn messages(self) -> impl Stream<Item = Result<Message, Infallible>> {
        let end = Box::pin(sleep(STREAM_DURATION));
        unfold((self, end), async |(mut listener, mut end)| {
            loop {
                if let Some(message) = listener.pending.pop_front() {
                    return Some((Ok(message), (listener, end)));
                }
                if listener.has_ended {
                    return None;
                }
                tokio::select! {
                    notification = listener.notification() => listener.handle(notification).await,
                    () = &mut end => return None,
                }
            }
        })
    }

    async fn notification(&mut self) -> Notification {
        let from_feed = async {
            match &mut self.feed {
                Some(feed) => feed.next().await,
                None => None,
            }
        };
        let from_session = async {
            tokio::select! {
                Some(item) = from_feed => Notification::Feed(item),
                event = self.events.recv() => match event {
                    Ok(event) => Notification::Event(event),
                    Err(_) => Notification::Poll,
                },
                _ = self.poll.tick() => Notification::Poll,
                _ = self.stopping.wait_for(|stopping| *stopping) => Notification::Stop,
            }
        };

        tokio::select! {
            // Checked first: data written after the cookie was replaced must not reach the holder
            // of the old cookie.
            biased;
            () = &mut self.refused => Notification::Refused,
            notification = from_session => notification,
        }
    }

    async fn handle(&mut self, notification: Notification) {
        match notification {
            Notification::Refused => self.refuse().await,
            Notification::Feed(FeedItem::Renewed(id)) if id == self.permit.id => {
                self.publish("The store's feed: a secret was issued, or used for the first time");
                self.poll().await;
            }
            Notification::Feed(FeedItem::Changed(id)) if id == self.permit.id => {
                self.publish("The store's feed: the record has changed");
                self.poll().await;
            }
            Notification::Feed(_) => {}
            Notification::Event(event) => {
                if let Some(text) = self.text(&event) {
                    self.publish(text);
                }
            }
            Notification::Poll => self.poll().await,
            Notification::Stop => self.has_ended = true,
        }
    }

    /// Ends the stream, and tells the panel if the session has ended. Otherwise the cookie was only
    /// replaced, and the browser reconnects with the new one.
    async fn refuse(&mut self) {
        let store = self.app.sessions().store();
        let loaded = store.load(self.permit.id, Freshness::Source).await;
        if let Ok(LoadOutcome::Ended(_) | LoadOutcome::Absent) = loaded {
            let text = "The session has ended: it was signed out, or it expired.";
            self.pending
                .push_back(Message::default().event("ended").data(text));
        }
        self.has_ended = true;
    }

    /// Updates the panel if the record has changed. Reading the record here does not count as use
    /// and moves no timeout.
    async fn poll(&mut self) {
        let store = self.app.sessions().store();
        // On an error, the next poll will try again.
        let Ok(LoadOutcome::Live(record)) = store.load(self.permit.id, Freshness::Any).await else {
            return;
        };
        if record == self.shown {
            return;
        }

        if record.entries_block() != self.shown.entries_block() {
            self.publish("Its entries have changed");
        }

        let details = details(&self.app, Some((self.permit.id, &record))).into_string();
        self.pending
            .push_back(Message::default().event("session").data(details));
        self.shown = record;
    }

    fn text(&self, event: &Event) -> Option<&'static str> {
        if event.session == Some(self.permit.id) {
            return match event.kind {
                EventKind::Renewed => Some("Its secret was rotated; its id is unchanged"),
                EventKind::Confirmed => Some("The password was confirmed"),
                EventKind::SupersededToken => Some("An old cookie was presented and refused"),
                EventKind::ReuseSuspected => {
                    Some("An old secret was presented: the cookie may have been stolen")
                }
                EventKind::Unproven => {
                    Some("A copied cookie was refused: the device key is missing")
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

    fn publish(&mut self, text: &str) {
        self.pending
            .push_back(Message::default().event("happened").data(text));
    }
}
