//! Requests of one client, or of one user, at the same time.

use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join_all};
use http::{Response, StatusCode, request};
use hyper::body::Incoming;
use session_core::{LimitPolicy, SessionError, SessionHandle, SignIn, SignInLimit};
use tokio::sync::{Barrier, oneshot};

use crate::client::{assert_problem, cookie, get, post, set_cookies, text, with};
use crate::site::IntoResponse;
use crate::suite::Case;
use crate::world::{Given, World, as_alice, insert_2, read_n, renew, sign_out};

pub(super) fn cases() -> Vec<Case> {
    cases![
        two_requests_keep_each_others_entries,
        a_hundred_increments_beside_other_writes_make_a_hundred,
        of_eight_requests_that_take_an_entry_one_gets_it,
        each_item_of_a_list_goes_to_one_request,
        a_taken_entry_stays_taken_if_its_handler_fails,
        fifty_sign_ins_at_once_leave_three_sessions_and_they_are_the_ones_listed,
        a_cookie_that_is_set_while_all_are_signed_out_works_exactly_if_it_is_listed,
        a_late_response_leaves_a_newer_cookie_alone,
        a_sign_in_under_way_brings_nothing_back_that_was_signed_out,
        a_sign_in_as_the_same_user_does_not_outrun_a_sign_out,
        of_two_renewals_at_once_one_sets_the_cookie_that_works,
        of_two_sign_ins_at_once_either_cookie_works,
        of_many_requests_at_the_renewal_interval_one_gets_a_new_cookie,
    ]
}

/// Sends a request whose handler loads the session, waits for `meanwhile`, and goes on with `rest`.
pub(super) async fn around<T, Fut, A>(
    world: &World,
    request: request::Builder,
    rest: impl FnOnce(SessionHandle) -> Fut + Send + 'static,
    meanwhile: impl Future<Output = T>,
) -> (Response<Incoming>, T)
where
    Fut: Future<Output = A> + Send + 'static,
    A: IntoResponse,
{
    let ((loaded, has_loaded), (go_on, may_go_on)) = (oneshot::channel(), oneshot::channel());
    let slow = world.play(request, async move |session| {
        loaded.send(session.id().await.unwrap()).unwrap();
        may_go_on.await.unwrap();
        rest(session).await
    });
    join(slow, async {
        has_loaded.await.unwrap();
        let done = meanwhile.await;
        go_on.send(()).unwrap();
        done
    })
    .await
}

async fn names(session: SessionHandle) -> Result<String, SessionError> {
    let mut names = session.names().await?;
    names.sort();
    Ok(names.join(" "))
}

async fn two_requests_keep_each_others_entries(given: Given) {
    let world = given.world().await;
    let visitor = world.visitor().await;
    let early = world.play(with(post("/"), &visitor), async |session| {
        session.insert("early", &1).await?;
        Ok(StatusCode::OK)
    });
    let (late, early) = around(&world, with(post("/"), &visitor), insert_2, early).await;
    assert_eq!([late.status(), early.status()], [StatusCode::OK; 2]);
    assert_eq!(world.n(&visitor).await, Some(2));
    let names = world.play(with(get("/"), &visitor), names).await;
    assert_eq!(text(names).await, "early n");
}

async fn a_hundred_increments_beside_other_writes_make_a_hundred(given: Given) {
    let world = given.world().await;
    // `n` is absent at first.
    let first = world.play(post("/"), async |session| {
        session.insert("other-5", &0).await?;
        Ok(StatusCode::OK)
    });
    let visitor = cookie(&first.await).unwrap();
    let requests = (0..120).map(|number| {
        world.play(with(post("/"), &visitor), async move |session| {
            if number % 6 == 5 {
                session.insert(&format!("other-{number}"), &1).await?;
            } else {
                let add = |n: Option<u32>| async move {
                    tokio::time::sleep(Duration::from_millis(1)).await;
                    n.unwrap_or(0) + 1
                };
                session.update_async("n", add).await?;
            }
            Ok(StatusCode::OK)
        })
    });
    for response in join_all(requests).await {
        assert_eq!(response.status(), 200);
    }
    assert_eq!(world.n(&visitor).await, Some(100));
    let names = world.play(with(get("/"), &visitor), names).await;
    assert_eq!(text(names).await.split(' ').count(), 21);
}

