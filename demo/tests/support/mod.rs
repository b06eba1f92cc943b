//! Support for tests that run the demo as a separate process, with clients for it.

#![allow(dead_code, reason = "each test program uses a part of it")]

use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use reqwest::cookie::{CookieStore, Jar};
use reqwest::{Method, RequestBuilder, Response, StatusCode, Url};
use serde_json::{Value, json};
use test_servers::Application;
pub(crate) use test_servers::eventually;

pub(crate) const HTML: &str = "text/html; charset=utf-8";

/// The timeout of a single step of a test: a guard against hangs.
pub(crate) const LIMIT: Duration = Duration::from_mins(1);

const ADMIN_SOCKET: &str = "admin";

/// The demo in a process of its own, on a port of its own. The process is killed on drop.
pub(crate) struct Server {
    process: Application,
    pub(crate) base: String,
    /// The folder of its admin socket.
    admin: tempfile::TempDir,
}

impl Server {
    /// Starts the demo with the lab, and with cookies that HTTP clients keep on plain http.
    pub(crate) fn lab() -> Self {
        Self::start(&["--insecure-cookies", "--lab"])
    }

    /// Starts the demo on a free port. Its sessions are in memory, unless the flags name a store.
    pub(crate) fn start(flags: &[&str]) -> Self {
        let mut flags = [&["--listen", "127.0.0.1:0"], flags].concat();
        if !flags.contains(&"--store") {
            flags.extend(["--store", "memory:"]);
        }
        Self::start_in(Path::new("."), &flags)
    }

    /// Starts the demo in the directory `place`. The flags set its address.
    pub(crate) fn start_in(place: &Path, flags: &[&str]) -> Self {
        let Some(own) = option_env!("CARGO_BIN_EXE_demo") else {
            panic!("only tests of the demo's own package have its program");
        };
        Self::run(Path::new(own), place, flags)
    }

    /// Does the same as [`Server::start_in`] with this program, which may be the demo of another
    /// release.
    pub(crate) fn run(program: &Path, place: &Path, flags: &[&str]) -> Self {
        let mut command = Command::new(program);
        command.args(flags).current_dir(place);

        let admin = tempfile::tempdir().unwrap();
        if cfg!(unix) {
            let socket = admin.path().join(ADMIN_SOCKET);
            command.arg("--admin-socket").arg(socket);
        }

        let mut process = Application::start(&mut command);
        let base = process.address();
        Self {
            process,
            base,
            admin,
        }
    }

    /// Returns a new client with a cookie store of its own.
    pub(crate) fn client(&self) -> Client {
        Client::of(&self.base)
    }

    /// Returns a new client in which this user has signed in.
    pub(crate) async fn signed_in(&self, user: &str) -> Client {
        let client = self.client();
        client.sign_in(user).await;
        client
    }

    /// Returns the status of `/healthz`, and the report that `sessions health` gets.
    #[cfg(unix)]
    pub(crate) async fn health(&self) -> (StatusCode, String) {
        use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

        let response = self.client().fetch("/healthz").await;
        let status = response.status();
        let public = response.text().await.unwrap();
        assert!(
            public == "ready\n" || public.contains("the log says why"),
            "{public}"
        );

        let path = self.admin.path().join(ADMIN_SOCKET);
        let mut socket = tokio::net::UnixStream::connect(path).await.unwrap();
        socket.write_all(b"\"health\"\n").await.unwrap();
        let mut report = String::new();
        socket.read_to_string(&mut report).await.unwrap();
        (status, report)
    }

    pub(crate) async fn until_logged(&self, text: &str) {
        eventually(text, async || self.log().contains(text)).await;
    }

    pub(crate) async fn until_metric(&self, name: &str, value: u64) {
        let what = format!("{name} is {value}");
        eventually(&what, async || self.metric(name).await == value).await;
    }

    /// Returns the log so far.
    pub(crate) fn log(&self) -> String {
        self.process.log()
    }

    /// Returns `true` while the process is running.
    pub(crate) fn is_running(&mut self) -> bool {
        self.process.child.try_wait().unwrap().is_none()
    }

    /// Sends SIGTERM, as an operating system does to stop a program.
    pub(crate) fn terminate(&self) {
        self.signal("-TERM");
    }

