//! A TCP proxy that does to the traffic between a store and its server what networks do.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicUsize, Ordering};
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};

/// The treatment of the bytes that pass through a [`Proxy`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Traffic {
    /// It passes.
    Passes,
    /// Each piece waits so long first, also one whose sender has gone meanwhile.
    Delayed(Duration),
    /// Nothing arrives, either way, until the traffic is treated otherwise. Then all of it does.
    Held,
    /// Passes until so many pieces of answers have come back. Then it is [`Held`](Self::Held).
    HeldAfter(usize),
    /// Requests arrive, and no answer comes back.
    Unanswered,
    /// Nothing arrives, either way, and it is lost.
    Swallowed,
    /// The next piece that a client sends is cut off after so many bytes, and the connection with
    /// it.
    RequestCut(usize),
    /// The next piece of an answer is cut off after so many bytes, and the connection with it.
    AnswerCut(usize),
    /// Passes until so many pieces of answers have come back. The next one is lost, and the
    /// connection with it.
    AnswerLost(usize),
    /// Connections go on, and new ones are closed as soon as they are made.
    Crowded,
    /// Connections are cut at once, and new ones as soon as they are made.
    Refused,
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
    server: AtomicU16,
    traffic: watch::Sender<Traffic>,
    /// What befalls the connections that there are, and how often something did.
    fate: watch::Sender<(u64, Fate)>,
    /// The bytes that reached the server, and those that came back.
    passed: [AtomicUsize; 2],
    /// If set, only connections are meant on which a client has sent this.
    word: Option<&'static str>,
}

#[derive(Clone, Copy, Debug)]
enum Fate {
    Closed,
    Reset,
    Forgotten,
}

impl Proxy {
    /// Starts one in front of a port of this machine. Everything passes at first.
    ///
    /// # Panics
    ///
    /// If no port is free.
    pub async fn start(server: u16) -> Self {
        Self::listening(server, None).await
    }

    /// As [`start`](Self::start), for some connections alone: those on which a client has sent
    /// `word`. All others pass.
    ///
    /// # Panics
    ///
    /// If no port is free.
    pub async fn start_for(server: u16, word: &'static str) -> Self {
        Self::listening(server, Some(word)).await
    }

