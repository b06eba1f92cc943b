//! The calls of `unix.rs`. On Windows, tests start no server's program, so none has work to do.

use std::io;
use std::path::Path;
use std::process::Command;

#[derive(Clone, Copy, Debug)]
pub(crate) enum User {}

pub(crate) fn hand_over(_: &Path, _: &str) -> io::Result<Option<User>> {
    Ok(None)
}

pub(crate) fn write_private(_: &Path, _: &str, _: &str) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

pub(crate) fn run_as(_: &mut Command, user: User) {
    match user {}
}

pub(crate) fn in_own_group(_: &mut Command) {}