    /// Suspends the process, and waits until all its threads have stopped.
    pub(crate) fn pause(&self) {
        self.signal("-STOP");
        let threads = format!("/proc/{}/task", self.process.child.id());
        let runs = |thread: std::io::Result<std::fs::DirEntry>| {
            let status = std::fs::read_to_string(thread.unwrap().path().join("status"));
            status.is_ok_and(|status| !status.contains("T (stopped)"))
        };
        while std::fs::read_dir(&threads).is_ok_and(|mut threads| threads.any(runs)) {
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    /// Resumes the suspended process.
    pub(crate) fn resume(&self) {
        self.signal("-CONT");
    }

    /// Kills the process without a warning, like a power failure.
    pub(crate) fn kill(&mut self) {
        self.process.kill();
    }

    fn signal(&self, signal: &str) {
        let status = Command::new("kill")
            .args([signal, &self.process.child.id().to_string()])
            .status()
            .expect("kill runs");
        assert!(status.success());
    }

    /// Waits until the process has ended and its log is complete. Returns `true` if the exit status
    /// is success.
    pub(crate) fn wait(&mut self) -> bool {
        self.process.wait()
    }

    /// Returns one value from `/metrics`. `name` includes the labels, as in the output.
    pub(crate) async fn metric(&self, name: &str) -> u64 {
        let text = self.client().text("/metrics").await;
        text.lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
            .unwrap_or(0)
    }

    /// Returns the number of times a session event happened.
    pub(crate) async fn events(&self, event: &str) -> u64 {
        self.metric(&format!("session_events_total{{event=\"{event}\"}}"))
            .await
    }

    /// Returns the number of times the server has asked its store for a session.
    pub(crate) async fn loads(&self) -> u64 {
        self.metric("session_store_call_seconds_count{call=\"load\"}")
            .await
    }

    /// Sends raw bytes, and returns everything that the server sends until it closes the
    /// connection.
    pub(crate) fn raw(&self, request: &[u8]) -> String {
        let mut stream = self.connect();
        stream.write_all(request).expect("it is sent");
        // The server may have closed the connection already.
        let _ = stream.shutdown(Shutdown::Write);
        let mut response = Vec::new();
        // If the connection breaks, the bytes received so far still count.
        let _ = stream.read_to_end(&mut response);
        String::from_utf8_lossy(&response).into_owned()
    }

    pub(crate) fn connect(&self) -> TcpStream {
        let address = self.base.strip_prefix("http://").expect("http");
        let stream = TcpStream::connect(address).expect("it listens");
        stream.set_read_timeout(Some(LIMIT)).unwrap();
        stream
    }
}

/// Returns a loopback address that no other test uses, so that a restarted server finds its ports
/// free. On Linux, all of 127.0.0.0/8 is available.
pub(crate) fn host() -> String {
    static NEXT: AtomicU8 = AtomicU8::new(1);
    let [_, _, high, low] = std::process::id().to_be_bytes();
    let (second, last) = (100 + (high & 0x7f), NEXT.fetch_add(1, Ordering::Relaxed));
    assert_ne!(last, 255, "this test program has used up its addresses");
    format!("127.{second}.{low}.{last}")
}

/// An HTTP client with a cookie store. Clones share the cookie store.
#[derive(Clone)]
pub(crate) struct Client {
    http: reqwest::Client,
    jar: Arc<Jar>,
    base: Url,
}

impl Client {
    pub(crate) fn of(base: &str) -> Self {
        Self::with(base, reqwest::Client::builder())
    }

    pub(crate) fn with(base: &str, options: reqwest::ClientBuilder) -> Self {
        let jar = Arc::new(Jar::default());
        let http = options
            // Otherwise each client reads the system's certificates, which blocks the thread.
            .tls_certs_only([])
            .cookie_provider(Arc::clone(&jar))
            .redirect(reqwest::redirect::Policy::none())
            .timeout(LIMIT)
            .build()
            .expect("a client");
        let base = base.parse().expect("an address");
        Self { http, jar, base }
    }

    pub(crate) fn request(&self, method: Method, path: &str) -> RequestBuilder {
        self.http
            .request(method, self.base.join(path).expect("a path"))
    }

    pub(crate) fn get(&self, path: &str) -> RequestBuilder {
        self.request(Method::GET, path)
    }

    pub(crate) fn post(&self, path: &str, body: &Value) -> RequestBuilder {
        self.request(Method::POST, path).json(body)
    }

    pub(crate) async fn fetch(&self, path: &str) -> Response {
        self.get(path).send().await.unwrap()
    }

    pub(crate) async fn status(&self, path: &str) -> StatusCode {
        self.fetch(path).await.status()
    }

    pub(crate) async fn text(&self, path: &str) -> String {
        self.fetch(path).await.text().await.unwrap()
    }

    pub(crate) async fn until_ok(&self, path: &str) {
        let what = format!("{path} of {} is 200", self.base);
        eventually(&what, async || self.status(path).await == StatusCode::OK).await;
    }

    pub(crate) async fn call_with(&self, path: &str, body: &Value) -> Response {
        self.post(path, body).send().await.unwrap()
    }

    /// Posts an empty JSON object, and returns the response.
    pub(crate) async fn call(&self, path: &str) -> Response {
        self.call_with(path, &json!({})).await
    }

    pub(crate) fn put(&self, name: &str, value: &Value) -> RequestBuilder {
        self.request(Method::PUT, &format!("/api/session/entries/{name}"))
            .json(value)
    }

    pub(crate) fn delete(&self, path: &str) -> RequestBuilder {
        self.request(Method::DELETE, path)
            .header("content-type", "application/json")
    }

    /// Builds a form request as a browser sends it.
    pub(crate) fn form(&self, path: &str, body: &str) -> RequestBuilder {
        self.request(Method::POST, path)
            .header("content-type", "application/x-www-form-urlencoded")
            .header("sec-fetch-site", "same-origin")
            .header("sec-fetch-mode", "navigate")
            .body(body.to_owned())
    }

    pub(crate) async fn submit(&self, path: &str, form: &str) -> Response {
        self.form(path, form).send().await.unwrap()
    }

    /// Returns the session as the server sees it.
    pub(crate) async fn session(&self) -> Value {
        json_of(self.fetch("/api/session").await).await
    }

    pub(crate) async fn id(&self) -> Option<String> {
        self.session().await["id"].as_str().map(str::to_owned)
    }

    pub(crate) async fn subject(&self) -> Option<String> {
        self.session().await["subject"].as_str().map(str::to_owned)
    }

    pub(crate) async fn entry(&self, name: &str) -> Value {
        self.session().await["entries"][name].clone()
    }

    /// Returns the packs in the shop's cart.
    pub(crate) async fn cart(&self) -> Value {
        let mut cart = self.entry("cart").await;
        cart.as_object_mut().unwrap().remove("key");
        cart
    }

    pub(crate) async fn write(&self, name: &str, value: &Value) {
        let response = self.try_write(name, value).await;
        assert_eq!(response.status(), StatusCode::NO_CONTENT);
    }

    pub(crate) async fn try_write(&self, name: &str, value: &Value) -> Response {
        self.put(name, value).send().await.unwrap()
    }

    pub(crate) async fn sign_in(&self, user: &str) -> Value {
        let response = self.try_sign_in(user, false).await;
        assert_eq!(response.status(), StatusCode::OK, "{user} signs in");
        json_of(response).await
    }

    pub(crate) async fn try_sign_in(&self, user: &str, remember: bool) -> Response {
        let password = match user {
            "alice" => "wonderland",
            _ => "builder",
        };
        let body = json!({"user": user, "password": password, "remember": remember});
        self.call_with("/api/sign-in", &body).await
    }

    pub(crate) async fn sign_out(&self) {
        let response = self.call("/api/sign-out").await;
        assert_eq!(response.status(), StatusCode::NO_CONTENT);
    }

    pub(crate) async fn sign_out_device(&self, id: &str) -> Response {
        let request = self.delete(&format!("/api/devices/{id}"));
        request.send().await.unwrap()
    }

    pub(crate) async fn devices(&self) -> Vec<Value> {
        let response = self.fetch("/api/devices").await;
        assert_eq!(response.status(), StatusCode::OK);
        match json_of(response).await {
            Value::Array(devices) => devices,
            other => panic!("not a list: {other}"),
        }
    }

    /// Returns the `Cookie` header that the client would send, such as `id=…`.
    pub(crate) fn cookie(&self) -> Option<String> {
        let cookies = self.jar.cookies(&self.base)?;
        Some(cookies.to_str().expect("text").to_owned())
    }

    /// Adds a cookie to the cookie store, replacing one of the same name.
    pub(crate) fn plant(&self, cookie: &str) {
        self.jar
            .add_cookie_str(&format!("{cookie}; Path=/"), &self.base);
    }

    /// Returns the same client, with its requests going to another server of the application.
    pub(crate) fn at(&self, server: &Server) -> Self {
        let base = server.base.parse().expect("an address");
        Self {
            base,
            ..self.clone()
        }
    }

    /// Returns another client with a copy of the current cookie. Later cookies are not shared.
    pub(crate) fn copy(&self) -> Self {
        let copy = Self::of(self.base.as_str());
        if let Some(cookie) = self.cookie() {
            copy.plant(&cookie);
        }
        copy
    }
}

pub(crate) async fn json_of(response: Response) -> Value {
    let text = response.text().await.expect("a body");
    serde_json::from_str(&text).unwrap_or_else(|error| panic!("{error}: {text}"))
}

/// Returns the `Set-Cookie` headers of a response.
pub(crate) fn set_cookies(response: &Response) -> Vec<String> {
    response
        .headers()
        .get_all("set-cookie")
        .iter()
        .map(|value| value.to_str().expect("text").to_owned())
        .collect()
}

/// Returns the `name=value` part of a `Set-Cookie` header.
pub(crate) fn pair(set_cookie: &str) -> &str {
    set_cookie.split(';').next().unwrap_or_default()
}

/// Checks that a response is a problem document with this status, and returns the last part of its
/// type.
pub(crate) async fn problem(response: Response, status: u16) -> String {
    assert_eq!(response.status().as_u16(), status);
    assert_eq!(
        response.headers()["content-type"],
        "application/problem+json",
        "of {status}"
    );
    let document = json_of(response).await;
    assert_eq!(document["status"], status);
    assert!(
        document["title"]
            .as_str()
            .is_some_and(|title| !title.is_empty())
    );
    let kind = document["type"].as_str().expect("a type");
    let last = kind.rsplit(['/', ':']).next().expect("a last part");
    last.to_owned()
}

/// Returns the current time in milliseconds since 1970, by the clock that the server also uses.
#[allow(
    clippy::disallowed_methods,
    reason = "the clock of a real server is the subject"
)]
pub(crate) fn now_ms() -> u64 {
    let elapsed = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    u64::try_from(elapsed.as_millis()).unwrap()
}
