//! Running another program: with a timeout, and ended when this one is.

use std::ffi::OsStr;
use std::io::{self, BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

/// The timeout of a program that is given no other. The slowest is a cold build.
pub(crate) const LIMIT: Duration = Duration::from_mins(30);

/// The interval between two looks at a running program.
const TICK: Duration = Duration::from_millis(50);

/// The timeout for output after the program has ended: what it left running may hold its
/// output open for ever.
const DRAIN: Duration = Duration::from_secs(2);

/// The process groups of the programs that run now.
static RUNNING: Mutex<Vec<u32>> = Mutex::new(Vec::new());

/// Ends the running programs together with this one, on Ctrl-C or a signal.
///
/// # Errors
///
/// When the signal handler cannot be set.
pub(crate) fn stop_with_us() -> Result<(), String> {
    ctrlc::set_handler(|| {
        for group in running().iter() {
            kill(*group);
        }
        std::process::exit(130);
    })
    .map_err(|error| format!("cannot handle signals: {error}"))
}

/// Runs a program in full view.
///
/// # Errors
///
/// When it cannot be started, does not succeed, or runs longer than the timeout.
pub(crate) fn show(command: &mut Command) -> Result<(), String> {
    show_for(command, LIMIT)
}

/// As [`show`], with another timeout.
///
/// # Errors
///
/// As [`show`].
pub(crate) fn show_for(command: &mut Command, limit: Duration) -> Result<(), String> {
    let nothing = read_lines(io::empty());
    succeeded(wait(command.stdin(Stdio::null()), limit, &nothing, |_| {})?)
}

/// Runs a program and reads what it says on both outputs, line by line as it comes.
///
/// # Errors
///
/// When it cannot be started, does not succeed, or runs longer than the timeout.
pub(crate) fn read(command: &mut Command, on_line: impl FnMut(&str)) -> Result<(), String> {
    read_for(command, LIMIT, on_line)
}

/// As [`read`], with another timeout.
pub(crate) fn read_for(
    command: &mut Command,
    limit: Duration,
    on_line: impl FnMut(&str),
) -> Result<(), String> {
    succeeded(wait_reading(command, limit, on_line)?)
}

/// Runs a program and keeps what it says on both outputs: whether it succeeded, and the text.
///
/// # Errors
///
/// When it cannot be started, or runs longer than `limit`.
pub(crate) fn capture(command: &mut Command, limit: Duration) -> Result<(bool, String), String> {
    let mut text = String::new();
    let status = wait_reading(command, limit, |line| {
        text.push_str(line);
        text.push('\n');
    })?;
    Ok((status.success(), text))
}

/// Runs a program and returns what it says on both outputs.
///
/// # Errors
///
/// As [`capture`], and with that text when it does not succeed.
pub(crate) fn output(command: &mut Command, limit: Duration) -> Result<String, String> {
    let (succeeded, text) = capture(command, limit)?;
    if succeeded { Ok(text) } else { Err(text) }
}

/// A program that runs in the background. It ends when this is dropped, because its input ends
/// then.
#[derive(Debug)]
pub(crate) struct Service(Child);

impl Service {
    /// Starts a program, and returns it with the first `count` lines that it prints.
    ///
    /// # Errors
    ///
    /// When it cannot be started, or has not printed these lines within `limit`.
    pub(crate) fn start(
        command: &mut Command,
        count: usize,
        limit: Duration,
    ) -> Result<(Self, Vec<String>), String> {
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .map_err(|error| format!("cannot start {}: {error}", shown(command)))?;
        let output = child.stdout.take().ok_or("it has no output")?;
        let service = Self(child);
        let (lines, until) = (read_lines(output), now() + limit);
        let first = (0..count).map(|_| lines.recv_timeout(until.saturating_duration_since(now())));
        match first.collect() {
            Ok(first) => Ok((service, first)),
            Err(RecvTimeoutError::Timeout) => {
                Err(format!("{} is not ready in time", shown(command)))
            }
            Err(RecvTimeoutError::Disconnected) => {
                Err(format!("{} ended early: see above", shown(command)))
            }
        }
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        // Waiting closes its input first.
        let _ = self.0.wait();
    }
}

/// A command as one would type it.
pub(crate) fn shown(command: &Command) -> String {
    let program = Path::new(command.get_program());
    let name = program.file_name().unwrap_or(program.as_os_str());
    std::iter::once(name)
        .chain(command.get_args())
        .map(OsStr::to_string_lossy)
        .collect::<Vec<_>>()
        .join(" ")
}

/// The current time.
#[allow(
    clippy::disallowed_methods,
    reason = "how long a step took is shown, nothing hangs on it"
)]
pub(crate) fn now() -> Instant {
    Instant::now()
}

fn succeeded(status: ExitStatus) -> Result<(), String> {
    if status.success() {
        Ok(())
    } else {
        Err(status.to_string())
    }
}

fn wait_reading(
    command: &mut Command,
    limit: Duration,
    on_line: impl FnMut(&str),
) -> Result<ExitStatus, String> {
    // One pipe for both outputs: what is said on them stays in order.
    let (output, input) = io::pipe().map_err(|error| error.to_string())?;
    let other = input.try_clone().map_err(|error| error.to_string())?;
    command.stdin(Stdio::null()).stdout(input).stderr(other);
    wait(command, limit, &read_lines(output), on_line)
}

