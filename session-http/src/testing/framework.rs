//! What the clients need of a framework: a way to send a request, and its own types for HTTP.

use std::fmt::Debug;
use std::net::SocketAddr;

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Request, Response, StatusCode};

use super::Setup;

/// The largest body of a response that is read, in bytes.
pub const MAX_BODY: usize = 64 << 20;

/// An application of some framework, which takes requests in this process. Its clones share it.
///
/// Tests pass and get the framework's own types, which may be those of another version of `http`.
pub trait Framework: Clone + Debug {
    /// The argument of [`TestClient::request`](super::TestClient::request).
    type Request;
    /// The method of a request.
    type Method: AsRef<str>;
    /// The status of a response.
    type StatusCode: Copy + Debug;
    /// The headers of a response.
    type HeaderMap: Clone + Debug;
    /// Reads the body of a response. It panics if that fails, or exceeds [`MAX_BODY`].
    type Body: Future<Output = Bytes>;

    /// Sends a request, and returns the response as soon as it has a head.
    fn send(
        self,
        request: Self::Request,
        sender: Sender,
    ) -> impl Future<Output = Response<Self::Body>>;

    /// Converts a request that a client has made.
    fn request(request: Request<Bytes>) -> Self::Request;

    /// Converts the head of a response for the test.
    fn head(status: StatusCode, headers: HeaderMap) -> (Self::StatusCode, Self::HeaderMap);
}

/// A framework that runs applications of the type `App`.
pub trait Serve<App>: Framework {
    /// Makes the application ready for requests.
    fn serve(app: App) -> Self;
}

/// What a client adds to a request.
#[derive(Debug)]
pub struct Sender {
    /// The header `Cookie`, which replaces the request's own.
    pub cookies: Option<HeaderValue>,
    /// The header `Authorization`, which replaces the request's own.
    pub authorization: Option<HeaderValue>,
    /// The address from which the request comes.
    pub peer: Option<SocketAddr>,
    /// An extension for the request, which the adapter's middleware has to [run](Setup::run).
    pub setup: Option<Setup>,
}
