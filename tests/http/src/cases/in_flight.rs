//! Requests that are under way when their session ends, and requests whose client disconnects.

use std::assert_matches;
use std::sync::Arc;
use std::time::Duration;

use http::{Response, StatusCode, request};
use hyper::body::Incoming;
use session_core::{LinkPurpose, SessionError, SessionHandle};
use session_http::WhenEnded;
use test_example::User;
use test_intercept::Verb;
use tokio::sync::{Notify, Semaphore, oneshot};

use super::races::around;
use crate::client::{assert_problem, cookie, get, post, set_cookies, text, with};
use crate::suite::Case;
use crate::world::{Given, World, as_alice, insert_1, insert_2, read_n, sign_out};

pub(super) fn cases() -> Vec<Case> {
    cases![
        a_session_that_ended_meanwhile_stays_ended_and_the_late_write_is_refused,
        the_late_response_to_a_safe_method_passes_without_a_cookie,
        the_application_may_let_a_late_response_pass,
        a_signed_out_user_gets_a_new_session_with_the_next_request,
        of_a_request_whose_client_went_away_nothing_is_committed,
        a_sign_in_goes_on_when_its_client_goes_away,
        a_handler_that_has_taken_a_value_goes_on_when_its_client_goes_away,
        a_handler_that_has_spent_a_link_goes_on_when_its_client_goes_away,
        a_change_of_password_goes_on_when_its_client_goes_away,
        a_factor_whose_client_has_gone_away_signs_nobody_out,
        a_clone_that_outlives_the_response_can_no_longer_write,
        a_user_stays_signed_in_until_their_upload_ends,
        a_script_that_polls_keeps_nobody_signed_in,
    ]
}

/// Plays a request that loads its session, lets it be destroyed by another, and then writes.
async fn overtaken(world: &World, cookie: &str, method: &str) -> Response<Incoming> {
    let request = || with(post("/"), cookie);
    let signing_out = world.play(request(), sign_out);
    let (slow, signed_out) = around(world, request().method(method), insert_2, signing_out).await;
    assert!(set_cookies(&signed_out)[0].starts_with("__Host-id=; "));
    slow
}

/// SECURITY 24, 25
async fn a_session_that_ended_meanwhile_stays_ended_and_the_late_write_is_refused(given: Given) {
    let world = given.world().await;
    let alice = world.signed_in("alice").await;
    let response = overtaken(&world, &alice, "POST").await;
    assert_eq!(set_cookies(&response), [""; 0]);
    assert_problem(response, 409, "ended").await;
    assert_eq!(world.subject(&alice).await, None);
    assert_eq!(world.how_many("alice").await, 0);
}

/// SECURITY 25
async fn the_late_response_to_a_safe_method_passes_without_a_cookie(given: Given) {
    let world = given.world().await;
    let alice = world.signed_in("alice").await;
    let response = overtaken(&world, &alice, "GET").await;
    assert_eq!(response.status(), 200);
    assert_eq!(set_cookies(&response), [""; 0]);
}

/// SECURITY 25
async fn the_application_may_let_a_late_response_pass(given: Given) {
    let world = given
        .with(|transport, _| transport.with_when_ended(WhenEnded::Pass))
        .await;
    let alice = world.signed_in("alice").await;
    let response = overtaken(&world, &alice, "POST").await;
    assert_eq!(response.status(), 200);
    assert_eq!(set_cookies(&response), [""; 0]);
    assert_eq!(world.subject(&alice).await, None);
}

async fn a_signed_out_user_gets_a_new_session_with_the_next_request(given: Given) {
    let world = given.world().await;
    let alice = world.signed_in("alice").await;
    world.play(with(post("/"), &alice), sign_out).await;
    let response = world.play(with(post("/"), &alice), insert_1).await;
    let visitor = cookie(&response).unwrap();
    assert_ne!(visitor, alice);
    assert_eq!(world.subject(&visitor).await, None);
    assert_eq!(world.n(&visitor).await, Some(1));
}

/// Tells when a handler is dropped.
struct OnDrop(Arc<Notify>);

impl Drop for OnDrop {
    fn drop(&mut self) {
        self.0.notify_one();
    }
}

