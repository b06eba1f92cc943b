//! Errors of the driver and the server, and their meaning for a call.
//!
//! An argument `writes` says whether the command changes sessions. If it does and may have been
//! executed, the error reports its outcome as unknown.

use std::error::Error;

use redis::{ErrorKind as DriverKind, RedisError, ServerErrorKind};
use session_core::{ErrorKind, StoreError};

use crate::redis::address::Address;

/// The store's name in errors, logs and metrics.
pub(crate) const NAME: &str = "redis";

/// An error, classified by what the caller has to do next.
#[derive(Debug)]
pub(crate) enum Failure {
    /// The server does not know the script yet: send its text. Nothing was executed.
    NoScript,
    /// Another node serves the slot: send the command to it. Nothing was executed.
    Moved(Redirect),
    /// The slot is moving: send only this command to the other node. Nothing was executed.
    Ask(Redirect),
    /// The slot is moving: try again. Nothing was executed.
    TryAgain,
    /// The node knows no master for the slot: ask the others which one serves it. Nothing was
    /// executed.
    Unserved(StoreError),
    /// The server is no longer the master. The connection must not be used again. Nothing was
    /// executed.
    Demoted(StoreError),
    /// The connection is lost. The call fails, unless it only reads and can be sent again.
    Broken(StoreError),
    /// The call fails.
    Final(StoreError),
}

/// The address of another node, as given by a node of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Redirect(Box<str>);

impl Redirect {
    /// The node's full address. If it only has a port, the host is that of `node`, which gave it.
    pub(crate) fn seen_from(&self, node: &Address) -> Option<Address> {
        let port = self.0.strip_prefix(':').and_then(|port| port.parse().ok());
        match port {
            Some(port) => Some(Address::new(&node.host, port)),
            None => Address::parse(&self.0, node.port).ok(),
        }
    }
}

/// Errors that mean that nothing was executed.
///
/// This also holds for errors within a script: Redis checks its own state at the first write of a
/// script, and the scripts read everything that they need before they write.
const REFUSALS: [(&str, ErrorKind); 13] = [
    ("OOM", ErrorKind::Full),
    ("READONLY", ErrorKind::Unavailable),
    ("MISCONF", ErrorKind::Unavailable),
    ("NOREPLICAS", ErrorKind::Unavailable),
    ("LOADING", ErrorKind::Unavailable),
    ("BUSY", ErrorKind::Unavailable),
    ("MASTERDOWN", ErrorKind::Unavailable),
    ("CLUSTERDOWN", ErrorKind::Unavailable),
    ("NOAUTH", ErrorKind::Config),
    ("WRONGPASS", ErrorKind::Config),
    ("NOPERM", ErrorKind::Config),
    ("CROSSSLOT", ErrorKind::Config),
    ("WRONGTYPE", ErrorKind::Corrupt),
];

/// Parts of the errors that deny a script access.
///
/// The first two mean that its user lacks a permission, as worded up to version 7.0 and since. The
/// third comes from servers other than Redis and Valkey, for a key that is not among its `KEYS`.
const DENIALS: [&str; 3] = [
    "user executing the script",
    "ACL failure in script",
    "undeclared key",
];

