//! `sessions migrate`: the tables of a store.

use std::io::{self, Write as _};

use store_url::AnyStore;

use super::{print, source};
use crate::reply::Failure;

/// Creates or updates the tables, or prints the SQL for it.
pub(super) async fn migrate(url: &str, is_printed: bool, json: bool) -> Result<(), Failure> {
    if source::is_application(url) {
        let why = "cannot migrate through app:PATH: pass the store's own URL with --store";
        return Err(Failure::Refused(why.to_owned()));
    }

    let print =
        |text: &str| write!(io::stdout(), "{text}").map_err(|error| print::write_failure(&error));
    if is_printed {
        let sql = AnyStore::migration(url)?;
        return if json {
            print(&format!("{}\n", serde_json::json!({ "sql": sql })))
        } else {
            print(&sql)
        };
    }

    // Opening a store migrates its tables.
    AnyStore::open(url).await?;
    if json {
        return print("{\"ready\":true}\n");
    }
    print::message("the store is up to date");
    Ok(())
}