fn wait(
    command: &mut Command,
    limit: Duration,
    lines: &Receiver<String>,
    on_line: impl FnMut(&str),
) -> Result<ExitStatus, String> {
    let name = command.get_program().to_string_lossy().into_owned();
    #[cfg(unix)]
    std::os::unix::process::CommandExt::process_group(command, 0);
    let child = command.spawn();
    // Our ends of the pipe, which would keep it open.
    command.stdout(Stdio::null()).stderr(Stdio::null());
    let mut child = child.map_err(|error| format!("cannot start {name}: {error}"))?;
    let group = child.id();
    running().push(group);
    let status = follow(&mut child, limit, lines, on_line);
    running().retain(|other| *other != group);
    match status {
        Ok(Some(status)) => Ok(status),
        Ok(None) => {
            kill(group);
            // It was killed: this cannot last.
            let _ = child.wait();
            Err(format!("still running after {} s, ended", limit.as_secs()))
        }
        Err(error) => Err(format!("cannot wait for {name}: {error}")),
    }
}

/// Reads lines until the program has ended; `None` when it did not within the limit.
fn follow(
    child: &mut Child,
    limit: Duration,
    lines: &Receiver<String>,
    mut on_line: impl FnMut(&str),
) -> io::Result<Option<ExitStatus>> {
    let started = now();
    let mut ended: Option<(ExitStatus, Instant)> = None;
    let mut open = true;
    loop {
        if open {
            match lines.recv_timeout(TICK) {
                Ok(line) => on_line(&line),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => open = false,
            }
        } else {
            thread::sleep(TICK);
        }
        if ended.is_none() {
            ended = child.try_wait()?.map(|status| (status, now()));
        }
        match ended {
            Some((status, at)) if !open || at.elapsed() >= DRAIN => return Ok(Some(status)),
            None if started.elapsed() >= limit => return Ok(None),
            _ => {}
        }
    }
}

/// Reads lines in a thread of its own, which ends with the output.
fn read_lines(output: impl io::Read + Send + 'static) -> Receiver<String> {
    let (sender, lines) = mpsc::sync_channel(1024);
    thread::spawn(move || {
        for line in BufReader::new(output).split(b'\n').map_while(Result::ok) {
            let text = String::from_utf8_lossy(&line);
            if sender.send(text.trim_end_matches('\r').to_owned()).is_err() {
                return;
            }
        }
    });
    lines
}

fn running() -> MutexGuard<'static, Vec<u32>> {
    RUNNING.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Ends a program and all that it has started.
fn kill(group: u32) {
    if cfg!(windows) {
        let tree = ["/F", "/T", "/PID", &group.to_string()];
        let _ = Command::new("taskkill").args(tree).status();
        return;
    }

    // A shell's own `kill`: the program of that name is not on every machine.
    let _ = Command::new("sh")
        .args(["-c", &format!("kill -KILL -{group}")])
        .status();
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;

    fn sh(script: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        command
    }

    #[test]
    fn lines_arrive_in_order_without_their_ends_also_after_bytes_that_are_no_text() {
        let mut lines = Vec::new();
        read(&mut sh("printf 'one\\n\\377\\ntwo\\r\\n\\nlast'"), |line| {
            lines.push(line.to_owned());
        })
        .expect("it succeeds");
        assert_eq!(lines, ["one", "\u{fffd}", "two", "", "last"]);
    }

    #[test]
    fn what_was_said_is_kept_with_the_verdict() {
        let kept = capture(&mut sh("echo why; exit 3"), LIMIT).expect("it runs");
        assert_eq!(kept, (false, "why\n".to_owned()));
    }

    #[test]
    fn a_failure_says_how_the_program_ended() {
        let error = show(&mut sh("exit 7")).expect_err("it fails");
        assert!(error.contains('7'), "{error}");
    }

    #[test]
    fn a_program_that_does_not_exist_is_named() {
        let error = show(&mut Command::new("no-such-program")).expect_err("it cannot start");
        assert!(error.contains("no-such-program"), "{error}");
    }

    #[test]
    fn a_program_that_hangs_is_ended_with_its_children() {
        let (output, input) = io::pipe().expect("a pipe");
        let mut command = sh("sleep 300 & sleep 300");
        let none = read_lines(io::empty());
        let outcome = wait(
            command.stdout(input),
            Duration::from_millis(300),
            &none,
            |_| {},
        );
        assert!(outcome.is_err_and(|error| error.contains("still running")));
        // The pipe ends once no process holds it any more.
        let end = read_lines(output).recv_timeout(Duration::from_secs(10));
        assert_eq!(end, Err(RecvTimeoutError::Disconnected));
    }

    #[test]
    fn both_outputs_are_read_in_the_order_they_were_written() {
        let script = "for i in 1 2 3 4 5; do echo out; echo err >&2; done";
        let (_, text) = capture(&mut sh(script), LIMIT).expect("it runs");
        assert_eq!(text, "out\nerr\n".repeat(5));
    }

    #[test]
    fn a_service_says_what_it_has_to_say_and_ends_with_its_input() {
        let mut command = sh("echo one; echo two; cat; echo $$ >&2");
        let (service, lines) = Service::start(&mut command, 2, LIMIT).expect("it starts");
        assert_eq!(lines, ["one", "two"]);
        // It would hang here if the service did not end.
        drop(service);
        let outcome = Service::start(&mut sh("echo one"), 2, LIMIT);
        assert!(outcome.is_err_and(|error| error.contains("ended early")));
        let outcome = Service::start(&mut sh("cat"), 1, TICK);
        assert!(outcome.is_err_and(|error| error.contains("not ready")));
    }

    #[test]
    fn what_a_program_leaves_running_does_not_hold_us_up() {
        let mut pid = String::new();
        read(&mut sh("sleep 300 & echo $!"), |line| {
            line.clone_into(&mut pid);
        })
        .expect("it succeeds");
        show(&mut sh(&format!("kill {pid}"))).expect("the child still ran");
    }
}
