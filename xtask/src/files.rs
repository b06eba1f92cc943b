//! Finding files, and naming them in errors.

use std::path::{Path, PathBuf};
use std::{fs, io};

/// A file, or the files in a folder and those below it, sorted.
pub(crate) fn all(path: &Path) -> io::Result<Vec<PathBuf>> {
    if !path.metadata()?.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut found = Vec::new();
    for entry in path.read_dir()? {
        found.extend(all(&entry?.path())?);
    }
    found.sort();
    Ok(found)
}

/// The files with this ending outside `target` and hidden folders, sorted. Links to files are left
/// out: each page is read once, where it is.
pub(crate) fn find(folder: &Path, ending: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let (path, name) = (entry.path(), entry.file_name());
        let Ok(kind) = entry.file_type() else {
            continue;
        };
        if kind.is_dir() && name != "target" && !name.to_string_lossy().starts_with('.') {
            found.extend(find(&path, ending));
        } else if kind.is_file() && path.extension().is_some_and(|it| it == ending) {
            found.push(path);
        }
    }
    found.sort();
    found
}

pub(crate) fn describe(path: &Path) -> impl Fn(io::Error) -> String {
    move |error| format!("{}: {error}", path.display())
}
