//! The output: data on standard output, for people or as JSON, and everything else on standard
//! error.

use std::io::{self, BufWriter, IsTerminal as _, StdoutLock, Write as _};
use std::time::Duration;

use session_core::{Clock as _, SystemClock, Timestamp};

use super::arguments::Action;
use super::text::{escaped, escaped_json};
use crate::reply::{Failure, SessionView};

/// Prints replies.
#[derive(Debug)]
pub(super) struct Printer<'a> {
    to: BufWriter<StdoutLock<'static>>,
    json: bool,
    action: &'a Action,
    now: Timestamp,
    is_first: bool,
}

impl<'a> Printer<'a> {
    pub(super) fn new(json: bool, action: &'a Action) -> Self {
        Self {
            to: BufWriter::new(io::stdout().lock()),
            json: json || matches!(action, Action::Export { .. }),
            action,
            now: SystemClock.now(),
            is_first: true,
        }
    }

    pub(super) fn session(&mut self, session: &SessionView) -> Result<(), Failure> {
        let text = match self.action {
            _ if self.json => json(session)?,
            Action::Show { .. } => details(session),
            _ => self.row(session),
        };

        self.is_first = false;
        self.line(&text)
    }

    pub(super) fn count(&mut self, count: u64) -> Result<(), Failure> {
        let (name, sentence) = match self.action {
            Action::End(_) => ("ended", format!("{} ended", sessions(count))),
            Action::Purge => ("removed", format!("{} removed", sessions(count))),
            Action::Forget { .. } => ("forgotten", "forgotten".to_owned()),
            _ => ("sessions", count.to_string()),
        };

        if self.json {
            self.line(&format!("{{\"{name}\":{count}}}"))
        } else {
            self.line(&sentence)
        }
    }

    pub(super) fn health(&mut self, is_ready: bool, problems: &[String]) -> Result<(), Failure> {
        if self.json {
            let report = serde_json::json!({"ready": is_ready, "problems": problems});
            self.line(&escaped_json(&report.to_string()))?;
        } else {
            self.line(if is_ready { "ready" } else { "not ready" })?;
            for problem in problems {
                self.line(&escaped(problem))?;
            }
        }

        // The report comes before the error that follows it.
        self.finish()
    }

    pub(super) fn finish(&mut self) -> Result<(), Failure> {
        if self.is_first && !self.json && matches!(self.action, Action::List { .. }) {
            note("no matching sessions");
        }
        self.to.flush().map_err(|error| write_failure(&error))
    }

    /// A line of a list. Text that users chose comes last, so that it cannot shift anything else.
    fn row(&self, session: &SessionView) -> String {
        let head = if self.is_first {
            format!("{:32}  {:>9}  {:>7}  USER\n", "ID", "LAST USED", "EXPIRES")
        } else {
            String::new()
        };

        let user = user(session);
        let labels: String = session
            .labels
            .iter()
            .map(|(name, value)| format!("  {}={}", escaped(name), escaped(value)))
            .collect();
        let ago = format!("{} ago", short(self.now.since(session.last_seen_at)));
        let left = format!("in {}", short(session.expires_at.since(self.now)));

        format!("{head}{}  {ago:>9}  {left:>7}  {user}{labels}", session.id)
    }

    fn line(&mut self, text: &str) -> Result<(), Failure> {
        writeln!(self.to, "{text}").map_err(|error| write_failure(&error))
    }
}

/// A session in several lines.
fn details(session: &SessionView) -> String {
    let mut lines = vec![
        format!("id         {}", session.id),
        format!("user       {}", user(session)),
        format!("created    {}", session.created_at),
        format!("last used  {}", session.last_seen_at),
        format!("expires    {}", session.expires_at),
        format!("size       {} bytes", session.bytes),
    ];

    for (name, value) in &session.labels {
        lines.push(format!("label      {}: {}", escaped(name), escaped(value)));
    }
    for (name, value) in session.contents.iter().flatten() {
        let value = escaped_json(value.get());
        lines.push(format!("entry      {}: {value}", escaped(name)));
    }

    lines.join("\n")
}

/// Names who is signed in; `-` stands for a visitor.
fn user(session: &SessionView) -> String {
    let user = session.user.as_deref().map_or("-".to_owned(), escaped);
    match &session.actor {
        Some(actor) => format!("{user} (impersonated by {})", escaped(actor)),
        None if session.web_view => format!("{user} (web view)"),
        None => user,
    }
}

fn json(session: &SessionView) -> Result<String, Failure> {
    let json = serde_json::to_string(session);
    json.map(|json| escaped_json(&json))
        .map_err(|error| Failure::Store(error.to_string()))
}

fn sessions(count: u64) -> String {
    match count {
        1 => "1 session".to_owned(),
        count => format!("{count} sessions"),
    }
}

/// A time in its largest unit: `12s`, `3m`, `5h`, `12d`. Days are used from 48 hours on.
fn short(time: Duration) -> String {
    match time.as_secs() {
        seconds @ 0..60 => format!("{seconds}s"),
        seconds @ 60..3_600 => format!("{}m", seconds / 60),
        seconds @ 3_600..172_800 => format!("{}h", seconds / 3_600),
        seconds => format!("{}d", seconds / 86_400),
    }
}

/// Distinguishes a reader that has seen enough, such as `head`, from output that is lost, as on a
/// full disk.
pub(super) fn write_failure(error: &io::Error) -> Failure {
    match error.kind() {
        io::ErrorKind::BrokenPipe => Failure::Unread,
        _ => Failure::Store(format!("failed to write the output: {error}")),
    }
}

/// Prints an error, a warning or progress, also without a terminal: `kubectl exec` has none by
/// default.
pub(super) fn message(text: &str) {
    // Nothing more can be done if standard error is closed.
    let _ = writeln!(io::stderr(), "{}", escaped(text));
}

/// Prints a note for a person, and so only on a terminal.
pub(super) fn note(text: &str) {
    if io::stderr().is_terminal() {
        let _ = writeln!(io::stderr(), "{text}");
    }
}
