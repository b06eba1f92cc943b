//! Reserved entries as a release wrote them, which the recordings of `tests/compat` do not use.
//!
//! Never edit the files in `released/`. If a test here fails, stored sessions would break.

use std::time::Duration;

use session_core::adapter::{Presented, Repeats};
use session_core::store::record::EntryName;
use session_core::store::{NewRecord, Record, Remember, SessionStore as _};
use session_core::{JsonText, SessionError, SessionHandle, SessionId, Subject};
use session_core::{Timeouts, TokenFormat};

use crate::support::{Jar, World, rotate};

/// Stores the session of a file, at the time at which it began. Returns its id and its token.
async fn restore(world: &World, file: &str) -> (SessionId, Jar) {
    let mut lines = file.lines().filter(|line| !line.starts_with('#'));
    let text = lines.next().unwrap();
    let token = TokenFormat::default().decode(text.as_bytes()).unwrap();

    let digits: String = lines.collect();
    let byte = |at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap();
    let bytes: Vec<_> = (0..digits.len()).step_by(2).map(byte).collect();
    let record = Record::from_bytes(bytes).unwrap();
    let clock = &world.clock;
    clock.advance(record.created_at().since(world.sessions.now()));

    let entries = record.entries().map(|(name, text)| {
        let name = EntryName::new(name).unwrap();
        (name, JsonText::parse(text).unwrap())
    });
    let new = NewRecord::new(token.secret.hash(), Timeouts::default()).with_entries(entries);

    let store = &world.store;
    if let Some(subject) = record.subject() {
        let ticket = store.ticket(&Subject::new(subject).unwrap()).await.unwrap();
        store.sign_in(&ticket, token.id, &new, None).await.unwrap();
    } else {
        store.create(token.id, &new).await.unwrap();
    }
    (token.id, Jar(Some(text.to_owned())))
}

#[tokio::test]
async fn the_token_of_a_program_opens_its_session_only_for_programs() {
    let world = World::new();
    let (_, mut jar) = restore(&world, include_str!("released/direct.txt")).await;
    assert_eq!(world.request(&jar).id().await.unwrap(), None);

    let read = async |session: SessionHandle| {
        Ok::<_, SessionError>((session.subject().await?, session.get("score").await?))
    };
    let seen = world.sessions.run(&mut jar.0, read).await.unwrap();
    assert_eq!(seen, (Some("alice".to_owned()), Some(7)));
}

#[tokio::test]
async fn the_window_of_a_refresh_token_starts_with_the_recorded_response() {
    let answered = include_str!("released/answered.txt");
    let unanswered = include_str!("released/unanswered.txt");
    let repeats = Repeats {
        window: Duration::from_secs(30),
        forgive: false,
    };

    for (file, seconds, can_be_repeated) in [
        (unanswered, 600, true),
        (answered, 49, true),
        (answered, 50, false),
    ] {
        let world = World::new();
        let (id, _) = restore(&world, file).await;
        world.pass(seconds);

        let session = world.sessions.open(Presented::vouched(id));
        let repeated = rotate(&session, 0, repeats).await;
        assert_eq!(repeated.is_ok(), can_be_repeated, "after {seconds} s");
    }
}

#[tokio::test]
async fn a_second_click_finds_the_session_of_the_first() {
    let world = World::new();
    let (replaced, mut jar) = restore(&world, include_str!("released/visitor.txt")).await;
    restore(&world, include_str!("released/copied.txt")).await;
    let store = &world.store;
    store.delete(replaced, Remember::Secrets).await.unwrap();

    world.sign_in(&mut jar, "alice").await;
    assert_eq!(world.read(&mut jar, "cart").await, Some(1));
}