async fn of_eight_requests_that_take_an_entry_one_gets_it(given: Given) {
    let world = given.world().await;
    let visitor = world.visitor().await;

    let all_have_loaded = Arc::new(Barrier::new(8));
    let requests = (0..8).map(|_| {
        let all_have_loaded = Arc::clone(&all_have_loaded);
        world.play(with(post("/"), &visitor), async move |session| {
            session.id().await?;
            all_have_loaded.wait().await;

            Ok(match session.take::<u32>("n").await? {
                Some(_) => StatusCode::CREATED,
                None => StatusCode::OK,
            })
        })
    });

    let responses = join_all(requests).await;
    let mut statuses: Vec<_> = responses.iter().map(Response::status).collect();
    statuses.sort();
    assert_eq!(statuses, [200, 200, 200, 200, 200, 200, 200, 201]);
    assert_eq!(world.n(&visitor).await, None);
}

async fn each_item_of_a_list_goes_to_one_request(given: Given) {
    let world = given.world().await;
    let stored = world.play(post("/"), async |session| {
        session.insert("tabs", &["a", "b"]).await?;
        Ok(StatusCode::OK)
    });
    let visitor = cookie(&stored.await).unwrap();

    let all_have_loaded = Arc::new(Barrier::new(4));
    let requests = ["a", "a", "b", "b"].map(|wanted| {
        let all_have_loaded = Arc::clone(&all_have_loaded);
        world.play(with(post("/"), &visitor), async move |session| {
            session.id().await?;
            all_have_loaded.wait().await;

            let taken = session.take_item("tabs", |tab: &String| tab == wanted);
            Ok(taken.await?.unwrap_or_default())
        })
    });

    let responses = join_all(requests).await;
    let taken = join_all(responses.into_iter().map(text)).await;
    assert_eq!(taken.concat(), "ab");
}

async fn a_taken_entry_stays_taken_if_its_handler_fails(given: Given) {
    let world = given.world().await;
    let visitor = world.visitor().await;

    let failed = world.play(with(post("/"), &visitor), async |session| {
        assert_eq!(session.take("n").await?, Some(1));
        Ok(StatusCode::BAD_GATEWAY)
    });
    assert_eq!(failed.await.status(), StatusCode::BAD_GATEWAY);
    assert_eq!(world.n(&visitor).await, None);
}

/// Checks that the cookies that work are those of alice's listed devices, and returns their number.
async fn usable_and_listed(world: &World, cookies: &[String]) -> usize {
    let mut usable = BTreeSet::new();
    for cookie in cookies {
        world.visit("/me", cookie).await;
        usable.extend(world.id(cookie).await);
    }
    let listed = world.sessions.devices_of("alice").await.unwrap();
    assert_eq!(usable, listed.iter().map(|device| device.id).collect());
    usable.len()
}

/// SECURITY 38
async fn fifty_sign_ins_at_once_leave_three_sessions_and_they_are_the_ones_listed(given: Given) {
    let world = given.world().await;
    let sign_ins = (0..50).map(|_| {
        world.play(post("/"), async |session| {
            let ticket = session.sessions().begin_sign_in("alice").await?;
            let limit = SignInLimit {
                max: NonZeroUsize::new(3).unwrap(),
                policy: LimitPolicy::EndOldest,
            };
            session
                .sign_in(SignIn::new(ticket).limit(Some(limit)))
                .await?;
            Ok(StatusCode::OK)
        })
    });
    let responses = join_all(sign_ins).await;
    let cookies: Vec<_> = responses.iter().map(|it| cookie(it).unwrap()).collect();
    assert_eq!(usable_and_listed(&world, &cookies).await, 3);
}

/// SECURITY 36
async fn a_cookie_that_is_set_while_all_are_signed_out_works_exactly_if_it_is_listed(given: Given) {
    let world = given.world().await;
    for _ in 0..5 {
        let first = world.signed_in("alice").await;
        let sign_ins = || join_all((0..10).map(|_| world.play(post("/"), as_alice)));
        let everywhere = world.play(with(post("/"), &first), async |session| {
            session.sign_out_everywhere().await?;
            Ok(StatusCode::OK)
        });
        let (before, everywhere, after) = tokio::join!(sign_ins(), everywhere, sign_ins());
        assert_eq!(everywhere.status(), 200);
        assert_eq!(world.subject(&first).await, None);
        let mut cookies = Vec::new();
        for response in before.into_iter().chain(after) {
            match response.status() {
                StatusCode::OK => cookies.push(cookie(&response).unwrap()),
                _ => assert_problem(response, 401, "revoked").await,
            }
        }
        usable_and_listed(&world, &cookies).await;
        world.sessions.sign_out_user("alice").await.unwrap();
    }
}

