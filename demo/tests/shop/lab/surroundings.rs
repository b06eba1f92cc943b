//! The lab among other programs and browsers, with a storage of the user's, and without a terminal.

use std::collections::BTreeSet;
use std::process::Command;

use serde_json::json;

use super::{Lab, WAYS, command, kept, signed_in, store_server};
use crate::support::{Client, eventually, json_of, pair, set_cookies};

/// Other programs on the same host set their cookies for `/`, so a browser sends them last.
#[tokio::test]
async fn other_programs_and_other_browsers_change_nothing() {
    let lab = Lab::start(&[]);
    let credentials = json!({"user": "alice", "password": "wonderland"});
    let you = Client::of(&lab.base);
    let mut own = String::new();
    for way in WAYS {
        let path = format!("/{way}/api/sign-in");
        own = pair(&set_cookies(&you.call_with(&path, &credentials).await)[0]).to_owned();
    }

    let other = Client::of(&lab.base);
    for way in WAYS {
        other.fetch(&format!("/{way}/api/session")).await;
    }
    lab.has_signed_in([31; 3]).await;

    let mut servers = BTreeSet::new();
    for _ in 0..3 {
        let cookies = format!("{own}; id=foreign; node=a; __Host-id=shop");
        let request = other.get("/storage/api/session").header("cookie", cookies);
        let response = request.send().await.unwrap();
        let header = |name| response.headers()[name].to_str().unwrap().to_owned();
        assert_eq!(
            header("lab-sent"),
            format!("{}... (54 characters)", &own[..9])
        );
        servers.insert(header("lab-server"));
        assert_eq!(json_of(response).await["subject"], "alice");
    }
    assert_eq!(servers.len(), 3);
}

#[tokio::test]
async fn a_measured_loss_stays_until_the_repair() {
    let lab = Lab::start(&[]);
    assert!(lab.press("measure/all").await.0.is_success());

    // The visitors would sign in again after their next round.
    let asked = async || lab.state().await["ways"]["sticky"]["asked"].as_u64();
    let later = asked().await.map(|asked| asked + 3 * 30);
    eventually("three rounds have passed", async || asked().await >= later).await;
    lab.has_signed_in([0, 0, 30]).await;

    lab.does("start-all").await;
    lab.has_signed_in([30; 3]).await;
}

#[tokio::test]
async fn the_visitors_notice_servers_that_share_nothing() {
    let lab = Lab::run(command(&[]).args(["--storage", "memory:"]));
    let most_are_strangers = async || {
        let [sticky, cluster, storage] = signed_in(&lab.state().await);
        (sticky, cluster) == (30, 30) && storage <= 15
    };
    eventually("most visitors are strangers", most_are_strangers).await;
}

#[tokio::test]
async fn the_storage_outlives_the_servers_and_its_folder_ends_with_the_terminal() {
    let temporary = tempfile::tempdir().unwrap();
    let lab = Lab::run(command(&store_server()).env("TMPDIR", temporary.path()));
    for name in ["a", "b", "c"] {
        lab.does(&format!("servers/{name}/kill")).await;
    }
    let is_full = async || kept(&lab.state().await, "storage")["storage"] == Some(30);
    eventually("the storage shows its sessions", is_full).await;

    let folders = || temporary.path().read_dir().unwrap().count();
    assert_eq!(folders(), 1);
    let hang_up = format!("kill -HUP {}", lab.process.child.id());
    Command::new("sh").args(["-c", &hang_up]).status().unwrap();
    // Under `nohup` the signal is ignored, and this ends the lab.
    drop(lab);
    eventually("the folder is gone", async || folders() == 0).await;
}

#[test]
fn a_storage_that_cannot_be_opened_is_refused_with_the_reason() {
    let nobody = format!("redis://:hunter2@127.0.0.1:{}", test_servers::free_port());
    for storage in ["nonsense", &nobody] {
        let output = command(&[]).args(["--storage", storage]).output().unwrap();
        let error = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(1), "{error}");
        assert!(
            error.contains("error: cannot open the storage: "),
            "{error}"
        );
        assert!(!error.contains("hunter2"), "{error}");
    }
}
