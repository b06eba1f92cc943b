//! The seeds: addresses at which a node looks for others.
//!
//! The membership keeps links to them, and `node/start.rs` decides from their replies whether this
//! node may start an empty cluster.

use std::collections::HashSet;
use std::net::SocketAddr;
use std::time::Duration;
use std::{fmt, io};

use dns_lookup::{AddrInfoHints, LookupErrorKind, SockType, getaddrinfo};
use parking_lot::Mutex;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

/// The interval at which DNS names are resolved.
const RESOLVE_EVERY: Duration = Duration::from_secs(10);
/// The interval while the node starts, or while a name has no answer.
const RESOLVE_SOON: Duration = Duration::from_secs(1);
/// The number of rounds after the start that use [`RESOLVE_SOON`].
const STARTUP_ROUNDS: u32 = 60;
/// The timeout for resolving a name.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of addresses of one name.
const PER_NAME: usize = 64;

/// The addresses of a name, none if it does not exist, or the reason why there was no answer yet.
pub(crate) type Resolution = Result<HashSet<SocketAddr>, String>;

/// IP addresses, and DNS names whose addresses may change.
#[derive(Debug, Default)]
pub(crate) struct Seeds {
    addrs: Vec<SocketAddr>,
    names: Vec<Box<str>>,
    /// One for each of `names`, in the same order.
    resolutions: Mutex<Vec<Resolution>>,
}

impl fmt::Display for Seeds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let addrs = self.addrs.iter().map(ToString::to_string);
        let names = self.names.iter().map(ToString::to_string);
        f.write_str(&addrs.chain(names).collect::<Vec<_>>().join(","))
    }
}

impl Seeds {
    /// Parses seeds of the form `host:port`. Returns `None` if a host is neither an IP address nor
    /// a DNS name.
    pub(crate) fn parse<'a>(seeds: impl IntoIterator<Item = &'a str>) -> Option<Self> {
        let mut parsed = Self::default();
        for seed in seeds {
            if let Ok(addr) = seed.parse() {
                parsed.addrs.push(addr);
                continue;
            }

            let (host, port) = seed.rsplit_once(':')?;
            let is_name = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
            if host.is_empty() || !host.bytes().all(is_name) || port.parse::<u16>().is_err() {
                return None;
            }
            parsed.names.push(seed.into());
        }

        let unknown = Err("DNS resolution is in progress".to_owned());
        parsed.resolutions = Mutex::new(vec![unknown; parsed.names.len()]);
        Some(parsed)
    }

    /// Returns true if there are no seeds besides this address.
    pub(crate) fn are_only(&self, addr: SocketAddr) -> bool {
        self.names.is_empty() && self.addrs.iter().all(|seed| *seed == addr)
    }

    /// Returns true if the seeds can lead this node to none but these addresses. A name that lists
    /// the node itself is that of its own cluster, whose other nodes may be yet to come. A name
    /// without addresses may yet lead anywhere.
    pub(crate) fn are_among(&self, own: SocketAddr, addrs: &[SocketAddr]) -> bool {
        let is_among = |seed: &SocketAddr| *seed != own && addrs.contains(seed);
        let is_known = |resolution: &Resolution| {
            let seeds = resolution.as_ref();
            seeds.is_ok_and(|seeds| !seeds.is_empty() && seeds.iter().all(is_among))
        };
        self.addrs.iter().all(|seed| *seed == own || is_among(seed))
            && self.resolutions.lock().iter().all(is_known)
    }

    /// Returns true if one of the names lists this address.
    pub(crate) fn have_name_for(&self, addr: SocketAddr) -> bool {
        let resolutions = self.resolutions.lock();
        let mut listed = resolutions.iter().flatten();
        listed.any(|addrs| addrs.contains(&addr))
    }

    /// Returns true if the seeds' names may yet resolve to more nodes. Names that resolve only to
    /// loopback addresses will not.
    pub(crate) fn may_grow(&self) -> bool {
        let seeds = self.addrs();
        let are_local = !seeds.is_empty() && seeds.iter().all(|seed| seed.ip().is_loopback());
        !self.names.is_empty() && !are_local
    }

    /// Returns the names about which the DNS has not answered, with the reason.
    pub(crate) fn unresolved(&self) -> Vec<(String, String)> {
        let resolutions = self.resolutions.lock();
        self.names
            .iter()
            .zip(resolutions.iter())
            .filter_map(|(name, resolution)| {
                Some((name.to_string(), resolution.as_ref().err()?.clone()))
            })
            .collect()
    }

    /// Returns all known addresses.
    pub(crate) fn addrs(&self) -> HashSet<SocketAddr> {
        let resolutions = self.resolutions.lock();
        let found = resolutions.iter().flatten().flatten();
        found.chain(&self.addrs).copied().collect()
    }

    /// Records the resolution of the name at this position. A failure never replaces a success.
    pub(crate) fn set_resolution(&self, at: usize, resolution: Resolution) {
        let mut resolutions = self.resolutions.lock();
        if let Some(known) = resolutions.get_mut(at)
            && (resolution.is_ok() || known.is_err())
        {
            *known = resolution;
        }
    }

    /// Resolves names for as long as the node runs. A name that cannot be resolved keeps its
    /// addresses.
    pub(crate) async fn keep_resolving(&self) {
        if self.names.is_empty() {
            return;
        }

        let mut rounds = 0_u32;
        // Logs a reason once, not at every attempt.
        let mut logged = vec![None; self.names.len()];
        loop {
            for ((at, name), logged) in self.names.iter().enumerate().zip(&mut logged) {
                let resolution = resolve(name).await;
                let problem = resolution.as_ref().err().cloned();
                if let Some(error) = &problem
                    && problem != *logged
                {
                    tracing::warn!(
                        %name,
                        %error,
                        "failed to resolve a seed: check its name and the DNS"
                    );
                }
                *logged = problem;

                self.set_resolution(at, resolution);
            }

            rounds = rounds.saturating_add(1);
            let is_soon = rounds < STARTUP_ROUNDS || !self.unresolved().is_empty();
            sleep(if is_soon { RESOLVE_SOON } else { RESOLVE_EVERY }).await;
        }
    }
}

