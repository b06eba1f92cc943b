//! Every credential against every ending. Each cell tries a read, a write and a sign-out, with and
//! without the store's shortcuts.

#![cfg(test)]

mod client;
mod endings;
mod failed_calls;
mod no_room;
mod scene;
mod table;

use std::collections::BTreeSet;

use scene::Scene;
use table::{Credential, Ending, works};

/// SECURITY 35, 66, 77, 101, 109, 112, 114, 116, 118, 125, 127, 143
#[tokio::test(start_paused = true)]
async fn each_credential_works_as_the_table_says_and_no_success_is_made_up() {
    let mut wrong = Vec::new();
    for &(credential, _) in Credential::ALL {
        for &(ending, _) in Ending::ALL {
            for has_shortcuts in [true, false] {
                let scene = || Box::pin(Scene::after(credential, ending, has_shortcuts));
                let expected = works(credential, ending);
                let seen = [
                    ("read", Ok(scene().await.read().await)),
                    ("write", scene().await.write().await),
                    // A refused credential may still end its session.
                    (
                        "sign-out",
                        scene()
                            .await
                            .sign_out()
                            .await
                            .map(|is_done| is_done && expected),
                    ),
                ];
                for (attempt, seen) in seen {
                    if seen != Ok(expected) {
                        wrong.push(format!("{credential:?} after {ending:?}, shortcuts {has_shortcuts}: {attempt} {seen:?}"));
                    }
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// The gate's enum is private to `session-core`, so this reads its source.
#[test]
fn each_credential_of_the_gate_has_a_column() {
    let gate = include_str!("../../../session-core/src/session/stored/gate.rs");
    let variants: BTreeSet<_> = gate
        .lines()
        .skip_while(|line| !line.contains("enum Credential"))
        .take_while(|line| *line != "}")
        .filter_map(|line| line.strip_prefix("    ")?.split(['(', ',', ' ']).next())
        .filter(|word| word.starts_with(char::is_uppercase))
        .collect();

    // No client can present `Any`.
    let mut tested = BTreeSet::from(["Any"]);
    tested.extend(Credential::ALL.iter().map(|(column, _)| column.at_gate()));
    assert_eq!(variants, tested, "each variant needs a column in table.rs");
}

#[test]
fn the_manual_shows_the_table() {
    let manual = include_str!("../../../docs/reference/security-reference.md");
    let table = table::markdown();
    assert!(
        manual.contains(&table),
        "docs/reference/security-reference.md lacks:\n{table}"
    );
}
