//! A server's program, in a temporary directory, that never outlives this process.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::mpsc;
use std::time::Duration;

use crate::system::{self, User};

/// The supervisor's view of processes on Linux, which also sees threads.
const BY_PROC: &str = r#"
all() {
    echo $pid $(cat /proc/$pid/task/$pid/children)
}
runs() {
    grep -qs '^State:[[:space:]]*[^ZX[:space:]]' /proc/$1/status
}
is_awake() {
    grep -hs '^State:' /proc/$1/task/*/status | grep -qv '[TZX] ('
}
"#;

/// The same on other systems.
const BY_PS: &str = r#"
all() {
    [ "$pid" ] && echo $pid $(pgrep -P $pid)
}
runs() {
    [ "$1" ] && ps -o stat= -p $1 | grep -qv Z
}
is_awake() {
    ps -o stat= -p $1 | grep -qv '[TZ]'
}
"#;

/// Runs the program and executes commands, one a line. When the pipe is closed, or its holder is
/// gone, it ends the program and removes the directory.
///
/// A paused program has stopped when the command is done: on a busy machine its threads can still
/// answer a moment after the signal. Its children are listed only once it has stopped, because it
/// could still start one. A command that has waited for a minute fails.
///
/// A killed program and its children have closed their sockets when the command is done. What still
/// runs is not started a second time, however long it takes to be ready. Its process id is
/// forgotten, because another may get it.
///
/// Everything that would end this shell with a terminal's whole process group does not reach it: it
/// has a group of its own.
const SUPERVISOR: &str = r#"
directory=$1 signal=$2
shift 2
cd "$directory" || exit
start() {
    "$@" >>log 2>&1 </dev/null &
    pid=$!
}
wait_while() {
    condition=$1 tries=6000
    shift
    for each in "$@"; do
        while $condition $each; do
            [ $((tries -= 1)) -gt 0 ] || { answer="$action timed out on process $each"; return; }
            sleep 0.01
        done
    done
}
stop() {
    kill -STOP "$@"
    wait_while is_awake "$@"
}
start "$@"
echo done
while read -r action; do
    answer=done
    case $action in
        pause) stop $pid; stop $(all) ;;
        resume) kill -CONT $(all) ;;
        reload) kill -HUP $pid ;;
        kill) stop $pid; pids=$(all); kill -KILL $pids; wait $pid; wait_while runs $pids; pid= ;;
        start) runs $pid || start "$@" ;;
    esac 2>>log
    echo "$answer"
done
exec 2>/dev/null
kill -CONT $(all)
kill -$signal $(all)
# A program that is still starting may ignore that signal.
wait_while runs $pid
runs $pid && kill -KILL $(all)
wait $pid
cd /
rm -rf "$directory" || { sleep 1; rm -rf "$directory"; }
"#;

/// A program under a supervisor. Dropped, or left behind by a process that died, it ends and its
/// directory is removed.
#[derive(Debug)]
pub(crate) struct Process {
    directory: Directory,
    supervisor: Child,
    input: Option<ChildStdin>,
    answers: BufReader<ChildStdout>,
}

/// A directory that is removed on drop, unless a supervisor took it over.
#[derive(Debug)]
pub(crate) struct Directory {
    path: PathBuf,
    /// The owner of the directory and of the programs in it.
    user: Option<User>,
    is_taken: bool,
}

impl Directory {
    /// A new one. If this process is root's, it is given to `user` when there is one of that name,
    /// else to nobody; without a name it stays root's.
    pub(crate) fn new(user: Option<&str>) -> Result<Self, String> {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let count = COUNT.fetch_add(1, Ordering::Relaxed);
        let path =
            std::env::temp_dir().join(format!("session-test-{}-{count}", std::process::id()));
        let describe = |what: std::io::Error| format!("{}: {what}", path.display());
        fs::create_dir(&path).map_err(describe)?;

        let user = match user {
            Some(name) => system::hand_over(&path, name).map_err(describe)?,
            None => None,
        };
        Ok(Self {
            path,
            user,
            is_taken: false,
        })
    }

    /// Writes a file of this name.
    pub(crate) fn write(&self, name: &str, text: &str) -> Result<(), String> {
        fs::write(self.path.join(name), text).map_err(|error| format!("{name}: {error}"))
    }

    /// A command that runs here, as the user whose directory it is.
    pub(crate) fn command(&self, program: impl AsRef<std::ffi::OsStr>) -> Command {
        let mut command = Command::new(program);
        command.current_dir(&self.path);
        if let Some(user) = self.user {
            system::run_as(&mut command, user);
        }
        command
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        if !self.is_taken {
            let _ = fs::remove_dir_all(&self.path);
        }
    }
}

impl Process {
    /// Runs `command` in `directory`. `signal` ends it.
    pub(crate) fn start(
        directory: Directory,
        signal: &str,
        command: &[String],
    ) -> Result<Self, String> {
        let view = if cfg!(target_os = "linux") {
            BY_PROC
        } else {
            BY_PS
        };
        Self::start_with(view, directory, signal, command)
    }

    fn start_with(
        view: &str,
        mut directory: Directory,
        signal: &str,
        command: &[String],
    ) -> Result<Self, String> {
        let mut shell = directory.command("sh");
        shell
            .args(["-c", &[view, SUPERVISOR].concat(), "supervisor"])
            .arg(&directory.path)
            .arg(signal)
            .args(command)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        system::in_own_group(&mut shell);

        let mut supervisor = shell.spawn().map_err(|error| format!("sh: {error}"))?;
        directory.is_taken = true;
        let input = supervisor.stdin.take();
        let answers = BufReader::new(supervisor.stdout.take().ok_or("sh has no output")?);
        let mut process = Self {
            directory,
            supervisor,
            input,
            answers,
        };
        process.wait_for_answer()?;
        Ok(process)
    }

    /// Sends the supervisor one of its commands, and waits until it is done.
    pub(crate) fn control(&mut self, action: &str) -> Result<(), String> {
        let input = self
            .input
            .as_mut()
            .ok_or("the supervisor takes no commands")?;
        writeln!(input, "{action}").map_err(|error| format!("{action}: {error}"))?;
        self.wait_for_answer()
    }

    fn wait_for_answer(&mut self) -> Result<(), String> {
        let mut line = String::new();
        match self.answers.read_line(&mut line) {
            Ok(_) if line == "done\n" => Ok(()),
            Ok(1..) => Err(format!("{}: {}", line.trim_end(), self.log())),
            _ => Err(format!("the supervisor is gone: {}", self.log())),
        }
    }

    /// The path of a file in the program's directory.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path.join(name)
    }

    /// The end of what the program printed.
    pub(crate) fn log(&self) -> String {
        let log = fs::read_to_string(self.path("log")).unwrap_or_default();
        let lines: Vec<_> = log.lines().rev().take(5).collect();
        lines.into_iter().rev().collect::<Vec<_>>().join(" | ")
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.input = None;
        let _ = self.supervisor.wait();
    }
}

/// Waits until a condition holds, for at most 30 s, and returns whether it does.
pub fn until(mut is_so: impl FnMut() -> bool) -> bool {
    const PAUSE: Duration = Duration::from_millis(20);
    for _ in 0..30_000 / 20 {
        if is_so() {
            return true;
        }
        std::thread::sleep(PAUSE);
    }
    false
}

/// Waits until a condition holds, without blocking the thread.
///
/// # Panics
///
/// If it does not hold within 90 s, also if `is_so` hangs. That is real time, so the caller may
/// move tokio's clock meanwhile.
pub async fn eventually(what: &str, mut is_so: impl AsyncFnMut() -> bool) {
    let (_waiting, done) = mpsc::channel::<()>();
    let (alarm, mut rings) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || alarm.send(done.recv_timeout(Duration::from_secs(90))));
    let mut asking = Box::pin(async {
        while !is_so().await {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    });
    std::future::poll_fn(|context| {
        let asked = asking.as_mut().poll(context);
        let is_late = asked.is_pending() && std::pin::Pin::new(&mut rings).poll(context).is_ready();
        assert!(!is_late, "it never happened: {what}");
        asked
    })
    .await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(target_os = "linux")]
    #[test]
    fn a_program_is_paused_while_it_starts_children() {
        pause_and_kill(BY_PROC, 300);
    }

    #[test]
    #[cfg_attr(
        not(target_os = "macos"),
        ignore = "it needs ps and pgrep: cargo xtask test"
    )]
    fn a_program_is_paused_without_proc() {
        pause_and_kill(BY_PS, 3);
    }

    /// The program is like PostgreSQL, which starts a process for each new connection.
    fn pause_and_kill(view: &str, children: usize) {
        let forks = format!("for each in $(seq {children}); do sleep 100 & done; wait");
        let command = ["sh", "-c", &forks].map(str::to_owned);
        let directory = Directory::new(None).unwrap();
        let mut process = Process::start_with(view, directory, "TERM", &command).unwrap();

        for action in ["pause", "resume"].repeat(4) {
            assert_eq!(process.control(action), Ok(()));
        }
        assert!(!process.log().contains("not found"), "{}", process.log());
        assert_eq!(process.control("kill"), Ok(()));
    }
}
