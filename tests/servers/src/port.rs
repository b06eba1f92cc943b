//! Free ports on the loopback address.

use std::fs;
use std::io::{self, Seek, Write};
use std::net::Ipv4Addr;

use tokio::net::TcpSocket;

/// A port that nobody listens on, nor on the one 10,000 higher, where a node of a Redis cluster
/// speaks with the others.
///
/// A server takes a while to bind it, and lets go of it during an outage. So both are below the
/// ports that the system hands out, and all test processes take theirs in turn from one sequence.
pub(crate) fn free_port() -> Result<u16, String> {
    let user = std::env::var("USER").unwrap_or_default();
    let path = std::env::temp_dir().join(format!("session-test-ports-{user}"));
    let failed = |error: io::Error| format!("{}: {error}", path.display());
    let mut sequence = fs::File::options()
        .create(true)
        .append(true)
        .open(&path)
        .map_err(failed)?;
    for _ in 0..1000 {
        // Appending is atomic, so nobody else gets this position.
        sequence.write_all(b".").map_err(failed)?;
        let turn = sequence.stream_position().map_err(failed)?;
        let port = 12_000 + u16::try_from(turn % 10_000).unwrap_or_default();
        if is_port_free(port) && is_port_free(port + 10_000) {
            return Ok(port);
        }
    }
    Err("no free port".to_owned())
}

/// Starts something on a free port, in three tries: another process may take the port before it is
/// used.
pub(crate) fn on_free_port<T>(start: impl Fn(u16) -> Result<T, String>) -> Result<T, String> {
    let mut last = String::new();
    for _ in 0..3 {
        match free_port().and_then(&start) {
            Ok(started) => return Ok(started),
            Err(why) => last = why,
        }
    }
    Err(last)
}

/// Returns true if nobody listens on a port.
///
/// A port can stay in use for a moment after its listener is dropped: a program that another thread
/// is starting has a copy of every socket, from its `fork` until its `exec`.
#[must_use]
pub fn is_port_free(port: u16) -> bool {
    probe(port).is_ok()
}

/// Binds a port without listening. On Linux, a server that also sets `SO_REUSEADDR` can then listen
/// on the port even while a forked child holds a copy of this socket.
fn probe(port: u16) -> io::Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    // On Windows, this option would let it bind a port that is in use.
    socket.set_reuseaddr(cfg!(not(windows)))?;
    socket.bind((Ipv4Addr::LOCALHOST, port).into())?;
    Ok(socket)
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn a_port_with_a_listener_is_not_free() {
        let server = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        assert!(!is_port_free(server.local_addr().unwrap().port()));
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn a_server_can_listen_while_a_forked_child_still_holds_the_probe() {
        let port = free_port().unwrap();
        let _inherited = probe(port).unwrap();
        TcpListener::bind((Ipv4Addr::LOCALHOST, port)).unwrap();
    }
}
