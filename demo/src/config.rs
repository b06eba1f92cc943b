//! Command-line flags.

use std::io::{self, Write as _};
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Parser, ValueEnum};
use session_core::{LimitPolicy, SignInLimit, Timeouts, TokenFormat};
use sha2::{Digest as _, Sha256};

/// A small web application for trying out sessions.
#[derive(Clone, Debug, Parser)]
#[command(name = "demo", version)]
pub struct Config {
    /// The address and port to listen on.
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:3000", value_parser = address)]
    pub listen: SocketAddr,

    /// The session store.
    ///
    /// sqlite:             the file demo-sessions.db in the current directory
    /// sqlite:FILE         another file
    /// memory:             in memory; memory:?max=50 keeps at most 50 sessions
    /// redis://host        also rediss://host, redis-cluster://a,b,c
    ///                     and redis-sentinel://a,b,c/name
    /// postgres://host/db  also mysql://host/db
    /// cluster://NAME@127.0.0.1:7001?seeds=127.0.0.1:7002,127.0.0.1:7003
    ///                     a node of the cluster NAME, listening on port 7001
    ///
    /// Further options of cluster://, with their defaults:
    ///   node=NAME          the name of this node
    ///   advertise=IP:PORT  the address that other nodes connect to, if behind NAT
    ///   certs=DIRECTORY    certificates (demo-certs/NAME, created on first use)
    ///   plaintext          no certificates; only for nodes on one machine
    ///   ack=local|one|all  other nodes that must have a write before it returns
    ///                      (one, and a brief wait for all)
    ///   timeout=TIME       the timeout of a call (1s)
    ///   wait=TIME          how long to look for peers before starting empty (5s)
    ///   expect=NUMBER      the quorum for starting an empty cluster
    ///   memory=SIZE        the memory limit, such as 200MiB (half the container's)
    ///   forget_after=TIME  how long to wait for a lost node (until it is forgotten)
    #[arg(
        long,
        value_name = "URL",
        default_value = "sqlite:",
        verbatim_doc_comment
    )]
    pub store: String,

    /// Starts even if the store is unavailable, and keeps retrying. Until it connects, requests
    /// that need a session get a 503. A cluster node always waits for its peers.
    #[arg(long)]
    pub wait_for_store: bool,

    /// Encrypts stored sessions, including user names, with this key: 64 hexadecimal digits, from
    /// `openssl rand -hex 32`. It must be the same on all servers. To add or rotate it without
    /// downtime, follow docs/operations/rotate-keys.md.
    #[arg(long, value_name = "HEX")]
    pub encryption_key: Option<String>,

    /// Also decrypts with this key: the next --encryption-key, or the previous one.
    #[arg(long, value_name = "HEX", requires = "encryption_key")]
    pub encryption_accept: Option<String>,

    /// How to handle unencrypted sessions. The values are the three steps of enabling encryption.
    #[arg(
        long,
        value_name = "STEP",
        default_value = "read",
        requires = "encryption_key"
    )]
    pub plaintext: Plaintext,

    /// Leaves user names unencrypted in an encrypted store.
    #[arg(long, requires = "encryption_key")]
    pub visible_users: bool,

    /// Signs cookies with a MAC, keyed by the hash of this text, so that forged cookies never reach
    /// the store. It must be the same on all servers.
    #[arg(long, value_name = "TEXT")]
    pub cookie_key: Option<String>,

    /// Also accepts cookies signed with this key: the next --cookie-key, or the previous one.
    #[arg(long, value_name = "TEXT", requires = "cookie_key")]
    pub cookie_accept: Option<String>,

    /// Puts a cache in front of the store. A session that was ended on another server may still be
    /// accepted for up to this long (at least 30ms).
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub cache: Option<Duration>,

    /// The maximum age of a cached session, which limits how long changes made on another server
    /// can go unnoticed. Defaults to the value of --cache.
    #[arg(long, value_name = "TIME", requires = "cache", value_parser = duration)]
    pub cache_age: Option<Duration>,

    /// Also reads this older store until it is empty: its sessions stay there until they end, and
    /// new sessions go to --store. Use this flag once every server reads both stores; see
    /// --drain-to.
    #[arg(long, value_name = "URL", conflicts_with = "drain_to")]
    pub drain_from: Option<String>,

    /// Also reads this newer store, to prepare a move to it. New sessions still go to --store,
    /// until POST /api/lab/switch, or until a restart with the two stores swapped and --drain-from.
    #[arg(long, value_name = "URL")]
    pub drain_to: Option<String>,

    /// The name of this server, shown on its pages and used in its cluster. The name must be
    /// unique, and must stay the same across restarts. By default, a node of a cluster is named
    /// after its address.
    #[arg(long, value_name = "NAME")]
    pub node: Option<String>,

    /// Sets a second cookie, node=NAME (from --node), so that a load balancer can route each client
    /// back to the server that has its session.
    #[arg(long)]
    pub sticky: bool,

    /// The time after which an unused session expires.
    #[arg(long, value_name = "TIME", default_value = "30m", value_parser = lifetime)]
    pub idle_timeout: Duration,

    /// The maximum lifetime of a session, at most 400 days.
    #[arg(long, value_name = "TIME", default_value = "12h", value_parser = lifetime)]
    pub absolute_timeout: Duration,

    /// How often the secret of a signed-in session is rotated.
    #[arg(long, value_name = "TIME", default_value = "15m", value_parser = duration)]
    pub renew_every: Duration,

    /// The maximum number of sessions per user. Another sign-in evicts the user's oldest session.
    #[arg(long, value_name = "NUMBER", default_value = "10")]
    pub max_sessions: NonZeroUsize,

    /// How recent a sign-in must be to check out or sign out other devices. After that, the user
    /// must confirm their password.
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = duration)]
    pub fresh_sign_in: Duration,

    /// The secret that signs tokens for phones: 64 hexadecimal digits, from `openssl rand -hex 32`.
    /// It must be the same on all servers. By default a random secret is used, so tokens are not
    /// valid on other servers or after a restart.
    #[arg(long, value_name = "HEX")]
    pub token_secret: Option<String>,

    /// Signs access tokens with this private key instead of the secret: EC (P-256), Ed25519 or RSA,
    /// in PEM and PKCS#8, from `openssl genpkey`. The public key is served at
    /// /.well-known/jwks.json.
    #[arg(long, value_name = "FILE.pem")]
    pub token_key: Option<PathBuf>,

    /// Also accepts tokens signed with this secret: the next --token-secret, or the previous one.
    #[arg(long, value_name = "HEX")]
    pub token_accept: Option<String>,

    /// Also accepts access tokens signed with this private key, and serves its public key: the next
    /// --token-key, or the previous one.
    #[arg(long, value_name = "FILE.pem")]
    pub token_publish: Option<PathBuf>,

    /// The `client_id` that OAuth clients send when they refresh a token.
    #[arg(long, value_name = "NAME", default_value = "app")]
    pub token_client: String,

    /// The lifetime of an access token. Random jitter shortens it by up to 20%.
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = duration)]
    pub token_life: Duration,

    /// Ends the session of a refresh token that returns later than this after its first use, at
    /// most 1/20 of --token-life. By default, a token works until its successor has been used.
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub token_window: Option<Duration>,

    /// Sets cookies without Secure and without the __Host- prefix: for plain http from other
    /// machines, and for browsers such as Safari that drop Secure cookies on plain http even on
    /// this machine.
    #[arg(long)]
    pub insecure_cookies: bool,

    /// Binds each sign-in to its device (DBSC), so that copied cookies soon stop working. Browsers
    /// only support this over HTTPS, so run the demo behind a TLS proxy. "My devices" shows which
    /// devices are bound.
    #[arg(long, conflicts_with = "insecure_cookies")]
    pub bound_cookies: bool,

    /// Serves the `sessions` command on a socket at this path: sessions --store app:PATH list.
    #[cfg(unix)]
    #[arg(long, value_name = "PATH")]
    pub admin_socket: Option<PathBuf>,

    /// Enables the fault injection endpoints under /api/lab, for tests. Never use this flag on a
    /// public server.
    #[arg(long)]
    pub lab: bool,

    /// The path below which a proxy serves this application. The proxy removes it from requests. No
    /// flag sets it.
    #[arg(skip)]
    pub path: Option<String>,
}

