//! Clause 14: values and names come back byte for byte.

use session_core::store::record::MAX_NAME_BYTES;
use session_core::store::{Change, Subject};

use crate::case::Case;
use crate::context::{Context, fresh_id};
use crate::expect::{ExpectCreation, ExpectLoaded};
use crate::failure::with_value;
use crate::sample::{json, name, new_record, set};

pub(super) fn cases() -> Vec<Case> {
    cases![
        /// Writes unusual JSON texts with `create` and with `apply`, then loads them.
        clause_14_every_json_text_comes_back_byte_for_byte,
        /// Sets, loads and removes entries with unusual names.
        clause_14_every_name_comes_back_byte_for_byte,
        /// Sets entries whose names a collation might take for the same, then loads them.
        clause_14_names_that_look_alike_are_different,
        /// Signs in, lists and revokes subjects with unusual and similar names.
        clause_14_every_subject_is_kept_apart,
    ]
}

fn texts() -> Vec<String> {
    let mut texts: Vec<String> = [
        "null",
        "true",
        "0",
        "-0",
        "1.0",
        "1e2",
        "1E+2",
        "1e-7",
        "0.1",
        "-0.0",
        "100000000000000000000000000000000000001",
        "0.10000000000000000000000000000000001",
        "1e400",
        "\"\"",
        "\"\\u0000\"",
        "\"\\u0000\\u0001\\u001f\"",
        "\"\\uD83D\\uDE00\"",
        "\"\\u00e9\"",
        "\"é\"",
        "\"e\u{301}\"",
        "\"\u{1F600}\"",
        "\"\u{10FFFF}\"",
        "\"\u{FEFF}\"",
        "\"\u{2028}\u{2029}\"",
        "\"\u{7f}\"",
        "\"\\/\"",
        "\"/\"",
        "\"\\b\\f\\n\\r\\t\\\"\\\\\"",
        "[]",
        "{}",
        "[ ]",
        "{ }",
        " 1 ",
        "\t[1,\r\n 2]\n",
        "{\"b\": 1, \"a\": 2}",
        "{\"a\": 1, \"a\": 2}",
        "{\"\": null}",
        "{\"\\u0000\": 1}",
        "[null,[],{}]",
        "\"'; DROP TABLE sessions; --\"",
        "\"$1 %s {} :name ?\"",
        "\"a:b|c,d;e\"",
    ]
    .map(str::to_owned)
    .to_vec();
    texts.push(format!("{}{}", "[".repeat(127), "]".repeat(127)));
    texts.push(format!("\"{}\"", "\u{1F600}".repeat(1000)));
    texts
}

async fn clause_14_every_json_text_comes_back_byte_for_byte(given: Context) {
    let texts = texts();
    let entries: Vec<_> = texts
        .iter()
        .enumerate()
        .map(|(at, text)| (name(format!("text-{at:03}")), json(text)))
        .collect();

    let is_exact = async |id| {
        let record = given.load(id).await.live();
        for ((_, value), text) in record.entries().zip(&texts) {
            expect_eq!(value, text.as_str());
        }
        expect_eq!(record.entries().count(), texts.len());
    };

    let created = fresh_id();
    let new = new_record().with_entries(entries.clone());
    given.create(created, &new).await.created();
    is_exact(created).await;

    let applied = given.visitor().await.id;
    for (entry, value) in entries {
        let text = value.as_str().to_owned();
        let record = given
            .change(applied, Change::new().set(entry.clone(), value))
            .await;
        expect_eq!(record.get(entry.as_str()), Some(&*text));
    }
    is_exact(applied).await;
}

/// Any of these may be the separator in a store's keys, or a wildcard in its queries.
fn punctuation() -> impl Iterator<Item = char> {
    ('!'..='~').filter(char::is_ascii_punctuation)
}

/// Names with every byte that UTF-8 can have but NUL, and of every length up to the longest.
fn names() -> Vec<String> {
    let chars = ('\u{1}'..='\u{17f}').chain(['\u{800}', '\u{FFFD}', '\u{FEFF}', '\u{1F600}']);
    let lead_bytes = (0x10..0x110).map(|high: u32| high * 0x1000 + 1);
    let mut names: Vec<_> = chars
        .chain(lead_bytes.filter_map(char::from_u32).step_by(16))
        .map(String::from)
        .collect();

    names.extend((2..=MAX_NAME_BYTES).step_by(11).map(|len| "n".repeat(len)));
    names.push("\u{1F600}".repeat(63));
    names.push(" leading and trailing ".to_owned());
    names.push("session:reserved".to_owned());
    names.push("../../etc/passwd".to_owned());
    names.push("{tag}:*?[a-z]\r\n$1".to_owned());
    names.push("\u{ff}".repeat(127));

    // The prefix comes last, so that a failure shows the name that was cut, and not its victim.
    names.extend(punctuation().map(|mark| format!("entry{mark}name")));
    names.push("entry".to_owned());
    names
}

