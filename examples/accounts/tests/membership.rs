//! Invitations, and the deletion of an account.

use session_tower::TokenFormat;

use super::fixture::*;

#[tokio::test]
async fn somebody_without_an_account_accepts_two_invitations() {
    let (mut site, alice) = Accounts::start().await;
    let bob = site.sign_up(BOB).await;
    let first = site.invite(&alice, CAROL).await;
    let second = site.invite(&bob, CAROL).await;

    let carol = site.app.client();
    assert_eq!(choose(&carol, &first, PASSWORD).await.location(), "/team");
    assert_eq!(choose(&carol, &second, NEW_PASSWORD).await.status(), 403);

    for (id, host) in [(1, ALICE), (2, BOB)] {
        assert_says(carol.visit("/team").await, &format!("Join {host}"));
        carol.post(&format!("/team/{id}/accept"), &()).await;
        assert_says(carol.visit("/team").await, &format!("the team of {host}"));
    }
}

#[tokio::test]
async fn an_invitation_is_for_one_address_until_it_expires_or_its_host_withdraws_it() {
    let (mut site, alice) = Accounts::start().await;
    let bob = site.sign_up(BOB).await;
    let carol = site.sign_up(CAROL).await;
    for guest in [BOB, CAROL] {
        alice.post("/team", &[("email", guest)]).await;
        assert_eq!(site.link(guest).await, "/team");
    }

    assert_says(carol.post("/team/1/accept", &()).await, "withdrawn");
    carol.post("/team/1/withdraw", &()).await;
    assert_says(bob.visit("/team").await, "Join");

    alice.post("/team/1/withdraw", &()).await;
    assert_says(bob.post("/team/1/accept", &()).await, "withdrawn");

    site.execute("UPDATE invitations SET expires_at = unixepoch()")
        .await;
    assert_says(carol.post("/team/2/accept", &()).await, "expired");
}

#[tokio::test]
async fn a_membership_follows_the_user_to_a_new_address() {
    const MOVED: &str = "moved@example.com";
    let (mut site, alice) = Accounts::start().await;
    let host = site.sign_up(BOB).await;
    site.invite(&host, ALICE).await;
    alice.post("/team/1/accept", &()).await;

    let link = site.approve_change(&alice, MOVED).await;
    alice.post(&link, &()).await;
    site.mail(ALICE).await;
    assert_says(host.visit("/team").await, MOVED);

    // A second invitation makes no second membership.
    site.invite(&host, MOVED).await;
    assert_eq!(alice.post("/team/2/accept", &()).await.location(), "/team");
    assert_eq!(host.visit("/team").await.text().matches(MOVED).count(), 1);

    let next_owner = site.sign_up(ALICE).await;
    site.invite(&host, ALICE).await;
    next_owner.post("/team/3/accept", &()).await;

    host.post("/team/members/1/remove", &()).await;
    assert!(!alice.visit("/team").await.text().contains(BOB));
    assert_says(next_owner.visit("/team").await, "in the team of");
}

#[tokio::test]
async fn only_the_host_removes_a_member_and_no_open_invitation_lets_them_back_in() {
    let (mut site, alice) = Accounts::start().await;
    let bob = site.sign_up(BOB).await;
    let carol = site.sign_up(CAROL).await;
    site.invite(&alice, BOB).await;
    bob.post("/team/1/accept", &()).await;
    site.invite(&alice, BOB).await;

    // Carol does not learn whose id this is, either: her own invitation stays.
    site.invite(&carol, BOB).await;
    carol.post("/team/members/2/remove", &()).await;
    assert_says(bob.visit("/team").await, "in the team of");
    assert_says(carol.visit("/team").await, BOB);

    alice.post("/team/members/2/remove", &()).await;
    assert!(!bob.visit("/team").await.text().contains(ALICE));
}

#[tokio::test]
async fn a_deletion_needs_the_password_and_leaves_no_session_link_or_cookie() {
    let (mut site, alice) = Accounts::start().await;
    let _phone = site.app.signed_in(1).await;
    let links = [
        site.ask_for_link("/forgot", ALICE).await,
        site.ask_for_link("/magic", ALICE).await,
        site.ask_for_change(&alice, CAROL).await,
    ];
    alice.post("/team", &[("email", BOB)]).await;
    site.mail(BOB).await;

    assert_says(alice.post("/delete", &[("current", "x")]).await, "Wrong");
    let deleted = alice.post("/delete", &[("current", PASSWORD)]).await;
    let cookie = deleted.headers()["set-cookie"].to_str().unwrap();
    assert!(cookie.contains("Max-Age=0"), "{cookie}");
    assert_says(alice.visit(deleted.location()).await, "has been deleted");
    assert_eq!(site.mail(ALICE).await.subject, "Your account was deleted");

    // Ask the store, because a link that is presented would be removed in any case.
    let sessions = site.app.sessions();
    for link in links {
        let (_, token) = link.rsplit_once('/').unwrap();
        let token = token.split('?').next().unwrap();
        let token = TokenFormat::default().decode(token.as_bytes()).unwrap();
        assert!(sessions.record_of(token.id).await.unwrap().is_none());
    }
    assert_eq!(sessions.sign_out_user(1).await.unwrap(), 0);

    assert!(!site.accepts(ALICE, PASSWORD).await);
    assert_eq!(site.execute("DELETE FROM invitations").await, 0);
}

#[tokio::test]
async fn a_ban_ends_the_hosts_invitations() {
    let (mut site, alice) = Accounts::start().await;
    let bob = site.sign_up(BOB).await;
    site.invite(&alice, BOB).await;

    site.execute("UPDATE users SET banned = TRUE WHERE id = 1")
        .await;
    assert!(!bob.visit("/team").await.text().contains("Join"));
    assert_says(bob.post("/team/1/accept", &()).await, "withdrawn");
}

#[tokio::test]
async fn a_host_cannot_join_their_own_team() {
    let (mut site, alice) = Accounts::start().await;
    assert_says(
        alice.post("/team", &[("email", ALICE)]).await,
        "somebody else",
    );

    // They may have moved to an address that they had invited.
    site.invite(&alice, CAROL).await;
    site.execute("UPDATE invitations SET email = 'alice@example.com'")
        .await;
    assert!(!alice.visit("/team").await.text().contains("Join"));
    assert_says(alice.post("/team/1/accept", &()).await, "withdrawn");
}

#[tokio::test]
async fn an_invitation_that_another_user_opens_says_who_is_signed_in() {
    let (mut site, alice) = Accounts::start().await;
    site.sign_up(BOB).await;
    let carol = site.sign_up(CAROL).await;
    let link = site.invite(&alice, BOB).await;

    let page = carol.visit(&link).await;
    assert_says(
        page.clone(),
        &format!("There are no invitations for {CAROL}"),
    );
    assert_says(page, "Sign in with another address");
}
