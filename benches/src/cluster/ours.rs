//! `store-cluster`.

use std::assert_matches;
use std::time::Duration;

use session_core::store::feed::FeedItem;
use session_core::store::record::{EntryName, SessionSecret};
use session_core::store::{
    ApplyOutcome, Change, Freshness, LoadOutcome, NewRecord, Remember, SessionId, SessionStore,
};
use session_core::{JsonText, Timeouts};
use store_cluster::{ClusterStore, Credentials, WriteAck};

use super::node::{NodeSetup, Seen};
use super::speed::SESSIONS;
use super::{ClusterContender, Replicated};
use crate::payload::{COUNTER, Payload};
use crate::subject::Role;

/// The timeout of calls, which may be slow on a machine with sixteen nodes.
const LIMIT: Duration = Duration::from_mins(1);

#[must_use]
pub(super) fn store_cluster() -> ClusterContender {
    ClusterContender {
        name: "store-cluster",
        role: Role::Ours,
        keeps: true,
        acknowledges: true,
        open: |setup| Box::pin(async { Box::new(Ours::start(setup).await) as _ }),
    }
}

struct Ours {
    address: String,
    store: ClusterStore,
    number: usize,
    entries: Vec<(EntryName, JsonText)>,
    counter: EntryName,
}

impl Ours {
    async fn start(setup: NodeSetup) -> Self {
        let [authority, chain, key] = setup.tls.each_ref().map(|pem| pem.as_bytes());
        let ack = if setup.waits {
            WriteAck::ONE
        } else {
            WriteAck::Local
        };
        // A node behind a proxy reports the proxy's address, so its own port has to be chosen in
        // advance.
        let listens = if setup.advertise.is_some() {
            format!("127.0.0.1:{}", test_servers::free_port())
        } else {
            "127.0.0.1:0".to_owned()
        };
        let mut builder = ClusterStore::builder(NodeSetup::NAME)
            .listen(&listens)
            .node(&format!("node-{}", setup.number))
            .seeds(setup.joins.iter().map(String::as_str))
            .credentials(Credentials::pem(authority, chain, key))
            .acknowledge_ends(ack)
            .timeout(LIMIT)
            .bootstrap_wait(LIMIT);
        if !setup.by_default {
            builder = builder.acknowledge(ack);
        }
        if let Some(addr) = setup.advertise {
            builder = builder.advertise(&addr.to_string());
        }
        let store = builder.start().await.unwrap();
        tokio::spawn(watch(store.clone(), setup.seen));
        // Parsed once, so that parsing is not part of what is measured.
        let entries = Payload::of(NodeSetup::BYTES).parsed();
        Self {
            address: match setup.advertise {
                Some(_) => listens,
                None => store.address().to_string(),
            },
            store,
            number: setup.number,
            entries,
            counter: EntryName::new(COUNTER).unwrap(),
        }
    }

    /// Derives an id from a number, so that no list of ids is needed.
    fn id(&self, number: usize) -> SessionId {
        let mut bytes = [0; 16];
        for (salt, half) in (1..).zip(bytes.as_chunks_mut::<8>().0) {
            let mut mixed = u64::wrapping_mul(salt, 0x9e37_79b9_7f4a_7c15);
            mixed = mixed.wrapping_add(((self.number << 48) + number) as u64);
            mixed = (mixed ^ mixed >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
            mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
            *half = (mixed ^ mixed >> 31).to_be_bytes();
        }
        // So that other nodes can tell which session has ended.
        bytes[12..].copy_from_slice(&u32::try_from(number).unwrap().to_be_bytes());
        SessionId::from_bytes(bytes)
    }

    async fn apply(&self, number: usize, change: &Change) {
        let applied = self
            .store
            .apply(self.id(number), change, None)
            .await
            .unwrap();
        assert_matches!(
            applied,
            ApplyOutcome::Applied { .. },
            "a change was refused: {applied:?}"
        );
    }
}

/// Records changes as an application would see them: reported by the feed, then loaded.
async fn watch(store: ClusterStore, seen: Seen) {
    let mut feed = store.abilities().watch.unwrap().watch();
    while let Some(item) = feed.next().await {
        if let FeedItem::Ended(id) = item {
            let number = u32::from_be_bytes(*id.as_bytes().last_chunk().unwrap()) as usize;
            // A longer list would count as memory of the tombstones.
            if number < SESSIONS {
                seen.note(&(number + 1).to_string());
            }
        }

        let FeedItem::Changed(id) = item else {
            continue;
        };
        if let LoadOutcome::Live(record) = store.load(id, Freshness::Any).await.unwrap() {
            let mut entries = record.entries();
            if let Some((_, value)) = entries.find(|(name, _)| *name == COUNTER) {
                seen.note(value);
            }
        }
    }
}

#[async_trait::async_trait]
impl Replicated for Ours {
    fn address(&self) -> String {
        self.address.clone()
    }

    async fn ready(&self) {
        self.store.ready().await;
    }

    fn peers(&self) -> usize {
        let members = self.store.members();
        members
            .iter()
            .filter(|member| member.is_up && member.is_linked)
            .count()
    }

    fn sessions(&self) -> usize {
        self.store.usage().sessions
    }

    async fn make(&self, number: usize) {
        let record = NewRecord::new(SessionSecret::generate().hash(), Timeouts::default())
            .with_entries(self.entries.iter().cloned());
        self.store.create(self.id(number), &record).await.unwrap();
    }

    async fn write(&self, number: usize, value: &str) {
        let value = JsonText::parse(value).unwrap();
        let change = Change::new().set(self.counter.clone(), value);
        self.apply(number, &change).await;
    }

    async fn end(&self, number: usize) {
        assert!(
            self.store
                .delete(self.id(number), Remember::Secrets)
                .await
                .unwrap()
        );
    }
}