async fn clause_14_every_name_comes_back_byte_for_byte(given: Context) {
    let names = names();
    let id = given.visitor().await.id;

    for half in names.chunks(names.len().div_ceil(2)) {
        let change = half
            .iter()
            .enumerate()
            .fold(Change::new(), |change, (at, text)| {
                change.set(name(text), json(at.to_string()))
            });
        given.change(id, change).await;

        let record = given.load(id).await.live();
        for (at, text) in half.iter().enumerate() {
            expect_eq!(record.get(text), Some(&*at.to_string()), "{text:?}");
        }

        let clear = half
            .iter()
            .fold(Change::new(), |change, text| change.remove(name(text)));
        given.change(id, clear).await;
        let record = given.load(id).await.live();
        expect_eq!(record.entries().next(), None, "an entry after its removal");
    }
}

async fn clause_14_names_that_look_alike_are_different(given: Context) {
    let alike = [
        "cart",
        "Cart",
        "CART",
        "cart ",
        " cart",
        "ca\u{200b}rt",
        "\u{e9}",
        "e\u{301}",
        "E\u{301}",
        "1",
        "01",
        "1.0",
        "null",
        "NULL",
        "%",
        "_",
        "a.b",
        "a:b",
        "a/b",
        "a\\b",
        "ß",
        "ss",
        "ﬁ",
        "fi",
    ];

    let id = given.visitor().await.id;
    for (at, text) in alike.iter().enumerate() {
        given.change(id, set(text, at.to_string())).await;
    }

    let record = given.load(id).await.live();
    expect_eq!(record.entries().count(), alike.len());
    for (at, text) in alike.iter().enumerate() {
        expect_eq!(record.get(text), Some(&*at.to_string()), "{text:?}");
    }
}

/// Unusual and similar subjects, which all contain `id`.
fn subjects(id: &str) -> Vec<String> {
    let odd = [
        "",
        " ",
        "{a}",
        "[a-z]",
        "\r\n",
        "\t",
        "é",
        "e\u{301}",
        "\u{1F600}",
        "\u{FEFF}",
        "\u{7f}",
        "\u{1}",
        "A",
        "a",
        "A ",
        "null",
        "$1",
        "..",
    ];
    let mut subjects: Vec<_> = odd.iter().map(|odd| format!("{odd}{id}{odd}")).collect();

    for mark in punctuation() {
        subjects.push(format!("{mark}{id}{mark}"));
        // A search for the first subject by its prefix would also find this one.
        subjects.push(format!("{id}{mark}x"));
    }

    subjects.push(id.repeat(7));
    subjects.push(format!("{id}{}", "\u{1F600}".repeat(55)));
    for len in [MAX_NAME_BYTES, MAX_NAME_BYTES - 1] {
        subjects.push(format!("{id}{}", "x".repeat(len - id.len())));
    }
    subjects
}

async fn clause_14_every_subject_is_kept_apart(given: Context) {
    // Fresh on every run, so that a shared server may hold those of other runs.
    let unique = fresh_id().to_string();
    let shown = |subject: &Subject| {
        let text = subject.as_str().replace(&unique, "<id>");
        let beginning: String = text.chars().take(20).collect();
        format!(
            "the subject {beginning:?} of {} bytes",
            subject.as_str().len()
        )
    };

    // A subject that the store alters fails here, before it turns up in another's list.
    let mut users = Vec::new();
    for text in subjects(&unique) {
        let subject = Subject::new(text).unwrap();
        let id = with_value(shown(&subject), async {
            let id = given.user(&subject).await.id;
            let is_listed = given.listed(&subject).await.contains(&id);
            assert!(
                is_listed,
                "Its session is not listed. Is the subject cut or altered?"
            );
            let record = given.load(id).await.live();
            expect_eq!(record.subject(), Some(subject.as_str()));
            id
        })
        .await;
        users.push((id, subject));
    }

    for (id, subject) in &users {
        with_value(shown(subject), async {
            let list = given.listed(subject).await;
            for (other, owner) in &users {
                let is_mixed_up = other != id && list.contains(other);
                assert!(
                    !is_mixed_up,
                    "Its list has the session of {}.",
                    shown(owner)
                );
            }
            expect_eq!(list, [*id], "its list, after other subjects were revoked");

            let ended = given.store().revoke(subject, None).await.unwrap();
            given.load(*id).await.ended();
            expect_eq!(ended, [*id], "the ids that `revoke` returned");
        })
        .await;
    }
}
