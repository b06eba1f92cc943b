//! A TCP proxy that injects network faults between a store and its server.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::{JoinHandle, JoinSet};

const LOCALHOST: &str = "127.0.0.1";

/// The treatment of the bytes that pass through a [`Proxy`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Traffic {
    /// It passes.
    Passes,
    /// Each chunk is delayed by so long, also one whose sender has gone meanwhile.
    Delayed(Duration),
    /// Nothing arrives, either way, until the traffic is treated otherwise. Then all of it does.
    Held,
    /// Passes until so many chunks of replies have come back. Then it is [`Held`](Self::Held).
    HeldAfter(usize),
    /// Requests arrive, and no reply comes back.
    Unanswered,
    /// Everything is dropped, in both directions.
    Swallowed,
    /// The next chunk that a client sends is truncated after so many bytes, and the connection is
    /// closed.
    RequestCut(usize),
    /// The next chunk of a reply is truncated after so many bytes, and the connection is closed.
    AnswerCut(usize),
    /// Passes until so many chunks of replies have come back. The next one is lost, and the
    /// connection is closed.
    AnswerLost(usize),
    /// Connections go on, and new ones are closed as soon as they are made.
    Crowded,
    /// Connections are cut at once, and new ones as soon as they are made.
    Refused,
}

impl Traffic {
    /// Returns the treatment of the next chunk, after one in `direction`. A fault for one chunk
    /// hits only the first, on whichever connection that comes.
    const fn after_chunk(self, direction: Direction) -> Self {
        match (self, direction) {
            (Self::RequestCut(_), Direction::Request)
            | (Self::AnswerCut(_) | Self::AnswerLost(0), Direction::Reply) => Self::Passes,
            (Self::AnswerLost(after), Direction::Reply) => Self::AnswerLost(after - 1),
            (Self::HeldAfter(0), _) => Self::Held,
            (Self::HeldAfter(after), Direction::Reply) => Self::HeldAfter(after - 1),
            _ => self,
        }
    }
}

/// A proxy between two ports of this machine. Dropped, it cuts its connections and ends.
///
/// ```
/// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
/// use session_conformance::{Proxy, Traffic};
///
/// let server = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
/// let proxy = Proxy::start(server.local_addr()?.port()).await;
/// // Connect a store to `proxy.port()`. Then:
/// proxy.set(Traffic::Unanswered);
/// # Ok::<(), std::io::Error>(())
/// # })?;
/// # Ok::<(), std::io::Error>(())
/// ```
#[derive(Debug)]
pub struct Proxy {
    port: u16,
    shared: Arc<Shared>,
    listening: JoinHandle<()>,
}

#[derive(Debug)]
struct Shared {
    host: String,
    server: AtomicU16,
    traffic: watch::Sender<Traffic>,
    /// The number of disconnects so far, and the kind of the last one.
    disconnect: watch::Sender<(u64, Disconnect)>,
    /// The bytes that reached the server, and those that came back.
    passed: [AtomicUsize; 2],
    requests: AtomicUsize,
    /// If set, faults only affect connections on which a client has sent this.
    word: Option<&'static str>,
    interception: Mutex<Option<mpsc::Sender<Chunk>>>,
}

#[derive(Clone, Copy, Debug)]
enum Disconnect {
    Closed,
    Reset,
    Dropped,
}

impl Proxy {
    /// Starts one in front of a port of this machine. Everything passes at first.
    ///
    /// # Panics
    ///
    /// If no port is free.
    pub async fn start(server: u16) -> Self {
        Self::listening(LOCALHOST, server, None).await
    }

    /// As [`start`](Self::start), for some connections alone: those on which a client has sent
    /// `word`. All others pass.
    ///
    /// # Panics
    ///
    /// If no port is free.
    pub async fn start_for(server: u16, word: &'static str) -> Self {
        Self::listening(LOCALHOST, server, Some(word)).await
    }

    pub(crate) async fn start_at(host: &str, server: u16) -> Self {
        Self::listening(host, server, None).await
    }

    async fn listening(host: &str, server: u16, word: Option<&'static str>) -> Self {
        let listener = TcpListener::bind((LOCALHOST, 0)).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let shared = Arc::new(Shared {
            host: host.to_owned(),
            server: AtomicU16::new(server),
            traffic: watch::Sender::new(Traffic::Passes),
            disconnect: watch::Sender::new((0, Disconnect::Closed)),
            passed: Default::default(),
            requests: AtomicUsize::new(0),
            word,
            interception: Mutex::new(None),
        });

        let listening = tokio::spawn(listen(listener, Arc::clone(&shared)));
        Self {
            port,
            shared,
            listening,
        }
    }

