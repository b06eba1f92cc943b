//! The servers that the test programs of one step share.

use std::env;
use std::ffi::OsString;
use std::time::Duration;

use crate::process::Service;
use crate::programs::{Kind, Program, Variables};

/// The names that the program `test-servers` has for its servers, and the variables by which tests
/// find them.
const SERVERS: [(&str, &str); 5] = [
    ("redis", "SESSION_TEST_REDIS_URL"),
    ("redis-cluster", "SESSION_TEST_REDIS_CLUSTER_URL"),
    ("redis-sentinel", "SESSION_TEST_REDIS_SENTINEL_URL"),
    ("postgres", "SESSION_TEST_POSTGRES_URL"),
    ("mysql", "SESSION_TEST_MYSQL_URL"),
];

/// The variable that chooses between programs on this machine (`local`) and containers (`docker`).
const PLACE: &str = "SESSION_TEST_SERVERS";

/// The timeout for starting all of them: images may have to be fetched.
const LIMIT: Duration = Duration::from_secs(10 * 60);

/// Running servers. They end when this is dropped.
#[derive(Debug)]
pub(crate) struct Servers {
    _service: Service,
    /// The variables that name them.
    pub(crate) variables: Variables,
}

/// A choice of servers.
#[derive(Debug)]
pub(crate) enum Choice {
    /// Those that the environment names, else programs on this machine.
    Usual,
    /// Containers.
    Containers,
    /// Programs on this machine, and this one in place of the one that the variable names.
    Other(&'static str, OsString),
}

impl Servers {
    /// Starts one of each kind.
    ///
    /// # Errors
    ///
    /// When one of them does not start.
    pub(crate) fn start(programs: &[Program], choice: &Choice) -> Result<Self, String> {
        let program = programs
            .iter()
            .find(|program| program.kind == Kind::Binary && program.name == "test-servers")
            .ok_or("the program test-servers was not built")?;
        let mut variables = match choice {
            Choice::Usual => {
                let place = env::var_os(PLACE).unwrap_or_else(|| "local".into());
                vec![(PLACE, place)]
            }
            Choice::Containers => vec![(PLACE, "docker".into())],
            Choice::Other(variable, program) => {
                vec![(PLACE, "local".into()), (*variable, program.clone())]
            }
        };
        let mut command = program.command(&variables);
        command.args(SERVERS.map(|(name, _)| name));
        if !matches!(choice, Choice::Usual) {
            for (_, variable) in SERVERS {
                command.env_remove(variable);
            }
        }
        let (service, urls) = Service::start(&mut command, SERVERS.len(), LIMIT)?;
        for ((_, variable), url) in SERVERS.iter().zip(urls) {
            variables.push((variable, url.into()));
        }
        Ok(Self {
            _service: service,
            variables,
        })
    }
}
