//! Errors of the driver, and their meaning for the caller.

use std::io;

use session_core::store::database::{Failure, Overtaken};
use session_core::store::pool::ConnectError;
use session_core::store::{ErrorKind, StoreError, pem};
use sqlx::mysql::MySqlDatabaseError;

/// The store's name in errors, logs and metrics.
pub(crate) const NAME: &str = "mysql";

/// The errors of a server that has not begun a write: it is read-only (1290, 1836), the transaction
/// is (1792), or it is a Galera node that is not ready, as without a quorum (1047).
pub(crate) const TAKES_NO_WRITES: [u16; 4] = [1290, 1792, 1836, 1047];

/// The reason to refuse a server that cannot log transactions at `READ COMMITTED`.
pub(crate) const STATEMENT_BINLOG: &str =
    "the server's binlog_format is STATEMENT: set it to ROW or MIXED";

const NO_TABLES: &str = "to create the tables, run `sessions migrate` or call `migrate`. If they \
    already exist, set `table_prefix` on the builder (or in the URL, with store-url)";

const MISROUTED: &str = "ProxySQL routes the store's reads and writes to different hostgroups: \
    add a query rule that sends all statements from the store's user to the writer";

/// The server's number for an error, if the error is the server's.
pub(crate) fn number(error: &sqlx::Error) -> Option<u16> {
    error
        .as_database_error()?
        .try_downcast_ref()
        .map(MySqlDatabaseError::number)
}

/// Translates an error of the driver. `Overtaken` tells the caller that it may try again.
pub(crate) fn failure(error: sqlx::Error) -> Failure {
    match number(&error) {
        _ if is_conflict(&error) => Overtaken.into(),
        // A lock that others held for too long (1205); a column (1060) or an index (1061) that
        // another migration has just added.
        Some(1205 | 1060 | 1061) => Overtaken.into(),
        // No such table.
        Some(1146) => refused(format!("{}: {NO_TABLES}", redacted(error))).into(),
        Some(1665) => refused(STATEMENT_BINLOG).into(),
        // ProxySQL has locked the connection to a host group, and a rule names another.
        Some(9006) => refused(MISROUTED).into(),
        _ => store_error(error).into(),
    }
}

/// Returns whether ProxySQL has refused a statement, which then says nothing about the tables.
pub(crate) fn is_misrouted(failure: &Failure) -> bool {
    let cause = failure.source();
    cause.is_some_and(|cause| cause.to_string() == MISROUTED)
}

/// Translates an error of the driver, after which the caller must not try again.
pub(crate) fn store_error(error: sqlx::Error) -> StoreError {
    StoreError::new(NAME, kind(&error)).because(redacted(error))
}

/// Cuts a message off before its first hexadecimal literal. The server or a proxy may quote a
/// statement, whose literals hold sessions.
fn redacted(error: sqlx::Error) -> Failure {
    let message = error.to_string();
    let mut starts = message.match_indices(['x', 'X']);
    let before_literal = starts.find_map(|(at, _)| {
        let (before, rest) = message.split_at_checked(at)?;
        // A proxy may have escaped the quote.
        let digits = rest.get(1..)?.trim_start_matches('\\').strip_prefix('\'')?;
        let is_literal = digits.starts_with(|digit: char| digit.is_ascii_hexdigit());
        is_literal.then_some(before)
    });

    match before_literal {
        Some(before) => format!("{before}…").into(),
        None => error.into(),
    }
}

/// Returns whether the server has rolled a transaction back in favour of another one.
pub(crate) fn is_conflict(error: &sqlx::Error) -> bool {
    match number(error) {
        // A deadlock, or a conflict with another node of Galera (1213) or of a group (3101).
        Some(1213 | 3101) => true,
        // The commit has failed. The storage engine's error 149 is a deadlock.
        Some(1180) => error.to_string().contains(" 149 "),
        _ => false,
    }
}

/// Returns whether the server will not answer a statement, as opposed to not just now.
pub(crate) fn is_refusal(error: &sqlx::Error) -> bool {
    // It is not ready (1047), or out of memory (1041); a wait has timed out (1205), was interrupted
    // (1317) or took too long (1969 in MariaDB, 3024 in MySQL); a quota is used up (1226).
    const TRANSIENT: [u16; 7] = [1041, 1047, 1205, 1226, 1317, 1969, 3024];

    number(error).is_some_and(|number| !TRANSIENT.contains(&number))
        && !is_conflict(error)
        && !is_closed(error)
}

