//! One of our own programs, such as the demo or an example, in a process of its own.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;

/// The longest wait for a line: a guard against hangs.
const TIMEOUT: Duration = Duration::from_mins(2);
const MAX_UNREAD_LINES: usize = 4096;

/// A running program. It is killed on drop, and a failing test prints its log.
#[derive(Debug)]
pub struct Application {
    /// The process.
    pub child: Child,
    lines: Mutex<Receiver<String>>,
    log: Arc<Mutex<String>>,
}

impl Application {
    /// Starts the program, without waiting until it is ready.
    pub fn start(command: &mut Command) -> Self {
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("the program starts");
        let output = BufReader::new(child.stdout.take().unwrap());
        let errors = BufReader::new(child.stderr.take().unwrap());

        // Both threads hold a sender, so the log is complete once the channel is closed.
        let (sender, lines) = mpsc::sync_channel(MAX_UNREAD_LINES);
        let held = sender.clone();
        let mut output = output.lines().map_while(Result::ok);
        thread::spawn(move || output.try_for_each(|line| sender.send(line)));

        let log = Arc::<Mutex<String>>::default();
        let written = Arc::clone(&log);
        thread::spawn(move || {
            for line in errors.split(b'\n').map_while(Result::ok) {
                *written.lock() += &(String::from_utf8_lossy(&line) + "\n");
            }
            drop(held);
        });

        let lines = Mutex::new(lines);
        Self { child, lines, log }
    }

    /// Waits for the address with which the demo and the lab begin their output once they are
    /// ready.
    pub fn address(&mut self) -> String {
        let line = self.next_line().expect("the program prints its address");
        line.split_whitespace().next().unwrap().to_owned()
    }

    /// Waits for a line of standard output. Returns `None` if the program has ended.
    pub fn next_line(&mut self) -> Option<String> {
        let line = self.lines.get_mut().recv_timeout(TIMEOUT);
        assert_ne!(line, Err(RecvTimeoutError::Timeout), "the program hangs");
        line.ok()
    }

    /// Returns its standard error so far.
    pub fn log(&self) -> String {
        self.log.lock().clone()
    }

    /// Kills the process without a warning, like a power failure.
    pub fn kill(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    /// Waits until the process has ended and its log is complete. Returns `true` if it succeeded.
    pub fn wait(&mut self) -> bool {
        while self.next_line().is_some() {}
        self.child.wait().unwrap().success()
    }
}

impl Drop for Application {
    fn drop(&mut self) {
        self.kill();
        if thread::panicking() {
            eprintln!("the program's log:\n{}", self.log());
        }
    }
}
