//! The nginx file of "Before you go live", in front of two servers, with curl as the client.

#![cfg(test)]

use std::fs;
use std::process::Command;
use std::time::Duration;

use axum::Router;
use axum::http::HeaderMap;
use axum::routing::{get, post};
use session_tower::{Error, Session, SessionLayer, Sessions, SignIn, SignedIn, Site, healthz};
use store_memory::MemoryStore;
use tempfile::TempDir;
use test_servers::{Authority, Balancer, code_block, free_port};
use tokio::net::TcpListener;

const PAGE: &str = include_str!("../../../docs/guide/go-live.md");

async fn sign_in(session: Session) -> Result<String, Error> {
    let ticket = session.sessions().begin_sign_in("alice").await?;
    session.sign_in(SignIn::new(ticket)).await?;
    Ok(format!("from {:?}", session.sessions().client().address))
}

async fn socket(headers: HeaderMap) -> String {
    format!("{:?}", [headers.get("connection"), headers.get("upgrade")])
}

/// Starts a server, and returns its address.
async fn serve(name: &'static str, store: MemoryStore, site: &Site) -> String {
    let sessions = Sessions::new(store);
    let me = async move |user: SignedIn| format!("{} on {name}", user.subject());
    let app = Router::new()
        .route("/sign-in", post(sign_in))
        .route("/me", get(me))
        .route("/socket", get(socket))
        .layer(SessionLayer::for_site(sessions.clone(), site).with_proxies(1))
        .route("/healthz", get(healthz(sessions)));

    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(axum::serve(listener, app).into_future());
    address
}

struct Deployment {
    site: Site,
    /// The address on which nginx speaks plain HTTP.
    plain: String,
    nginx: Balancer,
    folder: TempDir,
}

impl Deployment {
    async fn start() -> Self {
        let [secure, plain] = [(); 2].map(|()| format!("127.0.0.1:{}", free_port()));
        let site = Site::new(&format!("https://{secure}")).unwrap();

        let folder = TempDir::new().unwrap();
        let authority = Authority::new();
        let (chain, key) = authority.issue("127.0.0.1");
        fs::write(folder.path().join("ca.pem"), authority.pem()).unwrap();

        let store = MemoryStore::new();
        let file = code_block(PAGE, "nginx")
            .replace("10.0.0.1:3000", &serve("one", store.clone(), &site).await)
            .replace("10.0.0.2:3000", &serve("two", store, &site).await)
            .replace("listen 80", &format!("listen {plain}"))
            .replace("listen 443", &format!("listen {secure}"))
            .replace("/etc/ssl/app/fullchain.pem", &format!("'data:{chain}'"))
            .replace("/etc/ssl/app/privkey.pem", &format!("'data:{key}'"))
            .replace("/var/log/nginx/", "");
        let nginx = Balancer::nginx(&secure, &file);

        Self {
            site,
            plain,
            nginx,
            folder,
        }
    }

    /// Returns the whole response.
    fn curl(&self, url: &str, arguments: &[&str]) -> String {
        let output = Command::new("curl")
            .args(["--silent", "--show-error", "--include", "--max-time", "60"])
            .args(["--noproxy", "*", "--cacert", "ca.pem"])
            .args(["--cookie", "jar", "--cookie-jar", "jar", url])
            .args(arguments)
            .current_dir(&self.folder)
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    #[track_caller]
    fn expect(&self, route: &str, arguments: &[&str], parts: &[&str]) {
        let response = self.curl(&self.site.url(route), arguments);
        for part in parts {
            assert!(response.contains(part), "no {part} in {response}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_signs_in_over_tls_and_both_servers_know_them() {
    let live = Deployment::start().await;

    let redirect = live.curl(&format!("http://{}/me", live.plain), &[]);
    assert!(
        redirect.contains("Location: https://example.com/me"),
        "{redirect}"
    );

    let forged = ["-XPOST", "-HX-Forwarded-For: 192.0.2.1"];
    let expected = [
        "__Host-id=",
        "; Secure",
        "Strict-Transport-Security",
        "from Some(127.0.0.1)",
    ];
    live.expect("/sign-in", &forged, &expected);

    let pages = [(); 2]
        .map(|()| live.curl(&live.site.url("/me"), &[]))
        .concat();
    assert!(
        pages.contains("alice on one") && pages.contains("alice on two"),
        "{pages}"
    );

    live.expect(
        "/sign-in",
        &["-XPOST", "-HOrigin: https://other.example"],
        &["403 Forbidden"],
    );
    live.expect("/healthz", &[], &["200 OK", "\r\n\r\nready\n"]);

    let origin = format!("-HOrigin: {}", live.site.url("/").trim_end_matches('/'));
    let upgraded = r#"[Some("upgrade"), Some("websocket")]"#;
    live.expect("/socket", &["-HUpgrade: websocket", &origin], &[upgraded]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_access_log_has_no_links() {
    let live = Deployment::start().await;
    let token = "SECRET-_0".repeat(6);
    let link = live.site.url(&format!("/reset/{token}"));

    live.curl(&link, &[]);
    live.curl(&live.site.url(&format!("/confirm?token={token}")), &[]);
    live.curl(&live.site.url("/style.css"), &["--referer", &link]);

    // nginx writes a line after it has responded.
    let written = async {
        while !live.nginx.read("app.log").contains("/style.css") {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_mins(1), written)
        .await
        .unwrap();

    let log = live.nginx.read("app.log");
    assert!(
        log.contains("GET /reset/[token]") && log.contains("GET /confirm"),
        "{log}"
    );
    assert!(!log.contains("SECRET"), "{log}");
}
