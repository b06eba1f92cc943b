//! A server that tests share, and the choice between the ways to get one.

use std::env;
use std::fmt::Debug;
use std::io::{BufRead, BufReader, Error};
use std::process::{Child, Command, Stdio};

use crate::images;

/// A server that all tests of this process share.
#[derive(Debug)]
pub struct Server {
    url: String,
    /// Ends the server when the process ends.
    _guard: Option<Guard>,
}

type Guard = Box<dyn Debug + Send + Sync>;

/// A kind of server.
pub(crate) struct Kind {
    pub(crate) name: &'static str,
    /// Its name for the program `test-containers`.
    pub(crate) argument: &'static str,
    /// The variable that names a running one.
    pub(crate) variable: &'static str,
    /// Images of it that a Docker engine may have. Without any, it is always this machine's
    /// program.
    pub(crate) images: &'static [&'static str],
    /// Returns true if the server's program is on this machine.
    pub(crate) is_installed: fn() -> bool,
    /// Starts the server's program.
    pub(crate) local: fn() -> Result<(String, Guard), String>,
}

impl Kind {
    /// Says what to do if there is no way to get such a server.
    pub(crate) fn missing(&self) -> Option<String> {
        let is_set = |variable| env::var_os(variable).is_some_and(|value| !value.is_empty());
        // Whoever asks for containers wants to know if there are none.
        let is_demanded = is_set("SESSION_TEST_SERVERS") && !self.images.is_empty();
        if is_set(self.variable) || is_demanded || (self.is_installed)() {
            return None;
        }

        let mut remedies = vec![format!("set {}", self.variable)];
        if let Some(official) = self.images.first() {
            if images::first_there(self.images).is_some() {
                return None;
            }
            remedies.push(format!("run `docker pull {official}` on a local engine"));
        }
        if cfg!(unix) {
            remedies.push("install it".to_owned());
        }
        Some(format!(
            "it needs {}: {}",
            self.name,
            remedies.join(", or ")
        ))
    }
}

impl Server {
    /// The URL to connect to, as the server's own tools take it.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Finds a server, or starts one.
    pub(crate) fn find(kind: &Kind) -> Self {
        Self::try_find(kind).unwrap_or_else(|why| {
            panic!(
                "no {} for tests ({why}): install it, run Docker, or set {}",
                kind.name, kind.variable
            )
        })
    }

    fn try_find(kind: &Kind) -> Result<Self, String> {
        if let Some(url) = env::var(kind.variable).ok().filter(|url| !url.is_empty()) {
            eprintln!(
                "{} for tests: the one that {} names",
                kind.name, kind.variable
            );
            return Ok(Self { url, _guard: None });
        }
        let is_contained = match env::var("SESSION_TEST_SERVERS").as_deref() {
            _ if kind.images.is_empty() => false,
            Ok("docker") => true,
            Ok("local") => false,
            Ok("") | Err(_) => !(kind.is_installed)() && images::first_there(kind.images).is_some(),
            Ok(other) => {
                return Err(format!(
                    "SESSION_TEST_SERVERS is {other:?}, neither docker nor local"
                ));
            }
        };
        let (origin, (url, guard)) = if is_contained {
            ("a container", Containers::start(kind.argument)?)
        } else {
            ("a local program, in a temporary directory", (kind.local)()?)
        };
        eprintln!("{} for tests: {origin}", kind.name);
        Ok(Self {
            url,
            _guard: Some(guard),
        })
    }
}

/// The program `test-containers`, which removes its containers when its input ends.
#[derive(Debug)]
struct Containers(Child);

impl Containers {
    fn start(kind: &str) -> Result<(String, Guard), String> {
        let describe = |error: Error| format!("test-containers: {error}");
        let mut child = Self::command()
            .arg(kind)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .map_err(describe)?;
        let output = child.stdout.take().ok_or("test-containers has no output")?;
        let containers = Self(child);
        let mut url = String::new();
        BufReader::new(output)
            .read_line(&mut url)
            .map_err(describe)?;
        if url.is_empty() {
            return Err("its container does not start: see above".to_owned());
        }
        Ok((url.trim_end().to_owned(), Box::new(containers)))
    }

    fn command() -> Command {
        // The tiers have built it. For this package alone, cargo would compile everything again.
        if let Some(program) = env::var_os("SESSION_TEST_CONTAINERS") {
            return Command::new(program);
        }

        let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
        cargo
            .args(["run", "--package", "test-containers", "--"])
            .current_dir(env!("CARGO_MANIFEST_DIR"));
        cargo
    }
}

impl Drop for Containers {
    fn drop(&mut self) {
        self.0.stdin = None;
        let _ = self.0.wait();
    }
}
