//! The outage tests, on real servers.
//!
//! | module | for |
//! |---|---|
//! | [`scenarios`] | every store in each outage scenario of the published suite: `docs/reference/outages-reference.md` |
//! | [`switchovers`] | planned failovers under load, by the vendors' procedures |
//! | [`operations`] | each operation of Redis and PostgreSQL, in outages beyond those scenarios |
//! | [`rollbacks`] | sign-outs that Redis loses in a crash or a failover |
//! | [`dropped`] | a busy site whose network drops every connection, or pauses |
//! | [`late_changes`] | changes that arrive after their caller has given up |
//! | [`bursts`] | many changes of one session at once, far from the store |
//! | [`workers`] | workers of actix-web that are blocked, or have ended |
//! | [`context`] | the application's closures on actix-web |
//! | [`logins`] | passwords and users that change all the time, or are slow to look up |
//! | [`hosted`] | imitations of the services in `docs/operations/hosted-services.md` |
//! | [`quiet`] | idle connections of the SQL stores |
//! | [`sharded`] | several servers as one store, of which one stops or is new |
//! | [`reasons`] | what the log says is wrong |
//!
//! All gate on outcomes, and none is retried. Only the ignored `timing::` tests judge waits.

#![cfg(test)]

/// Makes a module's `trials()` of its async test functions.
macro_rules! tests {
    ($($name:ident),* $(,)?) => {
        pub(crate) fn trials() -> Vec<libtest_mimic::Trial> {
            vec![$(crate::trial(module_path!(), stringify!($name), $name)),*]
        }
    };
}

mod bursts;
mod context;
mod dropped;
mod environments;
mod hosted;
mod late_changes;
mod logins;
mod operations;
mod quiet;
mod reasons;
mod rollbacks;
mod scenarios;
mod sharded;
mod switchovers;
mod table;
mod workers;

use std::process::ExitCode;
use std::time::Duration;

use libtest_mimic::{Arguments, Trial};
use session_core::store::{ErrorKind, SharedStore};
use test_support::log::{Level, Log};

/// The timeout of calls that must succeed, on a busy machine too.
const GENEROUS: Duration = Duration::from_secs(30);
/// The timeout of a store on which some calls must succeed and others must time out.
const MIXED: Duration = Duration::from_secs(5);
/// The timeout of calls that must time out. No test needs a single call to succeed within it.
const SHORT: Duration = Duration::from_secs(1);
/// The time after which a test counts as hung.
const HUNG: Duration = Duration::from_mins(5);

fn main() -> ExitCode {
    let mut arguments = Arguments::from_args();
    // They wait for servers, not for this machine.
    arguments.test_threads.get_or_insert(8);
    let trials = [
        switchovers::trials(),
        reasons::trials(),
        operations::trials(),
        sharded::trials(),
        scenarios::trials(),
        late_changes::trials(),
        rollbacks::trials(),
        dropped::trials(),
        bursts::trials(),
        hosted::trials(),
        quiet::trials(),
        logins::trials(),
        workers::trials(),
        context::trials(),
    ];
    libtest_mimic::run(&arguments, trials.into_iter().flatten().collect()).exit_code()
}

/// Makes a trial of an async test, which gets a runtime and a log of its own.
fn trial<T: Future<Output = ()>>(
    module: &str,
    name: &str,
    test: impl FnOnce() -> T + Send + 'static,
) -> Trial {
    let module = module.trim_start_matches("outages::");
    Trial::test(format!("{module}::{name}"), move || {
        let log = Log::capture_at(Level::INFO);
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .on_thread_start(move || log.attach())
            .enable_all()
            .build()?;

        let ended = runtime.block_on(async { tokio::time::timeout(HUNG, test()).await });
        ended.map_err(|_| "it hangs".into())
    })
}

/// Opens a store on Redis or PostgreSQL, and retries for as long as the server is unavailable: on a
/// busy machine, a short timeout is not enough for all the queries that open a store.
async fn opened(url: &str, limit: Duration) -> SharedStore {
    loop {
        match test_soak::open(url, limit).await {
            Ok(store) => return store,
            Err(error) => assert_eq!(error.kind(), ErrorKind::Unavailable, "{error:?}"),
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}
