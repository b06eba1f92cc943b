//! One container, from the choice of its image to its removal.

use std::env;
use std::hash::{BuildHasher, RandomState};
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, SystemTime};

use testcontainers::bollard::models::{HostConfig, PortBinding};
use testcontainers::core::{IntoContainerPort, WaitFor};
use testcontainers::runners::AsyncRunner;
use testcontainers::{ContainerRequest, GenericImage, ImageExt, TestcontainersError};

use test_servers::images::{engine, first_there};

use crate::watchdog::Watchdog;

/// The image of a server: the one that a variable names, which is fetched if need be; else the
/// first of some that the engine already has.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Image {
    pub(crate) variable: &'static str,
    pub(crate) names: &'static [&'static str],
    pub(crate) port: u16,
    /// The lines that it prints until it is ready, in this order.
    pub(crate) ready: &'static [Ready],
    pub(crate) environment: &'static [(&'static str, &'static str)],
    /// Instead of the image's own.
    pub(crate) entry_point: Option<&'static str>,
    pub(crate) command: &'static [&'static str],
}

/// A line that shows that a server is ready.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Ready {
    /// On standard output.
    Output(&'static str),
    /// On standard error.
    Errors(&'static str),
}

/// A running container. It is removed when this is dropped, and when this process ends.
#[derive(Debug)]
pub(crate) struct Container {
    authority: String,
    name: String,
    port: u16,
    _watchdog: Watchdog,
}

/// The timeout for a server to be ready.
const START: Duration = Duration::from_mins(2);

/// The timeout for all of it: fetching the image, making the container, starting the server.
const LIMIT: Duration = Duration::from_mins(5);

/// No run of tests takes as long: a container that is older was left behind.
const OVERDUE: Duration = Duration::from_hours(24);

/// Not `localhost`, which may stand for an address of IPv6, where a port is another container's.
const LOOPBACK: &str = "127.0.0.1";

impl Container {
    /// Its address in the network of the containers, which on Linux this machine reaches, too.
    /// Some rootless engines give it none.
    pub(crate) fn address(&self) -> Result<SocketAddr, String> {
        Ok((address_of(&self.name)?, self.port).into())
    }

    /// The host and port at which every engine makes it reachable.
    pub(crate) fn authority(&self) -> &str {
        &self.authority
    }
}

impl Image {
    /// Starts a container.
    pub(crate) fn start(&self) -> Result<Container, String> {
        let named = env::var(self.variable).ok().filter(|name| !name.is_empty());
        let image = named.or_else(|| first_there(self.names)).ok_or_else(|| {
            let names = self.names.join(", ");
            format!(
                "no Docker engine has one of the images {names}: `cargo xtask images` makes one"
            )
        })?;
        // A client is bound to the runtime it was made in, and a test's ends with the test.
        let this = *self;
        std::thread::spawn(move || {
            tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()
                .map_err(|error| error.to_string())?
                .block_on(async {
                    let started = tokio::time::timeout(LIMIT, this.start_from(&image)).await;
                    let late = || format!("not ready after {} s", LIMIT.as_secs());
                    started
                        .unwrap_or_else(|_| Err(late()))
                        .map_err(|why| format!("{image}: {why}"))
                })
        })
        .join()
        .map_err(|_| "starting a container panicked".to_owned())?
    }

    async fn start_from(self, image: &str) -> Result<Container, String> {
        let name = format!("session-test-{:016x}", RandomState::new().hash_one(image));
        let watchdog = Watchdog::over(&name)?;
        let describe = |error: TestcontainersError| error.to_string();

        let is_local = is_local(&engine()?);
        let mut request = self.request(image, &name);
        if is_local {
            request = request.with_host_config_modifier(move |host| self.bind_to_loopback(host));
        }
        let container = request.start().await.map_err(describe)?;

        let host = if is_local {
            LOOPBACK.to_owned()
        } else {
            container.get_host().await.map_err(describe)?.to_string()
        };
        let port = container
            .get_host_port_ipv4(self.port)
            .await
            .map_err(describe)?;

        // Its own drop needs the runtime, which is gone by then.
        std::mem::forget(container);
        Ok(Container {
            authority: format!("{host}:{port}"),
            name,
            port: self.port,
            _watchdog: watchdog,
        })
    }

    /// Keeps the server, which has no password or a known one, off the developer's network.
    fn bind_to_loopback(self, host: &mut HostConfig) {
        let binding = PortBinding {
            host_ip: Some(LOOPBACK.to_owned()),
            host_port: None,
        };
        host.publish_all_ports = Some(false);
        host.port_bindings = Some([(format!("{}/tcp", self.port), Some(vec![binding]))].into());
    }

    fn request(self, image: &str, name: &str) -> ContainerRequest<GenericImage> {
        let (repository, tag) = image
            .rsplit_once(':')
            // What stands before a slash is a port.
            .filter(|(_, tag)| !tag.contains('/'))
            .unwrap_or((image, "latest"));
        let mut generic = GenericImage::new(repository, tag).with_exposed_port(self.port.tcp());
        if let Some(program) = self.entry_point {
            generic = generic.with_entrypoint(program);
        }
        for ready in self.ready {
            generic = generic.with_wait_for(match ready {
                Ready::Output(line) => WaitFor::message_on_stdout(*line),
                Ready::Errors(line) => WaitFor::message_on_stderr(*line),
            });
        }
        let mut request = generic
            .with_startup_timeout(START)
            .with_container_name(name)
            .with_label("session-test.process", std::process::id().to_string())
            .with_label("session-test.until", overdue_at().to_string());
        for (name, value) in self.environment {
            request = request.with_env_var(*name, *value);
        }
        if !self.command.is_empty() {
            request = request.with_cmd(self.command.iter().copied());
        }
        request
    }
}

/// Returns true if the engine's loopback interface is ours.
fn is_local(engine: &str) -> bool {
    if let Some(authority) = engine.strip_prefix("tcp://") {
        return matches!(
            authority.rsplit_once(':'),
            Some((LOOPBACK | "localhost" | "[::1]", _))
        );
    }

    // A dev container may have its host's socket. Then the engine's bridge is not visible in it.
    !Path::new("/.dockerenv").exists() || Path::new("/sys/class/net/docker0").exists()
}

/// The address of a container in its network.
fn address_of(name: &str) -> Result<IpAddr, String> {
    const ADDRESS: &str = "{{range .NetworkSettings.Networks}}{{println .IPAddress}}{{end}}";
    let query = Command::new("docker")
        .args(["container", "inspect", "--format", ADDRESS, name])
        .stdin(Stdio::null())
        .output()
        .map_err(|error| format!("docker: {error}"))?;
    let addresses = String::from_utf8_lossy(&query.stdout);
    let mut addresses = addresses.lines().flat_map(str::parse);
    addresses
        .next()
        .ok_or_else(|| format!("{name} has no address"))
}

/// The instant at which a container that is made now is overdue, in seconds since 1970.
#[allow(
    clippy::disallowed_methods,
    reason = "it is compared with the machine's own clock"
)]
fn overdue_at() -> u64 {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    (now.unwrap_or_default() + OVERDUE).as_secs()
}