/// The handling of unencrypted sessions by a server that has an encryption key.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Plaintext {
    /// Writes plaintext, but can also read encrypted sessions.
    Write,
    /// Encrypts, and still reads unencrypted sessions.
    Read,
    /// Reads only encrypted sessions.
    Refuse,
}

impl Default for Config {
    /// Returns the configuration of the program when it is started without flags, but with sessions
    /// in memory: applications in one process then share none.
    fn default() -> Self {
        Self::parse_from(["demo", "--store", "memory:"])
    }
}

impl Config {
    /// The lifetime of a session signed in with "Remember me": thirty days, whether the session is
    /// used or not.
    pub(crate) const REMEMBERED: Duration = Duration::from_hours(30 * 24);

    /// Returns the store's URL as `sessions --store` takes it, if the store is an SQLite file.
    /// Other URLs may contain a password.
    #[must_use]
    pub fn sqlite_url(&self) -> Option<&str> {
        Some(with_file(&self.store)).filter(|url| url.starts_with("sqlite:"))
    }

    pub(crate) fn timeouts(&self) -> Timeouts {
        Timeouts::new(self.absolute_timeout)
            .with_idle(self.idle_timeout)
            .with_renewal(self.renew_every)
    }

    pub(crate) fn remembered(&self) -> Timeouts {
        Timeouts::new(Self::REMEMBERED)
            .without_idle()
            .with_renewal(self.renew_every)
    }

