//! The capture of what a test logs.
//!
//! There is one global subscriber. With one for each thread, `tracing` can miss an event that
//! another test has reached first.

use std::cell::RefCell;
use std::io;
use std::sync::{Arc, LazyLock, Mutex, Once};

pub use tracing::Level;
use tracing_subscriber::filter::dynamic_filter_fn;
use tracing_subscriber::prelude::*;

/// The log of all threads that have none of their own.
static SHARED: LazyLock<Log> = LazyLock::new(|| Log::new(Level::INFO));

thread_local! {
    static CURRENT: RefCell<Log> = RefCell::new(SHARED.clone());
}

/// The lines that one or more threads have logged.
#[derive(Clone, Debug)]
pub struct Log {
    level: Level,
    bytes: Arc<Mutex<Vec<u8>>>,
}

impl Log {
    /// Begins a new log of this thread's warnings and errors.
    pub fn capture() {
        Self::capture_at(Level::WARN);
    }

    /// Begins a new log of this thread's events of `level` and above.
    pub fn capture_at(level: Level) -> Self {
        let log = Self::new(level);
        log.attach();
        log
    }

    /// Captures background threads and other tests too, at `INFO` and above.
    pub fn capture_shared() {
        SHARED.attach();
    }

    /// Makes this the log of the calling thread.
    pub fn attach(&self) {
        static INSTALL: Once = Once::new();
        INSTALL.call_once(|| {
            let lines = tracing_subscriber::fmt::layer().with_ansi(false);
            let filter = dynamic_filter_fn(|event, _| *event.level() <= Self::current().level);
            tracing_subscriber::registry()
                .with(lines.with_writer(Self::current))
                .with(filter)
                .init();
        });

        CURRENT.set(self.clone());
    }

    /// Returns the text of this thread's log.
    pub fn text() -> String {
        String::from_utf8(Self::current().bytes.lock().unwrap().clone()).unwrap()
    }

    /// Returns the text of this thread's log, and empties it.
    pub fn take() -> String {
        String::from_utf8(Self::current().bytes.lock().unwrap().split_off(0)).unwrap()
    }

    /// Takes the text, which must be one line that contains `part`.
    #[track_caller]
    pub fn assert_one_line(part: &str) {
        let log = Self::take();
        assert!(log.lines().count() == 1 && log.contains(part), "{log:?}");
    }

    fn new(level: Level) -> Self {
        let bytes = Arc::default();
        Self { level, bytes }
    }

    fn current() -> Self {
        // A thread can still log while its locals are being dropped.
        let own = CURRENT.try_with(|log| log.borrow().clone());
        own.unwrap_or_else(|_| SHARED.clone())
    }
}

impl io::Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.bytes.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
