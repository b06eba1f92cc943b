//! The program `tenants` behind nginx, set up as the manual says, with curl as the client.

use std::fs;
use std::net::TcpStream;

use tempfile::TempDir;
use test_servers::{Application, Authority, Balancer, code_block, free_port, until};
use tokio::process::Command;

const CHECKLIST: &str = include_str!("../../docs/guide/go-live.md");
const PAGE: &str = include_str!("../../docs/topics/tenants.md");

/// Returns the checklist's file, with the changes of the page on tenants.
fn nginx_file() -> String {
    let mut file = code_block(CHECKLIST, "nginx").to_owned();

    let (_, table) = PAGE.split_once("| replace | with |\n|---|---|\n").unwrap();
    for row in table.lines().take_while(|line| line.starts_with('|')) {
        let cells: Vec<_> = row.split('`').collect();
        assert!(file.contains(cells[1]), "not in the checklist: {row}");
        file = file.replace(cells[1], cells[3]);
    }

    let (first_line, others) = code_block(PAGE, "nginx").split_once('\n').unwrap();
    let file = file.replace("proxy_buffering off;", others);
    format!("{first_line}\n{file}")
}

fn free_address() -> String {
    format!("127.0.0.1:{}", free_port())
}

/// Starts the example, and returns it with its public address.
fn start_example(site_url: Option<&str>) -> (Application, String) {
    let address = free_address();
    let example = Application::start(
        std::process::Command::new(env!("CARGO_BIN_EXE_tenants"))
            .env_remove("SITE_URL")
            .envs(site_url.map(|url| ("SITE_URL", url)))
            .env("SECRET", crate::KEY)
            .env("LISTEN", &address)
            .env("LISTEN_PRIVATE", free_address()),
    );
    assert!(until(|| TcpStream::connect(&address).is_ok()));
    (example, address)
}

/// A client with a cookie jar, which connects to one address whatever the URL says.
struct Browser {
    address: String,
    folder: TempDir,
}

impl Browser {
    fn new(address: &str, authority: &Authority) -> Self {
        let folder = TempDir::new().unwrap();
        fs::write(folder.path().join("ca.pem"), authority.pem()).unwrap();
        let address = address.to_owned();
        Self { address, folder }
    }

    /// Sends a request, and looks for `part` in the whole response.
    async fn expect(&self, request: &[&str], part: &str) {
        let output = Command::new("curl")
            .args(["--silent", "--show-error", "--include", "--max-time", "60"])
            .args(["--noproxy", "*", "--cacert", "ca.pem"])
            .args(["--connect-to", &format!("::{}", self.address)])
            .args(["--cookie", "jar", "--cookie-jar", "jar"])
            .args(request)
            .current_dir(&self.folder)
            .output()
            .await
            .unwrap();
        assert!(output.status.success(), "{output:?}");

        let response = String::from_utf8(output.stdout).unwrap();
        assert!(response.contains(part), "no {part} in {response}");
    }

    /// Signs in at acme as user 1, and expects a cookie that begins like this.
    async fn sign_in(&self, site: &str, cookie: &str) {
        let origin = format!("-HOrigin: {site}");
        let url = format!("{site}/sign-in/1");
        self.expect(&["-XPOST", &origin, &url], cookie).await;
        self.expect(&[site], "Hello, acme/1").await;
    }
}

struct Deployment {
    example: Application,
    secure: String,
    plain: String,
    authority: Authority,
    _nginx: Balancer,
}

impl Deployment {
    fn start() -> Self {
        let (example, server) = start_example(Some("https://example.com"));
        let secure = free_address();
        let plain = free_address();
        let authority = Authority::new();
        let (chain, key) = authority.issue("*.example.com");

        let file = nginx_file()
            .replace("10.0.0.1:3000", &server)
            .replace("10.0.0.2:3000", &server)
            .replace("listen 80", &format!("listen {plain}"))
            .replace("listen 443", &format!("listen {secure}"))
            .replace("/etc/ssl/app/fullchain.pem", &format!("'data:{chain}'"))
            .replace("/etc/ssl/app/privkey.pem", &format!("'data:{key}'"))
            .replace("/var/log/nginx/", "")
            .replace("/var/lib/nginx/", "");
        assert!(!file.contains("10.0.0."), "another server: {file}");

        Self {
            _nginx: Balancer::nginx(&secure, &file),
            example,
            secure,
            plain,
            authority,
        }
    }

    fn browser(&self) -> Browser {
        Browser::new(&self.secure, &self.authority)
    }
}

#[tokio::test]
async fn a_user_signs_in_over_tls_and_nobody_else_gets_their_page() {
    let live = Deployment::start();
    let acme = "https://acme.example.com";

    let plain = Browser::new(&live.plain, &live.authority);
    let redirect = "Location: https://acme.example.com/about";
    plain
        .expect(&["http://acme.example.com/about"], redirect)
        .await;

    // The cache keeps neither the visitor's page for the user, nor the user's for the visitor.
    let visitor = live.browser();
    let user = live.browser();
    visitor.expect(&[acme], "Sign in as").await;
    user.sign_in(acme, "set-cookie: __Host-id=").await;
    visitor.expect(&[acme], "Sign in as").await;

    user.expect(&["https://beta.example.com"], "Sign in as")
        .await;
    user.expect(&["https://gamma.example.com"], "404 Not").await;
}

#[tokio::test]
async fn the_cache_keeps_each_tenants_public_page_apart() {
    let mut live = Deployment::start();
    let visitor = live.browser();
    let acme = "https://acme.example.com/about";
    let beta = "https://beta.example.com/about";

    // The request line names acme, and the header beta. Only what nginx stores matters.
    visitor
        .expect(&["--request-target", acme, beta], "HTTP/")
        .await;

    visitor.expect(&[acme], "This is acme.").await;
    visitor.expect(&[beta], "This is beta.").await;

    // Now only the cache can respond.
    live.example.kill();
    visitor.expect(&[acme], "This is acme.").await;
    visitor.expect(&[beta], "This is beta.").await;
}

#[tokio::test]
async fn in_development_the_tenants_are_below_localhost() {
    for site_url in [None, Some("http://127.0.0.1:3000")] {
        let (_example, address) = start_example(site_url);
        let user = Browser::new(&address, &Authority::new());
        let (_, port) = site_url.unwrap_or(&address).rsplit_once(':').unwrap();
        user.sign_in(&format!("http://acme.localhost:{port}"), "set-cookie: id=")
            .await;
    }
}
