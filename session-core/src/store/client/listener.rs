//! The task that receives a server's notifications, for as long as somebody reads them.
//!
//! A database pays for each listener, and most applications have neither a cache nor a stream. So
//! the task disconnects after a minute without readers, and connects again for the next one.

use std::mem;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::store::client::runtime::Daemon;
use crate::store::client::wait::Deadline;
use crate::store::contract::error::{ErrorKind, StoreError};
use crate::store::contract::feed::{Feed, FeedItem, FeedPublisher};

/// The target of log lines. Filters name it, so it does not follow the path of this file.
const LOG_TARGET: &str = "session_core::store::listener";

/// The time without readers after which a listener disconnects.
const IDLE_TIMEOUT: Duration = Duration::from_mins(1);
/// The interval at which it checks whether its last reader has gone.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The source of a store's notifications.
pub trait Channel: Send + Sync + 'static {
    /// The store's name, for errors.
    const STORE: &str;
    /// The number of items by which a reader may lag behind before it receives a gap.
    const CAPACITY: usize;
    /// The pause after a failed attempt to connect.
    const RETRY_PAUSE: Duration;

    /// A subscription on the server, which ends when it is dropped.
    type Subscription: Send;

    /// Subscribes to everything that happens after this call, within the store's timeout.
    fn connect(&self) -> impl Future<Output = Result<Self::Subscription, StoreError>> + Send;

    /// Publishes notifications until the subscription is lost.
    fn receive(
        &self,
        subscription: Self::Subscription,
        publisher: &FeedPublisher,
    ) -> impl Future<Output = ()> + Send;

    /// Logs the first of a series of failed attempts to connect.
    fn log_failure(&self, error: &StoreError) {
        tracing::debug!(target: LOG_TARGET, %error, "the change feed failed to connect; retrying");
    }
}

/// Passes the notifications of a [`Channel`] on to readers, in a task that ends with this value.
#[derive(Debug)]
pub struct Listener<C> {
    shared: Arc<Shared<C>>,
    task: Daemon,
}

#[derive(Debug)]
struct Shared<C> {
    channel: C,
    publisher: FeedPublisher,
    is_connected: AtomicBool,
    /// Marked as changed by every use of the listener, which restarts the idle timeout.
    state: watch::Sender<State>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// Connected, or replacing a lost connection.
    Listening,
    /// Disconnected for lack of readers.
    Idle,
    /// Needed again, but not yet connected.
    Resuming,
}

impl<C: Channel> Listener<C> {
    /// Starts to listen at once, so that a wrong configuration shows when the store is opened.
    ///
    /// # Errors
    ///
    /// Those of [`Channel::connect`].
    pub async fn start(channel: C) -> Result<Self, StoreError> {
        let mut first = Some(channel.connect().await?);
        let shared = Arc::new(Shared {
            channel,
            publisher: FeedPublisher::new(C::CAPACITY),
            is_connected: AtomicBool::new(true),
            state: watch::Sender::new(State::Listening),
        });

        let task = Daemon::start({
            let shared = Arc::clone(&shared);
            move || {
                if first.is_none() {
                    // The task moves to another runtime, and loses its connection.
                    shared.set_connected(false);
                    shared.state.send_replace(State::Resuming);
                }
                Arc::clone(&shared).run(first.take())
            }
        });
        Ok(Self { shared, task })
    }

    /// The channel that it listens to.
    #[must_use]
    pub fn channel(&self) -> &C {
        &self.shared.channel
    }

    /// Adds a reader. If the listener was idle, the reader receives a gap once it has connected.
    #[must_use]
    pub fn subscribe(&self) -> Feed {
        self.task.ensure_running();
        let mut feed = self.shared.publisher.subscribe();
        feed.was_down = !self.shared.is_connected.load(Ordering::SeqCst);
        self.shared.wake();
        feed
    }

    /// Waits until an idle listener has connected again. It would miss a nonce sent before that.
    ///
    /// # Errors
    ///
    /// `Unavailable` at the deadline.
    pub async fn resume(&self, deadline: Deadline) -> Result<(), StoreError> {
        self.task.ensure_running();
        self.shared.wake();

        let resumed = deadline.within(self.shared.leaves(State::Resuming)).await;
        resumed.ok_or_else(|| {
            StoreError::new(C::STORE, ErrorKind::Unavailable)
                .because("the change feed is not connected")
        })
    }
}

impl<C: Channel> Shared<C> {
    /// Alternates between listening and being idle. `first` is the subscription that `start` made.
    async fn run(self: Arc<Self>, mut first: Option<C::Subscription>) {
        loop {
            tokio::select! {
                () = self.listen(first.take()) => {}
                () = self.becomes_idle() => self.set_connected(false),
            }
            self.leaves(State::Idle).await;
        }
    }

