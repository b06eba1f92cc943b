//! Outages of Redis.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use session_core::ErrorKind;
use test_servers::RedisServer;
use test_soak::{Durability, Kind, Machine, Traffic};

use super::fixture::{Fixture, all_unavailable, refused};
use crate::{GENEROUS, SHORT};

tests![
    a_server_out_of_memory_refuses_what_is_new_and_ends_what_is_to_end,
    a_server_whose_connections_are_all_taken,
    a_server_that_is_busy_with_a_script,
    scripts_are_loaded_again_after_a_flush,
    a_server_that_comes_back_empty_has_lost_all_sessions_and_takes_new_ones,
    a_server_that_comes_back_with_an_old_copy_loses_writes_but_no_end,
];

fn done(fixture: &Fixture, words: &[&str]) {
    let answer = fixture.machine.ask(words);
    assert!(!answer.starts_with('-'), "{words:?}: {answer}");
}

async fn a_server_out_of_memory_refuses_what_is_new_and_ends_what_is_to_end() {
    let fixture = Fixture::on(Kind::Redis).await;
    let mut users = fixture.users().await;
    done(&fixture, &["CONFIG", "SET", "maxmemory", "1"]);
    let outcomes = fixture.every_operation(&mut users).await;
    // A touch needs no memory.
    let grows = ["create", "write", "sign_in", "save", "count"];
    refused(&outcomes, &grows, ErrorKind::Full);
    // The store asks for the use of memory once a second. From then on it refuses visitors
    // itself, until it asks again.
    tokio::time::sleep(Duration::from_secs(1)).await;
    let error = fixture.store.create(None).await.err().unwrap();
    assert_eq!(error.kind(), ErrorKind::Full);
    done(&fixture, &["CONFIG", "SET", "maxmemory", "0"]);
    tokio::time::sleep(Duration::from_secs(1)).await;
    fixture.recovers_without_loss().await;
}

async fn a_server_whose_connections_are_all_taken() {
    let server = RedisServer::start(&[
        "--appendonly",
        "yes",
        "--appendfsync",
        "always",
        "--maxclients",
        "12",
    ]);
    let fixture = Fixture::with(Machine::Redis(server), SHORT).await;
    let mut users = fixture.users().await;
    let port = fixture.machine.port();
    fixture.proxy.set(Traffic::Refused);
    let mut others = Vec::new();
    // The store's connections are gone once so many others can be opened.
    while others.len() < 12 {
        let mut other = TcpStream::connect(("127.0.0.1", port)).unwrap();
        let mut answer = [0; 7];
        let asked = other
            .write_all(b"PING\r\n")
            .and_then(|()| other.read_exact(&mut answer));
        if asked.is_ok() && answer == *b"+PONG\r\n" {
            others.push(other);
        } else {
            tokio::time::sleep(SHORT / 20).await;
        }
    }
    fixture.proxy.set(Traffic::Passes);
    all_unavailable(&fixture.every_operation(&mut users).await);
    drop(others);
    fixture.recovers_without_loss().await;
}

async fn a_server_that_is_busy_with_a_script() {
    let fixture = Fixture::with_short_timeout(Kind::Redis).await;
    let mut users = fixture.users().await;
    done(&fixture, &["CONFIG", "SET", "lua-time-limit", "50"]);
    let port = fixture.machine.port();
    let busy = std::thread::spawn(move || {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
        stream
            .write_all(b"*3\r\n$4\r\nEVAL\r\n$17\r\nwhile true do end\r\n$1\r\n0\r\n")
            .unwrap();
        let mut answer = [0; 64];
        let length = stream.read(&mut answer).unwrap();
        String::from_utf8_lossy(&answer[..length]).into_owned()
    });
    while !fixture.machine.ask(&["PING"]).starts_with("-BUSY") {}
    all_unavailable(&fixture.every_operation(&mut users).await);
    done(&fixture, &["SCRIPT", "KILL"]);
    assert!(busy.join().unwrap().contains("killed by user"));
    fixture.recovers_without_loss().await;
}

async fn scripts_are_loaded_again_after_a_flush() {
    let fixture = Fixture::on(Kind::Redis).await;
    let mut users = fixture.users().await;
    done(&fixture, &["SCRIPT", "FLUSH"]);
    let outcomes = fixture.every_operation(&mut users).await;
    refused(&outcomes, &[], ErrorKind::Unavailable);
    fixture.holds().await;
}

/// Without a log Redis has nothing after a crash: this is what the documentation says of it.
async fn a_server_that_comes_back_empty_has_lost_all_sessions_and_takes_new_ones() {
    let machine = Machine::start(Kind::Redis, Durability::Lossy);
    let mut fixture = Fixture::with(machine, GENEROUS).await;
    let mut users = fixture.users().await;
    fixture.machine.kill();
    fixture.machine.restart();
    assert!(!fixture.store.look(users.reader.id()).await.unwrap_or(false));
    fixture.recovers().await;

    let store = &fixture.store;
    assert!(!store.look(users.reader.id()).await.unwrap());
    let was_live = store.write(&mut users.writer, &[("a", Some(1))], 0).await;
    assert!(!was_live.unwrap());
    assert_eq!(store.list(&users.listed, None).await.unwrap(), []);

    let (lost, revived) = fixture.lost().await;
    assert!(lost >= 5, "{lost}");
    assert_eq!(revived, 0);
}

/// The copy has the sessions that ended since, and the store ends them again.
async fn a_server_that_comes_back_with_an_old_copy_loses_writes_but_no_end() {
    let machine = Machine::start(Kind::Redis, Durability::Lossy);
    let mut fixture = Fixture::with(machine, GENEROUS).await;
    let mut users = fixture.users().await;
    done(&fixture, &["SAVE"]);
    let outcomes = fixture.every_operation(&mut users).await;
    refused(&outcomes, &[], ErrorKind::Unavailable);
    fixture.machine.kill();
    fixture.machine.restart();
    fixture.recovers().await;

    assert!(!fixture.store.look(users.leaver.id()).await.unwrap());
    assert_eq!(fixture.store.list(&users.revoked, None).await.unwrap(), []);
    let (lost, revived) = fixture.lost().await;
    // The writes and the count since.
    assert!(lost >= 3, "{lost}");
    assert_eq!(revived, 0);
}
