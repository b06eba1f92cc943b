//! Outgoing connections: opening the connections of a link that this node has to open.
//!
//! A link has a control connection for membership and a data connection for sessions. Of two nodes,
//! the one with the lower incarnation, a random number drawn at its start, opens both. The
//! handshake reveals that number, so both nodes dial until they are linked.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use session_core::Timestamp;
use tokio::io::AsyncWriteExt;
use tokio::time::timeout;

use super::connection::{self, Established, IDLE_TIMEOUT};
use super::frame::{self, Frame, FrameReader, kind};
use super::handshake::{Channel, HANDSHAKE_TIMEOUT, Handshake, Refusal};
use super::link::{Link, Reachability};
use super::mesh::{Mesh, MeshHandler};
use super::stream;

/// The shortest and the longest time between two attempts to connect, in milliseconds.
const REDIAL: std::ops::Range<u64> = 50..500;
/// The time before connecting again to an address that led to this node itself, to a node that
/// advertises another address, or to a node that has retired this one: it refuses this process for
/// good, as replaced or forgotten.
const REDIAL_OTHER: Duration = Duration::from_secs(10);
/// The timeout of a TCP connection attempt. Windows reports a closed port only after 2 s.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(if cfg!(windows) { 2_500 } else { 1_500 });

impl Link {
    /// Keeps reconnecting the channels that this node has to dial. If it is the peer's job to dial,
    /// only introduces this node to it.
    pub(super) async fn maintain(self: &Arc<Self>, mesh: &Mesh, handler: &Arc<dyn MeshHandler>) {
        tokio::join!(
            self.maintain_channel(mesh, handler, Channel::Control),
            self.maintain_channel(mesh, handler, Channel::Data),
        );
    }

    async fn maintain_channel(
        self: &Arc<Self>,
        mesh: &Mesh,
        handler: &Arc<dyn MeshHandler>,
        channel: Channel,
    ) {
        // Logs a reason once, not at every attempt.
        let mut logged = None;
        loop {
            let wait = match self.open_channel(mesh, handler, channel).await {
                Ok(wait) => {
                    logged = None;
                    wait
                }
                Err(error) => {
                    self.record_failure(mesh, channel, &error);

                    let is_retired = matches!(error, ConnectError::RefusedByPeer(Refusal::Retired));
                    if is_retired {
                        handler.retired();
                    }

                    self.report_problem(channel, &error, &mut logged);
                    if is_retired {
                        REDIAL_OTHER
                    } else {
                        redial_delay()
                    }
                }
            };
            self.pause(channel, wait).await;
        }
    }

    /// Updates the counters, the reachability and the clock warning after a failed attempt.
    fn record_failure(&self, mesh: &Mesh, channel: Channel, error: &ConnectError) {
        if let ConnectError::RefusedPeer(refusal) = error {
            mesh.counters.refusal(*refusal);
        }

        if channel == Channel::Control {
            self.attempted(error.reachability());
            let is_clock_skew = error.refusal() == Some(Refusal::Clock);
            *self.clock_warning.lock() = is_clock_skew.then(|| {
                let addr = self.addr;
                format!("cannot connect to the node at {addr}: {}", Refusal::Clock)
            });
        }
    }

    /// Keeps the reason for a failed attempt, and logs it unless it is expected or already logged.
    fn report_problem(&self, channel: Channel, error: &ConnectError, logged: &mut Option<String>) {
        let reason = error.to_string();
        *self.problem.lock() = Some(reason.clone());

        let is_expected = error.refusal().is_some_and(Refusal::is_expected);
        if is_expected || logged.as_ref() == Some(&reason) {
            return;
        }

        if error.is_shutdown() {
            tracing::info!(addr = %self.addr, ?channel, %reason, "failed to connect to a node");
        } else {
            tracing::warn!(addr = %self.addr, ?channel, %reason, "failed to connect to a node");
        }
        *logged = Some(reason);
    }

    /// Opens a connection if this node has to, and serves it until it closes. Returns the time to
    /// wait before the next attempt.
    async fn open_channel(
        self: &Arc<Self>,
        mesh: &Mesh,
        handler: &Arc<dyn MeshHandler>,
        channel: Channel,
    ) -> Result<Duration, ConnectError> {
        // The data connection follows the control connection, which shows whose job it is to dial.
        let should_dial = match (channel, self.reachability()) {
            (Channel::Control, Reachability::Linked(_)) => false,
            (Channel::Control, _) => true,
            (Channel::Data, Reachability::Linked(peer)) => mesh.local.dials(&peer),
            (Channel::Data, _) => false,
        };
        if !should_dial {
            return Ok(redial_delay());
        }

        let connecting = self.connect(mesh, &**handler, channel);
        let established = match timeout(HANDSHAKE_TIMEOUT, connecting).await? {
            Err(ConnectError::Outdated) => return Ok(Duration::ZERO),
            Err(error) if error.refusal() == Some(Refusal::SameNode) => {
                self.attempted(Reachability::Elsewhere);
                return Ok(REDIAL_OTHER);
            }
            established => established?,
        };

        let peer = &established.peer;
        handler.admit(peer).map_err(ConnectError::RefusedPeer)?;
        handler.peer_found(peer);

        // The peer advertises another address, and its link belongs to that one.
        if peer.addr != self.addr {
            self.attempted(Reachability::Elsewhere);
            return Ok(REDIAL_OTHER);
        }

        // If it is the peer's job to dial, the handshake has only introduced this node, and the
        // connection is dropped.
        if mesh.local.dials(peer) {
            connection::serve(self, mesh, handler, established).await;
        }
        Ok(redial_delay())
    }

