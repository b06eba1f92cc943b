//! A proxy that puts a server at a distance. It runs on threads, because tokio's timers are only
//! exact to a millisecond.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use crate::stopwatch::Stopwatch;

/// Returns a URL by which each round trip to a local server takes `delay` longer.
pub(crate) fn delayed(url: &str, delay: Duration) -> String {
    let server = url
        .split(['/', '@'])
        .find(|part| part.starts_with("127."))
        .unwrap()
        .to_owned();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = url.replace(&server, &listener.local_addr().unwrap().to_string());
    thread::spawn(move || -> io::Result<()> {
        loop {
            let (client, server) = (listener.accept()?.0, TcpStream::connect(&server)?);
            client.set_nodelay(true)?;
            server.set_nodelay(true)?;
            forward(client.try_clone()?, server.try_clone()?, delay);
            thread::spawn(move || {
                let _ = io::copy(&mut &server, &mut &client);
                client.shutdown(Shutdown::Both)
            });
        }
    });
    url
}

/// Delays each chunk from its own arrival, so that pipelined commands travel together.
fn forward(mut from: TcpStream, mut to: TcpStream, delay: Duration) {
    let (sender, chunks) = mpsc::sync_channel(1_024);
    thread::spawn(move || {
        let mut buffer = [0; 16_384];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            let _ = sender.send((Stopwatch::start(), buffer[..length].to_vec()));
        }
    });
    thread::spawn(move || {
        for (age, chunk) in chunks {
            thread::sleep(delay.saturating_sub(Duration::from_secs_f64(age.seconds())));
            to.write_all(&chunk)?;
        }
        to.shutdown(Shutdown::Write)
    });
}
