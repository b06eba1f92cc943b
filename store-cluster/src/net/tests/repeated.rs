//! A member that repeats old frames on its own link.

use std::assert_matches;
use std::sync::Arc;
use std::time::Duration;

use session_core::Timeouts;
use session_core::store::record::SecretHash;
use session_core::store::{
    Clock, CreateOutcome, Freshness, LoadOutcome, NewRecord, Remember, SessionId, SessionStore,
};

use tokio::time::{sleep, timeout};

use super::authority::Authority;
use super::node::{Node, Seen, eventually};
use crate::ClusterStore;
use crate::replica::{Effects, LookedUp, Now, Replica, ReplicaOptions};
use crate::state::Incarnation;
use crate::wire::{Protocol, VERSION};

/// A member whose frames the test transports.
struct Member {
    node: Node,
    replica: Replica,
    peer: Incarnation,
    /// The number of events that the replica has processed.
    processed: usize,
}

impl Member {
    /// Joins the cluster of a store.
    async fn join(store: &ClusterStore, authority: &Authority) -> Self {
        let theirs = &store.node().mesh.local;
        let security = authority.security().await;
        let node = Node::with(|local| {
            local.security = security;
            local.terms = theirs.terms;
            local.clock = Arc::clone(&theirs.clock);
        });

        let mut replica = Replica::new(ReplicaOptions::new(Incarnation(node.incarnation())));
        replica.become_ready(&mut Effects::new());
        node.mesh.set_addrs(&[store.address()].into(), |_| true);
        Self {
            peer: Incarnation(theirs.peer.incarnation),
            node,
            replica,
            processed: 0,
        }
    }

    fn now(&self) -> Now {
        Now {
            wall: self.node.mesh.local.clock.now(),
            uptime: Duration::from_secs(1),
        }
    }

    /// Passes new events to the replica, and sends its frames, which are returned.
    fn speak(&mut self) -> Vec<u8> {
        let now = self.now();
        let mut effects = Effects::new();
        for seen in self.node.seen().into_iter().skip(self.processed) {
            self.processed += 1;
            match seen {
                Seen::Opened(_) => self.replica.linked(self.peer, Protocol::OURS, &mut effects),
                Seen::Closed(_) => self.replica.unlinked(self.peer, &mut effects),
                Seen::Frame(_, kind, body) => {
                    let from = self.peer;
                    self.replica
                        .receive(now, from, kind, VERSION, &body, &mut effects)
                        .unwrap();
                }
                Seen::Datagram(_) | Seen::Left(_) => {}
            }
        }

        let mut bytes = Vec::new();
        self.replica
            .next_frames(now, self.peer, &mut bytes, 1 << 20);
        self.node.sends_bytes(self.peer.0, bytes.clone());
        bytes
    }

    /// Exchanges frames until a condition holds, and returns those that were sent.
    async fn speak_until(&mut self, holds: impl AsyncFn() -> bool) -> Vec<u8> {
        let speaking = async {
            let mut said = Vec::new();
            while !holds().await {
                said.extend(self.speak());
                sleep(Duration::from_millis(5)).await;
            }
            said
        };
        let said = timeout(Duration::from_secs(30), speaking).await;
        said.expect("it never held")
    }

    fn create(&mut self, byte: u8) -> SessionId {
        let now = self.now();
        let id = SessionId::from_bytes([byte; 16]);
        let timeouts = Timeouts::new(Duration::from_hours(1)).with_idle(Duration::from_mins(30));
        let new = NewRecord::new(SecretHash::from_bytes([byte; 32]), timeouts);
        let written = self.replica.create(now, id, &new, &mut Effects::new());
        assert_matches!(written.unwrap().outcome, CreateOutcome::Created(_));
        id
    }

    fn links(&self) -> usize {
        let is_opened = |seen: &&Seen| matches!(seen, Seen::Opened(_));
        self.node.seen().iter().filter(is_opened).count()
    }
}

async fn holds(store: &ClusterStore, id: SessionId) -> bool {
    let loaded = store.load(id, Freshness::Any).await;
    matches!(loaded, Ok(LoadOutcome::Live(_)))
}

#[tokio::test]
async fn a_repeated_frame_is_refused_and_counted_and_changes_nothing() {
    let authority = Authority::new();
    let store = ClusterStore::builder("shop")
        .listen("127.0.0.1:0")
        .credentials(authority.credentials("shop"))
        .start()
        .await
        .unwrap();
    store.ready().await;

    let mut member = Member::join(&store, &authority).await;
    let id = member.create(1);
    let old = member.speak_until(async || holds(&store, id).await).await;

    let now = member.now();
    let deleted = member.replica.delete(
        now,
        id,
        Remember::Secrets,
        LookedUp::Yes,
        &mut Effects::new(),
    );
    assert!(deleted.unwrap().outcome);
    member.speak_until(async || !holds(&store, id).await).await;
    let before = (store.known(), store.usage(), member.links());

    member.node.sends_bytes(member.peer.0, old);
    eventually(|| store.refusals().repeated == 1, "it is refused").await;
    assert_eq!((store.known(), store.usage()), (before.0, before.1));
    assert!(!holds(&store, id).await);

    // The link is opened again, and works.
    eventually(|| member.links() > before.2, "the link is made anew").await;
    let next = member.create(2);
    member.speak_until(async || holds(&store, next).await).await;
    assert_eq!(store.refusals().repeated, 1);
}
