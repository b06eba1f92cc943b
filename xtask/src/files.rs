//! Finding, reading and copying files, with their names in errors.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{fs, io};

use crate::process;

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

/// Replaces the folder `copy` with the files of a checkout that git does not ignore.
pub(crate) fn copy_checkout(root: &Path, copy: &Path) -> Result<(), String> {
    if copy.exists() {
        fs::remove_dir_all(copy).map_err(describe(copy))?;
    }

    let mut git = Command::new("git");
    git.args(["ls-files", "--cached", "--others", "--exclude-standard"]);
    let files = process::output(git.current_dir(root), Duration::from_secs(30))?;

    // git still lists a file whose removal is not staged.
    for file in files.lines().filter(|file| root.join(file).exists()) {
        let to = copy.join(file);
        fs::create_dir_all(to.with_file_name("")).map_err(describe(&to))?;
        fs::copy(root.join(file), &to).map_err(describe(&to))?;
    }
    Ok(())
}

pub(crate) fn read(path: &Path) -> Result<String, String> {
    fs::read_to_string(path).map_err(describe(path))
}

pub(crate) fn write(path: &Path, text: &str) -> Result<(), String> {
    fs::write(path, text).map_err(describe(path))
}

pub(crate) fn describe(path: &Path) -> impl Fn(io::Error) -> String {
    move |error| format!("{}: {error}", path.display())
}
