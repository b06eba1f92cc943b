//! Addresses of servers, and the URLs that the store accepts.

use std::fmt;
use std::net::{IpAddr, SocketAddr};

use percent_encoding::percent_decode_str;

/// A host and a port; or the path of a socket, which begins with `/`, and port 0.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Address {
    pub(crate) host: Box<str>,
    pub(crate) port: u16,
    /// Set if only this one of the host's IP addresses is meant. TLS still needs the host.
    pub(crate) resolved: Option<SocketAddr>,
}

/// The content of a URL.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Location {
    pub(crate) topology: Topology,
    pub(crate) tls: bool,
    pub(crate) username: Option<Box<str>>,
    pub(crate) password: Option<Box<str>>,
    pub(crate) database: Option<u32>,
}

/// The kind of servers behind the addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Topology {
    /// A single server.
    Single(Address),
    /// Sentinels, and the name of the master that they monitor.
    Sentinel(Vec<Address>, Box<str>),
    /// Nodes of a cluster.
    Cluster(Vec<Address>),
}

const PORT: u16 = 6379;
const SENTINEL_PORT: u16 = 26379;

impl Location {
    /// The addresses, for an error.
    pub(crate) fn servers(&self) -> String {
        match &self.topology {
            Topology::Single(address) => address.to_string(),
            Topology::Sentinel(addresses, _) | Topology::Cluster(addresses) => {
                Vec::from_iter(addresses.iter().map(Address::to_string)).join(", ")
            }
        }
    }

    /// Parses a URL: `redis://`, `redis-sentinel://` or `redis-cluster://`, with `rediss` for TLS;
    /// or `unix://`.
    pub(crate) fn parse(url: &str) -> Result<Self, String> {
        let (scheme, rest) = url
            .split_once("://")
            .ok_or("expected a URL such as redis://host")?;
        let (scheme, tls) = match scheme {
            "redis" | "valkey" => ("", false),
            "rediss" | "valkeys" => ("", true),
            "redis-sentinel" => ("sentinel", false),
            "rediss-sentinel" => ("sentinel", true),
            "redis-cluster" => ("cluster", false),
            "rediss-cluster" => ("cluster", true),
            "unix" | "redis+unix" | "valkey+unix" => ("unix", false),
            "redis+sentinel" | "rediss+sentinel" | "redis+cluster" | "rediss+cluster" => {
                let ours = scheme.replace('+', "-");
                return Err(format!("unknown scheme {scheme}: use {ours}://"));
            }
            // This is no scheme, and may hold a password, so the error does not quote it.
            _ if scheme.contains(['=', '@', ':', ' ']) => {
                return Err("expected a URL such as redis://host".to_owned());
            }
            _ => return Err(format!("unknown scheme {scheme}")),
        };
        check_characters(scheme, rest)?;

        // What is before the first slash: a user, and one or several servers.
        let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
        let (user, hosts) = authority.rsplit_once('@').unwrap_or(("", authority));
        let (username, password) = user.split_once(':').unwrap_or((user, ""));
        let username = decoded(username)?;
        let password = decoded(password)?;

        // What is after it: the database, and before that the name of the sentinels' master.
        let (topology, database) = match scheme {
            "unix" => {
                let path = decoded(path)?.filter(|_| hosts.is_empty());
                let path = format!("/{}", path.ok_or("missing socket path")?);
                (Topology::Single(Address::new(&path, 0)), "")
            }
            "sentinel" => {
                let sentinels = addresses(hosts, SENTINEL_PORT)?;
                let (name, database) = path.split_once('/').unwrap_or((path, ""));
                let name = decoded(name)?.ok_or("missing master name")?;
                (Topology::Sentinel(sentinels, name), database)
            }
            "cluster" => (Topology::Cluster(addresses(hosts, PORT)?), path),
            // A single server.
            _ => {
                let several = "multiple hosts require redis-cluster:// or redis-sentinel://";
                let [address] = addresses(hosts, PORT)?.try_into().map_err(|_| several)?;
                (Topology::Single(address), path)
            }
        };

        let database = match database {
            "" => None,
            number => Some(number.parse().map_err(|_| "invalid database number")?),
        };

        Ok(Self {
            topology,
            tls,
            username,
            password,
            database,
        })
    }
}

