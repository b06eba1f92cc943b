//! The program: reads the arguments, sends the request, and prints the replies.

mod arguments;
mod confirm;
mod migrate;
mod print;
mod redact;
mod source;
mod text;

use std::process::ExitCode;
use std::time::Duration;

use clap::Parser as _;
use session_core::Client;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::prelude::*;

use self::arguments::{Action, Arguments};
use self::print::Printer;
use self::redact::redacted;
use self::source::{Replies, Source};
use crate::reply::{Failure, Reply};
use crate::request::{Author, Request, Target};

/// The timeout for closing a store.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// The time before each line of progress, so a quick command prints none.
const PROGRESS_EVERY: Duration = Duration::from_secs(2);

/// The exit codes, which `--help` lists.
mod exit {
    pub(super) const NOT_FOUND: u8 = 1;
    /// The same as clap's for invalid arguments.
    pub(super) const REFUSED: u8 = 2;
    pub(super) const STORE: u8 = 3;
}

/// Runs the command.
pub fn main() -> ExitCode {
    let arguments = Arguments::try_parse().unwrap_or_else(|error| redacted(error).exit());
    print_warnings();

    let done = match tokio::runtime::Runtime::new() {
        Ok(runtime) => {
            let done = runtime.block_on(run(arguments));
            // SQLite needs a moment to remove its log files. A store that hangs must not keep the
            // command from exiting.
            runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
            done
        }
        Err(error) => Err(Failure::Refused(error.to_string())),
    };

    let (code, why) = match done {
        // A reader that stops early, such as `head`, is not an error.
        Ok(()) | Err(Failure::Unread) => return ExitCode::SUCCESS,
        Err(Failure::NotFound(why)) => (exit::NOT_FOUND, why),
        Err(Failure::Refused(why)) => (exit::REFUSED, why),
        Err(Failure::Store(why)) => (exit::STORE, why),
    };
    print::message(&format!("error: {why}"));
    ExitCode::from(code)
}

/// Prints warnings, such as one about a session that cannot be read and is left out. Those of
/// the stores are only about connections, and errors report these.
fn print_warnings() {
    let targets = ["sessions", "session_core", "store_url"];
    let targets = targets.map(|target| (target, LevelFilter::WARN));
    tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .without_time()
        .with_target(false)
        .with_ansi(false)
        .finish()
        .with(Targets::new().with_targets(targets))
        .init();
}

async fn run(arguments: Arguments) -> Result<(), Failure> {
    let Arguments {
        store,
        json,
        action,
    } = arguments;
    let is_from_environment = store.is_none();
    let url = match store {
        Some(url) => url,
        None => store_url::from_env()?,
    };
    source::check(&url)?;

    // Migrating needs no store: there may be no tables yet.
    let Some(request) = action.request(json) else {
        let is_printed = matches!(action, Action::Migrate { print: true });
        return migrate::migrate(&url, is_printed, json).await;
    };
    if let Request::End { author, .. } = &request {
        author.check_length()?;
    }
    let source = Source::open(&url).await?;
    let store = source::describe(&url, is_from_environment);

    // Ending sessions cannot be undone, so the operator first sees how many, and in which store.
    match &action {
        Action::End(end) if !end.yes => {
            let target = end.target();
            confirm::ending(&target, count(&source, &target).await?, &store)?;
        }
        Action::End(end) if end.all => print::message(&format!("ending sessions in {store}")),
        _ => {}
    }

    let replies = source.send(request).await?;
    let printed = match &action {
        Action::End(end) if end.all => follow_end_all(replies, &action, json, &url).await,
        _ => print_replies(replies, &action, json, &mut String::new()).await,
    };

    // The session may well exist, in another store.
    printed.map_err(|failure| match failure {
        Failure::NotFound(why) => Failure::NotFound(format!("{why}; the store is {store}")),
        other => other,
    })
}

/// Prints the replies to `end --all`. If it stops early, says how far it got and what to do.
async fn follow_end_all(
    replies: Replies,
    action: &Action,
    json: bool,
    url: &str,
) -> Result<(), Failure> {
    let mut progress = "no progress was reported".to_owned();
    let result = tokio::select! {
        result = print_replies(replies, action, json, &mut progress) => result,
        Ok(()) = tokio::signal::ctrl_c() => {
            if source::is_application(url) {
                let why = "interrupted, but the application is still ending sessions. It has \
                    finished when it logs: staff ended everybody's sessions";
                return Err(Failure::Store(why.to_owned()));
            }
            Err(Failure::Store("interrupted".to_owned()))
        }
    };

    let advice = "Users may still be signed in: run the command again";
    let explain = |why| format!("{why}. Stopped early ({progress}). {advice}");
    result.map_err(|failure| match failure {
        Failure::Store(why) => Failure::Store(explain(why)),
        Failure::Refused(why) => Failure::Refused(explain(why)),
        other => other,
    })
}

