//! Creating the tables, adding to them, and checking that this release can use them.
//!
//! Processes of two releases may share the file, and an older one may start again at any time. So
//! there are two numbers. `version`, in `session_meta`, is that of the oldest release that can use
//! the tables; released ones refuse any that they do not know. `session_additions` counts what
//! later releases have added. It is a table of its own because released processes replace the row
//! of `session_meta` whenever they start.

use rusqlite::{Connection, OptionalExtension as _};
use session_core::store::{ErrorKind, Sharding, StoreError};

use crate::error::Failure;
use crate::store::NAME;

/// The version of the tables.
const VERSION: i64 = 1;

/// The tables of version 1. Released, and therefore never edited.
const VERSION_1: &str = include_str!("schema_1.sql");

/// The additions to the tables since then, oldest first: statements that create a column with a
/// default, or an index. Released processes go on using the tables, so nothing is renamed, changed
/// or removed. Published additions are never edited. A dropped table comes back as in version 1, so
/// the first addition has to see to that case.
pub(crate) const ADDITIONS: &[&str] = &[];

const META: &str = "CREATE TABLE IF NOT EXISTS session_meta (
    only_row INTEGER PRIMARY KEY CHECK (only_row = 1),
    version INTEGER NOT NULL,
    sharding BLOB NOT NULL
)";

const COUNT: &str = "CREATE TABLE IF NOT EXISTS session_additions (number INTEGER PRIMARY KEY)";

/// Statements that can only be prepared if the tables have the store's columns and indices. A table
/// that was renamed takes its indices along.
const PROBES: [&str; 3] = [
    "SELECT id, subject, expires_at, record, secrets FROM session_records
        INDEXED BY session_records_due WHERE due_at = 0",
    "SELECT subject FROM session_fences INDEXED BY session_fences_age WHERE fence = 0",
    "SELECT number, id, is_end FROM session_feed",
];

const LOST_FENCES: &str = "the table session_fences is missing, so revoked sign-ins could still \
    complete: sign out all users with `DELETE FROM session_records`, then restart";

/// Creates the tables if they are missing, and adds what they lack, within a transaction.
pub(crate) fn migrate(
    connection: &Connection,
    sharding: &Sharding,
    additions: &[&str],
) -> Result<(), Failure> {
    connection.execute_batch(META)?;
    let present = connection
        .query_row("SELECT version, sharding FROM session_meta", [], |row| {
            Ok((row.get::<_, i64>(0)?, row.get::<_, Vec<u8>>(1)?))
        })
        .optional()?;

    match present {
        Some((_, fingerprint)) if fingerprint != sharding.fingerprint() => {
            return Err(refused(
                "sharding mismatch: other servers that share this store use a different sharding \
                 key or version",
            ));
        }
        Some((version, _)) if version > VERSION => {
            return Err(refused(format!(
                "the schema was upgraded by a newer release: it is at version {version}, but this \
                 release supports version {VERSION}"
            )));
        }
        _ => {}
    }
    create_missing(connection)?;
    add(connection, additions)?;

    // This is always written, to find out immediately whether the file is writable.
    connection.execute(
        "INSERT OR REPLACE INTO session_meta (only_row, version, sharding) VALUES (1, ?1, ?2)",
        (VERSION, sharding.fingerprint()),
    )?;
    Ok(())
}

/// Creates each table and index of version 1 that is missing: schema tools drop some and leave
/// others.
fn create_missing(connection: &Connection) -> Result<(), Failure> {
    let finds = |query: &str| connection.prepare(query)?.exists([]);
    let has_records = finds("SELECT 1 FROM sqlite_master WHERE name = 'session_records'")?;
    let has_fences = finds("SELECT 1 FROM sqlite_master WHERE name = 'session_fences'")?;

    // A session may hold the ticket of a sign-in that only its fence refuses. The column shows that
    // the table is not one of the application, which nobody must be told to empty.
    if has_records && !has_fences && finds("SELECT due_at FROM session_records")? {
        return Err(refused(LOST_FENCES));
    }

    let script = VERSION_1
        .replace("CREATE TABLE", "CREATE TABLE IF NOT EXISTS")
        .replace("CREATE INDEX", "CREATE INDEX IF NOT EXISTS");
    let (tables, view) = script.split_once("CREATE VIEW").unwrap_or_default();
    connection.execute_batch(tables)?;
    // The store does not need the view, so whoever has dropped only that is rid of it.
    if !has_records {
        connection.execute_batch(&format!("CREATE VIEW IF NOT EXISTS{view}"))?;
    }

    for probe in PROBES {
        connection.prepare(probe)?;
    }
    Ok(())
}

fn add(connection: &Connection, additions: &[&str]) -> Result<(), Failure> {
    if additions.is_empty() {
        return Ok(());
    }

    connection.execute_batch(COUNT)?;
    let done: u32 = connection.query_row("SELECT count(*) FROM session_additions", [], |row| {
        row.get(0)
    })?;

    for addition in additions.iter().skip(done as usize) {
        connection.execute_batch(addition)?;
        connection.execute("INSERT INTO session_additions DEFAULT VALUES", [])?;
    }
    Ok(())
}

fn refused(why: impl Into<String>) -> Failure {
    Failure::Aborted(StoreError::new(NAME, ErrorKind::Config).because(why.into()))
}

#[cfg(test)]
mod tests {
    use sha2::{Digest as _, Sha256};

    use super::*;

    /// Additions as a later release might make them.
    const LATER: [&str; 2] = [
        "ALTER TABLE session_records ADD COLUMN place TEXT",
        "CREATE INDEX session_records_place ON session_records (place)",
    ];

    /// Released processes use these tables. Put a change into [`ADDITIONS`].
    #[test]
    fn version_1_is_never_edited() {
        let hash = Sha256::digest([VERSION_1, META].concat().as_bytes());
        let hash: String = hash.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(
            hash,
            "5fe73c04556c9cd1ddcfa26f029de0b4060592489d02bfcba79482201216a47e"
        );
    }

    #[test]
    fn processes_with_and_without_an_addition_share_the_file() {
        let connection = Connection::open_in_memory().unwrap();
        let sharding = Sharding::default();

        // Two upgrades, a rollback to the oldest release, and the upgrade again.
        for additions in [&LATER[..0], &LATER[..1], &LATER, &LATER[..0], &LATER] {
            migrate(&connection, &sharding, additions).unwrap();
        }

        let places = connection.query_row("SELECT count(place) FROM session_records", [], |row| {
            row.get::<_, i64>(0)
        });
        assert_eq!(places, Ok(0));
    }
}