    pub(crate) fn token_format(&self) -> TokenFormat {
        let key = |text: &String| <[u8; 32]>::from(Sha256::digest(text.trim()));
        match (&self.cookie_key, &self.cookie_accept) {
            (None, _) => TokenFormat::default(),
            (Some(own), None) => TokenFormat::with_mac(&key(own)),
            (Some(own), Some(other)) => TokenFormat::with_mac(&key(own)).accept_mac(&key(other)),
        }
    }

    pub(crate) const fn limit(&self) -> SignInLimit {
        SignInLimit {
            max: self.max_sessions,
            policy: LimitPolicy::EndOldest,
        }
    }
}

/// Adds the default file to `sqlite:` without a name.
pub(crate) fn with_file(url: &str) -> &str {
    match url {
        "sqlite:" => "sqlite:demo-sessions.db",
        url => url,
    }
}

/// Reads an address such as `127.0.0.1:3000` or `localhost:3000`.
pub(crate) fn address(text: &str) -> Result<SocketAddr, String> {
    let found = text.to_socket_addrs().ok();
    let first = found.and_then(|mut addresses| addresses.next());
    first.ok_or_else(|| "expected an address with a port, such as 127.0.0.1:3000".to_owned())
}

fn duration(text: &str) -> Result<Duration, String> {
    let time = humantime::parse_duration(text).map_err(|error| error.to_string())?;
    if text.contains('M') {
        let warning = "M means months; use m for minutes";
        // There is no log yet.
        let _ = writeln!(io::stderr(), "warning: {text}: {warning}");
    }
    Ok(time)
}

/// Reads a session lifetime, which must not be zero.
fn lifetime(text: &str) -> Result<Duration, String> {
    let time = duration(text)?;
    if time.is_zero() {
        return Err("must be greater than zero".to_owned());
    }
    Ok(time)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flags_are_the_ones_that_clap_accepts() {
        use clap::CommandFactory;
        Config::command().debug_assert();
    }

    #[test]
    fn the_default_address_is_loopback() {
        assert!(Config::default().listen.ip().is_loopback());
        assert!(!Config::default().lab);
        assert!(!Config::default().insecure_cookies);
    }

    #[test]
    fn the_default_store_is_a_file() {
        assert_eq!(Config::parse_from(["demo"]).store, "sqlite:");
        assert_eq!(Config::default().store, "memory:");
    }

    #[test]
    fn remembered_sessions_have_no_idle_timeout() {
        let remembered = Config::default().remembered();
        assert_eq!(remembered.idle(), None);
        assert_eq!(remembered.absolute().as_secs(), 30 * 86_400);
    }
}
