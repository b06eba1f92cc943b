//! `take_item` gives an item of a list to one caller. `take.rs` tests the steps that both share.

use std::assert_matches;

use futures_util::future::join_all;
use session_core::adapter::{CookieAction, HandlerOutcome};
use session_core::{JsonText, Key};
use test_intercept::Verb;

use crate::support::{Jar, World, assert_fails};

const TABS: Key<Vec<u32>> = Key::new("tabs");

async fn visitor(world: &World, list: &str) -> Jar {
    let mut jar = Jar::default();
    let session = world.request(&jar);
    let list = JsonText::parse(list).unwrap();
    session.insert_text(TABS.name(), list).await.unwrap();
    world.answer(&session, &mut jar).await;
    jar
}

async fn stored(world: &World, jar: &Jar) -> String {
    world.request(jar).text(TABS.name()).await.unwrap().unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_hundred_tabs_each_get_their_own_item() {
    let world = World::new();
    let jar = visitor(&world, &format!("{:?}", Vec::from_iter(0..100))).await;
    world.store.yield_by(1);

    join_all((0..100).map(async |own| {
        let taken = world.request(&jar).take_item(TABS, |tab| *tab == own).await;
        assert_eq!(taken.unwrap(), Some(own));
    }))
    .await;
    assert_eq!(stored(&world, &jar).await, "[]");
}

#[tokio::test(start_paused = true)]
async fn no_fault_repeats_an_item_or_loses_another() {
    for seed in 0..100 {
        let here = World::new();
        let there = here.restarted(|builder| builder);
        let jar = visitor(&here, "[1,2,3]").await;
        here.store.yield_by(seed);
        here.store.fail_thousandths(300);

        let takes = [&here, &there, &here, &there]
            .map(async |server| server.request(&jar).take_item(TABS, |tab| *tab == 2).await);
        let results = join_all(takes).await;
        let winners = results.iter().filter(|taken| matches!(taken, Ok(Some(_))));

        here.store.fail_thousandths(0);
        match (winners.count(), stored(&here, &jar).await.as_str()) {
            (1, "[1,3]") => {}
            (0, "[1,3]" | "[1,2,3]") if results.iter().any(Result::is_err) => {}
            outcome => panic!("seed {seed}: {outcome:?}"),
        }
    }
}

#[tokio::test]
async fn only_the_first_match_goes_and_the_others_keep_their_unknown_fields() {
    #[derive(serde::Deserialize)]
    struct Tab {
        id: u32,
    }

    let world = World::new();
    let jar = visitor(&world, r#"[{"id":1},{"new":1.50,"id":1}]"#).await;
    let session = world.request(&jar);
    let taken = session.take_item("tabs", |tab: &Tab| tab.id == 1).await;
    assert!(taken.unwrap().is_some());

    session.commit(HandlerOutcome::Failed).await;
    assert_eq!(stored(&world, &jar).await, r#"[{"new":1.50,"id":1}]"#);
}

#[tokio::test]
async fn an_absent_item_costs_no_write_and_creates_no_session() {
    let world = World::new();
    let known = visitor(&world, "[1]").await;

    for (jar, expected) in [(Jar::default(), vec![]), (known, vec![Verb::Load])] {
        world.store.calls();
        let session = world.request(&jar);
        session.insert("pending", &1).await.unwrap();
        assert_eq!(session.take_item(TABS, |_| false).await.unwrap(), None);

        let commit = session.commit(HandlerOutcome::Failed).await;
        assert_matches!(commit.cookie, CookieAction::Keep);
        assert_eq!(world.store.calls(), expected);
    }
}

#[tokio::test]
async fn an_unreadable_list_is_left_alone() {
    let world = World::new();
    for text in ["1", r#"[1,"two"]"#] {
        let jar = visitor(&world, text).await;
        let session = world.request(&jar);

        assert_eq!(session.take_item(TABS, |_| true).await.unwrap(), None);
        let strict = session.take_item(TABS.strict(), |_| true).await;
        assert_fails!(strict, Decode { .. });
        assert_eq!(stored(&world, &jar).await, text);
    }
}