/// Prints replies as they arrive, so that a million sessions need no memory. Leaves the last
/// progress report in `progress`.
async fn print_replies(
    mut replies: Replies,
    action: &Action,
    json: bool,
    progress: &mut String,
) -> Result<(), Failure> {
    let mut printer = Printer::new(json, action);
    let mut listed = 0;
    let mut has_progressed = false;
    let mut ticks = tokio::time::interval(PROGRESS_EVERY);
    // The first tick would otherwise come at once.
    ticks.reset();

    loop {
        let reply = tokio::select! {
            reply = replies.next() => reply?,
            _ = ticks.tick(), if has_progressed => {
                print::message(progress);
                has_progressed = false;
                ticks.reset();
                continue;
            }
        };

        match reply {
            Reply::Progress(text) => {
                *progress = text;
                has_progressed = true;
            }
            Reply::Session(session) => {
                listed += 1;
                printer.session(&session)?;
            }
            Reply::Count(count) => printer.count(count)?,
            Reply::Health { is_ready, problems } => printer.health(is_ready, &problems)?,
            Reply::Estimate(count) => print::note(&format!(
                "about {count} sessions; computing the exact count"
            )),
            Reply::Warning(what) => print::message(&format!("warning: {what}")),
            Reply::Failed(failure) => return Err(failure),
            Reply::Done => break,
        }
    }
    printer.finish()?;

    if let Action::Export {
        user: Some(user), ..
    } = action
        && listed == 0
    {
        return Err(Failure::NotFound(format!(
            "no sessions found for user {user:?}"
        )));
    }
    if action.limit(json) == Some(listed) {
        // A script that set no limit must learn of this one, too.
        let cut = format!("showing the first {listed}: use --limit 0 to list all");
        match action {
            Action::List { limit: None, .. } => print::message(&cut),
            _ => print::note(&cut),
        }
    }
    Ok(())
}

/// Returns the number of sessions that a request would end; `None` for all, because counting them
/// may take a while.
async fn count(source: &Source, target: &Target) -> Result<Option<u64>, Failure> {
    let user = match target {
        Target::These(ids) => return Ok(u64::try_from(ids.len()).ok()),
        Target::User(user) => user.clone(),
        Target::Everybody | Target::AllButVisitors => return Ok(None),
    };

    let request = Request::Count { user: Some(user) };
    let mut replies = source.send(request).await?;

    loop {
        match replies.next().await? {
            Reply::Count(count) => return Ok(Some(count)),
            Reply::Failed(failure) => return Err(failure),
            Reply::Done => return Ok(None),
            Reply::Session(_)
            | Reply::Health { .. }
            | Reply::Estimate(_)
            | Reply::Progress(_)
            | Reply::Warning(_) => {}
        }
    }
}

impl Author {
    /// The person at this terminal, unless `by` names another one.
    fn here(by: Option<String>, reason: Option<String>) -> Self {
        let variable = |name| std::env::var(name).ok().filter(|text| !text.is_empty());
        let user = by.filter(|name| !name.is_empty()).or_else(|| {
            let mut names = ["SUDO_USER", "USER", "LOGNAME", "USERNAME"].into_iter();
            names.find_map(variable).or_else(user_id)
        });

        let host = variable("HOSTNAME")
            .or_else(|| variable("COMPUTERNAME"))
            .or_else(|| std::fs::read_to_string("/etc/hostname").ok());

        let name = format!(
            "{}@{}",
            user.as_deref().unwrap_or("somebody"),
            host.as_deref().map_or("somewhere", str::trim)
        );
        Self { name, reason }
    }

    /// Refuses a name and a reason that the log would cut.
    fn check_length(&self) -> Result<(), Failure> {
        let text = self.to_string();
        let given = text.chars().count();
        let kept = Client::staff(&text).by.map_or(0, |by| by.chars().count());

        if kept < given {
            return Err(Failure::Refused(format!(
                "--by and --reason are too long: {given} characters in total, but only {kept} \
                 fit in the log"
            )));
        }
        Ok(())
    }
}

/// Returns the number of the user who runs this, on systems where a file shows it. Containers often
/// have no name for that user.
fn user_id() -> Option<String> {
    #[cfg(unix)]
    {
        use std::os::unix::fs::MetadataExt as _;
        let process = std::fs::metadata("/proc/self").ok()?;
        Some(format!("uid {}", process.uid()))
    }
    #[cfg(not(unix))]
    None
}
