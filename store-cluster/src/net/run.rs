//! The tasks of the mesh.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;

use tokio::task::{AbortHandle, JoinSet};

use super::accept;
use super::credentials::Security;
use super::link::Link;
use super::mesh::{Mesh, MeshHandler};
use super::stream::Listener;

impl Mesh {
    /// Accepts connections and maintains the links until the mesh is closed.
    pub(crate) async fn run(self: Arc<Self>, listener: Listener, handler: Arc<dyn MeshHandler>) {
        let reload = async {
            if let Security::Tls(tls) = &self.local.security {
                tls.keep_reloading().await;
            }
        };
        let serve = async {
            tokio::join!(
                accept::run(&self, listener, &handler),
                self.maintain_links(&handler),
                reload,
            )
        };

        tokio::select! {
            _ = serve => {}
            () = self.closed.notified() => {}
        }
    }

    /// Runs one task for each link.
    async fn maintain_links(self: &Arc<Self>, handler: &Arc<dyn MeshHandler>) {
        let mut tasks = JoinSet::new();
        let mut running: HashMap<SocketAddr, (Arc<Link>, AbortHandle)> = HashMap::new();
        loop {
            let links: Vec<_> = self.links.lock().values().cloned().collect();

            // Stop the tasks of removed links.
            running.retain(|_, (running, task)| {
                let is_wanted = links.iter().any(|link| Arc::ptr_eq(link, running));
                if !is_wanted {
                    task.abort();
                }
                is_wanted
            });

            // Start a task for each new link.
            for link in links {
                running.entry(link.addr).or_insert_with(|| {
                    let mesh = Arc::clone(self);
                    let handler = Arc::clone(handler);
                    let maintained = Arc::clone(&link);
                    let task =
                        tasks.spawn(async move { maintained.maintain(&mesh, &handler).await });
                    (link, task)
                });
            }

            // An aborted task stays in the set until it is joined.
            while tasks.try_join_next().is_some() {}
            self.links_changed.notified().await;
        }
    }
}
