//! Clients: requests over real sockets, and what their responses say.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use http::header::{COOKIE, HOST, HeaderValue, SET_COOKIE};
use http::{Request, Response, Uri, request};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::AbortHandle;

/// Ends its connection when the response that came over it is dropped.
struct Connection(AbortHandle);

impl Drop for Connection {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Sends a request over an HTTP/1.1 connection of its own.
pub(crate) async fn send(address: SocketAddr, request: Request<String>) -> Response<Incoming> {
    let stream = TcpStream::connect(address).await.unwrap();
    let (mut client, connection) = http1::handshake(TokioIo::new(stream)).await.unwrap();
    let connection = Connection(tokio::spawn(connection).abort_handle());
    let mut response = client.send_request(of_http_1(request)).await.unwrap();
    response.extensions_mut().insert(Arc::new(connection));
    response
}

/// Moves the host from the request's target to its header `Host`.
fn of_http_1(mut request: Request<String>) -> Request<String> {
    let uri = request.uri().clone();
    let host = uri.authority().map_or("example.com", |host| host.as_str());
    let host = HeaderValue::try_from(host).unwrap();
    request.headers_mut().entry(HOST).or_insert(host);
    let target = uri.path_and_query().cloned();
    *request.uri_mut() = target.map_or_default(Uri::from);
    request
}

/// Sends a request over HTTP/2, without TLS.
pub(crate) async fn send_http_2(
    address: SocketAddr,
    request: request::Builder,
) -> Response<Incoming> {
    let stream = TcpStream::connect(address).await.unwrap();
    let connecting = http2::handshake(TokioExecutor::new(), TokioIo::new(stream));
    let (mut client, connection) = connecting.await.unwrap();
    tokio::spawn(connection);
    let request = request.body(String::new()).unwrap();
    client.send_request(request).await.unwrap()
}

/// Sends bytes over a new connection and returns everything that comes back until it is closed.
pub(crate) async fn exchange(address: SocketAddr, request: &[&[u8]]) -> String {
    let mut connection = TcpStream::connect(address).await.unwrap();
    connection.write_all(&request.concat()).await.unwrap();
    let mut response = Vec::new();
    connection.read_to_end(&mut response).await.unwrap();
    String::from_utf8_lossy(&response).into_owned()
}

pub(crate) fn to(request: request::Builder, path: &str) -> request::Builder {
    request.uri(format!("https://example.com{path}"))
}

pub(crate) fn get(path: &str) -> request::Builder {
    to(Request::get("/"), path)
}

/// A `POST` of one of the application's own pages.
pub(crate) fn post(path: &str) -> request::Builder {
    to(Request::post("/"), path).header("sec-fetch-site", "same-origin")
}

pub(crate) fn with(request: request::Builder, cookie: &str) -> request::Builder {
    request.header(COOKIE, cookie)
}

/// All `Set-Cookie` headers.
pub(crate) fn set_cookies<B>(response: &Response<B>) -> Vec<&str> {
    let values = response.headers().get_all(SET_COOKIE).into_iter();
    values.map(|value| value.to_str().unwrap()).collect()
}

/// The name and value of the only cookie that a response sets.
pub(crate) fn cookie<B>(response: &Response<B>) -> Option<String> {
    let cookies = set_cookies(response);
    assert!(cookies.len() <= 1, "{cookies:?}");
    let (cookie, _) = cookies.first()?.split_once(';')?;
    Some(cookie.to_owned())
}

/// The whole body.
pub(crate) async fn body(response: Response<Incoming>) -> Result<Bytes, hyper::Error> {
    let (head, body) = response.into_parts();
    let body = body.collect().await;
    drop(head);
    body.map(http_body_util::Collected::to_bytes)
}

/// The whole body, as text.
pub(crate) async fn text(response: Response<Incoming>) -> String {
    String::from_utf8(body(response).await.unwrap().to_vec()).unwrap()
}

pub(crate) async fn json(response: Response<Incoming>) -> serde_json::Value {
    serde_json::from_str(&text(response).await).unwrap()
}

/// The `detail` of a problem document.
pub(crate) async fn detail(response: Response<Incoming>) -> String {
    json(response).await["detail"].as_str().unwrap().to_owned()
}

/// Checks that a response is the problem document of this kind.
pub(crate) async fn assert_problem(response: Response<Incoming>, status: u16, kind: &str) {
    assert_eq!(response.status(), status);
    let headers = response.headers();
    assert_eq!(headers["content-type"], "application/problem+json");
    let document = json(response).await;
    assert_eq!(document["type"], format!("urn:problem-type:session:{kind}"));
    assert_eq!(document["status"], status);
    assert!(document["title"].is_string());
}