async fn of_a_request_whose_client_went_away_nothing_is_committed(given: Given) {
    let world = given.world().await;
    let visitor = world.visitor().await;
    let (reached, dropped) = (Arc::new(Notify::new()), Arc::new(Notify::new()));
    let stuck = {
        let (reached, on_drop) = (reached.clone(), OnDrop(dropped.clone()));
        world.play(with(post("/"), &visitor), async move |session| {
            let _on_drop = on_drop;
            session.insert("n", &2).await?;
            reached.notify_one();
            std::future::pending::<Result<StatusCode, _>>().await
        })
    };
    tokio::select! {
        _ = stuck => unreachable!("the handler never responds"),
        () = reached.notified() => {}
    }
    dropped.notified().await;
    assert_eq!(world.n(&visitor).await, Some(1));
    world.play(with(post("/"), &visitor), sign_out).await;
    assert_eq!(world.n(&visitor).await, None);
}

async fn a_sign_in_goes_on_when_its_client_goes_away(given: Given) {
    let world = given.world().await;
    let mut pause = world.store.pause(&[Verb::SignIn]);
    let entering = world.play(post("/"), as_alice);
    tokio::select! {
        _ = entering => unreachable!("the sign-in is held back"),
        () = pause.arrival() => {}
    }
    assert_eq!(world.how_many("alice").await, 0);
    drop(pause);
    while world.how_many("alice").await == 0 {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Lets a handler make its client close the connection.
struct Client {
    leave: oneshot::Sender<()>,
    is_request_dropped: bool,
}

impl Client {
    /// Returns once the server has dropped the request, and another task has taken it over.
    async fn disconnect(self) {
        let task = tokio::task::try_id();
        self.leave.send(()).unwrap();

        // Such a server shows nothing to wait for. It only gets the time to notice.
        if !self.is_request_dropped {
            return tokio::time::sleep(Duration::from_millis(200)).await;
        }
        while tokio::task::try_id() == task {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

/// Plays a request whose handler disconnects its client, and waits for the handler to succeed.
async fn play_without_client<F>(
    world: &World,
    request: request::Builder,
    handler: impl FnOnce(SessionHandle, Client) -> F + Send + 'static,
) where
    F: Future<Output = Result<(), SessionError>> + Send + 'static,
{
    let (leave, has_left) = oneshot::channel();
    let client = Client {
        leave,
        is_request_dropped: world.drops_requests,
    };

    let (finish, finished) = oneshot::channel();
    let response = world.play(request, async move |session| {
        let result = handler(session, client).await;
        finish.send(result).unwrap();
        StatusCode::OK
    });

    tokio::select! {
        _ = response => unreachable!("the handler waits for its client to leave"),
        _ = has_left => {}
    }
    finished.await.expect("a handler that finishes").unwrap();
}

async fn a_handler_that_has_taken_a_value_goes_on_when_its_client_goes_away(given: Given) {
    let world = given.world().await;
    for request in [post("/"), get("/"), post("/twice"), post("/guarded")] {
        let visitor = world.visitor().await;

        play_without_client(&world, with(request, &visitor), async |session, client| {
            assert_eq!(session.take::<u32>("n").await?, Some(1));
            client.disconnect().await;
            session.insert("n", &2).await
        })
        .await;

        // The commit follows the handler.
        while world.n(&visitor).await != Some(2) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

async fn a_handler_that_has_spent_a_link_goes_on_when_its_client_goes_away(given: Given) {
    const RESET: LinkPurpose<User> =
        LinkPurpose::new("reset", Duration::from_mins(1), |user| &user.email);
    let world = given.with_users().world().await;
    let alice = world.signed_in("alice").await;
    let user = User::new("alice");
    let token = world.sessions.issue_link(RESET, &user).await.unwrap();

    let db = world.db.clone();
    play_without_client(&world, post("/"), async move |session, client| {
        let user = session.spend_link(RESET, &token).await?;
        client.disconnect().await;
        db.set_password_hash(&user.name, "new").await.unwrap();
        Ok(())
    })
    .await;

    assert_eq!(world.subject(&alice).await, None);
}

async fn a_change_of_password_goes_on_when_its_client_goes_away(given: Given) {
    let world = given.with_users().world().await;
    world.signed_in("alice").await;
    let laptop = world.signed_in("alice").await;

    let db = world.db.clone();
    let request = with(post("/"), &laptop);
    play_without_client(&world, request, async move |session, client| {
        let save = async {
            client.disconnect().await;
            db.set_password_hash("alice", "new").await
        };
        session.change_password(save).await
    })
    .await;

    assert_eq!(world.db.change("alice", |_| {}).password_hash, "new");
    assert_eq!(world.how_many("alice").await, 1);
}

async fn a_factor_whose_client_has_gone_away_signs_nobody_out(given: Given) {
    let world = given.with_users().world().await;
    for is_first_factor in [false, true] {
        let alice = world.signed_in("alice").await;
        world.play(with(post("/"), &alice), insert_1).await;

        let request = with(post("/"), &alice);
        play_without_client(&world, request, async move |session, client| {
            assert_eq!(session.take::<u32>("n").await?, Some(1));
            client.disconnect().await;

            let user = User::new("alice");
            let given = if is_first_factor {
                session.sign_in_as(&user).require_second_factor("/").await
            } else {
                session.confirm(&user, "hwk").await
            };
            assert_matches!(given, Err(SessionError::Committed));
            Ok(())
        })
        .await;

        assert_eq!(world.subject(&alice).await.as_deref(), Some("alice"));
    }
}

async fn a_clone_that_outlives_the_response_can_no_longer_write(given: Given) {
    let world = given.world().await;
    let visitor = world.visitor().await;
    let (responded, tried) = (Arc::new(Notify::new()), Arc::new(Semaphore::new(0)));
    let response = {
        let (responded, tried) = (responded.clone(), tried.clone());
        world.play(with(get("/"), &visitor), async move |session| {
            session.get::<u32>("n").await?;
            tokio::spawn(async move {
                responded.notified().await;
                let refused = session.insert("n", &2).await.unwrap_err();
                assert_matches!(refused, SessionError::Committed);
                tried.add_permits(1);
            });
            Ok(StatusCode::OK)
        })
    };
    response.await;
    responded.notify_one();
    let _tried = tried.acquire().await.unwrap();
    assert_eq!(world.n(&visitor).await, Some(1));
}

/// The server looks after an upload that takes more than a second. Meanwhile the same user's second
/// tab gets newer cookies.
async fn a_user_stays_signed_in_until_their_upload_ends(given: Given) {
    for reads_first in [false, true] {
        let world = given.world().await;
        let mut tab = world.signed_in("alice").await;
        world.play(with(get("/"), &tab), read_n).await;
        world.store.calls();
        let received = Arc::new(Notify::new());
        let upload = {
            let received = received.clone();
            world.play(with(post("/"), &tab), async move |session| {
                if reads_first {
                    session.subject().await?;
                }
                received.notified().await;
                session.insert("n", &2).await?;
                Ok(session.subject().await?.unwrap_or_default())
            })
        };
        let upload = tokio::spawn(upload);
        while !world.store.calls().contains(&Verb::Load) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        for _ in 0..4 {
            world.pass(16 * 60);
            let page = world.play(with(get("/"), &tab), read_n).await;
            tab = cookie(&page).expect("a newer cookie");
            world.play(with(get("/"), &tab), read_n).await;
        }
        received.notify_one();
        let response = upload.await.unwrap();
        assert_eq!(set_cookies(&response), [""; 0], "{reads_first}");
        assert_eq!(text(response).await, "alice", "{reads_first}");
        assert_eq!(world.subject(&tab).await.as_deref(), Some("alice"));
        assert_eq!(world.n(&tab).await, Some(2));
    }
}

/// SECURITY 28.
async fn a_script_that_polls_keeps_nobody_signed_in(given: Given) {
    let world = given.world().await;
    for polls in [true, false] {
        let alice = world.signed_in("alice").await;
        world.play(with(get("/"), &alice), read_n).await;
        for _ in 0..2 {
            world.pass(14 * 60);
            let request = with(get("/"), &alice);
            let request = match polls {
                true => request.header("x-session-idle", "1"),
                false => request,
            };
            world.play(request, read_n).await;
        }
        world.pass(2 * 60);
        let is_signed_in = world.subject(&alice).await.is_some();
        assert_eq!(is_signed_in, !polls);
    }
}