/// Classifies an error that was the reply to a command.
pub(crate) fn of_reply(error: RedisError, writes: bool) -> Failure {
    let elsewhere = || error.redirect_node().map(|(node, _)| Redirect(node.into()));
    match (error.kind(), elsewhere()) {
        (DriverKind::Server(ServerErrorKind::NoScript), _) => return Failure::NoScript,
        (DriverKind::Server(ServerErrorKind::Moved), Some(node)) => return Failure::Moved(node),
        (DriverKind::Server(ServerErrorKind::Ask), Some(node)) => return Failure::Ask(node),
        (DriverKind::Server(ServerErrorKind::TryAgain), _) => return Failure::TryAgain,
        _ => {}
    }

    if matches!(error.kind(), DriverKind::Io | DriverKind::Parse) {
        return Failure::Broken(in_doubt(writes).because(error));
    }

    let detail = error.detail().unwrap_or_default();
    // Some services have removed or renamed the commands that run scripts.
    if detail.starts_with("unknown command") {
        return Failure::Final(config(error));
    }

    if detail.contains("not allowed from script") {
        let why = "the service does not allow a required command in scripts (this can happen on \
            ElastiCache Serverless)";
        let error = config(format!("{why}: {error}"));
        return Failure::Final(if writes { error.unknown() } else { error });
    }

    // A script needed a key of a moving slot that the other node has.
    if detail.contains("non local key") {
        return Failure::TryAgain;
    }

    // A script's user lacks a permission. Most are checked when the store connects, so it was
    // probably removed since.
    if DENIALS.iter().any(|denial| detail.contains(denial)) {
        let error = config(error);
        return Failure::Final(if writes { error.unknown() } else { error });
    }

    match refusal(&error) {
        Some(("CLUSTERDOWN", kind)) => {
            Failure::Unserved(StoreError::new(NAME, kind).because(error))
        }
        Some(("READONLY", kind)) => Failure::Demoted(StoreError::new(NAME, kind).because(error)),
        Some((_, kind)) => Failure::Final(StoreError::new(NAME, kind).because(error)),
        None => Failure::Final(in_doubt(writes).because(error)),
    }
}

/// Returns `true` if the server did not understand a command, and so did not execute it.
pub(crate) fn is_syntax_error(error: &StoreError) -> bool {
    let cause: Option<&RedisError> = error.source().and_then(|cause| cause.downcast_ref());
    cause.and_then(RedisError::detail) == Some("syntax error")
}

/// Finds the error in [`REFUSALS`].
fn refusal(error: &RedisError) -> Option<(&'static str, ErrorKind)> {
    let code = error.code();
    let detail = error.detail().unwrap_or_default();

    // Before version 7, a script's error was wrapped in another one.
    let is = |refusal: &str| code == Some(refusal) || detail.contains(&format!("-{refusal} "));
    REFUSALS.into_iter().find(|(refusal, _)| is(refusal))
}

/// Classifies an error while connecting.
pub(crate) fn of_connecting(error: RedisError) -> StoreError {
    let kind = match error.kind() {
        DriverKind::AuthenticationFailed | DriverKind::InvalidClientConfig => ErrorKind::Config,
        _ => refusal(&error).map_or(ErrorKind::Unavailable, |(_, kind)| kind),
    };
    StoreError::new(NAME, kind).because(without_password(error))
}

/// Replaces the error for an unknown `AUTH`, in which the server quotes the password.
fn without_password(error: RedisError) -> RedisError {
    match error.detail() {
        Some(detail) if detail.contains("unknown command") && detail.contains("AUTH") => {
            (error.kind(), "the server does not support the AUTH command").into()
        }
        _ => error,
    }
}

/// Classifies an error while logging in and choosing the database. A server that has too many
/// clients says so as soon as a connection is accepted, so that it looks like the reply to `AUTH`.
pub(crate) fn of_login(error: RedisError) -> StoreError {
    let detail = error.detail().unwrap_or_default();
    let is_lost = matches!(error.kind(), DriverKind::Io | DriverKind::Parse);

    if is_lost || detail.contains("max number of clients") {
        unavailable(error)
    } else {
        config(without_password(error))
    }
}

/// Adds a hint if the server accepted a connection without TLS, and then hung up.
pub(crate) fn suggest_tls(error: StoreError) -> StoreError {
    let cause: Option<&RedisError> = error.source().and_then(|cause| cause.downcast_ref());
    match cause.filter(|cause| matches!(cause.kind(), DriverKind::Io | DriverKind::Parse)) {
        Some(cause) => {
            let why = format!(
                "{cause}: if the port expects TLS, use rediss://; if it belongs to a proxy with \
                 limited command support, such as twemproxy, connect to Redis directly"
            );
            error.unchanged().because(why)
        }
        None => error,
    }
}

