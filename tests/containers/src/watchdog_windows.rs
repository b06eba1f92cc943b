//! Removes a container when this process ends. Without a POSIX shell, a kill leaves it behind.

use std::process::Command;

/// The name of the container.
#[derive(Debug)]
pub(crate) struct Watchdog(String);

impl Watchdog {
    /// Watches over the container that will have this name.
    pub(crate) fn over(container: &str) -> Result<Self, String> {
        Ok(Self(container.to_owned()))
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        let remove = ["rm", "--force", "--volumes", &self.0];
        let _ = Command::new("docker").args(remove).output();
    }
}
