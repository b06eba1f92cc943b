//! `sqlite:app.db`, `sqlite://app.db` and `file:app.db`.

use std::path::Path;

use percent_encoding::percent_decode_str;
use session_core::StoreError;
use session_core::store::server_url::local_path;
use store_sqlite::SqliteStore;

use crate::target::refused;

pub(crate) async fn open(url: &str) -> Result<SqliteStore, StoreError> {
    let file = file(url);

    // SQLite's own error would only say that it cannot open the file.
    if let Some(folder) = Path::new(&file).parent()
        && !folder.as_os_str().is_empty()
        && !folder.exists()
    {
        return Err(refused(format!(
            "the directory {} does not exist",
            folder.display()
        )));
    }
    SqliteStore::open(path(url)).await
}

/// Opens a file only if it exists: a tool with a mistake in its URL should not create another one.
pub(crate) async fn open_existing(url: &str) -> Result<SqliteStore, StoreError> {
    let file = file(url);

    // The store refuses an empty path with better advice.
    if !file.is_empty() && !Path::new(&file).exists() {
        return Err(refused(format!("the file {file} does not exist")));
    }
    SqliteStore::builder(path(url)).existing().open().await
}

/// Returns what to pass to the store: a plain path, or the URL itself.
fn path(url: &str) -> &str {
    match url.strip_prefix("sqlite:") {
        // An existing file is taken literally, since its name may not have been percent-encoded.
        Some(plain) if Path::new(plain).is_file() => plain,
        _ => url,
    }
}

/// The path of the file, decoded.
fn file(url: &str) -> String {
    let (_, path) = url.split_once(':').unwrap_or(("", url));
    if Path::new(path).is_file() {
        return path.to_owned();
    }

    let path = path.trim_prefix("//");
    let path = path.split_once('?').map_or(path, |(path, _)| path);
    local_path(&percent_decode_str(path).decode_utf8_lossy()).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_of_a_url_is_found() {
        for (url, path) in [
            ("sqlite:app.db", "app.db"),
            ("sqlite://app.db?mode=rwc", "app.db"),
            ("sqlite:///data/a+b=c&d.db", "/data/a+b=c&d.db"),
            ("file:./my%20app.db", "./my app.db"),
        ] {
            assert_eq!(file(url), path, "{url}");
        }
    }
}