/// The error of a command that was sent but not answered, or not as expected.
pub(crate) fn in_doubt(writes: bool) -> StoreError {
    let error = StoreError::new(NAME, ErrorKind::Unavailable);
    if writes { error.unknown() } else { error }
}

pub(crate) fn unavailable(why: impl Into<Box<dyn Error + Send + Sync>>) -> StoreError {
    StoreError::new(NAME, ErrorKind::Unavailable).because(why)
}

pub(crate) fn timed_out() -> StoreError {
    unavailable("no reply within the timeout")
}

pub(crate) fn config(why: impl Into<Box<dyn Error + Send + Sync>>) -> StoreError {
    StoreError::new(NAME, ErrorKind::Config).because(why)
}

/// The error for a reply that the command cannot have given.
pub(crate) fn unexpected(writes: bool) -> StoreError {
    in_doubt(writes).because("unexpected reply from the server")
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use session_core::store::Applied;

    use super::*;

    fn reply(line: &str) -> RedisError {
        let value = redis::parse_redis_value(format!("-{line}\r\n").as_bytes()).unwrap();
        value.extract_error().unwrap_err()
    }

    /// The kind and outcome of the error that a write fails with, if the server replies `line`.
    fn last(line: &str) -> (ErrorKind, Applied) {
        match of_reply(reply(line), true) {
            Failure::Final(error) | Failure::Demoted(error) | Failure::Unserved(error) => {
                (error.kind(), error.applied())
            }
            other => panic!("{line}: {other:?}"),
        }
    }

    #[test]
    fn a_full_server_has_done_nothing_in_every_version() {
        let plain = "OOM command not allowed when used memory > 'maxmemory'.";
        assert_eq!(last(plain), (ErrorKind::Full, Applied::No));

        let wrapped = format!("ERR Error running script (call to f_1): @user_script:3: -{plain}");
        assert_eq!(last(&wrapped), (ErrorKind::Full, Applied::No));
    }

    #[test]
    fn a_server_that_does_not_serve_has_done_nothing() {
        for line in [
            "READONLY You can't write against a read only replica. script: 1, on @user_script:1.",
            "LOADING Redis is loading the dataset in memory",
            "CLUSTERDOWN The cluster is down",
            "BUSY Redis is busy running a script.",
        ] {
            assert_eq!(last(line), (ErrorKind::Unavailable, Applied::No), "{line}");
        }
    }

    #[test]
    fn an_unknown_error_leaves_a_write_in_doubt() {
        let line = "ERR something else";
        assert_eq!(last(line), (ErrorKind::Unavailable, Applied::Unknown));

        match of_reply(reply(line), false) {
            Failure::Final(error) => assert_eq!(error.applied(), Applied::No),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_missing_permission_is_a_configuration_error_in_every_version() {
        for line in [
            "ERR Error running script (call to f_1): @user_script:1: @user_script: 1: The user executing the \
             script can't run this command or subcommand",
            "ERR The user executing the script can't run this command or subcommand script: 1, on \
             @user_script:1.",
            "ERR ACL failure in script: User app has no permissions to run the 'setrange' command script: \
             on @user_script:1.",
        ] {
            assert_eq!(last(line), (ErrorKind::Config, Applied::Unknown), "{line}");
        }
    }

    #[test]
    fn redirections_name_a_node() {
        let here = Address::parse("here:1", 0).unwrap();
        for (line, there) in [
            ("MOVED 3999 127.0.0.1:6381", "127.0.0.1:6381"),
            ("MOVED 3999 ::1:6381", "[::1]:6381"),
            ("MOVED 3999 :6381", "here:6381"),
        ] {
            match of_reply(reply(line), true) {
                Failure::Moved(node) => {
                    assert_eq!(node.seen_from(&here).unwrap().to_string(), there);
                }
                other => panic!("{line}: {other:?}"),
            }
        }

        let ask = of_reply(reply("ASK 1 a:2"), true);
        assert_matches!(ask, Failure::Ask(_));
    }
}
