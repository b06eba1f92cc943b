//! People who use the application without a pause.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use futures_util::future::join_all;
use reqwest::StatusCode;
use tokio::task::JoinHandle;

use crate::support::{Client, eventually};

/// Twelve clients that look at their sessions without a pause.
pub(crate) struct Load {
    is_over: Arc<AtomicBool>,
    answered: Arc<AtomicUsize>,
    clients: Vec<JoinHandle<usize>>,
}

impl Load {
    pub(crate) fn start(people: &[Client]) -> Self {
        let is_over = Arc::new(AtomicBool::new(false));
        let answered = Arc::new(AtomicUsize::new(0));
        let clients = people.iter().take(12).cloned().map(|client| {
            let (is_over, answered) = (Arc::clone(&is_over), Arc::clone(&answered));
            tokio::spawn(async move {
                let mut failed = 0;
                while !is_over.load(Ordering::Relaxed) {
                    let response = client.get("/api/session").send().await;
                    let is_answered = response.is_ok_and(|it| it.status() == StatusCode::OK);
                    failed += usize::from(!is_answered);
                    answered.fetch_add(1, Ordering::Relaxed);
                }
                failed
            })
        });
        Self {
            clients: clients.collect(),
            is_over,
            answered,
        }
    }

    /// Waits until this number of further requests are answered.
    pub(crate) async fn goes_on(&self, requests: usize) {
        let until = self.answered.load(Ordering::Relaxed) + requests;
        eventually("requests are answered", async || {
            self.answered.load(Ordering::Relaxed) >= until
        })
        .await;
    }

    /// Returns the number of requests that failed.
    pub(crate) async fn end(self) -> usize {
        self.is_over.store(true, Ordering::Relaxed);
        let failed = join_all(self.clients).await;
        failed.into_iter().map(Result::unwrap).sum()
    }
}