/// SECURITY 25
async fn a_late_response_leaves_a_newer_cookie_alone(given: Given) {
    let world = given.world().await;
    for what in ["sign-in", "again", "renew", "sign-out-and-in"] {
        let old = match what {
            "sign-in" => world.visitor().await,
            _ => world.signed_in("alice").await,
        };
        let meanwhile = async {
            let request = with(post("/"), &old);
            let response = match what {
                "renew" => world.play(request, renew).await,
                "sign-out-and-in" => {
                    world.play(request, sign_out).await;
                    world.play(post("/"), as_alice).await
                }
                _ => world.play(request, as_alice).await,
            };
            let newer = cookie(&response).unwrap();
            // Presenting the new cookie ends the previous session.
            world.visit("/me", &newer).await;
            newer
        };
        let (late, newer) = around(&world, with(post("/"), &old), insert_2, meanwhile).await;
        assert_eq!(set_cookies(&late), [""; 0], "{what}");
        assert!(late.status().is_client_error(), "{what}");
        assert_eq!(world.subject(&newer).await.as_deref(), Some("alice"));
        assert_ne!(world.n(&newer).await, Some(2), "{what}");
    }
}

/// SECURITY 24
async fn a_sign_in_under_way_brings_nothing_back_that_was_signed_out(given: Given) {
    let world = given.world().await;
    let visitor = world.visitor().await;
    let out = world.play(with(post("/"), &visitor), sign_out);
    let (signed_in, out) = around(&world, with(post("/"), &visitor), as_alice, out).await;
    assert_eq!(out.status(), 200);
    let again = cookie(&signed_in).unwrap();
    assert_eq!(world.subject(&again).await.as_deref(), Some("alice"));
    assert_eq!(world.n(&again).await, None);
}

/// SECURITY 119
async fn a_sign_in_as_the_same_user_does_not_outrun_a_sign_out(given: Given) {
    let world = given.world().await;
    let alice = world.signed_in("alice").await;
    let out = world.play(with(post("/"), &alice), sign_out);

    let (refused, out) = around(&world, with(post("/"), &alice), as_alice, out).await;

    assert_eq!(out.status(), 200);
    assert_eq!(refused.status(), 401);
    assert_eq!(cookie(&refused), None);
    assert_eq!(world.how_many("alice").await, 0);
}

/// SECURITY 27
async fn of_two_renewals_at_once_one_sets_the_cookie_that_works(given: Given) {
    let world = given.world().await;
    let alice = world.signed_in("alice").await;
    world.visit("/me", &alice).await;
    let id = world.id(&alice).await;
    let first = world.play(with(post("/"), &alice), renew);
    let (second, first) = around(&world, with(post("/"), &alice), renew, first).await;
    assert_eq!(set_cookies(&second), [""; 0]);
    assert_eq!(world.id(&alice).await, None);
    assert_eq!(world.id(&cookie(&first).unwrap()).await, id);
}

async fn of_two_sign_ins_at_once_either_cookie_works(given: Given) {
    let world = given.world().await;
    for kept in [0, 1] {
        let visitor = world.visitor().await;
        let sign_in = || world.play(with(post("/"), &visitor), as_alice);
        let responses = join_all([sign_in(), sign_in()]).await;
        let alice = cookie(&responses[kept]).unwrap();
        for _ in 0..3 {
            let me = world.visit("/me", &alice).await;
            assert_eq!(text(me).await, "alice");
        }
        assert_eq!(world.n(&alice).await, Some(1));
    }
}

/// SECURITY 30
async fn of_many_requests_at_the_renewal_interval_one_gets_a_new_cookie(given: Given) {
    let world = given.world().await;
    let alice = world.signed_in("alice").await;
    world.play(with(post("/"), &alice), insert_2).await;
    let id = world.id(&alice).await;
    world.pass(16 * 60);
    let requests = (0..20).map(|_| world.play(with(get("/"), &alice), read_n));
    let set: Vec<_> = join_all(requests).await.iter().filter_map(cookie).collect();
    let [renewed] = &set[..] else {
        panic!("{set:?}")
    };
    assert_ne!(*renewed, alice);
    // The old and the new cookie reach the same session.
    for cookie in [&alice, renewed] {
        assert_eq!(world.id(cookie).await, id);
        assert_eq!(world.n(cookie).await, Some(2));
    }
}
