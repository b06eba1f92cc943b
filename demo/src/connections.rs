//! The server's connections: limited in number, with timeouts, and finished before the program
//! ends.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::server::graceful::{GracefulShutdown, Watcher};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::sync::{Notify, Semaphore};
use tokio::time::{sleep, timeout};
use tokio_util::io::InspectWriter;
use tower::ServiceExt;

use crate::guards::REQUEST_TIMEOUT;

/// The maximum number of connections served at once. Further connections wait in the system's
/// queue.
const MAX_CONNECTIONS: usize = 1_024;
/// The timeout for the first request of a connection to begin, and for the head of each later
/// request.
const HEAD_TIMEOUT: Duration = Duration::from_secs(15);
/// The longest time for which the server may send nothing on a connection. Responses start sooner
/// than that, and streams send keep-alives more often. After a longer silence, the client is either
/// idle or not reading.
const IDLE_TIMEOUT: Duration = REQUEST_TIMEOUT.saturating_add(HEAD_TIMEOUT);
/// The time that requests in flight have to finish once the program is stopping.
const GRACE_PERIOD: Duration = Duration::from_secs(10);

/// The connection on which a request arrived.
#[derive(Clone, Debug, Default)]
pub(crate) struct Connection {
    abort: Arc<Notify>,
}

impl Connection {
    /// Cuts the connection, including all requests in flight on it.
    pub(crate) fn abort(&self) {
        self.abort.notify_one();
    }
}

/// Serves `app` until `shutdown` resolves and the requests then in flight are finished or out of
/// time.
pub(crate) async fn serve(listener: TcpListener, app: Router, shutdown: impl Future<Output = ()>) {
    let graceful = GracefulShutdown::new();
    let room = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    tokio::pin!(shutdown);

    loop {
        // At the limit, new clients wait in the backlog of the listening socket.
        let next = async {
            let permit = Arc::clone(&room).acquire_owned().await;
            (permit, listener.accept().await)
        };
        let (permit, accepted) = tokio::select! {
            next = next => next,
            () = &mut shutdown => break,
        };

        let (stream, peer) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                // The process is out of file descriptors, or the client has already gone. Neither
                // is a reason to stop.
                tracing::warn!(%error, "failed to accept a connection");
                sleep(Duration::from_millis(50)).await;
                continue;
            }
        };

        // Sends small responses at once. If the option cannot be set, they are only slower.
        let _ = stream.set_nodelay(true);
        let app = app.clone();
        let watcher = graceful.watcher();
        tokio::spawn(async move {
            connection(stream, peer, app, watcher).await;
            drop(permit);
        });
    }

    // New clients are refused while the requests in flight finish.
    drop(listener);
    if timeout(GRACE_PERIOD, graceful.shutdown()).await.is_err() {
        tracing::warn!(
            "the shutdown grace period has expired: stopping with requests still in progress"
        );
    }
}

async fn connection(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    peer: SocketAddr,
    app: Router,
    watcher: Watcher,
) {
    let connection = Connection::default();
    let abort = Arc::clone(&connection.abort);

    let requested = Arc::new(Notify::new());
    let on_request = Arc::clone(&requested);
    let service = service_fn(move |request: hyper::Request<hyper::body::Incoming>| {
        on_request.notify_one();
        let mut request: Request = request.map(Body::new);
        request.extensions_mut().insert(peer);
        request.extensions_mut().insert(connection.clone());
        app.clone().oneshot(request)
    });

    // Writes count as use, so that a stream of events stays open without further requests.
    let written = Arc::new(Notify::new());
    let on_write = Arc::clone(&written);
    let stream = InspectWriter::new(stream, move |_: &[u8]| on_write.notify_one());

    let mut builder = Builder::new(TokioExecutor::new());
    builder
        .http1()
        .timer(TokioTimer::new())
        .header_read_timeout(HEAD_TIMEOUT);
    let served = builder
        .serve_connection(TokioIo::new(stream), service)
        .into_owned();

    tokio::select! {
        // Errors here are caused by the client, which hung up or does not speak HTTP.
        _ = watcher.watch(served) => {}
        () = abort.notified() => {}
        () = unused(&requested, &written) => {}
    }
}

/// Resolves when the client makes no use of its connection: its first request did not arrive in
/// time, or the server has sent nothing for too long.
async fn unused(requested: &Notify, written: &Notify) {
    if timeout(HEAD_TIMEOUT, requested.notified()).await.is_ok() {
        while timeout(IDLE_TIMEOUT, written.notified()).await.is_ok() {}
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use axum::response::sse::{Event, KeepAlive, Sse};
    use axum::routing::get;
    use futures_util::stream::pending;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
    use tokio::task::JoinHandle;

    use super::*;

    /// Starts a server and sends `request` to it. Returns the client's end, the server's task, and
    /// the guard that keeps the server running.
    async fn connect_and_send(request: &[u8]) -> (DuplexStream, JoinHandle<()>, GracefulShutdown) {
        let large = get(async || vec![b'x'; 1 << 20]);
        let live = get(async || {
            let nothing = pending::<Result<Event, Infallible>>();
            Sse::new(nothing).keep_alive(KeepAlive::default())
        });
        let app = Router::new().route("/large", large).route("/live", live);
        let (mut client, server) = duplex(1 << 10);
        let graceful = GracefulShutdown::new();
        let peer = SocketAddr::from(([127, 0, 0, 1], 1));
        let served = tokio::spawn(connection(server, peer, app, graceful.watcher()));
        client.write_all(request).await.unwrap();
        (client, served, graceful)
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_does_not_read_is_disconnected() {
        let (_client, served, _graceful) =
            connect_and_send(b"GET /large HTTP/1.1\r\nhost: a\r\n\r\n").await;
        let cut = timeout(IDLE_TIMEOUT + HEAD_TIMEOUT, served).await;
        assert!(cut.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_reader_gets_the_whole_response() {
        let (mut client, _served, _graceful) =
            connect_and_send(b"GET /large HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n").await;
        let mut taken = 0;
        let mut part = [0; 1 << 10];
        while let count @ 1.. = client.read(&mut part).await.unwrap() {
            taken += count;
            sleep(Duration::from_secs(10)).await;
        }
        assert!(taken > 1 << 20);
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_stream_stays_open() {
        let (mut client, mut served, _graceful) =
            connect_and_send(b"GET /live HTTP/1.1\r\nhost: a\r\n\r\n").await;
        tokio::spawn(async move {
            let mut part = [0; 1 << 10];
            while client.read(&mut part).await.is_ok_and(|count| count > 0) {}
        });
        let cut = timeout(Duration::from_hours(1), &mut served).await;
        assert!(cut.is_err());
    }

    /// HTTP/2 has no timeout of its own. The server's first frames to a silent client must not
    /// count as use.
    #[tokio::test(start_paused = true)]
    async fn a_client_that_sends_no_request_is_disconnected() {
        let http2 = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
        for request in [b"".as_slice(), b"P", b"GET /live HT", http2] {
            let (_client, mut served, _graceful) = connect_and_send(request).await;
            let early = timeout(HEAD_TIMEOUT / 2, &mut served).await;
            assert!(early.is_err(), "{}", request.escape_ascii());
            let late = timeout(HEAD_TIMEOUT, served).await;
            assert!(late.is_ok(), "{}", request.escape_ascii());
        }
    }
}
