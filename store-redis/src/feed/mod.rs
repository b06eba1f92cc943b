//! The feed of ended and renewed sessions, received from the servers' publish/subscribe channel.

pub(crate) mod message;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, ready, try_join_all};
use futures_util::stream::{SelectAll, StreamExt, once};
use parking_lot::Mutex;
use redis::aio::{PubSub, PubSubSink};
use session_core::store::StoreError;
use session_core::store::feed::{Feed, FeedPublisher};
use session_core::store::listener::{Channel, Listener};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::feed::message::{Echoes, Message};
use crate::redis::error::{NAME, timed_out, unavailable};
use crate::redis::routing::client::Client;
use crate::redis::routing::slot_map::{Master, SlotMap};

/// The interval at which connections, and the assignment of slots to masters, are checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The pause between two attempts to reach the masters that a subscription lacks.
const PARTIAL_RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Receives messages from all masters and publishes them to readers. The task ends with this value.
pub(crate) struct FeedListener(Listener<Messages>);

/// The channel on all masters, for the task and for calls that send nonces. A nonce is the id of
/// a heartbeat: once it comes back on the feed, everything published before it has arrived.
struct Messages {
    client: Arc<Client>,
    name: String,
    /// Set by a subscription to every master, until that is lost or replaced.
    slot_map: Mutex<Option<Arc<SlotMap>>>,
    /// Notified when a master reports another slot map.
    is_outdated: Notify,
}

impl FeedListener {
    /// Subscribes to all masters that can be reached.
    pub(crate) async fn start(client: Arc<Client>, name: String) -> Result<Self, StoreError> {
        let channel = Messages {
            client,
            name,
            slot_map: Mutex::default(),
            is_outdated: Notify::new(),
        };
        Listener::start(channel).await.map(Self)
    }

    pub(crate) fn subscribe(&self) -> Feed {
        self.0.subscribe()
    }

    /// Sends a nonce to each master. Fails if the feed is not subscribed to every master, or a
    /// master reports another slot map.
    pub(crate) async fn echo(&self, nonce: u64) -> Result<(), StoreError> {
        let channel = self.0.channel();
        let client = &channel.client;
        self.0.resume(client.deadline()).await?;

        let slot_map = channel.slot_map.lock().clone();
        let slot_map = slot_map
            .ok_or_else(|| unavailable("the change feed is not connected to every master"))?;

        let sending = slot_map.masters().map(|master| async {
            let connection = client.connection_to(master).await?;
            let sent = async {
                // Asked before the nonce is sent, so that a failover before this call is noticed.
                if client.slot_map_at(&connection).await? != *slot_map {
                    channel.is_outdated.notify_waiters();
                    return Err(unavailable("the master has changed"));
                }

                let message = Message::nonce(nonce, &master.name);
                let published = connection.publish(&channel.name, message).await;
                published.map_err(unavailable)
            };
            timeout(client.timeout, sent).await.unwrap_or_else(|_| {
                // The connection may be lost without either end noticing.
                connection.retire();
                Err(timed_out())
            })
        });
        try_join_all(sending).await.map(drop)
    }
}

impl Channel for Messages {
    const STORE: &str = NAME;
    const CAPACITY: usize = 1024;
    const RETRY_PAUSE: Duration = Duration::from_millis(250);

    type Subscription = Subscription;

    async fn connect(&self) -> Result<Subscription, StoreError> {
        let subscription = Subscription::open(self).await?;
        let slot_map = Arc::clone(&subscription.slot_map);
        *self.slot_map.lock() = subscription.is_complete.then_some(slot_map);
        Ok(subscription)
    }

    async fn receive(&self, subscription: Subscription, publisher: &FeedPublisher) {
        subscription.listen(self, publisher).await;
        *self.slot_map.lock() = None;
    }
}

/// The connections to the masters of a slot map. Some may be missing.
struct Subscription {
    slot_map: Arc<SlotMap>,
    connections: Vec<(Master, PubSub)>,
    /// `true` if there is a connection to every master.
    is_complete: bool,
}

