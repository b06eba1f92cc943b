//! Users, file modes and process groups.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

/// Another user than this process's.
#[derive(Clone, Copy, Debug)]
pub(crate) struct User {
    uid: u32,
    gid: u32,
}

impl User {
    fn named(name: &str) -> Option<Self> {
        let users = fs::read_to_string("/etc/passwd").ok()?;
        users.lines().find_map(|line| {
            let mut fields = line.split(':');
            let is_wanted = fields.next() == Some(name);
            let uid = fields.nth(1)?.parse().ok()?;
            let gid = fields.next()?.parse().ok()?;
            is_wanted.then_some(Self { uid, gid })
        })
    }
}

/// If a folder is root's, gives it to the user of this name or to `nobody`, and returns that user.
pub(crate) fn hand_over(folder: &Path, name: &str) -> io::Result<Option<User>> {
    if folder.metadata()?.uid() != 0 {
        return Ok(None);
    }

    let user = User::named(name).or_else(|| User::named("nobody"));
    if let Some(user) = user {
        chown(folder, Some(user.uid), Some(user.gid))?;
    }
    Ok(user)
}

/// Writes a file that only the owner of its folder may read.
pub(crate) fn write_private(folder: &Path, name: &str, text: &str) -> io::Result<()> {
    let file = folder.join(name);
    fs::write(&file, text)?;
    fs::set_permissions(&file, Permissions::from_mode(0o600))?;
    chown(&file, Some(folder.metadata()?.uid()), None)
}

pub(crate) fn run_as(command: &mut Command, user: User) {
    command.uid(user.uid).gid(user.gid);
}

/// Keeps the terminal's Ctrl-C from a program.
pub(crate) fn in_own_group(command: &mut Command) {
    command.process_group(0);
}