    /// The port that it listens on.
    #[must_use]
    pub const fn port(&self) -> u16 {
        self.port
    }

    /// Routes new connections to another server, as a DNS name does after a failover. Open ones go
    /// on.
    #[doc(alias = "redirect")]
    pub fn lead_to(&self, server: u16) {
        self.shared.server.store(server, Ordering::SeqCst);
    }

    /// Sets the treatment of the traffic from now on.
    pub fn set(&self, traffic: Traffic) {
        self.shared.traffic.send_replace(traffic);
        if traffic == Traffic::Refused {
            self.cut();
        }
    }

    /// The current treatment of the traffic.
    #[must_use]
    pub fn traffic(&self) -> Traffic {
        *self.shared.traffic.borrow()
    }

    /// Hands every chunk to the caller, until the result is dropped.
    pub(crate) fn intercept(&self) -> Interception {
        let (sender, chunks) = mpsc::channel(1);
        *self.shared.interception.lock() = Some(sender);
        Interception {
            shared: Arc::clone(&self.shared),
            chunks,
        }
    }

    /// Closes all open connections.
    pub fn cut(&self) {
        self.disconnect_all(Disconnect::Closed);
    }

    /// Resets all open connections.
    pub fn reset(&self) {
        self.disconnect_all(Disconnect::Reset);
    }

    /// Silently drops all open connections, as firewalls do with idle ones: nothing passes on them
    /// any more, and neither end is notified.
    #[doc(alias = "blackhole")]
    pub fn forget(&self) {
        self.disconnect_all(Disconnect::Dropped);
    }

    fn disconnect_all(&self, disconnect: Disconnect) {
        self.shared.disconnect.send_modify(|(count, kind)| {
            *count += 1;
            *kind = disconnect;
        });
    }

    /// The bytes that have passed to the server, and from it.
    #[must_use]
    pub fn passed(&self) -> [usize; 2] {
        self.shared
            .passed
            .each_ref()
            .map(|bytes| bytes.load(Ordering::Relaxed))
    }

    /// The chunks that have passed to the server: one for each round trip, if requests are small.
    #[must_use]
    pub fn requests(&self) -> usize {
        self.shared.requests.load(Ordering::Relaxed)
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.listening.abort();
    }
}

/// The chunks of all connections, which wait until they are taken or this is dropped.
pub(crate) struct Interception {
    shared: Arc<Shared>,
    chunks: mpsc::Receiver<Chunk>,
}

impl Interception {
    pub(crate) async fn next(&mut self) -> Chunk {
        self.chunks
            .recv()
            .await
            .expect("one interception at a time")
    }
}

impl Drop for Interception {
    fn drop(&mut self) {
        self.shared.interception.lock().take();
    }
}

/// Bytes that wait in the proxy. They pass when this is dropped.
#[derive(Debug)]
pub(crate) struct Chunk {
    pub(crate) direction: Direction,
    pub(crate) length: usize,
    cut: oneshot::Sender<()>,
}

impl Chunk {
    /// Loses the bytes, and closes their connection.
    pub(crate) fn cut(self) {
        let _ = self.cut.send(());
    }
}

/// Accepts connections, which end with this task.
async fn listen(listener: TcpListener, shared: Arc<Shared>) {
    let mut connections = JoinSet::new();
    while let Ok((client, _)) = listener.accept().await {
        let now = *shared.traffic.borrow();
        let is_refused = matches!(now, Traffic::Refused | Traffic::Crowded);
        if shared.word.is_some() || !is_refused {
            connections.spawn(forward(client, Arc::clone(&shared)));
        }

        // Free the tasks of connections that have ended.
        while connections.try_join_next().is_some() {}
    }
}

/// Forwards the bytes of one connection both ways, until an end has gone or the proxy disconnects
/// it.
async fn forward(mut client: TcpStream, shared: Arc<Shared>) {
    let mut disconnect = shared.disconnect.subscribe();
    let port = shared.server.load(Ordering::SeqCst);
    let Ok(mut server) = TcpStream::connect((shared.host.as_str(), port)).await else {
        return;
    };

    let _ = client.set_nodelay(true);
    let _ = server.set_nodelay(true);
    let connection = Connection {
        is_affected: AtomicBool::new(shared.word.is_none()),
        shared,
    };

    let disconnected = {
        let (from_client, to_client) = client.split();
        let (from_server, to_server) = server.split();
        let both = async {
            let requests = pump(from_client, to_server, &connection, Direction::Request);
            let replies = pump(from_server, to_client, &connection, Direction::Reply);
            // Only the end of the replies ends the connection. If the client goes first, the server
            // must still get what it has sent.
            tokio::select! {
                () = replies => {}
                () = async { requests.await; std::future::pending().await } => {}
            }
        };

        let disconnected = async {
            while disconnect.changed().await.is_ok() {
                if connection.is_affected.load(Ordering::SeqCst) {
                    break;
                }
            }
            disconnect.borrow().1
        };

        tokio::select! {
            // Chunks that were held must not pass after a disconnect.
            biased;
            disconnect = disconnected => disconnect,
            () = both => Disconnect::Closed,
        }
    };

    match disconnected {
        Disconnect::Closed => {}
        Disconnect::Reset => {
            // Closing a socket with a linger of zero sends a reset instead of an orderly shutdown.
            for socket in [&client, &server] {
                #[allow(deprecated, reason = "a linger of zero does not block")]
                let _ = socket.set_linger(Some(Duration::ZERO));
            }
        }
        // Both sockets stay open until the proxy ends.
        Disconnect::Dropped => std::future::pending().await,
    }
}

