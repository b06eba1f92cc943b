//! WebKit, the engine of Safari: WebKitGTK, driven through WebDriver.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};

use reqwest::Client;
use serde_json::{Value, json};
use tempfile::TempDir;
use test_servers::{eventually, free_port};
use tokio::net::TcpStream;

use crate::TIMEOUT;
use crate::any_tab::AnyTab;

/// A browser with one tab. It ends on drop, because it loses its display.
pub(crate) struct WebKit {
    /// The address of the WebDriver session.
    session: String,
    client: Client,
    _running: (Running, Running, TempDir),
}

/// A process that is killed on drop.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl WebKit {
    pub(crate) async fn start() -> Self {
        let (x_server, display) = start_display();
        let home = TempDir::new().unwrap();
        let port = free_port();
        let driver = Command::new("WebKitWebDriver")
            .arg(format!("--port={port}"))
            .env("DISPLAY", display)
            .env("GDK_BACKEND", "x11")
            .env("HOME", home.path())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .map(Running)
            .expect("WebKit is installed: apt-get install webkit2gtk-driver");
        let listens = async || TcpStream::connect(("127.0.0.1", port)).await.is_ok();
        eventually("WebKit's driver listens", listens).await;

        let client = Client::builder().timeout(TIMEOUT).build().unwrap();
        let sessions = format!("http://127.0.0.1:{port}/session");
        let wanted = json!({"capabilities": {"alwaysMatch": {"acceptInsecureCerts": true}}});
        let opened = post(&client, &sessions, &wanted).await.expect("a session");

        Self {
            session: format!("{sessions}/{}", opened["sessionId"].as_str().unwrap()),
            client,
            _running: (driver, x_server, home),
        }
    }

    async fn call(&self, command: &str, parameters: Value) -> Result<Value, Value> {
        let url = format!("{}/{command}", self.session);
        post(&self.client, &url, &parameters).await
    }

    /// Does something with an element, once it is there.
    async fn with(&self, selector: &str, command: &str, parameters: Value) {
        self.displays(selector).await;
        let find = json!({"using": "css selector", "value": selector});
        let found = self.call("element", find).await;
        let found = found.unwrap_or_else(|error| panic!("{selector}: {error}"));

        let id = found.as_object().unwrap().values().next().unwrap();
        let command = format!("element/{}/{command}", id.as_str().unwrap());
        let done = self.call(&command, parameters).await;
        done.unwrap_or_else(|error| panic!("{selector}: {error}"));
    }
}

impl AnyTab for WebKit {
    async fn open(&self, url: &str) {
        let opened = self.call("url", json!({"url": url})).await;
        opened.unwrap_or_else(|error| panic!("{url}: {error}"));
    }

    async fn click(&self, selector: &str) {
        self.with(selector, "click", json!({})).await;
    }

    async fn fill(&self, selector: &str, text: &str) {
        self.with(selector, "value", json!({"text": text})).await;
    }

    async fn value(&self, expression: &str) -> Option<Value> {
        let script = json!({"script": format!("return {expression}"), "args": []});
        // There is none while a page is being left for another.
        self.call("execute/sync", script).await.ok()
    }
}

/// Starts an X server without a screen, and returns it with its name. WebKit needs one.
fn start_display() -> (Running, String) {
    let mut server = Command::new("Xvfb")
        .args(["-displayfd", "1", "-nolisten", "tcp"])
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .map(Running)
        .expect("Xvfb is installed: apt-get install xvfb");

    // It prints the number of its display once it is ready.
    let mut number = String::new();
    let mut output = BufReader::new(server.0.stdout.take().unwrap());
    output.read_line(&mut number).unwrap();
    (server, format!(":{}", number.trim()))
}

/// Gives a command, and returns its result or the driver's error.
async fn post(client: &Client, url: &str, parameters: &Value) -> Result<Value, Value> {
    let response = client.post(url).json(parameters).send().await.unwrap();
    let is_success = response.status().is_success();
    let value = response.json::<Value>().await.unwrap()["value"].take();
    if is_success { Ok(value) } else { Err(value) }
}