/// Translates the failure to connect.
pub(crate) fn of_connecting(error: sqlx::Error) -> ConnectError {
    let is_unusable = match &error {
        sqlx::Error::Tls(_) => true,
        // rustls has refused the certificate.
        sqlx::Error::Io(error) => error.kind() == io::ErrorKind::InvalidData,
        sqlx::Error::Protocol(why) => why.contains("authentication plugin"),
        _ => false,
    };
    let kind = if is_unusable {
        ErrorKind::Config
    } else {
        kind(&error)
    };
    // The server's limit on connections is reached (1040), or a limit of this user (1203, 1226).
    let is_too_many = matches!(number(&error), Some(1040 | 1203 | 1226));

    let translated = StoreError::new(NAME, kind);
    let error = match (pem::explain(&error.to_string()), error) {
        (Some(why), _) => translated.because(why),
        // The driver's message would repeat this cause.
        (None, sqlx::Error::Io(cause)) => translated.because(cause),
        (None, error) => translated.because(error),
    };
    ConnectError { error, is_too_many }
}

/// Returns whether the server refused the login, so that a newer one may help.
pub(crate) fn is_login_refused(error: &sqlx::Error) -> bool {
    // Access is denied to the database (1044), the server (1045, 1698) or from this host (1130), or
    // the account's plugin is not loaded (1524).
    let is_denied = matches!(number(error), Some(1044 | 1045 | 1130 | 1524 | 1698));
    // The password has expired. The server refuses the login (1862), or the statements (1820).
    let has_expired = matches!(number(error), Some(1820 | 1862));
    // The account is locked (3118 in MySQL, 4151 in MariaDB), or blocked after wrong passwords
    // (3955 in MySQL, 4150 in MariaDB).
    let is_locked = matches!(number(error), Some(3118 | 3955 | 4150 | 4151));

    is_denied || has_expired || is_locked
}

fn kind(error: &sqlx::Error) -> ErrorKind {
    match number(error) {
        // The disk (1021) or the table (1114) is full.
        Some(1021 | 1114) => ErrorKind::Full,
        // A missing privilege (1142, 1143, 1227); no such database (1049), table (1146) or
        // column (1054).
        Some(1049 | 1054 | 1142 | 1143 | 1146 | 1227) => ErrorKind::Config,
        // The server requires TLS (3159), or a login that the driver does not have (1251).
        Some(1251 | 3159) => ErrorKind::Config,
        Some(_) if is_login_refused(error) => ErrorKind::Config,
        Some(_) => ErrorKind::Unavailable,
        None => match error {
            sqlx::Error::Configuration(_) => ErrorKind::Config,
            sqlx::Error::ColumnDecode { .. } | sqlx::Error::Decode(_) => ErrorKind::Corrupt,
            _ => ErrorKind::Unavailable,
        },
    }
}

/// Returns whether the cause of an error may be an old connection: the server closes some, some
/// changes of privileges only reach new ones, and a balancer may lead a new one to a better node.
pub(crate) fn is_stale(error: &sqlx::Error) -> bool {
    // The node has no quorum (1047 in Galera), or is not online in its group (1123, 3796).
    let is_partitioned = matches!(number(error), Some(1047 | 1123 | 3796));

    is_closed(error) || lacks_privilege(error) || is_partitioned
}

/// Returns whether the server has closed the connection, perhaps with a message.
fn is_closed(error: &sqlx::Error) -> bool {
    // The server is shutting down (1053), or the connection was killed (1927 in MariaDB, 3169 in
    // MySQL) or idle for too long (4031 in MySQL).
    matches!(error, sqlx::Error::Io(_)) || matches!(number(error), Some(1053 | 1927 | 3169 | 4031))
}

/// Returns whether the server has refused a write, and so has not committed it.
pub(crate) fn is_write_refused(error: &sqlx::Error) -> bool {
    let takes_no_writes = number(error).is_some_and(|number| TAKES_NO_WRITES.contains(&number));
    takes_no_writes || lacks_privilege(error) || is_full(error)
}

/// Returns whether a table is full.
pub(crate) fn is_full(error: &sqlx::Error) -> bool {
    number(error) == Some(1114)
}

/// Returns whether access is denied to the database (1044), a table (1142) or a column (1143).
fn lacks_privilege(error: &sqlx::Error) -> bool {
    matches!(number(error), Some(1044 | 1142 | 1143))
}

/// The error for a setting that makes no sense.
pub(crate) fn refused(why: impl Into<String>) -> StoreError {
    StoreError::new(NAME, ErrorKind::Config).because(why.into())
}