/// One proxied connection.
struct Connection {
    shared: Arc<Shared>,
    is_affected: AtomicBool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Direction {
    Request,
    Reply,
}

/// The action for a chunk.
enum Action {
    Passes,
    IsLost,
    /// So many bytes pass, and then the connection is cut.
    IsCut(usize),
}

impl Connection {
    /// Waits for as long as this chunk is held or delayed, and returns the action for it.
    async fn judge(&self, chunk: &[u8], direction: Direction) -> Action {
        if let Some(word) = self.shared.word
            && direction == Direction::Request
            && chunk
                .windows(word.len())
                .any(|part| part == word.as_bytes())
        {
            self.is_affected.store(true, Ordering::SeqCst);
        }
        if !self.is_affected.load(Ordering::SeqCst) {
            return Action::Passes;
        }

        if self.is_cut_by_interception(chunk.len(), direction).await {
            return Action::IsCut(0);
        }

        loop {
            let now = *self.shared.traffic.borrow();
            let next = now.after_chunk(direction);

            // Another connection may have claimed the fault in the meantime.
            if next != now && !self.replace(now, next) {
                continue;
            }

            match (now, direction) {
                (Traffic::Delayed(time), _) => tokio::time::sleep(time).await,
                (Traffic::Held | Traffic::HeldAfter(0), _) => {
                    let mut traffic = self.shared.traffic.subscribe();
                    let _ = traffic.wait_for(|now| *now != Traffic::Held).await;
                    // The hold may have been replaced by another fault, which then applies to this
                    // chunk.
                    continue;
                }
                (Traffic::Unanswered, Direction::Reply) | (Traffic::Swallowed, _) => {
                    return Action::IsLost;
                }
                (Traffic::RequestCut(after), Direction::Request)
                | (Traffic::AnswerCut(after), Direction::Reply) => return Action::IsCut(after),
                (Traffic::AnswerLost(0), Direction::Reply) | (Traffic::Refused, _) => {
                    return Action::IsCut(0);
                }
                _ => {}
            }
            return Action::Passes;
        }
    }

    async fn is_cut_by_interception(&self, length: usize, direction: Direction) -> bool {
        let Some(interception) = self.shared.interception.lock().clone() else {
            return false;
        };

        let (cut, is_cut) = oneshot::channel();
        let _ = interception
            .send(Chunk {
                direction,
                length,
                cut,
            })
            .await;
        // A sender would keep alive a chunk that arrived just as the interception ended.
        drop(interception);
        is_cut.await.is_ok()
    }

    /// Changes the treatment from `now` to `next`. Returns `false` if it is no longer `now`.
    fn replace(&self, now: Traffic, next: Traffic) -> bool {
        self.shared.traffic.send_if_modified(|current| {
            let is_mine = *current == now;
            if is_mine {
                *current = next;
            }
            is_mine
        })
    }
}

/// Carries bytes one way until either end has gone; then closes the other.
async fn pump(
    mut from: ReadHalf<'_>,
    mut to: WriteHalf<'_>,
    connection: &Connection,
    direction: Direction,
) {
    let mut buffer = vec![0; 64 << 10];
    while let Ok(length @ 1..) = from.read(&mut buffer).await {
        let chunk = &buffer[..length];
        let (chunk, is_last) = match connection.judge(chunk, direction).await {
            Action::Passes => (chunk, false),
            Action::IsLost => continue,
            Action::IsCut(after) => (&chunk[..after.min(length)], true),
        };

        // Counted first, so that whoever has received the bytes finds them counted.
        connection.shared.passed[direction as usize].fetch_add(chunk.len(), Ordering::Relaxed);
        if direction == Direction::Request {
            connection.shared.requests.fetch_add(1, Ordering::Relaxed);
        }
        if to.write_all(chunk).await.is_err() || is_last {
            break;
        }
    }
    let _ = to.shutdown().await;
}
