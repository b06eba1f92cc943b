//! The side that sends requests.

use std::collections::HashMap;
use std::io;
use std::marker::PhantomData;
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::{BUFFER, Numbered, TOGETHER};

/// The largest number of requests that wait to be written while a process is frozen.
const MAX_REQUESTS: usize = 8192;

/// The reason why there is no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failed {
    /// The request was never sent.
    Unsent,
    /// The process ended, or did not answer in time.
    Unanswered,
}

/// A process that serves requests. It ends when this is dropped.
#[derive(Debug)]
pub struct Process<Request, Reply> {
    number: u64,
    pid: u32,
    child: tokio::sync::Mutex<Child>,
    calls: Arc<Calls<Reply>>,
    requests: PhantomData<fn(Request)>,
}

#[derive(Debug)]
struct Calls<Reply> {
    lines: mpsc::Sender<Vec<u8>>,
    waiting: Mutex<HashMap<u64, oneshot::Sender<Reply>>>,
    numbers: AtomicU64,
    is_over: AtomicBool,
}

impl<Request, Reply> Process<Request, Reply>
where
    Request: Serialize,
    Reply: DeserializeOwned + Send + 'static,
{
    /// Starts a program that calls [`serve_requests`](super::serve_requests). The command says
    /// where its messages go.
    ///
    /// # Errors
    ///
    /// If it cannot be started.
    pub fn start(mut command: Command) -> io::Result<Self> {
        static STARTED: AtomicU64 = AtomicU64::new(1);

        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()?;
        let (input, output) = (child.stdin.take(), child.stdout.take());
        let (Some(input), Some(output), Some(pid)) = (input, output, child.id()) else {
            return Err(io::ErrorKind::BrokenPipe.into());
        };
        let (lines, to_write) = mpsc::channel(MAX_REQUESTS);
        let calls = Arc::new(Calls {
            lines,
            waiting: Mutex::default(),
            numbers: AtomicU64::new(0),
            is_over: AtomicBool::new(false),
        });
        tokio::spawn(write(to_write, input));
        tokio::spawn(read(output, Arc::clone(&calls)));
        Ok(Self {
            number: STARTED.fetch_add(1, Ordering::Relaxed),
            pid,
            child: tokio::sync::Mutex::new(child),
            calls,
            requests: PhantomData,
        })
    }

    /// Sends a request, and waits for the reply.
    ///
    /// # Errors
    ///
    /// [`Failed`].
    pub async fn call(&self, request: Request, limit: Duration) -> Result<Reply, Failed> {
        self.calls.call(request, limit).await
    }
}

impl<Request, Reply> Process<Request, Reply> {
    /// The number of this process among those that this program has started, from one.
    #[must_use]
    pub fn number(&self) -> u64 {
        self.number
    }

    /// Returns true if it cannot answer any more.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.calls.is_over.load(Ordering::Relaxed)
    }

    /// Returns how it has ended, or `None` while it runs.
    pub async fn exit_status(&self) -> Option<ExitStatus> {
        self.child.lock().await.try_wait().ok().flatten()
    }

    /// Ends it at once: `kill -9`.
    ///
    /// # Errors
    ///
    /// If it cannot be killed.
    pub async fn kill(&self) -> io::Result<()> {
        self.child.lock().await.kill().await
    }

    /// Waits until it has ended by itself.
    ///
    /// # Errors
    ///
    /// If it does not end in time, or with an error.
    pub async fn ended(&self, limit: Duration) -> Result<(), String> {
        let mut child = self.child.lock().await;
        match timeout(limit, child.wait()).await {
            Ok(Ok(status)) if status.success() => Ok(()),
            other => Err(format!("process {} was to end: {other:?}", self.pid)),
        }
    }

    /// Sends a signal, such as `STOP`.
    ///
    /// # Errors
    ///
    /// If it cannot be sent.
    pub async fn signal(&self, signal: &str) -> Result<(), String> {
        let script = format!("kill -{signal} {}", self.pid);
        let status = Command::new("sh").args(["-c", &script]).status().await;
        match status {
            Ok(status) if status.success() => Ok(()),
            other => Err(format!("{script}: {other:?}")),
        }
    }

    /// The largest amount of memory that it has used, in kibibytes.
    #[must_use]
    pub fn peak_memory(&self) -> u64 {
        let path = format!("/proc/{}/status", self.pid);
        let status = std::fs::read_to_string(path).unwrap_or_default();
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
        let number = line.and_then(|line| line.split_whitespace().next());
        number.and_then(|it| it.parse().ok()).unwrap_or_default()
    }
}

impl<Reply> Calls<Reply> {
    async fn call(&self, what: impl Serialize, limit: Duration) -> Result<Reply, Failed> {
        let number = self.numbers.fetch_add(1, Ordering::Relaxed);
        let mut line =
            serde_json::to_vec(&Numbered { number, what }).map_err(|_| Failed::Unsent)?;
        line.push(b'\n');
        let (reply, answered) = oneshot::channel();
        self.waiting.lock().insert(number, reply);
        if self.is_over.load(Ordering::Relaxed) || self.lines.try_send(line).is_err() {
            self.waiting.lock().remove(&number);
            return Err(Failed::Unsent);
        }
        let reply = timeout(limit, answered).await;
        self.waiting.lock().remove(&number);
        reply.ok().and_then(Result::ok).ok_or(Failed::Unanswered)
    }
}

async fn write(mut lines: mpsc::Receiver<Vec<u8>>, mut input: ChildStdin) {
    let mut ready = Vec::new();
    while lines.recv_many(&mut ready, TOGETHER).await > 0 {
        let bytes = ready.concat();
        ready.clear();
        if input.write_all(&bytes).await.is_err() {
            return;
        }
    }
}

async fn read<Reply: DeserializeOwned>(output: ChildStdout, calls: Arc<Calls<Reply>>) {
    let mut lines = BufReader::with_capacity(BUFFER, output).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        // The last line of a process that was killed may be cut short.
        let Ok(Numbered { number, what }) = serde_json::from_str(&line) else {
            break;
        };
        if let Some(waiting) = calls.waiting.lock().remove(&number) {
            // The caller may have given up.
            let _ = waiting.send(what);
        }
    }
    calls.is_over.store(true, Ordering::Relaxed);
    calls.waiting.lock().clear();
}
