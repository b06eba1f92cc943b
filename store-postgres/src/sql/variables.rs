//! The environment variables of libpq. sqlx reads only some of them, and silently takes its default
//! for a value that it cannot parse. For `PGSSLMODE`, that default checks no certificate.

use std::sync::Once;
use std::{env, fs};

use session_core::setting;
use session_core::store::pem;
use sqlx::postgres::{PgConnectOptions, PgSslMode};

/// The variables that stand in for an option that a URL lacks, and those options.
pub(super) const DEFAULTS: [(&str, &str); 9] = [
    ("PGHOST", "host"),
    ("PGHOSTADDR", "hostaddr"),
    ("PGPORT", "port"),
    ("PGUSER", "user"),
    ("PGDATABASE", "dbname"),
    ("PGSSLMODE", "sslmode"),
    ("PGREQUIRESSL", "requiressl"),
    ("PGCHANNELBINDING", "channel_binding"),
    ("PGGSSENCMODE", "gssencmode"),
];

/// The variables that can protect libpq's connections in ways that sqlx lacks.
const UNSUPPORTED: [&str; 7] = [
    "PGREQUIREAUTH",
    "PGREQUIREPEER",
    "PGSERVICE",
    "PGSSLCERTMODE",
    "PGSSLCRL",
    "PGSSLCRLDIR",
    "PGSSLMINPROTOCOLVERSION",
];

/// Reads a variable. Compose files and templates pass an empty value for one that is not set.
pub(super) fn read(variable: &str) -> Option<String> {
    let value = env::var_os(variable)?;
    let value = setting::trim(&value.to_string_lossy()).to_owned();
    (!value.is_empty()).then_some(value)
}

/// Reads the certificate or key that a variable holds, or whose file it names.
///
/// # Errors
///
/// If the file cannot be read. The message leaves out the value, which may be a key.
pub(super) fn read_pem(variable: &str) -> Result<Option<Vec<u8>>, String> {
    let Some(value) = read(variable) else {
        return Ok(None);
    };
    if value.starts_with("-----BEGIN") {
        // A file of variables has one line for each.
        return Ok(Some(value.replace(r"\n", "\n").into_bytes()));
    }

    match fs::read(value) {
        Ok(file) => Ok(Some(pem::decode(&file))),
        Err(error) => Err(format!(
            "cannot read the file in {variable}: {error}. Correct the path, or unset the variable"
        )),
    }
}

/// Names the variables that have no effect. They are not refused, because they may be meant for
/// `psql` or a backup job in the same container.
pub(super) fn warn_of_unsupported() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        for variable in UNSUPPORTED.into_iter().filter(|name| read(name).is_some()) {
            tracing::warn!(
                "{variable} is not supported, and does not protect the session store's connections \
                 to PostgreSQL: make sure that its URL has `sslmode=verify-full`"
            );
        }
    });
}

/// Returns `PGSSLMODE` if sqlx cannot parse it, and has put its default into `options` instead.
pub(super) fn misread_mode(options: &PgConnectOptions) -> Option<String> {
    let is_parsed = env::var("PGSSLMODE").is_ok_and(|value| value.parse::<PgSslMode>().is_ok());
    let is_default = matches!(options.get_ssl_mode(), PgSslMode::Prefer);
    read("PGSSLMODE").filter(|_| is_default && !is_parsed)
}

pub(super) fn warn_of_misread_mode() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!(
            "sqlx cannot parse PGSSLMODE, so the application's own connections accept any \
             certificate: write the value without quotes or spaces, as in PGSSLMODE=verify-full"
        );
    });
}
