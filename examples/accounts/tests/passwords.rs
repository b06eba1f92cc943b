//! Signing in, and resetting and changing a password.

use super::fixture::*;

#[tokio::test]
async fn a_sign_in_returns_to_the_requested_page_and_is_remembered_on_request() {
    let (site, _) = Accounts::start().await;
    let browser = site.app.client();
    let page = browser.visit("/?tab=7").await.location().to_owned();

    let wrong = browser
        .post(&page, &[("email", ALICE), ("password", "x")])
        .await;
    assert!(wrong.text().contains("Wrong") && !wrong.text().contains("action="));

    let mut form = vec![("email", "ALICE@example.com"), ("password", PASSWORD)];
    assert_eq!(browser.post(&page, &form).await.location(), "/?tab=7");
    browser.close();
    assert_eq!(browser.get("/").await.status(), 401);

    form.push(("remember", "on"));
    browser.post("/sign-in", &form).await;
    browser.close();
    assert_says(browser.get("/").await, ALICE);
}

#[tokio::test]
async fn a_sign_in_upgrades_an_old_hash_and_signs_nobody_out() {
    // The hash of "password", from the tests of Argon2's reference implementation.
    const DOWNGRADE: &str = "UPDATE users SET password_hash =
        '$argon2i$v=19$m=256,t=2,p=1$c29tZXNhbHQ$iekCn0Y3spW+sCcFanM2xBT63UP2sghkUoHLIUpWRS8'";
    let (site, alice) = Accounts::start().await;
    site.execute(DOWNGRADE).await;

    for _ in 0..2 {
        assert!(site.accepts(ALICE, "password").await);
    }

    let query = sqlx::query_scalar("SELECT password_hash FROM users");
    let hash: String = query.fetch_one(&site.db.0).await.unwrap();
    assert!(hash.starts_with("$argon2id$"));
    assert_eq!(alice.get("/").await.status(), 200);
}

#[tokio::test]
async fn a_reset_ends_sessions_and_older_links_and_is_reported() {
    let (mut site, alice) = Accounts::start().await;
    let older = site.ask_for_link("/forgot", ALICE).await;
    let link = site.ask_for_link("/forgot", ALICE).await;

    choose(&alice, &link, NEW_PASSWORD).await;
    assert_says(alice.visit("/sign-in").await, "new password");
    assert_eq!(alice.get("/").await.status(), 401);

    for link in [older, link] {
        assert_eq!(choose(&alice, &link, PASSWORD).await.status(), 403);
    }
    assert!(site.accepts(ALICE, NEW_PASSWORD).await);
    assert_eq!(site.mail(ALICE).await.subject, "Your password was reset");
}

#[tokio::test]
async fn a_dropped_connection_does_not_come_between_spending_a_link_and_saving() {
    let (mut site, alice) = Accounts::start().await;
    let link = site.ask_for_link("/forgot", ALICE).await;

    tokio::select! {
        biased;
        () = site.link_spent.notified() => {}
        reply = choose(&alice, &link, NEW_PASSWORD) => panic!("not dropped: {reply:?}"),
    }

    // The notice is sent once the password is saved.
    site.mail(ALICE).await;
    assert!(site.accepts(ALICE, NEW_PASSWORD).await);
}

#[tokio::test]
async fn a_space_after_the_address_does_not_matter() {
    let (mut site, alice) = Accounts::start().await;
    let typed = "Alice@example.com ";

    alice.post("/forgot", &[("email", typed)]).await;
    assert!(site.link(ALICE).await.starts_with("/reset/"));
    assert!(site.accepts(typed, PASSWORD).await);
}

#[tokio::test]
async fn the_page_of_a_link_keeps_its_address_from_other_sites() {
    let (mut site, alice) = Accounts::start().await;
    let link = site.ask_for_link("/forgot", ALICE).await;

    let page = alice.visit(&link).await;
    assert_eq!(page.headers()["referrer-policy"], "same-origin");
}

#[tokio::test]
async fn a_bad_password_is_refused_everywhere_and_costs_no_link() {
    let (mut site, alice) = Accounts::start().await;
    let reset = site.ask_for_link("/forgot", ALICE).await;
    let welcome = site.ask_for_link("/sign-up", BOB).await;

    let mistyped = [
        ("current", PASSWORD),
        ("password", NEW_PASSWORD),
        ("again", "x"),
    ];
    for path in [&reset, &welcome, "/password"] {
        assert_says(
            choose(&alice, path, &"密".repeat(14)).await,
            "Use at least 15",
        );
        assert_says(choose(&alice, path, "ILoveYouForever").await, "too common");
        assert_says(alice.post(path, &mistyped).await, "do not match");
        assert_eq!(alice.post(path, &mistyped).await.status(), 422);
        assert_eq!(alice.visit(path).await.status(), 200);
    }
}

#[tokio::test]
async fn a_change_needs_the_current_password_and_ends_the_other_sessions() {
    let (mut site, alice) = Accounts::start().await;
    let phone = site.app.signed_in(1).await;

    let guess = [
        ("current", "x"),
        ("password", NEW_PASSWORD),
        ("again", NEW_PASSWORD),
    ];
    phone.post("/password", &guess).await;
    assert!(!site.accepts(ALICE, NEW_PASSWORD).await);

    choose(&alice, "/password", NEW_PASSWORD).await;
    assert_says(alice.get("/").await, "Your password has been changed.");
    assert_eq!(phone.get("/").await.status(), 401);
    assert!(site.accepts(ALICE, NEW_PASSWORD).await);
    assert_eq!(site.mail(ALICE).await.subject, "Your password was changed");
}

#[tokio::test]
async fn neither_the_address_nor_the_current_password_is_a_new_password() {
    let (mut site, alice) = Accounts::start().await;
    let reset = site.ask_for_link("/forgot", ALICE).await;
    let welcome = site.ask_for_link("/sign-up", BOB).await;

    for (path, email) in [(&*reset, ALICE), (&welcome, BOB), ("/password", ALICE)] {
        for password in [email.to_uppercase(), format!("{email}1!")] {
            assert_says(choose(&alice, path, &password).await, "your address as");
        }
    }
    assert_says(choose(&alice, "/password", PASSWORD).await, "must differ");
}

#[tokio::test]
async fn a_hash_of_another_kind_is_logged_as_such_and_a_reset_replaces_it() {
    const ERIN: &str = "erin@example.com";
    let (mut site, _) = Accounts::start().await;
    site.sign_up(ERIN).await;

    for hash in [
        "pbkdf2_sha256$870000$c2FsdA$aGFzaA==",
        "$pbkdf2-sha256$i=1000$c29tZXNhbHQ$iekCn0Y3spW+sCcFanM2xBT63UP2sghkUoHLIUpWRS8",
    ] {
        let update = sqlx::query("UPDATE users SET password_hash = $1").bind(hash);
        update.execute(&site.db.0).await.unwrap();
        assert_says(
            site.sign_in(ERIN, PASSWORD).await,
            "Wrong email or password.",
        );
    }
    assert_eq!(logged(ERIN, "not Argon2"), 2);
    assert_eq!(logged(ERIN, "wrong password"), 0);

    let link = site.ask_for_link("/forgot", ERIN).await;
    choose(&site.app.client(), &link, NEW_PASSWORD).await;
    assert!(site.accepts(ERIN, NEW_PASSWORD).await);
}