/// Resolves the addresses of a name with a port. The standard library does not distinguish a name
/// that does not exist from a DNS that does not answer.
async fn resolve(name: &str) -> Resolution {
    #[cfg(test)]
    if let Some(host) = crate::simulation::nodes::network::Host::current() {
        return Ok(host.resolve(name));
    }

    let name = name.to_owned();
    let lookup = spawn_blocking(move || {
        let (host, port) = name.rsplit_once(':').unwrap_or((&name, "0"));
        let hints = AddrInfoHints {
            socktype: SockType::Stream.into(),
            ..AddrInfoHints::default()
        };
        match getaddrinfo(Some(host), Some(port), Some(hints)) {
            Ok(found) => {
                let addrs = found.flatten().map(|found| found.sockaddr);
                Ok(addrs.take(PER_NAME).collect())
            }
            Err(error) => match error.kind() {
                LookupErrorKind::NoName | LookupErrorKind::NoData => Ok(HashSet::new()),
                _ => Err(io::Error::from(error).to_string()),
            },
        }
    });

    match timeout(RESOLVE_TIMEOUT, lookup).await {
        Ok(resolution) => resolution.unwrap_or_else(|error| Err(error.to_string())),
        Err(_) => Err("the DNS lookup timed out".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_are_addresses_and_names_with_ports() {
        let seeds =
            Seeds::parse(["127.0.0.1:7001", "[::1]:7002", "sessions.shop.svc:7000"]).unwrap();
        assert_eq!(seeds.addrs().len(), 2);
        assert_eq!(seeds.names, [Box::from("sessions.shop.svc:7000")]);

        for wrong in ["", "host", "host:", "host:99999", ":1", "a b:1", "1.2.3.4"] {
            assert!(Seeds::parse([wrong]).is_none(), "{wrong:?}");
        }
    }

    #[test]
    fn a_node_may_be_its_own_only_seed() {
        let own = "127.0.0.1:1".parse().unwrap();
        let other = "127.0.0.1:2";
        assert!(Seeds::default().are_only(own));
        assert!(Seeds::parse(["127.0.0.1:1"]).unwrap().are_only(own));
        assert!(!Seeds::parse(["127.0.0.1:1", other]).unwrap().are_only(own));
        assert!(!Seeds::parse(["localhost:1"]).unwrap().are_only(own));
    }

    #[test]
    fn seeds_are_among_the_addresses_of_a_cluster_unless_they_may_lead_to_another() {
        let [own, known, other] = [1, 2, 3].map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
        let are_among = |seeds: &Seeds| seeds.are_among(own, &[own, known]);
        assert!(are_among(&Seeds::default()));
        assert!(are_among(
            &Seeds::parse(["127.0.0.1:1", "127.0.0.1:2"]).unwrap()
        ));
        assert!(!are_among(&Seeds::parse(["127.0.0.1:3"]).unwrap()));

        let seeds = Seeds::parse(["shop:1"]).unwrap();
        assert!(!are_among(&seeds), "it is not resolved yet");
        seeds.set_resolution(0, Ok(HashSet::new()));
        assert!(!are_among(&seeds), "the DNS may be late");
        for (listed, expected) in [(known, true), (own, false), (other, false)] {
            seeds.set_resolution(0, Ok(HashSet::from([listed])));
            assert_eq!(are_among(&seeds), expected, "{listed}");
        }
    }

    #[test]
    fn a_name_keeps_its_addresses_while_the_dns_does_not_answer() {
        let seeds = Seeds::parse(["sessions.shop.svc:7000"]).unwrap();
        assert_eq!(seeds.unresolved().len(), 1);

        let addr = "10.0.0.1:7000".parse().unwrap();
        seeds.set_resolution(0, Ok(HashSet::from([addr])));
        seeds.set_resolution(0, Err("no answer".to_owned()));
        assert_eq!(seeds.addrs(), HashSet::from([addr]));
        assert_eq!(seeds.unresolved(), []);

        seeds.set_resolution(0, Ok(HashSet::new()));
        assert_eq!(seeds.addrs(), HashSet::new());
    }

    #[tokio::test]
    async fn a_name_is_resolved_to_its_addresses() {
        let seeds = Seeds::parse(["localhost:7001"]).unwrap();
        let looked_up = async {
            while seeds.addrs().is_empty() {
                sleep(Duration::from_millis(5)).await;
            }
        };

        tokio::select! {
            () = seeds.keep_resolving() => {}
            found = timeout(Duration::from_secs(20), looked_up) => found.unwrap(),
        }
        assert!(
            seeds
                .addrs()
                .iter()
                .all(|addr| addr.ip().is_loopback() && addr.port() == 7001)
        );
    }
}
