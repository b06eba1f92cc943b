//! `docs/operations/sessions-command.md` shows what the command really prints.

use std::collections::BTreeMap;
use std::process::Command;
use std::time::Duration;

use session_core::adapter::{HandlerOutcome, Presented};
use session_core::{Sessions, SignIn};

use crate::shell::Shell;

const MANUAL: &str = include_str!("../../../docs/operations/sessions-command.md");

fn is_id(word: &str) -> bool {
    word.len() == 32 && word.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// The text without what differs from run to run: ids, times, and the width of columns.
fn pattern(text: &str) -> String {
    let line = |line: &str| {
        line.split_whitespace()
            .map(kind)
            .collect::<Vec<_>>()
            .join(" ")
    };
    text.lines().map(line).collect::<Vec<_>>().join("\n")
}

fn kind(word: &str) -> &str {
    let number = word.strip_suffix(['s', 'm', 'h', 'd']);
    if is_id(word) {
        "ID"
    } else if number.is_some_and(|number| number.parse::<u32>().is_ok()) {
        "TIME"
    } else {
        word
    }
}

#[tokio::test]
async fn the_manual_shows_what_the_command_prints() {
    let folder = tempfile::tempdir().unwrap();
    let store = format!("sqlite:{}", folder.path().join("shop.db").display());
    let sessions = Sessions::new(store_url::open(&store).await.unwrap());
    for device in ["laptop", "phone"] {
        let ticket = sessions.begin_sign_in("alice").await.unwrap();
        let session = sessions.open(Presented::nothing());
        let sign_in = SignIn::new(ticket).label("device", device);
        session.sign_in(sign_in).await.unwrap();
        session.commit(HandlerOutcome::Answered).await;
        // The newer one is listed first.
        tokio::time::sleep(Duration::from_millis(2)).await;
    }

    let block = test_servers::code_block(MANUAL, "console");
    let mut ids = BTreeMap::new();
    for step in block.split("$ sessions ").skip(1) {
        let (line, expected) = step.split_once('\n').unwrap();
        let mut arguments = Vec::new();
        for (at, part) in line.split('\'').enumerate() {
            match at % 2 {
                0 => arguments.extend(part.split_whitespace()),
                _ => arguments.push(part),
            }
        }
        let arguments = arguments
            .iter()
            .map(|word| ids.get(*word).map_or(*word, String::as_str));
        let output = Command::new(env!("CARGO_BIN_EXE_sessions"))
            .env("SESSION_STORE", &store)
            .args(arguments)
            .output()
            .unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        assert_eq!(pattern(&printed), pattern(expected), "sessions {line}");
        let shown = expected.split_whitespace().filter(|word| is_id(word));
        let real = printed.split_whitespace().filter(|word| is_id(word));
        ids.extend(shown.zip(real.map(str::to_owned)));
    }
    assert_eq!(ids.len(), 2);
}

#[tokio::test]
async fn the_manual_finds_impersonations() {
    let shell = Shell::with("export SESSION_STORE=sqlite:shop.db".to_owned());
    let store = format!("sqlite:{}", shell.path("shop.db"));
    let sessions = Sessions::new(store_url::open(&store).await.unwrap());
    let session = sessions.open(Presented::nothing());
    let ticket = sessions.begin_sign_in("bob").await.unwrap();
    session.sign_in(SignIn::new(ticket)).await.unwrap();
    session.act_as("alice").await.unwrap();
    let command = MANUAL.split('`').find(|code| code.contains("| grep"));
    shell.run(&command.unwrap().replace("\\|", "|"));
}

#[tokio::test]
async fn the_page_for_on_call_signs_everybody_out() {
    let shell = Shell::with("export SESSION_STORE=sqlite:shop.db".to_owned());
    let store = format!("sqlite:{}", shell.path("shop.db"));
    let sessions = Sessions::new(store_url::open(&store).await.unwrap());
    let session = sessions.open(Presented::nothing());
    let ticket = sessions.begin_sign_in("bob").await.unwrap();
    session.sign_in(SignIn::new(ticket)).await.unwrap();

    let mut lines = include_str!("../../../docs/operations/on-call.md").lines();
    shell.run(lines.find(|line| line.contains("end --all")).unwrap());
    assert_eq!(sessions.count().await.unwrap(), 0);
}
