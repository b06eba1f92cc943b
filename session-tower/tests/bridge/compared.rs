//! Both layers: alike where tower-sessions is right, and different where it is not.

use std::sync::Arc;

use axum::Router;
use futures_util::future::join_all;
use tokio::sync::Barrier;

use crate::app::{Browser, ours, theirs};

async fn alice(app: &Router) -> Browser {
    let mut browser = Browser::new(app);
    browser.run("set:cart,login:alice").await;
    browser
}

#[tokio::test]
async fn both_keep_the_cart_at_a_sign_in_and_drop_it_at_a_sign_out() {
    for [app, other] in [theirs(), ours()] {
        let mut browser = Browser::new(&app);
        assert_eq!(browser.status("/protected").await, 401);
        assert!(browser.cookies.is_empty());
        browser.run("set:cart").await;
        let mut planted = browser.clone();
        browser.run("login:alice").await;
        assert_eq!(planted.run("user").await, "");
        assert_eq!(browser.at(&other).run("user,get:cart").await, "alice,cart");
        assert_eq!(browser.text("/protected").await, "secret");

        let mut copy = browser.clone();
        browser.run("logout").await;
        assert!(browser.cookies.is_empty());
        assert_eq!(copy.run("user,get:cart").await, "");
    }
}

#[tokio::test]
async fn both_leave_the_same_session_after_these_steps() {
    for (steps, left, is_old_cookie_valid) in [
        ("set:note,remove:cart", "alice,note", true),
        ("set:note,save,remove:note", "alice,cart", true),
        ("cycle,set:note", "alice,cart,note", false),
        ("logout,set:note", "note", false),
        ("cycle,logout", "", false),
        ("cycle,logout,set:note", "note", false),
        ("delete", "", false),
    ] {
        for [app, _] in [theirs(), ours()] {
            let mut browser = alice(&app).await;
            let mut copy = browser.clone();
            browser.run(steps).await;
            assert_eq!(browser.run("user,get:cart,get:note").await, left, "{steps}");
            let is_valid = copy.run("user").await == "alice";
            assert_eq!(is_valid, is_old_cookie_valid, "{steps}");
        }
    }
}

#[tokio::test]
async fn both_keep_the_entries_when_the_user_changes_or_is_removed() {
    for (steps, left) in [
        ("set:note,login:bob", "bob,cart,note"),
        ("set:note,remove:axum-login.data", "cart,note"),
        ("clear,set:note", "note"),
    ] {
        for [app, _] in [theirs(), ours()] {
            let mut browser = alice(&app).await;
            browser.run(steps).await;
            assert_eq!(browser.run("user,get:cart,get:note").await, left, "{steps}");
        }
    }
}

#[tokio::test]
async fn both_give_a_saved_session_its_lasting_id() {
    for [app, _] in [theirs(), ours()] {
        for steps in ["id,set:cart,save,id", "login:alice,save,id"] {
            let mut browser = Browser::new(&app);
            let id = browser.run(steps).await;
            assert_eq!((id.len(), browser.run("id").await), (22, id));
        }
    }
}

#[tokio::test]
async fn both_drop_the_edits_of_a_failed_request_but_refuse_the_cookie_that_it_gave_up() {
    for [app, _] in [theirs(), ours()] {
        let mut browser = alice(&app).await;
        assert_eq!(browser.status("/do/set:note,fail").await, 500);
        assert_eq!(browser.run("user,get:note").await, "alice");

        for steps in ["logout", "cycle", "cycle,logout"] {
            for end in ["fail", "panic", "wait,wait"] {
                let mut browser = alice(&app).await;
                let (mut copy, path) = (browser.clone(), format!("/do/{steps},{end}"));
                let request = tokio::spawn(async move { copy.status(&path).await });
                if end == "wait,wait" {
                    browser.barrier.wait().await;
                    request.abort();
                }
                let _ = request.await;
                assert_eq!(browser.run("user").await, "", "{steps},{end}");
            }
        }
    }
}

#[tokio::test]
async fn only_the_bridge_keeps_fifty_concurrent_writes() {
    for (servers, kept) in [(theirs(), 1), (ours(), 50)] {
        let mut browser = alice(&servers[0]).await;
        browser.barrier = Arc::new(Barrier::new(50));
        let tabs = servers.iter().cycle().map(|app| browser.at(app));
        let write = async |(n, mut tab): (_, Browser)| tab.run(&format!("set:{n},wait")).await;
        join_all((0..50).zip(tabs).map(write)).await;
        let reads: Vec<_> = (0..50).map(|n| format!("get:{n}")).collect();
        assert_eq!(browser.run(&reads.join(",")).await.split(',').count(), kept);
    }
}

#[tokio::test]
async fn only_on_the_bridge_a_slow_request_does_not_undo_a_sign_out() {
    for steps in ["wait,wait,set:note", "wait,wait,cycle"] {
        for ([app, other], user) in [(theirs(), "alice"), (ours(), "")] {
            let mut browser = alice(&app).await;
            let (mut slow, path) = (browser.at(&other), format!("/do/{steps}"));
            tokio::join!(slow.send(&path), async {
                browser.barrier.wait().await;
                browser.run("logout").await;
                browser.barrier.wait().await;
            });
            assert_eq!(slow.run("user").await, user, "{steps}");
        }
    }
}

#[tokio::test]
async fn only_on_the_bridge_a_deleted_session_is_not_saved_again() {
    for ([app, _], user) in [(theirs(), "alice"), (ours(), "")] {
        let mut browser = alice(&app).await;
        browser.run("set:note,delete").await;
        assert_eq!(browser.run("user").await, user);
    }
}

#[tokio::test]
async fn only_the_bridge_serves_axum_login_and_axum_messages_together() {
    let [app, _] = theirs();
    assert_eq!(Browser::new(&app).status("/messages").await, 500);

    let [app, _] = ours();
    let mut browser = Browser::new(&app);
    for (message, user) in [("welcome", "alice"), ("goodbye", "")] {
        browser.text(&format!("/flash/{message}")).await;
        assert_eq!(browser.text("/messages").await, message);
        assert_eq!(browser.text("/messages").await, "");
        assert_eq!(browser.run("user").await, user);
    }
}
