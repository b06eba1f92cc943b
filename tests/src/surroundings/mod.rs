//! Ordinary surroundings: what befalls servers and files where people run them, and what users then
//! see.

mod answers;
mod dependent;
mod maintenance;
mod people;
mod proxy;
mod scene;
mod situations;

use std::time::Duration;

use async_trait::async_trait;
use session_core::store::{SessionId, SharedStore, StoreError};

pub use answers::{Answer, Answers, Seen};
pub use proxy::{Proxy, Traffic};
pub use situations::Situation;

/// The surroundings of a store: its server or its file, and what can be done to them.
///
/// [`Suite::surroundings`](crate::Suite::surroundings) puts the store through all
/// [situations](Situation), each in surroundings of its own. What has a default here can be left
/// out; a situation that needs it is then ignored, with the reason.
///
/// A store whose server listens on a port of this machine, and which opens a store at any port,
/// already goes through all situations of the network: the suite puts a [`Proxy`] in between.
///
/// ```
/// use async_trait::async_trait;
/// use session_conformance::{Event, Surroundings};
/// use session_core::store::{SharedStore, StoreError};
/// # use store_memory::MemoryStore;
/// # struct Server;
/// # impl Server { fn port(&self) -> u16 { 0 } fn kill(&mut self) {} fn start(&mut self) {} }
///
/// struct MyServer(Server);
///
/// #[async_trait]
/// impl Surroundings for MyServer {
///     fn port(&self) -> u16 {
///         self.0.port()
///     }
///
///     async fn open(&self, port: u16) -> Result<SharedStore, StoreError> {
///         let url = format!("my://127.0.0.1:{port}");
///         # let _ = url;
///         # let store = MemoryStore::new();
///         // let store = MyStore::connect(url).await?;
///         Ok(std::sync::Arc::new(store))
///     }
///
///     async fn begin(&mut self, event: Event) -> bool {
///         match event {
///             Event::Restart => {
///                 self.0.kill();
///                 self.0.start();
///             }
///             _ => return false,
///         }
///         true
///     }
/// }
/// ```
#[async_trait]
pub trait Surroundings: Send + Sync {
    /// The port of this machine on which the server listens. 0, the default, is that of a store
    /// without a server.
    fn port(&self) -> u16 {
        0
    }

    /// Opens a store on the server, to be reached at `port`, as an application would open it. The
    /// store must go by a clock that runs.
    async fn open(&self, port: u16) -> Result<SharedStore, StoreError>;

    /// The time limit of the store's calls: 5 seconds by default. A request that takes five times
    /// as long counts as hung. Keep it at a few seconds: calls must succeed within it on a busy
    /// machine, and where the server hangs, the suite waits for it.
    fn time_limit(&self) -> Duration {
        Duration::from_secs(5)
    }

    /// Lets so much time pass that firewalls forget connections: a minute. By default it waits for
    /// two seconds, which is enough for a store that asks an idle connection before it uses it. A
    /// store that closes idle connections by tokio's clock needs `tokio::time::pause`, `advance`
    /// and `resume` here. Each situation has a runtime with one thread.
    async fn quiet_minute(&mut self) {
        tokio::time::sleep(Duration::from_secs(2)).await;
    }

    /// Lets an event happen or begin, and returns when it has. `false`, the default, says that it
    /// cannot be made here.
    async fn begin(&mut self, event: Event) -> bool {
        let _ = event;
        false
    }

    /// Ends an event that lasts.
    async fn end(&mut self, event: Event) {
        let _ = event;
    }

    /// The number of connections that the server has from stores. `None`, the default, says that it
    /// cannot be asked. A store must be opened with at most a dozen.
    async fn connections(&self) -> Option<usize> {
        None
    }

    /// Makes a stored session unreadable, such as by a bit more or less. `false`, the default, says
    /// that it cannot be done here.
    async fn spoil(&mut self, id: SessionId) -> bool {
        let _ = id;
        false
    }

    /// Opens a store on the same server through a pooler, if there is one for such servers.
    async fn open_pooled(&mut self) -> Option<SharedStore> {
        None
    }

    /// Makes a backup as the store's documentation says, while the store is in use, and opens a
    /// store on it.
    async fn open_backup(&mut self) -> Option<SharedStore> {
        None
    }
}

/// Something that befalls a server, or a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Event {
    // These happen:
    /// The server ends and starts again, with its data.
    Restart,
    /// Another server takes over as planned, with all data, and [`Surroundings::port`] is its port
    /// from now on. The old one goes on answering for as long as such servers do.
    FailOver,
    /// The user of the store gets another password, as services replace them every few minutes, and
    /// the old one is refused.
    NewPassword,
    // These last until they are ended:
    /// The server stands still: it takes connections and answers nothing. Without this, the suite
    /// holds the traffic.
    Freeze,
    /// Changes hang, and reads go on: a synchronous standby is away, or another program keeps the
    /// file locked.
    HungChanges,
    /// There is no room, on the disk or in the memory.
    Full,
    /// The user of the store may read, and no longer write.
    MissingRight,
    /// Commits wait for a replica that is away, and go on waiting if their connections are closed.
    HungCommits,
    /// The first step of a switchover: the server becomes read-only, and has a replica. It is not
    /// ended, but followed by [`FailOver`](Self::FailOver), after which the old server goes on
    /// answering.
    Demotion,
}
