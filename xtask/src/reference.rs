//! Checks that the built reference of each adapter can be read from the top, and lacks nothing.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs;
use std::path::Path;

use crate::files::find;

const ADAPTERS: [&str; 2] = ["session_tower", "session_actix"];

/// The most items on an adapter's first page, modules included.
const MAX_ITEMS: usize = 30;

/// The names that the adapters re-export with a hidden glob.
const APPLICATION: &str = include_str!("../../session-http/src/application.rs");

/// # Errors
///
/// When a first page is too long, or a name has no page.
pub(crate) fn check(target: &Path) -> Result<(), String> {
    for adapter in ADAPTERS {
        let folder = target.join("doc").join(adapter);

        let page = fs::read_to_string(folder.join("index.html"))
            .map_err(|error| format!("{adapter}: {error}"))?;
        let items = page.matches("</dt>").count();
        if !(1..=MAX_ITEMS).contains(&items) {
            return Err(format!(
                "the first page of {adapter} has {items} items, not 1 to {MAX_ITEMS}"
            ));
        }

        // A page is called `struct.Key.html`.
        let files = find(&folder, "html");
        let shown: BTreeSet<_> = files
            .iter()
            .filter_map(|file| Path::new(file.file_stem()?).extension())
            .collect();
        if let Some(name) = exported().find(|name| !shown.contains(OsStr::new(name))) {
            return Err(format!(
                "{adapter} has no page for `{name}`: add it to session-http/src/topics.rs"
            ));
        }
    }
    Ok(())
}

fn exported() -> impl Iterator<Item = &'static str> {
    APPLICATION
        .split("pub use ")
        .skip(1)
        .filter_map(|rest| rest.split(';').next())
        .flat_map(|names| names.split([',', '}']))
        .filter_map(|path| path.rsplit([':', '{']).next())
        .map(str::trim)
        .filter(|name| !name.is_empty())
}
