//! TCP connections to a host with several addresses, by Happy Eyeballs (RFC 8305).
//!
//! `TcpStream::connect` tries one address after the other, so one that hangs uses up the timeout.
//! On Windows even `localhost` does that if the server listens only on IPv4: a closed port of `::1`
//! is reported after two seconds.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::sleep;

/// The head start of each address over the next one, as the RFC recommends.
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);

/// Connects to the address of a host that accepts first. The caller applies a timeout.
pub(super) async fn connect(host: &str, port: u16) -> io::Result<TcpStream> {
    let addresses = lookup_host((host, port)).await?.collect();
    race(alternate_families(addresses), TcpStream::connect).await
}

/// Alternates between IPv6 and IPv4, because all addresses of a family tend to fail together.
fn alternate_families(addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let prefers_ipv6 = addresses.first().is_some_and(SocketAddr::is_ipv6);
    let (preferred, others): (Vec<_>, Vec<_>) = addresses
        .into_iter()
        .partition(|address| address.is_ipv6() == prefers_ipv6);

    let mut others = others.into_iter();
    let mut ordered = Vec::new();
    for address in preferred {
        ordered.push(address);
        ordered.extend(others.next());
    }
    ordered.extend(others);
    ordered
}

/// Returns the first connection, or the last error. The next attempt begins when one fails or after
/// [`ATTEMPT_DELAY`], and the earlier ones go on.
async fn race<A, T, F: Future<Output = io::Result<T>>>(
    addresses: Vec<A>,
    connect: impl Fn(A) -> F,
) -> io::Result<T> {
    let mut untried = addresses.into_iter();
    let mut attempts = FuturesUnordered::new();
    let mut last_error = None;

    loop {
        attempts.extend(untried.next().map(&connect));

        tokio::select! {
            biased;
            outcome = attempts.next() => match outcome {
                Some(Ok(stream)) => return Ok(stream),
                Some(Err(error)) => last_error = Some(error),
                None => break,
            },
            () = sleep(ATTEMPT_DELAY), if untried.len() > 0 => {}
        }
    }
    Err(last_error.unwrap_or_else(|| io::Error::other("the host name resolved to no addresses")))
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    const NEVER: u64 = 1_000_000;

    /// Races addresses that each have an outcome after so many milliseconds. Returns the result,
    /// and the milliseconds that it took.
    #[allow(clippy::disallowed_methods, reason = "tokio's clock is paused")]
    async fn play(addresses: &[(u64, Result<&'static str, &str>)]) -> (String, u128) {
        let start = Instant::now();
        let raced = race(addresses.to_vec(), |(millis, outcome)| async move {
            sleep(Duration::from_millis(millis)).await;
            outcome.map_err(io::Error::other)
        });

        let result = raced
            .await
            .map_or_else(|error| error.to_string(), str::to_owned);
        (result, start.elapsed().as_millis())
    }

    #[tokio::test(start_paused = true)]
    async fn the_first_address_to_accept_wins_and_each_has_a_head_start() {
        for (addresses, result, millis) in [
            (&[(200, Ok("a")), (1, Ok("b"))][..], "a", 200),
            (&[(NEVER, Ok("a")), (1, Ok("b"))], "b", 251),
            (
                &[(NEVER, Ok("a")), (NEVER, Ok("b")), (1, Ok("c"))],
                "c",
                501,
            ),
            (&[(5, Err("refused")), (1, Ok("b"))], "b", 6),
            (&[(900, Ok("a")), (1, Err("refused"))], "a", 900),
            (&[(900, Ok("a")), (NEVER, Ok("b"))], "a", 900),
            (&[(1, Err("no route")), (1, Err("refused"))], "refused", 2),
            (&[], "the host name resolved to no addresses", 0),
        ] {
            assert_eq!(
                play(addresses).await,
                (result.to_owned(), millis),
                "{addresses:?}"
            );
        }
    }

    #[test]
    fn families_alternate_and_the_resolver_chooses_the_first() {
        let parse = |list: &str| -> Vec<SocketAddr> {
            list.split(' ')
                .map(|address| address.parse().unwrap())
                .collect()
        };

        for (found, ordered) in [
            (
                "[::1]:1 [::2]:1 [::3]:1 10.0.0.1:1",
                "[::1]:1 10.0.0.1:1 [::2]:1 [::3]:1",
            ),
            ("10.0.0.1:1 [::1]:1 [::2]:1", "10.0.0.1:1 [::1]:1 [::2]:1"),
        ] {
            assert_eq!(alternate_families(parse(found)), parse(ordered));
        }
    }
}