    /// Connects to the address, and performs the handshake.
    async fn connect(
        &self,
        mesh: &Mesh,
        handler: &dyn MeshHandler,
        channel: Channel,
    ) -> Result<Established, ConnectError> {
        // Shorter than the caller's timeout, so that a silent host counts as unreachable, and not
        // as a process that is slow in its handshake.
        let tcp = timeout(CONNECT_TIMEOUT, stream::connect(self.addr))
            .await
            .map_err(|_| {
                io::Error::new(io::ErrorKind::TimedOut, "the connection attempt timed out")
            })
            .flatten()
            .map_err(ConnectError::Connect)?;
        if channel == Channel::Control {
            self.attempted(Reachability::Connected);
        }

        let mut stream = stream::secure(tcp, &mesh.local.security).await?;
        let mut out = Vec::new();
        let mut own = mesh.handshake(channel);
        own.search = handler.search(self.addr);
        frame::append(&mut out, kind::HANDSHAKE, &own.encode());
        stream.write_all(&out).await?;
        stream.flush().await?;

        let mut frames = FrameReader::new(stream, IDLE_TIMEOUT);
        let reply = frames.next().await?;
        if let Some(start) = reply.as_ref().and_then(rival_start) {
            handler.outranked(start);
        }
        if mesh.peer() != own.peer {
            return Err(ConnectError::Outdated);
        }

        let theirs = read_reply(reply)?;
        let now = mesh.local.clock.now();
        // The peer has read its clock about half-way through the round trip.
        let midpoint = own.wall + now.since(own.wall) / 2;
        let protocol = own
            .negotiate(&theirs, midpoint)
            .map_err(ConnectError::RefusedPeer)?;

        mesh.start_time.fix();
        frames.allow_large_frames();
        Ok(Established {
            frames,
            peer: theirs.peer,
            channel,
            protocol,
        })
    }
}

/// The reason why there is no link to an address.
#[derive(Debug, thiserror::Error)]
enum ConnectError {
    /// No TCP connection was established.
    #[error("{0}")]
    Connect(io::Error),
    /// The TCP connection was established, and failed during TLS or the handshake.
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("timed out waiting for the node to respond")]
    Timeout(#[from] tokio::time::error::Elapsed),
    #[error("the peer rejected the handshake: {0}")]
    RefusedByPeer(Refusal),
    #[error("this node rejected the peer's handshake: {0}")]
    RefusedPeer(Refusal),
    #[error("this node's start time was corrected during the handshake")]
    Outdated,
}

impl ConnectError {
    const fn refusal(&self) -> Option<Refusal> {
        match self {
            Self::RefusedByPeer(refusal) | Self::RefusedPeer(refusal) => Some(*refusal),
            _ => None,
        }
    }

    /// Returns true if the error is normal while a peer stops or restarts. The membership warns if
    /// the peer stays away. Timeouts count, because a stopped container's address disappears, and
    /// no host is left to refuse the connection.
    fn is_shutdown(&self) -> bool {
        use io::ErrorKind::{
            BrokenPipe, ConnectionRefused, ConnectionReset, HostUnreachable, TimedOut,
            UnexpectedEof,
        };
        let (Self::Connect(error) | Self::Io(error)) = self else {
            return false;
        };
        [
            BrokenPipe,
            ConnectionRefused,
            ConnectionReset,
            HostUnreachable,
            TimedOut,
            UnexpectedEof,
        ]
        .contains(&error.kind())
    }

    /// Returns what this failure shows about the address. `Connected` only means that a process
    /// listens there which may belong to the cluster; `Elsewhere`, that no peer has this address.
    fn reachability(&self) -> Reachability {
        match self {
            Self::Connect(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                Reachability::PortClosed
            }
            Self::Connect(_) => Reachability::Unreachable,
            Self::RefusedByPeer(Refusal::Cluster) | Self::RefusedPeer(Refusal::Cluster) => {
                Reachability::Elsewhere
            }
            // The process may hold sessions, even if it and this release do not understand each
            // other.
            Self::Io(_)
            | Self::Timeout(_)
            | Self::RefusedByPeer(_)
            | Self::RefusedPeer(_)
            | Self::Outdated => Reachability::Connected,
        }
    }
}

/// Returns the start of the incarnation in favour of which a reply refuses this one, if it names
/// any.
fn rival_start(reply: &Frame) -> Option<Timestamp> {
    let start = reply.body.strip_prefix(&[Refusal::Retired.code()])?;
    let start = Timestamp::from_millis(u64::from_be_bytes(*start.first_chunk()?));
    (reply.kind == kind::REFUSAL).then_some(start)
}

/// Reads the reply to a handshake.
fn read_reply(reply: Option<Frame>) -> Result<Handshake, ConnectError> {
    let reply = reply.ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))?;
    if reply.kind == kind::REFUSAL {
        let code = reply.body.first().copied().unwrap_or(u8::MAX);
        return Err(ConnectError::RefusedByPeer(Refusal::from_code(code)));
    }

    Handshake::from_frame(&reply).ok_or(ConnectError::RefusedPeer(Refusal::Malformed))
}

/// Returns a random time between 50 and 500 ms, so that peers that lost each other do not reconnect
/// at the same moment.
fn redial_delay() -> Duration {
    let random = getrandom::u64().unwrap_or_default();
    Duration::from_millis(REDIAL.start + random % (REDIAL.end - REDIAL.start))
}
