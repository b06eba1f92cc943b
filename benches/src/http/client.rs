//! A minimal HTTP client that creates sessions.

use std::net::SocketAddr;

use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;

use super::browser::Browser;

/// A connection to a site.
#[derive(Debug)]
pub(super) struct Client(BufReader<TcpStream>);

impl Client {
    pub(super) async fn connect(address: SocketAddr) -> Self {
        Self(BufReader::new(TcpStream::connect(address).await.unwrap()))
    }

    /// Returns the body of a response, whose status must be 200. The browser keeps its cookies.
    pub(super) async fn get(&mut self, browser: &mut Browser, path: &str) -> String {
        let head = browser.request(path);
        self.0.get_mut().write_all(head.as_bytes()).await.unwrap();
        let status = self.line().await;
        let mut length = 0;
        loop {
            let line = self.line().await;
            let Some((name, value)) = line.split_once(':') else {
                break;
            };
            match name.to_ascii_lowercase().as_str() {
                "set-cookie" => browser.keep(value),
                "content-length" => length = value.trim().parse().unwrap(),
                _ => {}
            }
        }
        let mut body = vec![0; length];
        self.0.read_exact(&mut body).await.unwrap();
        let body = String::from_utf8(body).unwrap();
        assert!(status.contains(" 200 "), "{path}: {status}: {body}");
        body
    }

    async fn line(&mut self) -> String {
        let mut line = String::new();
        self.0.read_line(&mut line).await.unwrap();
        line.trim_end().to_owned()
    }
}
