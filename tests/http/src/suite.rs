//! The suite: its cases as tests of a program.

use std::any::Any;
use std::io;
use std::net::TcpListener;
use std::panic::AssertUnwindSafe;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, LocalBoxFuture};
use libtest_mimic::{Arguments, Completion, Failed, Trial};
use tokio::runtime::{Builder, Runtime};

use crate::cases;
use crate::site::Site;
use crate::world::Given;

/// The timeout of a case: a guard against hangs.
const LIMIT: Duration = Duration::from_mins(2);

/// The case that a server does not support if it lets every handler run on without its client.
const DROPS_REQUESTS: &str = "of_a_request_whose_client_went_away_nothing_is_committed";

/// Serves the small application until it is dropped.
pub(crate) type Serve =
    Arc<dyn Fn(TcpListener, Site) -> BoxFuture<'static, io::Result<()>> + Send + Sync>;

/// The place where the application keeps its sessions.
#[derive(Clone, Copy)]
pub(crate) enum Place {
    Memory,
    /// Encrypted, with hidden users.
    Redis,
}

pub(crate) struct Case {
    pub(crate) name: &'static str,
    pub(crate) run: fn(Given) -> LocalBoxFuture<'static, ()>,
}

/// Lists async functions as cases.
macro_rules! cases {
    ($($name:ident),* $(,)?) => {
        vec![$($crate::suite::Case {
            name: stringify!($name),
            run: |given| Box::pin($name(given)),
        }),*]
    };
}

/// Runs the cases that the program's arguments choose, each as a test of its own. `serve` serves
/// the application that the [crate's documentation](crate) describes, on a listener that does not
/// block, until it is dropped.
pub fn main<F, Fut>(serve: F) -> ExitCode
where
    F: Fn(TcpListener, Site) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = io::Result<()>> + Send + 'static,
{
    main_except(&[], serve)
}

/// As [`main`], but reports the cases with these names as ignored: for a framework that cannot
/// offer what they test.
pub fn main_except<F, Fut>(unsupported: &[&str], serve: F) -> ExitCode
where
    F: Fn(TcpListener, Site) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = io::Result<()>> + Send + 'static,
{
    let serve: Serve = Arc::new(move |listener, site| Box::pin(serve(listener, site)));
    let runtime = Builder::new_multi_thread().enable_all().build();
    let runtime = Arc::new(runtime.expect("a runtime"));

    let mut trials = Vec::new();
    for (name, place) in [("memory", Place::Memory), ("redis_encrypted", Place::Redis)] {
        if let Some(reason) = test_servers::missing(name) {
            trials.push(ignored(format!("{name}::all_cases"), reason));
            continue;
        }

        for case in cases::all() {
            let name = format!("{name}::{}", case.name);
            if unsupported.contains(&case.name) {
                let reason = "in this framework, it is not supported";
                trials.push(ignored(name, reason.to_owned()));
                continue;
            }

            let given = Given {
                serve: Arc::clone(&serve),
                place,
                // Every case runs once with the hook, and once without unless it needs it.
                has_users: matches!(place, Place::Redis),
                drops_requests: !unsupported.contains(&DROPS_REQUESTS),
            };
            let runtime = Arc::clone(&runtime);
            trials.push(Trial::test(name, move || run(&runtime, &case, given)));
        }
    }
    libtest_mimic::run(&Arguments::from_args(), trials).exit_code()
}

fn ignored(name: String, reason: String) -> Trial {
    Trial::ignorable_test(name, || Ok(Completion::ignored_with(reason)))
}

fn message(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied())
        .unwrap_or("it panicked")
}

fn run(runtime: &Runtime, case: &Case, given: Given) -> Result<(), Failed> {
    let run = AssertUnwindSafe((case.run)(given)).catch_unwind();
    let outcome = runtime.block_on(async { tokio::time::timeout(LIMIT, run).await });
    match outcome {
        Ok(Ok(())) => Ok(()),
        Ok(Err(panic)) => Err(message(&*panic).into()),
        Err(_) => Err(Failed::from(format!("it took longer than {LIMIT:?}"))),
    }
}
