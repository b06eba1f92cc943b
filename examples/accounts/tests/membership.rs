//! Invitations, and the deletion of an account.

use session_tower::TokenFormat;

use super::fixture::*;

#[tokio::test]
async fn somebody_without_an_account_accepts_two_invitations() {
    let (mut site, alice) = Accounts::start().await;
    let bob = site.sign_up(BOB).await;
    alice.post("/team", &[("email", CAROL)]).await;
    let first = site.link(CAROL).await;
    bob.post("/team", &[("email", CAROL)]).await;
    let second = site.link(CAROL).await;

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
    carol.post("/team/1/remove", &()).await;
    assert_says(bob.visit("/team").await, "Join");

    alice.post("/team/1/remove", &()).await;
    assert_says(bob.post("/team/1/accept", &()).await, "withdrawn");

    site.execute("UPDATE invitations SET expires_at = unixepoch()")
        .await;
    assert_says(carol.post("/team/2/accept", &()).await, "expired");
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
    assert_says(alice.visit(deleted.location()).await, "is deleted");
    assert_eq!(site.mail(ALICE).await.subject, "Your account was deleted");

    // Ask the store, because a link that is presented would be removed in any case.
    let sessions = site.app.sessions();
    for link in links {
        let (_, token) = link.rsplit_once('/').unwrap();
        let token = TokenFormat::default().decode(token.as_bytes()).unwrap();
        assert!(sessions.record_of(token.id).await.unwrap().is_none());
    }
    assert_eq!(sessions.sign_out(1).await.unwrap(), 0);

    assert!(!site.accepts(ALICE, PASSWORD).await);
    assert_eq!(site.execute("DELETE FROM invitations").await, 0);
}
