//! Every secret that the program reads, damaged as editors, shells and secret managers do it. It
//! may be accepted or refused, but appears in no error and no log line, as text or as numbers.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use store_cluster::{ClusterStore, Credentials};
use tempfile::TempDir;
use test_servers::{Application, Authority, MySqlServer, PostgresServer, RedisServer};

const PASSWORD: &str = "zq7hunter2xk";
const HEX: &str = "8f3a1c9e5b7d2046e1f8a3c5970b4d62f0e9d8c7b6a5948372615f4e3d2c1b0a";

fn damaged_texts(text: &str) -> Vec<String> {
    let line_ends = ["\r\n", "\r", " ", "", r"\n", "\n  "].map(|end| text.replace('\n', end));
    let others = [
        format!("\u{feff}{text}"),
        format!("\"{}\"", text.trim()),
        format!("{text:?}"),
        format!("SECRET={text}"),
        text.replacen('\n', "", 1),
    ];
    line_ends.into_iter().chain(others).collect()
}

fn damaged_files(text: &str) -> Vec<Vec<u8>> {
    let utf_16 = [u16::to_le_bytes, u16::to_be_bytes].map(|bytes| {
        let units = [0xfeff].into_iter().chain(text.encode_utf16());
        units.flat_map(bytes).collect()
    });
    let texts = damaged_texts(text).into_iter().map(String::into_bytes);
    texts.chain(utf_16).collect()
}

/// A folder with a node's certificates, and the outputs that have shown a secret.
struct Site {
    folder: TempDir,
    key: String,
    leaks: Vec<String>,
}

impl Site {
    fn new() -> Self {
        let authority = Authority::new();
        let (chain, key) = authority.issue("shop");
        let site = Self {
            folder: tempfile::tempdir().unwrap(),
            key,
            leaks: Vec::new(),
        };
        // Servers run as other users.
        fs::set_permissions(&site.folder, Permissions::from_mode(0o755)).unwrap();
        site.write("ca.pem", authority.pem(), 0o644);
        site.write("node.pem", chain, 0o644);
        site.write("node.key", &site.key, 0o644);
        site
    }

    fn path(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>, mode: u32) {
        fs::write(self.path(name), content).unwrap();
        fs::set_permissions(self.path(name), Permissions::from_mode(mode)).unwrap();
    }

    /// Runs the program until it is ready or has failed.
    fn run(&mut self, flags: &[&str], variables: &[(&str, &str)]) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_demo"));
        command
            .args(["--listen", "127.0.0.1:0"])
            .args(flags)
            // Reading the system's authorities would take most of the time.
            .env("SSL_CERT_FILE", "/dev/null")
            .env_remove("SSL_CERT_DIR")
            .envs(variables.iter().copied())
            .current_dir(&self.folder);

        let mut program = Application::start(&mut command);
        program.next_line();
        program.kill();
        program.wait();
        self.inspect(&program.log());
    }

    /// The program prints the chain of causes; a `main` that returns the error prints its `Debug`.
    async fn open(&mut self, url: &str) {
        self.run(&["--store", url], &[]);
        self.inspect(&format!("{:?}", store_url::open(url).await));
    }

    fn inspect(&mut self, output: &str) {
        let output = output
            .replace('\0', "")
            .replace(r"\0", "")
            .replace(" 0,", "");
        let secrets = self
            .key
            .lines()
            .filter(|line| !line.starts_with('-'))
            .chain([PASSWORD, HEX]);
        let mut parts = secrets.flat_map(|secret| secret.as_bytes().windows(8));
        if parts.any(|part| {
            output.contains(str::from_utf8(part).unwrap())
                || output.contains(format!("{part:?}").trim_matches(['[', ']']))
        }) {
            self.leaks.push(output);
        }
    }

    /// Some people keep the key and the certificates in one file, so any file may hold the key.
    async fn open_with_damaged_keys(&mut self, url: &str) {
        for name in ["node.key", "node.pem", "ca.pem"] {
            let intact = self.read(name);
            let keys = match name {
                "node.key" => damaged_files(&self.key),
                _ => [" ", r"\n"]
                    .map(|end| self.key.replace('\n', end).into_bytes())
                    .into(),
            };
            for key in keys {
                self.write(name, key, 0o644);
                self.open(url).await;
            }
            self.write(name, intact, 0o644);
        }
    }

    async fn open_with_damaged_urls(&mut self, scheme: &str, port: u16) {
        let server = format!("127.0.0.1:{port}/0");
        let url = format!("{scheme}://app:{PASSWORD}@{server}");
        let mut urls = damaged_texts(&format!("{url}\n"));
        urls.extend([
            format!("app:{PASSWORD}@{server}"),
            format!("PASSWORD={PASSWORD} URL={scheme}://{server}"),
            format!("{scheme}://postgres@{server} OTHER={url}"),
            format!("{scheme}://root@{server}&password={PASSWORD}"),
        ]);
        for separator in [r"\u0026", "&amp;", ";", " ", "%26"] {
            for option in ["user=app", "timeout=5s"] {
                urls.push(format!(
                    "{scheme}://{server}?{option}{separator}password={PASSWORD}"
                ));
            }
        }
        for url in urls {
            self.open(&url).await;
        }
    }

    fn assert_no_leaks(self) {
        assert!(self.leaks.is_empty(), "{}", self.leaks.join("\n"));
    }
}

