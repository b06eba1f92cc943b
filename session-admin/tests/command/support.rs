//! Running the command, and the sessions that the tests run it on.

use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use session_core::adapter::{HandlerOutcome, Presented};
use session_core::{SessionHandle, Sessions, SignIn};

/// The output of one run of the command.
pub(crate) struct Run {
    pub(crate) code: i32,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl Run {
    #[track_caller]
    pub(crate) fn assert_prints(&self, stdout: &str) {
        assert_eq!((self.code, &*self.stdout), (0, stdout), "{}", self.stderr);
    }

    #[track_caller]
    pub(crate) fn assert_fails(&self, code: i32, message: &str) {
        assert_eq!((self.code, &*self.stdout), (code, ""), "{}", self.stderr);
        assert!(self.stderr.contains(message), "{}", self.stderr);
    }

    pub(crate) fn json(&self) -> Vec<Value> {
        let lines = self.stdout.lines();
        lines
            .map(|line| serde_json::from_str(line).unwrap())
            .collect()
    }
}

pub(crate) fn run(store: &str, arguments: &[&str]) -> Run {
    let mut command = Command::new(env!("CARGO_BIN_EXE_sessions"));
    for name in ["SESSION_STORE", "DATABASE_URL", "REDIS_URL"] {
        command.env_remove(name);
    }
    let output = command
        .env("SESSION_STORE", store)
        .env("USER", "root")
        .env("HOSTNAME", "ops-1")
        .args(arguments)
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    Run {
        code: output.status.code().unwrap(),
        stdout: text(output.stdout),
        stderr: text(output.stderr),
    }
}

/// A name that would clear the terminal and forge a line.
const LAPTOP: &str = "laptop\n\u{1b}[2J\u{202e}";

/// Alice has two devices and a cart, Bob has one, and there is a visitor.
pub(crate) async fn fill(sessions: &Sessions) {
    for (user, device) in [("alice", "phone"), ("alice", LAPTOP), ("bob", "phone")] {
        let session = sessions.open(Presented::nothing());
        session.insert("cart", &["a book"]).await.unwrap();
        let ticket = sessions.begin_sign_in(user).await.unwrap();
        let sign_in = SignIn::new(ticket).label("device", device);
        session.sign_in(sign_in).await.unwrap();
        session.commit(HandlerOutcome::Answered).await;
    }
    let visitor = sessions.open(Presented::nothing());
    visitor.insert("language", &"fr").await.unwrap();
    visitor.commit(HandlerOutcome::Answered).await;
}

/// Runs every subcommand. `store` has the sessions of [`fill`].
pub(crate) fn try_all(store: &str) {
    let counted = run(store, &["count"]);
    assert_eq!((&*counted.stdout, &*counted.stderr), ("4\n", ""), "{store}");
    assert_eq!(run(store, &["count", "--user", "alice"]).stdout, "2\n");
    run(store, &["count", "--json"]).assert_prints("{\"sessions\":4}\n");

    let listed = run(store, &["list"]);
    assert_eq!(listed.stdout.lines().count(), 5, "{}", listed.stdout);
    assert!(
        listed
            .stdout
            .contains("alice  device=laptop\\u{a}\\u{1b}[2J\\u{202e}")
    );
    assert_eq!(
        run(store, &["list", "--signed-in", "--json"]).json().len(),
        3
    );
    assert_eq!(
        run(store, &["list", "--limit", "1", "--json"]).json().len(),
        1
    );
    let of_alice = run(store, &["list", "--json", "--user", "alice"]);
    assert!(!of_alice.stdout.contains(['\u{1b}', '\u{202e}']));
    let of_alice = of_alice.json();
    let is_laptop = |session: &&Value| session["labels"]["device"] == LAPTOP;
    assert_eq!(of_alice.iter().filter(is_laptop).count(), 1);
    let id = of_alice[0]["id"].as_str().unwrap();

    let shown = run(store, &["show", id]);
    assert!(shown.stdout.contains("alice") && !shown.stdout.contains("a book"));
    let shown = run(store, &["show", id, "--contents"]);
    assert!(shown.stdout.contains("cart: [\"a book\"]") && !shown.stdout.contains("csrf"));
    let exported = run(store, &["export", "--user", "alice"]);
    assert!(!exported.stdout.contains("session:"));
    let carts = exported
        .json()
        .into_iter()
        .map(|session| session["contents"]["cart"].clone());
    assert_eq!(
        carts.collect::<Vec<_>>(),
        [json!(["a book"]), json!(["a book"])]
    );

    // There is no terminal to confirm on.
    run(store, &["end", "--user", "alice"]).assert_fails(2, "--yes");
    // An id that is given twice counts once.
    let unknown = "5ab63c9c7ab7b1b3c4a2a5e0e4a9d0f1";
    run(store, &["end", id, unknown, id]).assert_fails(2, "This will end 2 sessions");
    let ended = run(store, &["end", "--yes", id, unknown, id]);
    assert_eq!(ended.stdout, "1 session ended\n", "{}", ended.stderr);
    let warning = format!("warning: not found, or already ended: {unknown}\n");
    assert!(ended.stderr.contains(&warning), "{}", ended.stderr);
    run(store, &["end", "--yes", "--json", "--user", "alice"]).assert_prints("{\"ended\":1}\n");
    for gone in [
        &["end", "--user", "alice"][..],
        &["export", "--user", "alice"],
        &["end", id],
        &["show", id],
    ] {
        let gone = run(store, gone);
        assert_eq!((gone.code, &*gone.stdout), (1, ""), "{}", gone.stderr);
    }
    assert_eq!(run(store, &["count"]).stdout, "2\n");
    assert_eq!(run(store, &["purge"]).code, 0);
    assert_eq!(
        run(store, &["forget", "b"]).code,
        if store.contains("cluster") { 1 } else { 2 }
    );
    run(store, &["end", "--all", "--yes", "--reason", "a leak"])
        .assert_prints("2 sessions ended\n");
    assert_eq!(run(store, &["count"]).stdout, "0\n");
}

pub(crate) async fn sign_in(sessions: &Sessions, user: &str) -> SessionHandle {
    let session = sessions.open(Presented::nothing());
    let ticket = sessions.begin_sign_in(user).await.unwrap();
    session.sign_in(SignIn::new(ticket)).await.unwrap();
    session
}

pub(crate) async fn id_of(session: &SessionHandle) -> String {
    session.id().await.unwrap().unwrap().to_string()
}

pub(crate) fn socket(folder: &Path, name: &str) -> String {
    format!("app:{}", folder.join(name).display())
}