impl Subscription {
    async fn open(channel: &Messages) -> Result<Self, StoreError> {
        let client = &channel.client;
        let opening = async {
            let slot_map = Arc::new(client.slot_map().await?);
            let opening = slot_map.masters().map(|master| async {
                let listening = client.connector.listen(&master.address, &channel.name);
                Ok((master.clone(), listening.await?))
            });

            let mut connections = Vec::new();
            let mut is_complete = true;
            let mut last_error = unavailable("no known servers");
            for opened in join_all(opening).await {
                match opened {
                    Ok(connection) => connections.push(connection),
                    Err(error) => {
                        last_error = error;
                        is_complete = false;
                    }
                }
            }

            if connections.is_empty() {
                return Err(last_error);
            }
            Ok(Self {
                slot_map,
                connections,
                is_complete,
            })
        };

        let opened = timeout(client.timeout, opening).await;
        opened.map_err(|_| timed_out())?
    }

    /// Publishes messages until a connection is lost, another master has taken over, or a missing
    /// one is back.
    async fn listen(self, channel: &Messages, publisher: &FeedPublisher) {
        // The messages of all connections arrive in one stream, each with the number of its
        // connection. A closed connection yields `None`, which ends the subscription.
        let mut sinks = Vec::new();
        let mut messages = SelectAll::new();
        let mut masters = Vec::new();
        for (index, (master, pubsub)) in self.connections.into_iter().enumerate() {
            let (sink, stream) = pubsub.split();
            masters.push(master);
            sinks.push(sink);
            let stream = stream.map(move |message| Some((index, message)));
            messages.push(stream.chain(once(ready(None))).boxed());
        }

        let receiving = async {
            let mut echoes = Echoes::of(&masters);
            while let Some(Some((index, message))) = messages.next().await {
                let item = match Message::read(message.get_payload_bytes()) {
                    // On a cluster, every connection receives the messages of all masters.
                    Some(Message::Item(id, item)) => {
                        (index == self.slot_map.connection_of(id.shard(), &masters)).then_some(item)
                    }
                    Some(Message::Nonce(nonce, of)) => echoes.received(nonce, of, index),
                    None => None,
                };
                if let Some(item) = item {
                    publisher.send(item);
                }
            }
        };

        // A lost connection and an idle one look alike, so they are pinged.
        let checking = check_servers(&channel.client, &self.slot_map, sinks);
        let retrying = retry_missing(channel, &self.slot_map, &masters);

        tokio::select! {
            () = receiving => {}
            () = checking => {}
            () = retrying, if !self.is_complete => {}
            () = channel.is_outdated.notified() => {}
        }
    }
}

/// Returns when a connection does not answer, or another master has taken over.
async fn check_servers(client: &Client, slot_map: &SlotMap, mut sinks: Vec<PubSubSink>) {
    loop {
        sleep(CHECK_INTERVAL).await;

        let pings = sinks.iter_mut().map(|sink| async {
            let ping = timeout(client.timeout, sink.ping::<redis::Value>()).await;
            matches!(ping, Ok(Ok(_)))
        });
        if join_all(pings).await.contains(&false) {
            return;
        }

        match timeout(client.timeout, client.slot_map()).await {
            Ok(Ok(now)) if now != *slot_map => return,
            // Nothing has changed, or the query has failed and the next round repeats it.
            _ => {}
        }
    }
}

/// Returns when a master that is not `connected` accepts a subscription, or the slots have moved.
///
/// The other connections stay open meanwhile, and receive all messages of the cluster. Replacing
/// them would be a gap, after which every application server [sweeps](crate::rollback) anew.
async fn retry_missing(channel: &Messages, slot_map: &SlotMap, connected: &[Master]) {
    let client = &channel.client;
    loop {
        sleep(PARTIAL_RETRY_PAUSE).await;

        // An equal map may have a newer address.
        let current = match timeout(client.timeout, client.slot_map()).await {
            Ok(Ok(current)) if current == *slot_map => current,
            Ok(Ok(_)) => return,
            Ok(Err(_)) | Err(_) => continue,
        };

        let attempts = current
            .masters()
            .filter(|master| !connected.contains(master))
            .map(|master| client.connector.listen(&master.address, &channel.name));
        if join_all(attempts).await.iter().any(Result::is_ok) {
            return;
        }
    }
}
