//! The second process: the test program again, which opens the store and makes calls on request.
//!
//! A request is a line on its standard input, and the reply a line on its standard output.

use std::env;
use std::error::Error;
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, Command, Stdio};
use std::thread;

use session_core::store::{
    ApplyOutcome, Freshness, Remember, SessionId, SessionStore, StoreError, Subject,
};
use tokio::runtime::Runtime;
use tokio::sync::mpsc;

use crate::backend::Backend;
use crate::cases::end_oldest;
use crate::context::Context;
use crate::expect::{ExpectAdmission as _, ExpectLoaded as _};
use crate::sample::{millis, new_record, set, try_sign_in};

/// Set in the second process: which of the program's suites it serves.
pub(crate) const SUITE_VARIABLE: &str = "SESSION_CONFORMANCE_SECOND_PROCESS";
const ADDRESS_VARIABLE: &str = "SESSION_CONFORMANCE_ADDRESS";

/// Tells replies from whatever else the program prints.
const REPLY: &str = "session-conformance reply: ";

/// The entry that [`increment`] changes.
pub(crate) const COUNTER: &str = "counter";

pub(crate) struct SecondProcess {
    child: Child,
    replies: mpsc::Receiver<String>,
}

impl SecondProcess {
    /// Starts it, and waits until it has opened the store, on the last node.
    pub(crate) async fn start(given: &Context) -> Self {
        let suite = given.suite_id.as_ref().expect("the case needs Suite::main");
        let addresses = given.backend().addresses().await;
        let mut child = Command::new(env::current_exe().expect("the path of the test program"))
            .args(env::args_os().skip(1))
            .env(SUITE_VARIABLE, suite)
            .env(ADDRESS_VARIABLE, &addresses[addresses.len() - 1])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("the second process did not start");

        let output = BufReader::new(child.stdout.take().expect("it is piped"));
        let (sender, replies) = mpsc::channel(1);
        thread::spawn(move || {
            for line in output.split(b'\n').map_while(Result::ok) {
                if let Some((_, reply)) = String::from_utf8_lossy(&line).split_once(REPLY) {
                    let _ = sender.blocking_send(reply.to_owned());
                }
            }
        });

        let mut process = Self { child, replies };
        process.reply("open").await;
        process
    }

    /// Returns the number of live sessions that it ended.
    pub(crate) async fn delete(&mut self, id: SessionId) -> usize {
        self.call(&format!("delete {id}")).await
    }

    /// Returns the number of live sessions that it ended.
    pub(crate) async fn revoke(&mut self, subject: &Subject) -> usize {
        self.call(&format!("revoke {}", subject.as_str())).await
    }

    pub(crate) async fn increment(&mut self, id: SessionId) -> usize {
        self.call(&format!("increment {id}")).await
    }

    pub(crate) async fn sign_in_alone(&mut self, subject: &Subject) -> usize {
        self.call(&format!("sign_in {}", subject.as_str())).await
    }

    async fn call(&mut self, request: &str) -> usize {
        let input = self.child.stdin.as_mut().expect("it is piped");
        // If the process has ended, the missing reply says so.
        let _ = writeln!(input, "{request}");
        self.reply(request).await
    }

    async fn reply(&mut self, request: &str) -> usize {
        let Some(reply) = self.replies.recv().await else {
            panic!("the second process ended during `{request}`: see its output above");
        };
        reply
            .parse()
            .unwrap_or_else(|_| panic!("`{request}` failed in the second process: {reply}"))
    }
}

impl Drop for SecondProcess {
    fn drop(&mut self) {
        // It ends with its input. Give its `main` the time to clean up.
        self.child.stdin = None;
        for _ in 0..1_000 {
            if !matches!(self.child.try_wait(), Ok(None)) {
                return;
            }
            thread::sleep(millis(5));
        }

        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Serves the first process, until that closes the input or ends.
pub(crate) fn serve(runtime: &Runtime, backend: &Backend) {
    // Dropping the store may need the runtime.
    let _entered = runtime.enter();
    let address = env::var(ADDRESS_VARIABLE).expect("the first process sets it");
    let store = match runtime.block_on(backend.open_at(&address)) {
        Ok(store) => store,
        Err(error) => return println!("{REPLY}{error:?}"),
    };
    println!("{REPLY}0");

    for request in std::io::stdin().lines().map_while(Result::ok) {
        match runtime.block_on(execute(&*store, &request)) {
            Ok(count) => println!("{REPLY}{count}"),
            Err(error) => println!("{REPLY}{error:?}"),
        }
    }
}

async fn execute(store: &dyn SessionStore, request: &str) -> Result<usize, Box<dyn Error>> {
    Ok(match request.split_once(' ') {
        Some(("delete", id)) => store.delete(id.parse()?, Remember::Id).await?.into(),
        Some(("revoke", subject)) => store.revoke(&Subject::new(subject)?, None).await?.len(),
        Some(("increment", id)) => increment(store, id.parse()?).await?,
        Some(("sign_in", subject)) => sign_in_alone(store, &Subject::new(subject)?).await,
        _ => return Err("an unknown request".into()),
    })
}

/// Adds 1 to the counter, unless somebody else changes the session first. Returns what it added.
pub(crate) async fn increment(
    store: &dyn SessionStore,
    id: SessionId,
) -> Result<usize, StoreError> {
    let seen = store.load(id, Freshness::Source).await.live();
    let count: usize = seen.get(COUNTER).unwrap_or("0").parse().expect("a number");

    let change = set(COUNTER, (count + 1).to_string()).guarded_by(seen.revision());
    let outcome = store.apply(id, &change, Some(&seen)).await?;
    Ok(matches!(outcome, ApplyOutcome::Applied { .. }).into())
}

/// Signs in under a limit of one session. Returns the number of sessions that were evicted.
pub(crate) async fn sign_in_alone(store: &dyn SessionStore, subject: &Subject) -> usize {
    let (_, outcome) = try_sign_in(store, subject, &new_record(), end_oldest(1)).await;
    let (_, evicted) = outcome.admitted();
    evicted.len()
}
