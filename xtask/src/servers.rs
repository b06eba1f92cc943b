//! The servers that the test programs of one step share.

use std::env;
use std::ffi::OsString;
use std::time::Duration;

use crate::process::Service;
use crate::programs::Variables;
use crate::steps::Context;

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
const LIMIT: Duration = Duration::from_mins(10);

/// A choice of servers.
#[derive(Debug)]
pub(crate) enum Choice {
    /// Those that the environment names, else programs on this machine.
    Usual,
    /// Programs on this machine, and this one in place of the one that the variable names.
    Other(&'static str, OsString),
}

/// The variables with which a test program starts its own containers, as in the README.
pub(crate) fn in_containers(context: &Context) -> Result<Variables, String> {
    let program = &context.binary("test-containers")?.file;
    let mut variables = vec![
        (PLACE, "docker".into()),
        ("SESSION_TEST_CONTAINERS", program.into()),
    ];
    variables.extend(SERVERS.map(|(_, url)| (url, OsString::new())));
    Ok(variables)
}

/// Starts one of each kind. Returns the service with which they end, and the variables that name
/// them.
///
/// # Errors
///
/// When one of them does not start.
pub(crate) fn start(context: &Context, choice: &Choice) -> Result<(Service, Variables), String> {
    let mut variables = match choice {
        Choice::Usual => {
            let place = env::var_os(PLACE).unwrap_or_else(|| "local".into());
            vec![(PLACE, place)]
        }
        Choice::Other(variable, program) => {
            vec![(PLACE, "local".into()), (*variable, program.clone())]
        }
    };
    let mut command = context.binary("test-servers")?.command(&variables);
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
    Ok((service, variables))
}
