//! Encrypted sessions: their stored form, switching encryption on, and replacing its keys.

use session_core::adapter::EndedSessions;
use session_core::adapter::{CookieAction, HandlerOutcome, Presented};
use session_core::store::encryption::KEYS;
use session_core::store::metadata::NOTICES;
use session_core::store::record::EntryName;
use session_core::store::{
    Bounds, Change, Freshness, LoadOutcome, Record, SessionId, SessionStore, Subject,
};
use session_core::{ErrorKind, JsonText, ProviderSession, Sessions, SignIn};
use store_layers::{Draining, Encrypted, EncryptedBuilder, EncryptionKey};
use store_memory::MemoryStore;

const OLD: &str = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";
const NEW: &str = "0f1e2d3c4b5a69788796a5b4c3d2e1f00123456789abcdeffedcba9876543210";
const TYPO: &str = "1f1e2d3c4b5a69788796a5b4c3d2e1f00123456789abcdeffedcba9876543210";

fn key(text: &str) -> EncryptionKey {
    EncryptionKey::parse(text).unwrap()
}

fn builder(source: &MemoryStore, text: &str) -> EncryptedBuilder<MemoryStore> {
    Encrypted::builder(source.clone(), key(text)).hide_users()
}

/// Signs in, and returns the cookie.
async fn sign_in(store: impl SessionStore, user: &str) -> (SessionId, String) {
    let sessions = Sessions::new(store);
    let session = sessions.open(Presented::nothing());
    session.insert("address", &"12 Main Street").await.unwrap();
    let ticket = sessions.begin_sign_in(user).await.unwrap();
    let sign_in = SignIn::new(ticket).label("browser", "Firefox");
    session.sign_in(sign_in).await.unwrap();
    let id = session.id().await.unwrap().unwrap();
    let commit = session.commit(HandlerOutcome::Answered).await;
    let CookieAction::Set { token, .. } = commit.cookie else {
        unreachable!("a sign-in sets a cookie");
    };
    (id, sessions.encode(&token))
}

/// A request that writes something, and what it finds: the user and the address.
async fn visit(store: impl SessionStore, cookie: &str) -> Option<(String, String)> {
    let sessions = Sessions::new(store);
    let session = sessions.open(sessions.read([cookie.as_bytes()]));
    session.insert("seen", &true).await.unwrap();
    let found = (session.subject().await.unwrap()).zip(session.get("address").await.unwrap());
    session.commit(HandlerOutcome::Answered).await;
    let listed = sessions.devices_of("alice").await.unwrap();
    assert_eq!(listed.len(), usize::from(found.is_some()));
    found
}

fn alice() -> Option<(String, String)> {
    Some(("alice".to_owned(), "12 Main Street".to_owned()))
}

async fn stored(source: &MemoryStore, id: SessionId) -> Record {
    match source.load(id, Freshness::Source).await.unwrap() {
        LoadOutcome::Live(record) => record,
        other => unreachable!("{other:?}"),
    }
}

#[tokio::test]
async fn a_dump_reveals_no_users_and_no_values() {
    let source = MemoryStore::new();
    let (id, _) = sign_in(builder(&source, OLD).build(), "alice").await;
    let record = stored(&source, id).await;
    let dump = String::from_utf8_lossy(record.as_bytes()).into_owned();
    for secret in ["alice", "Main Street", "Firefox"] {
        assert!(!dump.contains(secret), "{secret}");
    }
    assert!(dump.contains("address"));
}

#[tokio::test]
async fn it_is_switched_on_and_its_key_replaced_while_people_are_signed_in() {
    let source = MemoryStore::new();
    let (id, cookie) = sign_in(source.clone(), "alice").await;
    let steps = [
        builder(&source, OLD).write_plain(),
        builder(&source, OLD).read_plain(),
        builder(&source, OLD).accept(key(NEW)).read_plain(),
        builder(&source, NEW).accept(key(OLD)).read_plain(),
    ]
    .map(EncryptedBuilder::build);
    // During a step, some servers are still at the one before.
    for servers in steps.windows(2) {
        for server in [&servers[1], &servers[0], &servers[1]] {
            assert_eq!(visit(server.clone(), &cookie).await, alice());
        }
    }
    assert!(
        !stored(&source, id)
            .await
            .get("seen")
            .unwrap()
            .contains("true")
    );
    // Whoever signed in since then needs neither the old key nor plain entries.
    let (_, cookie) = sign_in(steps[3].clone(), "bob").await;
    let last = Sessions::new(builder(&source, NEW).build());
    let session = last.open(last.read([cookie.as_bytes()]));
    assert_eq!(session.subject().await.unwrap().as_deref(), Some("bob"));
    assert_eq!(last.sign_out_user("bob").await.unwrap(), 1);
}

