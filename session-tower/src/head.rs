//! The head of a request, as its client sent it.

use std::net::{IpAddr, SocketAddr};

use http::{Request, Uri};
use session_http::RequestHead;

/// The target that the client requested. In a nested router, the request's own lacks the prefix.
pub(crate) fn target<B>(request: &Request<B>) -> &Uri {
    #[cfg(feature = "axum")]
    if let Some(original) = request.extensions().get::<axum::extract::OriginalUri>() {
        return &original.0;
    }
    request.uri()
}

/// The address from which the request came, if the server put it into the extensions: as
/// `ConnectInfo` of axum, or as a bare `SocketAddr`.
pub(crate) fn peer<B>(request: &Request<B>) -> Option<IpAddr> {
    let extensions = request.extensions();
    #[cfg(feature = "axum")]
    if let Some(connection) = extensions.get::<axum::extract::ConnectInfo<SocketAddr>>() {
        return Some(connection.0.ip());
    }
    extensions.get::<SocketAddr>().map(SocketAddr::ip)
}

pub(crate) fn read<B>(request: &Request<B>) -> RequestHead<'_> {
    RequestHead {
        path: target(request).path(),
        ..RequestHead::from(request)
    }
}
