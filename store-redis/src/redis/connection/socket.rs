//! A connection of the driver that knows whether anything was sent, and whether the server still
//! answers.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use parking_lot::Mutex;

use redis::aio::MultiplexedConnection;
use redis::{AsyncConnectionConfig, Cmd, Pipeline, RedisConnectionInfo, RedisResult, Value};
use session_core::StoreError;
use session_core::store::wait::Deadline;
use tokio::io::{AsyncRead, AsyncWrite, BufReader, ReadBuf};
use tokio::task::JoinHandle;

use crate::redis::error::of_login;

pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// The number of bytes that are read from a server at a time.
const READ_AHEAD: usize = 64 << 10;

/// A connection of the driver. Commands of concurrent callers follow each other on it without a
/// pause.
///
/// If the connection is lost, the driver does not say whether it has sent a command; and if callers
/// give up before the server answers, it does not notice that the server hangs. So the traffic is
/// watched here.
pub(crate) struct Line {
    driver: MultiplexedConnection,
    traffic: Arc<Traffic>,
    /// Ends when the connection is lost, and is aborted with this value.
    task: JoinHandle<()>,
}

impl Line {
    /// Logs in on a new stream. A server that does not answer within `limit` counts as lost.
    pub(crate) async fn open(
        login: &RedisConnectionInfo,
        stream: Box<dyn Stream>,
        limit: Duration,
    ) -> Result<Self, StoreError> {
        let traffic = Arc::new(Traffic {
            limit,
            is_lost: AtomicBool::new(false),
            written: AtomicU64::new(0),
            usable: Mutex::new(Usable::after_answer()),
        });
        let watched = Watched {
            stream,
            traffic: Arc::clone(&traffic),
        };
        // The driver reads a few kilobytes at a time, and the answer to a batch has many.
        let watched = BufReader::with_capacity(READ_AHEAD, watched);
        // The callers have their own time limits.
        let config = AsyncConnectionConfig::new().set_response_timeout(None);
        let opening = MultiplexedConnection::new_with_config(login, watched, config).await;
        let (driver, serving) = opening.map_err(of_login)?;
        Ok(Self {
            driver,
            traffic,
            task: tokio::spawn(serving),
        })
    }

    /// Returns whether further commands may use the connection.
    pub(crate) fn is_open(&self, now: Deadline) -> bool {
        let is_lost = self.traffic.is_lost.load(Ordering::Relaxed);
        !self.task.is_finished() && !is_lost && now < self.traffic.usable.lock().until
    }

    pub(crate) fn close(&self) {
        self.task.abort();
    }

    /// Sends a ping without waiting for the answer.
    pub(crate) fn ping(&self) {
        let mut driver = self.driver.clone();
        // If there is no answer, the connection is soon no longer open.
        tokio::spawn(async move { driver.send_packed_command(&redis::cmd("PING")).await });
    }

    /// The number of times that something was written to the stream.
    pub(crate) fn written(&self) -> u64 {
        self.traffic.written.load(Ordering::Relaxed)
    }

    /// Sends a command of Redis, and returns its answer, or the server's error.
    pub(crate) async fn ask(&self, command: &Cmd) -> RedisResult<Value> {
        self.ask_one(command).await?.extract_error()
    }

    /// Sends a command, and returns its answer, which may be an error of the server.
    pub(crate) async fn ask_one(&self, command: &Cmd) -> RedisResult<Value> {
        let answer = self.driver.clone().send_packed_command(command).await;
        answer.inspect_err(|_| self.traffic.is_lost.store(true, Ordering::Relaxed))
    }

    /// Sends commands together, and returns their answers.
    pub(crate) async fn ask_all(&self, commands: &Pipeline) -> RedisResult<Vec<Value>> {
        let mut driver = self.driver.clone();
        let answers = driver
            .send_packed_commands(commands, 0, commands.len())
            .await;
        answers.inspect_err(|_| self.traffic.is_lost.store(true, Ordering::Relaxed))
    }
}

impl Drop for Line {
    fn drop(&mut self) {
        // Otherwise the driver would wait for the answers of a server that hangs.
        self.close();
    }
}

/// What went over a stream.
struct Traffic {
    limit: Duration,
    /// Set when the driver has reported it.
    is_lost: AtomicBool,
    written: AtomicU64,
    usable: Mutex<Usable>,
}

/// The time until which a connection is used if the server is not heard before.
struct Usable {
    until: Deadline,
    /// Set if something was written since the server was last heard.
    waits: bool,
}

/// The longest time for which an idle connection is kept for further calls. Firewalls and load
/// balancers forget quiet connections after a minute or more, and many tell neither end, so that
/// the next call would wait in vain.
pub(crate) const MAX_IDLE: Duration = Duration::from_secs(30);

impl Usable {
    fn after_answer() -> Self {
        Self {
            until: Deadline::after(MAX_IDLE),
            waits: false,
        }
    }
}

/// A stream whose traffic is watched.
struct Watched {
    stream: Box<dyn Stream>,
    traffic: Arc<Traffic>,
}

impl AsyncRead for Watched {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.stream).poll_read(context, buffer);
        if read.is_ready() {
            *self.traffic.usable.lock() = Usable::after_answer();
        }
        read
    }
}

impl AsyncWrite for Watched {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let traffic = &self.traffic;
        traffic.written.fetch_add(1, Ordering::Relaxed);
        let mut usable = traffic.usable.lock();
        if !usable.waits {
            *usable = Usable {
                until: Deadline::after(traffic.limit),
                waits: true,
            };
        }
        drop(usable);
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