/// SECURITY 104.
#[tokio::test]
async fn an_entry_that_was_moved_changed_or_planted_is_not_read() {
    let source = MemoryStore::new();
    let store = builder(&source, OLD).build();
    let (alice, _) = sign_in(store.clone(), "alice").await;
    let (mallory, _) = sign_in(store.clone(), "mallory").await;
    let of_alice = stored(&source, alice).await;
    let address = of_alice.get("address").unwrap();
    let changed = address.replacen(|c: char| c.is_ascii_digit(), "_", 1);
    let name = of_alice.get("session:user").unwrap();
    for (entry, value) in [
        ("address", address),
        ("address", changed.as_str()),
        ("address", r#""14 Main Street""#),
        ("address", r#""~""#),
        (
            "other",
            stored(&source, mallory).await.get("address").unwrap(),
        ),
        ("session:user", name),
    ] {
        let before = stored(&source, mallory).await;
        let entry = EntryName::new(entry).unwrap();
        let change = Change::new().set(entry.clone(), JsonText::parse(value).unwrap());
        source.apply(mallory, &change, None).await.unwrap();
        let refused = store.load(mallory, Freshness::Source).await.unwrap_err();
        assert_eq!(refused.kind(), ErrorKind::Corrupt, "{entry}");
        assert!(!format!("{refused:?}").contains("Main Street"));
        let mallory_too = Subject::new("mallory").unwrap();
        // Lists do not read the application's entries.
        let listed = store.sessions_of(&mallory_too).await.unwrap().len();
        assert_eq!(listed, usize::from(!entry.is_reserved()));
        let back = match before.get(entry.as_str()) {
            Some(text) => Change::new().set(entry, JsonText::parse(text).unwrap()),
            None => Change::new().remove(entry),
        };
        source.apply(mallory, &back, None).await.unwrap();
        assert!(store.load(mallory, Freshness::Source).await.is_ok());
    }
}

#[tokio::test]
async fn what_was_encrypted_with_a_key_that_was_removed_is_not_taken_for_plain() {
    let source = MemoryStore::new();
    let (id, _) = sign_in(builder(&source, OLD).build(), "alice").await;
    let (plain, _) = sign_in(source.clone(), "bob").await;
    sign_in(builder(&source, NEW).accept(key(OLD)).build(), "carol").await;
    let kind = async |store: Encrypted<MemoryStore>, id| {
        let loaded = store.load(id, Freshness::Source).await;
        loaded.err().map(|error| error.kind())
    };
    let without_the_key = [
        builder(&source, NEW).build(),
        builder(&source, NEW).read_plain().build(),
        builder(&source, NEW).write_plain().build(),
    ];
    for store in without_the_key {
        assert_eq!(kind(store, id).await, Some(ErrorKind::Corrupt));
    }
    // A session of before encryption is read until the last step.
    let step = || builder(&source, NEW);
    assert_eq!(kind(step().read_plain().build(), plain).await, None);
    assert_eq!(kind(step().build(), plain).await, Some(ErrorKind::Corrupt));
}

/// Checks that a server is not ready, and answers nothing about a signed-in user.
async fn assert_refused(store: impl SessionStore, cookie: &str) {
    let sessions = Sessions::new(store);
    let session = sessions.open(sessions.read([cookie.as_bytes()]));
    assert!(session.subject().await.is_err());
    assert!(sessions.sign_out_user("alice").await.is_err());
    assert!(sessions.devices_of("alice").await.is_err());
    assert!(sessions.begin_sign_in("alice").await.is_err());
    let health = sessions.health().await;
    assert!(
        !health.is_ready && health.to_string().contains("key"),
        "{health}"
    );
}

/// SECURITY 111.
#[tokio::test]
async fn a_server_with_a_wrong_key_or_none_is_refused() {
    let source = MemoryStore::new();
    let (_, cookie) = sign_in(builder(&source, NEW).build(), "alice").await;
    assert_refused(builder(&source, TYPO).build(), &cookie).await;
    assert_refused(builder(&source, TYPO).write_plain().build(), &cookie).await;
    assert_refused(source.clone(), &cookie).await;

    // An earlier release kept no list of keys.
    source
        .revoke(&Subject::new(KEYS).unwrap(), None)
        .await
        .unwrap();
    assert_refused(builder(&source, TYPO).build(), &cookie).await;
    let keyless = Sessions::new(source.clone());
    let session = keyless.open(keyless.read([cookie.as_bytes()]));
    assert_eq!(session.subject().await.unwrap(), None);
    assert_eq!(visit(builder(&source, NEW).build(), &cookie).await, alice());
}

#[tokio::test]
async fn a_key_that_is_mistyped_during_a_change_locks_out_only_its_own_server() {
    let source = MemoryStore::new();
    let first_step = builder(&source, OLD).accept(key(NEW)).build();
    let (_, cookie) = sign_in(first_step.clone(), "alice").await;
    assert_refused(builder(&source, TYPO).accept(key(OLD)).build(), &cookie).await;

    let forgotten = Sessions::new(builder(&source, OLD).build());
    assert!(forgotten.health().await.is_ready);
    let second_step = builder(&source, NEW).accept(key(OLD)).build();
    let (_, newer) = sign_in(second_step, "bob").await;
    let session = forgotten.open(forgotten.read([newer.as_bytes()]));
    assert!(session.subject().await.is_err());
    assert!(!forgotten.health().await.is_ready);
    assert_eq!(
        Sessions::new(first_step).health().await.to_string(),
        "ready\n"
    );

    // Nothing tells a mistyped old key from the last step, except that others still accept it.
    let mistyped = builder(&source, NEW).accept(key(TYPO)).build();
    let health = Sessions::new(mistyped).health().await;
    assert!(health.is_ready && health.problems[0].contains("older encryption key"));
}

/// SECURITY 36.
#[tokio::test]
async fn sessions_can_be_signed_out_after_hiding_users_is_switched_on_or_off() {
    for (hid_before, is_listed) in [(false, true), (false, false), (true, true)] {
        let source = MemoryStore::new();
        let server = |hides: bool| match hides {
            true => builder(&source, OLD).build(),
            false => Encrypted::builder(source.clone(), key(OLD)).build(),
        };
        let (_, cookie) = sign_in(server(hid_before), "alice").await;
        if !is_listed {
            source
                .revoke(&Subject::new(KEYS).unwrap(), None)
                .await
                .unwrap();
        }
        assert_eq!(visit(server(!hid_before), &cookie).await, alice());
        let after = Sessions::new(server(!hid_before));
        assert_eq!(after.sign_out_user("alice").await.unwrap(), 1);
        assert_eq!(visit(server(hid_before), &cookie).await, None);
    }
}

#[tokio::test]
async fn a_text_that_looks_encrypted_is_read_while_encryption_is_switched_on() {
    let text = "~my-holiday-photos-of-summer-2026";
    let source = MemoryStore::new();
    let (_, cookie) = sign_in(source.clone(), "alice").await;
    let writing = Sessions::new(builder(&source, OLD).write_plain().build());
    let session = writing.open(writing.read([cookie.as_bytes()]));
    session.insert("address", &text).await.unwrap();
    session.save().await.unwrap();
    let found = visit(builder(&source, OLD).read_plain().build(), &cookie).await;
    assert_eq!(found.unwrap().1, text);
}

#[tokio::test]
async fn the_notice_of_a_command_without_the_key_reaches_the_application() {
    let source = MemoryStore::new();
    let store = builder(&source, OLD).build();
    sign_in(store.clone(), "alice").await;
    Sessions::new(source)
        .leave_notice("root", EndedSessions::All)
        .await
        .unwrap();
    let notices = store.sessions_of(&Subject::new(NOTICES).unwrap()).await;
    assert!(
        notices.unwrap()[0]
            .1
            .get("session:notice")
            .unwrap()
            .contains("root")
    );
}

async fn through_provider(store: impl SessionStore, sid: &str) -> ProviderSession {
    let names = ProviderSession::new("https://login.example.com", Some("p"), Some(sid));
    let sessions = Sessions::new(store);
    let ticket = sessions.begin_sign_in("alice").await.unwrap();
    let session = sessions.open(Presented::nothing());
    session
        .sign_in(SignIn::new(ticket).provider(names.clone()))
        .await
        .unwrap();
    names
}

#[tokio::test]
async fn a_logout_finds_its_sessions_after_a_change_of_keys_or_fails() {
    let by_user = ProviderSession::new("https://login.example.com", Some("p"), None);
    for is_whole in [true, false] {
        let source = MemoryStore::new();
        through_provider(builder(&source, OLD).accept(key(NEW)).build(), "a").await;
        // A server that has the new key alone cannot take over the index.
        let second_step = builder(&source, NEW).accept(key(OLD)).build();
        let last = builder(&source, NEW).build();
        Sessions::new(second_step.clone()).health().await;
        through_provider(if is_whole { second_step } else { last.clone() }, "b").await;
        let sessions = Sessions::new(last);
        assert_eq!(
            sessions.sign_out_by_provider(&by_user).await.is_ok(),
            is_whole
        );
        assert!(sessions.ids_of("alice").await.unwrap().is_empty());
    }
}

#[tokio::test]
async fn people_sign_in_through_a_provider_during_a_move() {
    let (old, new) = (MemoryStore::new(), MemoryStore::new());
    let moving = Draining::new(new, old).unwrap();
    let store = Encrypted::builder(moving.clone(), key(OLD)).build();
    for sid in ["a", "b"] {
        let names = through_provider(store.clone(), sid).await;
        moving.switch();
        let ended = Sessions::new(store.clone())
            .sign_out_by_provider(&names)
            .await;
        assert_eq!(ended.unwrap(), 1);
    }
}

#[test]
fn a_key_is_read_however_it_was_saved() {
    for text in [
        format!("\u{feff}{OLD}\r\n"),
        format!(" \"{OLD}\""),
        format!("'{OLD}'\n"),
    ] {
        assert!(EncryptionKey::parse(&text).is_ok(), "{text:?}");
    }
    let pattern = EncryptionKey::parse(&"ab".repeat(32)).unwrap_err();
    assert!(pattern.to_string().contains("random"));
}

/// Saves a new session that is too large for the `small` store, in the default one that replaces
/// it. Returns the records that this leaves there.
async fn records_after_an_oversized_write(small: Bounds) -> Vec<(SessionId, Record)> {
    let large = MemoryStore::new();
    let small = MemoryStore::builder().bounds(small).build();
    let draining = Draining::new(large.clone(), small).unwrap();
    draining.switch();

    let sessions = Sessions::new(Encrypted::builder(draining, key(OLD)).build());
    let session = sessions.open(Presented::nothing());
    let addresses = "12 Main Street".repeat(2_500);
    session.insert("addresses", &addresses).await.unwrap();
    session.save().await.unwrap_err();

    let scan = large.abilities().scan.unwrap();
    let mut records = scan.scan(None, 100).await.unwrap();
    records.retain(|(_, record)| record.get("addresses").is_some());
    records
}

#[tokio::test]
async fn an_oversized_change_is_refused_even_if_its_store_has_larger_bounds() {
    let bounds = Bounds {
        value_bytes: 64 << 10,
        ..Bounds::default()
    };
    let small = MemoryStore::builder().bounds(bounds).build();
    let draining = Draining::new(MemoryStore::new(), small).unwrap();
    draining.switch();

    let sessions = Sessions::new(Encrypted::builder(draining, key(OLD)).build());
    let session = sessions.open(Presented::nothing());
    session.insert("language", &"de").await.unwrap();
    session.save().await.unwrap();
    let id = session.id().await.unwrap().unwrap();

    let text = JsonText::encode(&"x".repeat(bounds.value_bytes)).unwrap();
    let change = Change::new().set(EntryName::new("notes").unwrap(), text);
    let refused = sessions.store().apply(id, &change, None).await;
    assert_eq!(refused.unwrap_err().kind(), ErrorKind::TooLarge);
}

#[tokio::test]
async fn stores_with_unequal_bounds_get_no_plain_text() {
    let mut small = Bounds {
        session_bytes: 64 << 10,
        ..Bounds::default()
    };
    assert!(records_after_an_oversized_write(small).await.is_empty());

    // Now the larger store accepts the write that it is meant to refuse.
    small.value_bytes = small.session_bytes;
    for (_, record) in records_after_an_oversized_write(small).await {
        assert!(!String::from_utf8_lossy(record.as_bytes()).contains("Main Street"));
    }
}
