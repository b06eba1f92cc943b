//! Opening and securing connections.

use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Context, Poll};

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::credentials::Security;
#[cfg(test)]
use crate::simulation::nodes::network::{self, Host};

/// The size of the operating system's send buffer. It is small, so that new frames for a slow peer
/// do not wait behind seconds of older ones.
const SEND_BUFFER: u32 = 512 << 10;

/// A connection, with or without TLS.
pub(crate) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Duplex for S {}

pub(crate) type Stream = Box<dyn Duplex>;

/// A port on which connections arrive.
pub(crate) enum Listener {
    Tcp(Port),
    #[cfg(test)]
    Simulated(network::Listener),
}

impl Listener {
    pub(crate) fn local_addr(&self) -> io::Result<SocketAddr> {
        match self {
            Self::Tcp(port) => port.local_addr(),
            #[cfg(test)]
            Self::Simulated(listener) => Ok(listener.addr),
        }
    }

    /// Returns a handle that closes the port when it is dropped.
    pub(crate) fn port(&self) -> Port {
        match self {
            Self::Tcp(port) => Port(Arc::clone(&port.0)),
            #[cfg(test)]
            Self::Simulated(_) => Port(Arc::default()),
        }
    }

    /// Waits for the next connection, and returns it with the address of its other end.
    pub(super) async fn accept(&mut self) -> io::Result<(Stream, SocketAddr)> {
        match self {
            Self::Tcp(port) => {
                let (tcp, addr) = poll_fn(|context| port.poll_accept(context)).await?;
                // This fails only for a connection that is broken, as its first read will show.
                let _ = tcp.set_nodelay(true);
                Ok((Box::new(tcp), addr))
            }
            #[cfg(test)]
            Self::Simulated(listener) => {
                let accepted = listener.incoming.recv().await;
                let (socket, addr) = accepted.ok_or(io::ErrorKind::NotConnected)?;
                Ok((Box::new(socket), addr))
            }
        }
    }
}

/// A handle to a listening socket. Dropping any handle closes the socket at once.
pub(crate) struct Port(Arc<Mutex<Option<TcpListener>>>);

impl Port {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        let listener = self.0.lock();
        listener
            .as_ref()
            .ok_or(io::ErrorKind::NotConnected)?
            .local_addr()
    }

    fn poll_accept(&self, context: &mut Context<'_>) -> Poll<io::Result<(TcpStream, SocketAddr)>> {
        match &*self.0.lock() {
            Some(listener) => listener.poll_accept(context),
            // The node has stopped, and this task is being aborted.
            None => Poll::Pending,
        }
    }
}

impl Drop for Port {
    fn drop(&mut self) {
        *self.0.lock() = None;
    }
}

/// The maximum number of connections that wait to be accepted.
const BACKLOG: u32 = 128;

fn socket(addr: SocketAddr) -> io::Result<TcpSocket> {
    let socket = match addr {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    socket.set_send_buffer_size(SEND_BUFFER)?;
    Ok(socket)
}

/// Listens on `addr`, even if an earlier process has only just released the port.
pub(crate) fn listen(addr: SocketAddr) -> io::Result<Listener> {
    #[cfg(test)]
    if let Some(host) = Host::current() {
        return Ok(Listener::Simulated(host.listen()));
    }

    let socket = socket(addr)?;
    // Windows needs no option for that, and this one would let it bind a port that is in use.
    socket.set_reuseaddr(cfg!(not(windows)))?;
    socket.bind(addr).map_err(|error| {
        io::Error::new(error.kind(), format!("cannot listen on {addr}: {error}"))
    })?;
    // Accepted connections inherit the size of the buffer.
    let listener = socket.listen(BACKLOG)?;
    Ok(Listener::Tcp(Port(Arc::new(Mutex::new(Some(listener))))))
}

/// Connects to `addr`.
pub(crate) async fn connect(addr: SocketAddr) -> io::Result<Stream> {
    #[cfg(test)]
    if let Some(host) = Host::current() {
        return Ok(Box::new(host.connect(addr).await?));
    }

    let tcp = socket(addr)?.connect(addr).await?;
    tcp.set_nodelay(true)?;
    Ok(Box::new(tcp))
}

/// Secures an outgoing connection. Fails unless the peer presents a valid certificate.
pub(crate) async fn secure(tcp: Stream, security: &Security) -> io::Result<Stream> {
    match security {
        Security::Plaintext => Ok(tcp),
        Security::Tls(reloading) => {
            let tls = reloading.present();
            let connector = TlsConnector::from(tls.client);
            Ok(Box::new(connector.connect(tls.name, tcp).await?))
        }
    }
}

/// Secures an incoming connection. Fails unless the peer presents a valid certificate.
pub(crate) async fn accept(tcp: Stream, security: &Security) -> io::Result<Stream> {
    match security {
        Security::Plaintext => Ok(tcp),
        Security::Tls(reloading) => {
            let tls = reloading.present();
            let acceptor = TlsAcceptor::from(Arc::clone(&tls.server));
            let stream = acceptor.accept(tcp).await?;
            if !tls.admit(stream.get_ref().1.peer_certificates()) {
                return Err(io::Error::new(
                    io::ErrorKind::PermissionDenied,
                    "the certificate is not valid for the cluster name",
                ));
            }
            Ok(Box::new(stream))
        }
    }
}
