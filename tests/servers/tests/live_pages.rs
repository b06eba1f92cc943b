//! Live pages behind HAProxy and nginx, with the configurations in `docs/balancers`: events arrive
//! when they are sent, and a WebSocket stays open while nobody speaks.

#![cfg(test)]

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

use test_servers::{Balancer, free_port};

const HAPROXY: &str = include_str!("../../../docs/balancers/haproxy.cfg");
const NGINX: &str = include_str!("../../../docs/balancers/nginx.conf");
/// Longer than the balancers wait for other responses.
const SILENCE: Duration = Duration::from_secs(7);
const LIMIT: Duration = Duration::from_mins(1);

/// Reads until `end`, and returns everything.
fn read_until(stream: &mut TcpStream, end: &str) -> String {
    let (mut text, mut byte) = (String::new(), [0]);
    while !text.ends_with(end) && stream.read(&mut byte).is_ok_and(|length| length == 1) {
        text.push(char::from(byte[0]));
    }
    text
}

/// Answers a WebSocket with what it says, and any other request with two events and a pause between
/// them.
fn answer(mut stream: TcpStream) {
    let head = read_until(&mut stream, "\r\n\r\n").to_ascii_lowercase();
    if head.contains("upgrade: websocket") && head.contains("connection: upgrade") {
        let switch = "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
                      Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n\r\n";
        let _ = stream.write_all(switch.as_bytes());
        let said = read_until(&mut stream, "\n");
        let _ = stream.write_all(said.as_bytes());
        return;
    }
    let head = "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nConnection: close\r\n\r\ndata: 1\n\n";
    let _ = stream.write_all(head.as_bytes());
    thread::sleep(SILENCE);
    let _ = stream.write_all(b"data: 2\n\n");
}

/// Starts an application, and returns its address.
fn application() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            thread::spawn(move || answer(stream));
        }
    });
    address
}

/// Returns an address on which nobody listens, and the configuration with it and with the
/// application's.
fn addressed(configuration: &str) -> (String, String) {
    let front = format!("127.0.0.1:{}", free_port());
    let mut site = configuration
        .replace("bind :80", &format!("bind {front}"))
        .replace("listen 80;", &format!("listen {front};"));
    for host in ["10.0.0.1:3000", "10.0.0.2:3000", "10.0.0.3:3000"] {
        site = site.replace(host, &application());
    }
    (front, site)
}

fn request(address: &str, headers: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(LIMIT)).unwrap();
    let request = format!("GET /live HTTP/1.1\r\nHost: example.com\r\n{headers}\r\n\r\n");
    stream.write_all(request.as_bytes()).unwrap();
    stream
}

fn events_arrive_when_they_are_sent(address: &str) {
    let mut stream = request(address, "Accept: text/event-stream");
    let first = read_until(&mut stream, "data: 1\n\n");
    assert!(first.starts_with("HTTP/1.1 200"), "{first}");
    stream.set_read_timeout(Some(SILENCE / 4)).unwrap();
    let meanwhile = read_until(&mut stream, "data: 2");
    assert!(!meanwhile.contains("data"), "both came at once");
    stream.set_read_timeout(Some(LIMIT)).unwrap();
    let second = read_until(&mut stream, "data: 2\n\n");
    assert!(second.ends_with("data: 2\n\n"), "{first}{second}");
}

fn a_socket_stays_open_in_silence(address: &str) {
    let mut stream = request(
        address,
        "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n\
         Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==",
    );
    let head = read_until(&mut stream, "\r\n\r\n");
    assert!(head.starts_with("HTTP/1.1 101"), "{head}");
    thread::sleep(SILENCE);
    stream.write_all(b"still there?\n").unwrap();
    assert_eq!(read_until(&mut stream, "\n"), "still there?\n");
}

fn carries_live_pages(address: &str) {
    thread::scope(|scope| {
        scope.spawn(|| events_arrive_when_they_are_sent(address));
        scope.spawn(|| a_socket_stays_open_in_silence(address));
    });
}

#[test]
fn haproxy_carries_live_pages() {
    let (address, site) = addressed(HAPROXY);
    let _balancer = Balancer::haproxy(&address, &site);
    carries_live_pages(&address);
}

#[test]
fn nginx_carries_live_pages() {
    let (address, site) = addressed(NGINX);
    let _balancer = Balancer::nginx(&address, &site);
    carries_live_pages(&address);
}