    async fn listening(server: u16, word: Option<&'static str>) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let shared = Arc::new(Shared {
            server: AtomicU16::new(server),
            traffic: watch::Sender::new(Traffic::Passes),
            fate: watch::Sender::new((0, Fate::Closed)),
            passed: Default::default(),
            word,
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

    /// Leads new connections to another server, as a name does after a fail-over. The others go on.
    pub fn lead_to(&self, server: u16) {
        self.shared.server.store(server, Ordering::SeqCst);
    }

    /// Says what becomes of the traffic from now on.
    pub fn set(&self, traffic: Traffic) {
        self.shared.traffic.send_replace(traffic);
        if traffic == Traffic::Refused {
            self.cut();
        }
    }

    /// What becomes of the traffic now.
    #[must_use]
    pub fn traffic(&self) -> Traffic {
        *self.shared.traffic.borrow()
    }

    /// Closes all connections that there are now.
    pub fn cut(&self) {
        self.befall(Fate::Closed);
    }

    /// Resets all connections that there are now.
    pub fn reset(&self) {
        self.befall(Fate::Reset);
    }

    /// Forgets all connections that there are now, as firewalls do: nothing passes on them any
    /// more, and neither end is told.
    pub fn forget(&self) {
        self.befall(Fate::Forgotten);
    }

    fn befall(&self, fate: Fate) {
        let again = |now: &mut (u64, Fate)| *now = (now.0 + 1, fate);
        self.shared.fate.send_modify(again);
    }

    /// The bytes that have passed to the server, and from it.
    #[must_use]
    pub fn passed(&self) -> [usize; 2] {
        let passed = self.shared.passed.each_ref();
        passed.map(|bytes| bytes.load(Ordering::Relaxed))
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.listening.abort();
    }
}

/// Takes connections, which end with this task.
async fn listen(listener: TcpListener, shared: Arc<Shared>) {
    let mut connections = JoinSet::new();
    while let Ok((client, _)) = listener.accept().await {
        let now = *shared.traffic.borrow();
        let is_refused = matches!(now, Traffic::Refused | Traffic::Crowded);
        if shared.word.is_some() || !is_refused {
            connections.spawn(carry(client, Arc::clone(&shared)));
        }
        while connections.try_join_next().is_some() {}
    }
}

/// Carries the bytes of one connection both ways, until an end has gone or something befalls it.
async fn carry(mut client: TcpStream, shared: Arc<Shared>) {
    let mut fate = shared.fate.subscribe();
    let port = shared.server.load(Ordering::SeqCst);
    let Ok(mut server) = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await else {
        return;
    };
    let _ = (client.set_nodelay(true), server.set_nodelay(true));
    let line = Line {
        is_meant: AtomicBool::new(shared.word.is_none()),
        shared,
    };
    let befallen = {
        let (from_client, to_client) = client.split();
        let (from_server, to_server) = server.split();
        let both = async {
            let requests = pump(from_client, to_server, &line, Way::Request);
            let answers = pump(from_server, to_client, &line, Way::Answer);
            // What a client sent before it went may still be on its way; with the server's end
            // there is nobody left to bring it to.
            tokio::select! {
                () = answers => {}
                () = async { requests.await; std::future::pending().await } => {}
            }
        };
        let befallen = async {
            while fate.changed().await.is_ok() {
                if line.is_meant.load(Ordering::SeqCst) {
                    break;
                }
            }
            fate.borrow().1
        };
        tokio::select! {
            () = both => Fate::Closed,
            fate = befallen => fate,
        }
    };
    match befallen {
        Fate::Closed => {}
        Fate::Reset => {
            // Closing a socket with a linger of zero sends a reset instead of an orderly shutdown.
            let _ = (client.set_zero_linger(), server.set_zero_linger());
        }
        // Both sockets stay open until the proxy ends.
        Fate::Forgotten => std::future::pending().await,
    }
}

/// One connection: whether it is meant, and what becomes of what passes if it is.
struct Line {
    shared: Arc<Shared>,
    is_meant: AtomicBool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Way {
    Request,
    Answer,
}

/// What becomes of a piece.
enum Piece {
    Passes,
    IsLost,
    /// So many bytes pass, and then the connection is cut.
    IsCut(usize),
}

impl Line {
    /// Waits for as long as this piece has to, and returns what becomes of it.
    async fn judge(&self, piece: &[u8], way: Way) -> Piece {
        if let Some(word) = self.shared.word
            && way == Way::Request
            && piece
                .windows(word.len())
                .any(|part| part == word.as_bytes())
        {
            self.is_meant.store(true, Ordering::SeqCst);
        }
        if !self.is_meant.load(Ordering::SeqCst) {
            return Piece::Passes;
        }
        loop {
            let now = *self.shared.traffic.borrow();
            // What is to befall one piece befalls one alone, on whichever connection it comes
            // first.
            let next = match (now, way) {
                (Traffic::RequestCut(_), Way::Request)
                | (Traffic::AnswerCut(_) | Traffic::AnswerLost(0), Way::Answer) => Traffic::Passes,
                (Traffic::AnswerLost(after), Way::Answer) => Traffic::AnswerLost(after - 1),
                (Traffic::HeldAfter(0), _) => Traffic::Held,
                (Traffic::HeldAfter(after), Way::Answer) => Traffic::HeldAfter(after - 1),
                _ => now,
            };
            // Another connection may have claimed the fault in the meantime.
            if next != now && !self.replace(now, next) {
                continue;
            }
            match (now, way) {
                (Traffic::Delayed(time), _) => tokio::time::sleep(time).await,
                (Traffic::Held | Traffic::HeldAfter(0), _) => {
                    let mut traffic = self.shared.traffic.subscribe();
                    let _ = traffic.wait_for(|now| *now != Traffic::Held).await;
                    // The hold may have been replaced by another fault, which then applies to this
                    // piece.
                    continue;
                }
                (Traffic::Unanswered, Way::Answer) | (Traffic::Swallowed, _) => {
                    return Piece::IsLost;
                }
                (Traffic::RequestCut(after), Way::Request)
                | (Traffic::AnswerCut(after), Way::Answer) => return Piece::IsCut(after),
                (Traffic::AnswerLost(0), Way::Answer) | (Traffic::Refused, _) => {
                    return Piece::IsCut(0);
                }
                _ => {}
            }
            return Piece::Passes;
        }
    }

    /// Treats the traffic otherwise, unless that was changed meanwhile.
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
async fn pump(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, line: &Line, way: Way) {
    let mut buffer = vec![0; 64 << 10];
    while let Ok(length @ 1..) = from.read(&mut buffer).await {
        let piece = &buffer[..length];
        let (piece, is_last) = match line.judge(piece, way).await {
            Piece::Passes => (piece, false),
            Piece::IsLost => continue,
            Piece::IsCut(after) => (&piece[..after.min(length)], true),
        };
        if to.write_all(piece).await.is_err() {
            break;
        }
        line.shared.passed[way as usize].fetch_add(piece.len(), Ordering::Relaxed);
        if is_last {
            break;
        }
    }
    let _ = to.shutdown().await;
}