/// Does not show the password.
impl fmt::Debug for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Location")
            .field("topology", &self.topology)
            .field("tls", &self.tls)
            .field("username", &self.username)
            .field("database", &self.database)
            .finish_non_exhaustive()
    }
}

impl Address {
    pub(crate) fn new(host: &str, port: u16) -> Self {
        Self {
            host: host.into(),
            port,
            resolved: None,
        }
    }

    /// Returns whether it is one of the IP addresses of `named`.
    pub(crate) fn is_resolved_from(&self, named: &Self) -> bool {
        self.host == named.host && self.port == named.port
    }

    /// Returns whether it is the path of a socket in the file system.
    pub(crate) fn is_socket(&self) -> bool {
        self.host.starts_with('/')
    }

    /// Parses `host`, `host:port` or `[v6]:port`. Nodes of a cluster also write `v6:port`.
    pub(crate) fn parse(text: &str, default_port: u16) -> Result<Self, String> {
        let (host, port) = match text.strip_prefix('[') {
            Some(rest) => {
                let (host, rest) = rest.split_once(']').ok_or("missing ] in an IPv6 address")?;
                match rest.strip_prefix(':') {
                    None if !rest.is_empty() => return Err("expected : after ]".to_owned()),
                    port => (host, port),
                }
            }
            None => match text.rsplit_once(':') {
                Some((host, port)) => (host, Some(port)),
                None => (text, None),
            },
        };

        if host.is_empty() {
            return Err("missing host".to_owned());
        }
        if host.contains(|c: char| c.is_whitespace() || c.is_control() || "[]@".contains(c)) {
            return Err("invalid character in a host name".to_owned());
        }

        let port = port.map_or(Ok(default_port), str::parse);
        Ok(Self::new(host, port.map_err(|_| "invalid port number")?))
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_socket() {
            f.write_str(&self.host)
        } else if let Some(resolved) = self.resolved
            && self.host.parse::<IpAddr>().is_err()
        {
            write!(f, "{} ({resolved})", self.host)
        } else if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

/// Refuses options, a fragment and stray characters in the part of a URL after its scheme.
fn check_characters(scheme: &str, rest: &str) -> Result<(), String> {
    // Such a character would cut the password short, and the rest of it would show up in errors.
    if rest
        .rsplit_once('@')
        .is_some_and(|(user, _)| user.contains(['/', '?', '#']))
    {
        let why = "a /, ? or # in the user name or password must be encoded as %2F, %3F or %23";
        return Err(why.to_owned());
    }

    // Lettuce has the master's name there.
    if scheme == "sentinel" && rest.contains('#') && !rest.ends_with("#insecure") {
        let why = "unexpected #: put the master name before the database, as in host/name/0";
        return Err(why.to_owned());
    }

    if rest.contains('#') {
        let why = "fragments (#) are not supported: instead of #insecure, set \
            `tls_unverified=true` in the URL (with store-url), or call `tls_unverified`";
        return Err(why.to_owned());
    }

    if let Some((_, query)) = rest.split_once('?') {
        // Only the first option is named: what follows may be part of a password.
        let name = query.split(['=', '&']).next().unwrap_or_default();
        return Err(format!(
            "unsupported option {name:?}: use rediss:// for TLS, user:password@host for \
             credentials and /0 for the database. For other settings, see the builder or \
             store-url's options"
        ));
    }

    if rest.contains(char::is_control) {
        return Err("contains a line break or another control character".to_owned());
    }
    Ok(())
}

/// Parses the servers of a URL, which are separated by commas.
fn addresses(hosts: &str, default_port: u16) -> Result<Vec<Address>, String> {
    let parse = |host: &str| {
        if !host.starts_with('[') && host.matches(':').count() >= 2 {
            return Err("an IPv6 address must be in brackets, as in [::1]".to_owned());
        }
        Address::parse(host, default_port)
    };
    hosts.split(',').map(parse).collect()
}

/// Decodes a percent-encoded part of a URL (RFC 3986, 2.1). Returns `None` if it is empty.
fn decoded(part: &str) -> Result<Option<Box<str>>, String> {
    const WRONG: &str = "invalid percent-encoding";
    let text = percent_decode_str(part).decode_utf8().map_err(|_| WRONG)?;

    // The decoder lets a malformed escape through. Each valid one turns three bytes into one.
    if text.len() + 2 * part.matches('%').count() != part.len() {
        return Err(WRONG.to_owned());
    }
    Ok((!text.is_empty()).then(|| text.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_names_a_server() {
        let location = Location::parse("rediss://app:p%40ss%2f@db.example:6400/3").unwrap();
        assert_eq!(
            location.topology,
            Topology::Single(Address::new("db.example", 6400))
        );
        assert!(location.tls);
        assert_eq!(location.username.as_deref(), Some("app"));
        assert_eq!(location.password.as_deref(), Some("p@ss/"));
        assert_eq!(location.database, Some(3));

        let short = Location::parse("redis://[::1]").unwrap();
        assert_eq!(short.topology, Topology::Single(Address::new("::1", 6379)));
        assert_eq!(
            Location::parse("redis://:secret@a/").unwrap().username,
            None
        );
    }

    #[test]
    fn an_escape_is_decoded_once_and_a_malformed_one_is_refused() {
        assert_eq!(decoded("%2541+%c3%A4ä").unwrap().as_deref(), Some("%41+ää"));

        for malformed in ["%", "%4", "%+1", "%%41", "%41%", "%ä", "%ff"] {
            assert!(decoded(malformed).is_err(), "{malformed}");
        }
    }

    #[test]
    fn a_url_names_a_socket_in_the_file_system() {
        for (url, user) in [
            ("unix:///run/my%20redis.sock", None),
            ("redis+unix://app:pw@/run/my%20redis.sock", Some("app")),
        ] {
            let location = Location::parse(url).unwrap();
            let Topology::Single(address) = location.topology else {
                panic!("{url} names one server");
            };
            assert_eq!(address.to_string(), "/run/my redis.sock");
            assert_eq!(location.username.as_deref(), user);
        }
    }

    #[test]
    fn a_url_names_a_cluster_or_sentinels() {
        let nodes = vec![Address::new("a", 1), Address::new("b", 6379)];
        let cluster = Location::parse("redis-cluster://a:1,b").unwrap();
        assert_eq!(cluster.topology, Topology::Cluster(nodes));

        let sentinels = vec![Address::new("a", 26379), Address::new("b", 2)];
        let sentinel = Location::parse("redis-sentinel://a,b:2/main/1").unwrap();
        assert_eq!(
            sentinel.topology,
            Topology::Sentinel(sentinels, "main".into())
        );
        assert_eq!(sentinel.database, Some(1));
    }

    #[test]
    fn an_invalid_url_is_refused_without_showing_it() {
        for url in [
            "localhost",
            "http://a",
            "redis://",
            "redis://a,b",
            "redis://a:x",
            "redis://a/x",
            "redis://a/0?x=1",
            "redis://%zz@a",
            "redis-sentinel://a",
            "redis://[::1",
            "redis://[::1]5",
            "redis://::1",
            "redis://a b",
            "redis://:se/cret@a",
            "redis://:se#cret@a",
            "unix://",
            "unix://run/redis.sock",
            "unix:///run/redis.sock\r\n",
            "redis://:secret\n@a",
        ] {
            let why = Location::parse(url).unwrap_err();
            assert!(!why.contains("cret"), "{url}");
        }

        let location = Location::parse("redis://app:secret@a").unwrap();
        assert!(!format!("{location:?}").contains("secret"));
    }
}
