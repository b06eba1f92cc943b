//! Migrations, and requests that reach the database at the same time.

use super::accounts::migrations;
use super::fixture::*;

#[tokio::test]
async fn a_migration_runs_once_and_the_previous_version_keeps_working() {
    let (site, alice) = Accounts::start().await;
    let pool = &site.db.0;
    let previous = match pool.connect_options().database_url.scheme() {
        "sqlite" => migrations::SQLITE,
        _ => migrations::POSTGRES,
    };
    let next = [previous, &["ALTER TABLE users ADD COLUMN probe TIMESTAMP"]].concat();

    for files in [next.as_slice(), &next, previous] {
        migrations::run(pool, files).await.unwrap();
        assert_says(alice.get("/").await, ALICE);
        assert!(site.accepts(ALICE, PASSWORD).await);
    }
    assert_eq!(site.execute("UPDATE users SET probe = NULL").await, 1);
}

#[tokio::test]
async fn the_previous_version_can_still_count_its_attempts() {
    let (site, _) = Accounts::start().await;

    let count = "INSERT INTO attempts (kind, email, client) VALUES ('password', 'a@b.c', '::1')";
    assert_eq!(site.execute(count).await, 1);
}

#[tokio::test]
async fn of_two_simultaneous_new_passwords_one_is_saved() {
    let (site, _) = Accounts::start().await;
    let alice = site.db.by_email(ALICE).await.unwrap().unwrap();

    let save = async |hash| site.db.set_password(&alice, hash).await.unwrap();
    let (one, other) = tokio::join!(save("one"), save("other"));
    assert_ne!(one.is_some(), other.is_some());
}

#[tokio::test]
async fn of_two_users_who_confirm_one_address_at_once_one_gets_it() {
    let (mut site, alice) = Accounts::start().await;
    let hers = site.approve_change(&alice, CAROL).await;

    let bob = site.sign_up(BOB).await;
    let form = [("email", CAROL), ("current", PASSWORD)];
    bob.post("/email", &form).await;
    bob.post(&site.link(BOB).await, &()).await;
    let his = site.link(CAROL).await;

    let (one, other) = tokio::join!(alice.post(&hers, &()), bob.post(&his, &()));
    let mut statuses = [one.status(), other.status()];
    statuses.sort();
    assert_eq!(statuses, [303, 422]);
}

#[tokio::test]
async fn a_member_who_accepts_again_while_being_removed_stays_out() {
    let (mut site, alice) = Accounts::start().await;
    let bob = site.sign_up(BOB).await;
    site.invite(&alice, BOB).await;
    assert_eq!(bob.post("/team/1/accept", &()).await.status(), 303);
    site.invite(&alice, BOB).await;

    tokio::join!(
        bob.post("/team/2/accept", &()),
        alice.post("/team/members/2/remove", &())
    );
    assert_eq!(site.execute("DELETE FROM members").await, 0);
}
