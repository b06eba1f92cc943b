//! An OpenID provider that we did not write.

use std::env;
use std::net::TcpStream;
use std::path::PathBuf;

use crate::port::on_free_port;
use crate::process::{Directory, Process, until};
use crate::programs;

/// PyPI's `oidc-provider-mock` for one test. It accepts any client and any user, and its tokens
/// last five minutes. `SESSION_TEST_OPENID_SERVER` names the program, unless it is in `PATH`.
#[derive(Debug)]
pub struct OpenIdServer {
    process: Option<Process>,
    port: u16,
}

impl OpenIdServer {
    /// Starts one.
    ///
    /// # Panics
    ///
    /// If it cannot be started.
    #[must_use]
    pub fn start() -> Self {
        on_free_port(Self::start_on).unwrap()
    }

    fn start_on(port: u16) -> Result<Self, String> {
        let program = env::var_os("SESSION_TEST_OPENID_SERVER")
            .map(PathBuf::from)
            .or_else(|| programs::find("oidc-provider-mock", &[]))
            .ok_or("oidc-provider-mock is missing: `cargo xtask test --ci` installs it")?;

        let command = [
            "env".to_owned(),
            // `pip install --target` puts the modules beside the program's folder.
            format!("PYTHONPATH={}", program.with_file_name("..").display()),
            // `env` itself would take a path with `=` for another variable.
            "nohup".to_owned(),
            program.display().to_string(),
            format!("--port={port}"),
            "--token-max-age=300".to_owned(),
        ];
        let process = Process::start(Directory::new(None)?, "KILL", &command)?;

        if !until(|| TcpStream::connect(("127.0.0.1", port)).is_ok()) {
            return Err(format!("the provider does not listen: {}", process.log()));
        }
        Ok(Self {
            process: Some(process),
            port,
        })
    }

    /// The URL at which discovery begins.
    #[must_use]
    pub fn issuer(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    /// Ends it.
    pub fn stop(&mut self) {
        drop(self.process.take());
    }

    /// Starts it again at the same address, with a new signing key and none of its tokens.
    ///
    /// # Panics
    ///
    /// If it cannot be started.
    pub fn restart(&mut self) {
        self.stop();
        *self = Self::start_on(self.port).unwrap();
    }
}