#[test]
fn the_secrets_of_flags_are_never_shown() {
    let mut site = Site::new();
    for (flag, secret) in [
        ("--token-secret", format!("{HEX}\n")),
        ("--token-accept", format!("{HEX}\n")),
        ("--encryption-key", format!("{HEX}\n")),
        // In place of its path.
        ("--token-key", site.key.clone()),
        ("--token-publish", site.key.clone()),
    ] {
        for text in damaged_texts(&secret) {
            site.run(&["--store=memory:", flag, &text], &[]);
        }
        site.run(&["--store=memory:", &format!("{flag}="), &secret], &[]);
    }
    site.run(&[&format!("redis://:{PASSWORD}@127.0.0.1")], &[]);
    for key in damaged_files(&site.key) {
        site.write("node.key", key, 0o644);
        site.run(&["--store=memory:", "--token-key=node.key"], &[]);
    }
    site.assert_no_leaks();
}

#[tokio::test]
async fn the_key_of_a_node_is_never_shown() {
    let mut site = Site::new();
    let url = format!(
        "cluster://shop@127.0.0.1:0?wait=1ms&certs={}",
        site.path("")
    );
    site.open_with_damaged_keys(&url).await;
    let mistaken = Credentials::files(site.path("ca.pem"), site.path("node.pem"), &site.key);
    site.inspect(&format!("{mistaken:?}"));
    let builder = ClusterStore::builder("shop")
        .listen("127.0.0.1:0")
        .credentials(mistaken);
    site.inspect(&format!("{:?}", builder.start().await));
    site.assert_no_leaks();
}

#[tokio::test]
async fn the_secrets_for_redis_are_never_shown() {
    // The error about an unknown command quotes its arguments.
    let mut server = RedisServer::start(&["--rename-command", "AUTH", "OTHER"]);
    let (mut site, port) = (Site::new(), server.port());
    site.open_with_damaged_urls("redis", port).await;
    // Or a handshake would wait for its timeout.
    server.kill();
    let files =
        "tls_roots=@ca.pem&tls_cert=@node.pem&tls_key=@node.key".replace('@', &site.path(""));
    site.open_with_damaged_keys(&format!("rediss://127.0.0.1:{port}?{files}"))
        .await;
    site.assert_no_leaks();
}

#[tokio::test]
async fn the_secrets_for_postgres_are_never_shown() {
    let (mut site, mut server) = (Site::new(), PostgresServer::start(&["fsync=off"]));
    site.open_with_damaged_urls("postgres", server.port()).await;
    let unknown_user = server.url().replace("postgres@", "app@");
    let files = damaged_files(&format!("*:*:*:app:{PASSWORD}\n"));
    for file in files
        .into_iter()
        .chain([PASSWORD.into(), format!("*:*:*:{PASSWORD}").into()])
    {
        site.write("pgpass", file, 0o600);
        site.run(&["--store", &unknown_user], &[("PGPASSFILE", "pgpass")]);
    }

    server.kill();
    server.restart_with_tls(&site.read("node.pem"), &site.key);
    let files =
        "sslrootcert=@ca.pem&sslcert=@node.pem&sslkey=@node.key".replace('@', &site.path(""));
    site.open_with_damaged_keys(&format!("{unknown_user}?{files}"))
        .await;
    let flags = ["--store", &format!("{unknown_user}?sslmode=verify-ca")];
    for key in damaged_texts(&site.key) {
        site.run(&flags, &[("PGSSLCERT", "node.pem"), ("PGSSLKEY", &key)]);
        site.run(&flags, &[("PGSSLROOTCERT", &key)]);
    }
    site.assert_no_leaks();
}

#[tokio::test]
async fn the_secrets_for_mysql_are_never_shown() {
    let mut site = Site::new();
    let files = "ssl-ca=@ca.pem&ssl-cert=@node.pem&ssl-key=@node.key".replace('@', &site.path(""));
    let server = MySqlServer::start(&Vec::from_iter(files.split('&')));
    site.open_with_damaged_urls("mysql", server.port()).await;
    site.open_with_damaged_keys(&format!("{}?{files}", server.url()))
        .await;
    site.assert_no_leaks();
}
