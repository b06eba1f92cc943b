//! The final reads, once the load is off.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use session_core::store::{SessionId, Subject};

use super::{LIMIT, Load, is_limited};
use crate::cluster::nodes::{CALL_TIMEOUT, NODES, Process};
use crate::cluster::protocol::{Request, Response};
use crate::event::{Event, Found, Span};
use crate::recorded;

impl Load {
    /// Reads every session on every node, once the load is off.
    pub(crate) async fn settle(&self) -> Result<(), String> {
        let ids = self.ledger.lock().ids();
        let mut counts = BTreeMap::<Subject, usize>::new();
        for some in ids.chunks(256) {
            let begun = recorded::now();
            let looks = some.iter().map(|id| self.look_everywhere(*id));
            for (id, shown) in some.iter().zip(join_all(looks).await) {
                let (shown, ended) = (shown?, Some(recorded::now()));
                let mut ledger = self.ledger.lock();
                if let Some(subject) = ledger.subject_of(*id)
                    && !shown.contains(&Found::Nothing)
                {
                    *counts.entry(subject.clone()).or_default() += 1;
                }
                ledger.settle(*id, Span { begun, ended }, shown);
            }
        }
        for (subject, count) in counts
            .into_iter()
            .filter(|(subject, _)| is_limited(subject))
        {
            let limit = LIMIT;
            self.ledger.lock().add(Event::Listed {
                subject,
                count,
                limit,
            });
        }
        Ok(())
    }

    async fn look_everywhere(&self, id: SessionId) -> Result<Vec<Found>, String> {
        let mut shown = Vec::new();
        for node in 0..NODES {
            shown.push(self.look_at(id, node).await?);
        }
        Ok(shown)
    }

    async fn look_at(&self, id: SessionId, node: usize) -> Result<Found, String> {
        let process: Arc<Process> = self.cluster.process(node).ok_or("a node is missing")?;
        let mut last = None;
        // The machine may be busy with other things, and so may a node be: an absent session is
        // looked up on all nodes.
        for _ in 0..60 {
            match process.call(Request::Load { id }, CALL_TIMEOUT).await {
                Ok(Response::Live(sight)) => return Ok(Found::Read(sight)),
                Ok(Response::Gone) => return Ok(Found::Nothing),
                other => last = Some(other),
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        Err(format!("node {node} does not answer in the end: {last:?}"))
    }
}