    /// Publishes notifications, and replaces each connection that is lost. Never returns.
    async fn listen(&self, mut first: Option<C::Subscription>) {
        loop {
            let subscription = match first.take() {
                Some(subscription) => subscription,
                None => self.reconnect().await,
            };
            self.channel.receive(subscription, &self.publisher).await;
            self.set_connected(false);
        }
    }

    /// Records the change, and then sends a gap. After a loss, it makes caches drop their copies.
    /// After a reconnect, it stands for the notifications that were missed.
    fn set_connected(&self, is_connected: bool) {
        self.is_connected.store(is_connected, Ordering::SeqCst);
        self.publisher.send(FeedItem::Gap);
    }

    async fn reconnect(&self) -> C::Subscription {
        let mut is_logged = false;
        let subscription = loop {
            match self.channel.connect().await {
                Ok(subscription) => break subscription,
                Err(_) if is_logged => {}
                Err(error) => self.channel.log_failure(&error),
            }
            is_logged = true;
            sleep(C::RETRY_PAUSE).await;
        };

        self.set_connected(true);
        self.state
            .send_if_modified(|state| mem::replace(state, State::Listening) != State::Listening);
        subscription
    }

    /// Waits until nobody has read the feed for the idle timeout, and sets the state to `Idle`.
    async fn becomes_idle(&self) {
        loop {
            let mut uses = self.state.subscribe();
            if self.publisher.has_readers() {
                sleep(CHECK_INTERVAL).await;
                continue;
            }
            if timeout(IDLE_TIMEOUT, uses.changed()).await.is_ok() {
                continue;
            }

            // Under the state's lock, a new reader is either counted here or finds `Idle`.
            let is_idle = self.state.send_if_modified(|state| {
                if !self.publisher.has_readers() {
                    *state = State::Idle;
                }
                *state == State::Idle
            });
            if is_idle {
                return;
            }
        }
    }

    /// Restarts the idle timeout, and makes an idle listener connect again.
    fn wake(&self) {
        self.state.send_modify(|state| {
            if *state == State::Idle {
                *state = State::Resuming;
            }
        });
    }

    /// Waits until the listener is in any state but this one.
    async fn leaves(&self, state: State) {
        // Cannot fail, because `self` holds the sender.
        let _ = self.state.subscribe().wait_for(|now| *now != state).await;
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use futures_util::FutureExt as _;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// Takes two seconds to connect. Each subscription holds a clone.
    #[derive(Default)]
    struct Slow(Arc<()>);

    impl Channel for Slow {
        const STORE: &str = "slow";
        const CAPACITY: usize = 8;
        const RETRY_PAUSE: Duration = SECOND;

        type Subscription = Arc<()>;

        async fn connect(&self) -> Result<Arc<()>, StoreError> {
            sleep(2 * SECOND).await;
            Ok(Arc::clone(&self.0))
        }

        async fn receive(&self, _subscription: Arc<()>, _: &FeedPublisher) {
            pending::<()>().await;
        }
    }

    async fn is_connected_after(seconds: u32, listener: &Listener<Slow>) -> bool {
        sleep(seconds * SECOND).await;
        Arc::strong_count(&listener.channel().0) > 1
    }

    #[tokio::test(start_paused = true)]
    async fn it_listens_until_a_minute_after_its_last_reader() {
        let listener = Listener::start(Slow::default()).await.unwrap();
        assert!(is_connected_after(59, &listener).await);

        drop(listener.subscribe());
        assert!(is_connected_after(59, &listener).await);

        let mut feed = listener.subscribe();
        assert!(is_connected_after(600, &listener).await);
        assert_eq!(feed.next().now_or_never(), None);

        drop(feed);
        assert!(is_connected_after(59, &listener).await);
        assert!(!is_connected_after(3, &listener).await);
    }

    #[tokio::test(start_paused = true)]
    async fn a_later_reader_receives_one_gap_once_it_listens_again() {
        let listener = Listener::start(Slow::default()).await.unwrap();
        for _ in 0..2 {
            assert!(!is_connected_after(62, &listener).await);

            let mut feed = listener.subscribe();
            let early = listener.resume(Deadline::after(SECOND)).await;
            assert_eq!(early.unwrap_err().kind(), ErrorKind::Unavailable);
            assert_eq!(feed.next().now_or_never(), None);

            listener.resume(Deadline::after(2 * SECOND)).await.unwrap();
            assert_eq!(feed.next().now_or_never(), Some(Some(FeedItem::Gap)));
            assert!(is_connected_after(600, &listener).await);
            assert_eq!(feed.next().now_or_never(), None);
        }
    }
}
