//! Sessions that move in from another system.

use std::assert_matches;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use session_core::adapter::CookieAction;
use session_core::{
    Adopted, Adoption, EventKind, LimitPolicy, SessionHandle, SessionsBuilder, SignIn, Timeouts,
    Timestamp, Verdict,
};
use test_intercept::{Fault, Verb};

use crate::support::{Jar, World, assert_fails, at_most};

const HOUR: u64 = 60 * 60;
const LIFETIME: Duration = Duration::from_secs(14 * 24 * HOUR);

/// An application that has replaced another one. A former cookie is `<user>/<device>`.
struct Site {
    world: World,
    adoption: Adoption,
    is_former_down: Arc<AtomicBool>,
}

impl Site {
    fn new() -> Self {
        Self::with(|builder| builder, |adopted| adopted)
    }

    fn with(
        set_up: impl FnOnce(SessionsBuilder) -> SessionsBuilder,
        describe: fn(Adopted) -> Adopted,
    ) -> Self {
        let is_former_down = Arc::new(AtomicBool::new(false));
        let is_down = Arc::clone(&is_former_down);
        let adoption = Adoption::new(LIFETIME, move |cookie| {
            let is_down = is_down.load(Ordering::Relaxed);
            let found = cookie.split_once('/').map(|(user, _)| {
                let adopted = Adopted::new(format!("{cookie:16}")).entry("cart", &3);
                describe(if user.is_empty() {
                    adopted
                } else {
                    adopted.user(user)
                })
            });
            std::future::ready(if is_down {
                Err("down".into())
            } else {
                Ok(found)
            })
        });
        let world = World::with(set_up);
        world.sessions.note_adoption(&adoption);
        Self {
            world,
            adoption,
            is_former_down,
        }
    }

    fn request(&self, jar: &Jar, former: &str) -> SessionHandle {
        let presented = jar
            .presented()
            .with_adoptable(&self.adoption, [former.as_bytes()]);
        self.world.sessions.open(presented)
    }

    /// Returns who is signed in for a client with this jar and this former cookie.
    async fn who(&self, jar: &mut Jar, former: &str) -> Option<String> {
        let session = self.request(jar, former);
        let subject = session.subject().await.unwrap();
        self.world.answer(&session, jar).await;
        subject
    }

    /// Returns whether a former cookie opens a session by itself.
    async fn opens(&self, former: &str) -> bool {
        self.request(&Jar::default(), former)
            .id()
            .await
            .unwrap()
            .is_some()
    }

    async fn moved_in(&self, former: &str) -> Jar {
        let mut jar = Jar::default();
        self.who(&mut jar, former).await;
        assert!(jar.0.is_some());
        jar
    }
}

#[tokio::test]
async fn user_and_entries_remain_and_the_former_cookie_goes_once_ours_has_come_back() {
    let site = Site::new();
    for (former, user) in [("alice/laptop", Some("alice")), ("/laptop", None)] {
        let mut jar = Jar::default();
        for has_come_back in [false, true] {
            let session = site.request(&jar, former);
            assert_eq!(session.subject().await.unwrap().as_deref(), user);
            assert_eq!(session.get("cart").await.unwrap(), Some(3));
            let commit = site.world.answer(&session, &mut jar).await;
            assert_eq!(commit.removes_former_cookie, has_come_back);
        }
        assert_eq!(site.world.read(&mut jar, "cart").await, Some(3));
        assert_eq!(site.world.events(), [EventKind::Adopted]);
    }
}

#[tokio::test]
async fn concurrent_first_requests_and_lost_responses_make_one_session() {
    for seed in 0..20 {
        let site = Site::new();
        site.world.store.yield_by(seed);
        let request = async |number: u32| {
            let session = site.request(&Jar::default(), "alice/laptop");
            session
                .insert(format!("tab {number}").as_str(), &number)
                .await
                .unwrap();
            site.world.answer(&session, &mut Jar::default()).await;
        };
        join_all((0..20).map(request)).await;
        site.world.pass(600);
        let jar = site.moved_in("alice/laptop").await;
        assert_eq!(site.world.request(&jar).names().await.unwrap().len(), 21);
        assert_eq!(site.world.sessions.count().await.unwrap(), 1);
    }
}

#[tokio::test]
async fn the_former_cookie_opens_nothing_after_any_end_of_its_session() {
    for way in ["sign out", "renew", "sign in", "administrator", "idle"] {
        let site = Site::new();
        let (world, mut jar) = (&site.world, site.moved_in("alice/laptop").await);
        match way {
            "sign out" => world.sign_out(&mut jar).await,
            "renew" => world.renew(&mut jar).await,
            "sign in" => drop(world.sign_in(&mut jar, "bob").await),
            "idle" => world.pass(HOUR),
            _ => {
                let id = world.id(&jar).await;
                world.sessions.end_session(id).await.unwrap();
            }
        }
        for seconds in [0, 61, 13 * 24 * HOUR] {
            world.pass(seconds);
            assert!(!site.opens("alice/laptop").await, "{way}, {seconds} s");
        }
    }
}

#[tokio::test]
async fn a_sign_out_everywhere_covers_sessions_that_have_not_moved_yet() {
    for way in ["everywhere", "others", "another process"] {
        let site = Site::new();
        let (world, mut jar) = (&site.world, site.moved_in("alice/laptop").await);
        // Lets the announcement be written.
        tokio::task::yield_now().await;
        match way {
            "everywhere" => drop(world.sessions.sign_out_user("alice").await.unwrap()),
            "others" => world.sign_out_others(&mut jar).await,
            _ => drop(
                world
                    .restarted(|it| it)
                    .sessions
                    .sign_out_user("alice")
                    .await
                    .unwrap(),
            ),
        }
        assert_eq!(world.who(&mut jar).await.is_some(), way == "others");
        world.pass(13 * 24 * HOUR);
        assert!(!site.opens("alice/phone").await, "{way}");
        assert!(site.opens("bob/phone").await, "{way}");
    }
}

#[tokio::test]
async fn a_sign_out_everywhere_beside_the_first_request_leaves_no_session() {
    for seed in 0..200 {
        let site = Site::new();
        site.world.store.yield_by(seed);
        let sign_out = async {
            for _ in 0..seed % 20 {
                tokio::task::yield_now().await;
            }
            site.world.sessions.sign_out_user("alice").await.unwrap();
        };
        tokio::join!(site.opens("alice/laptop"), sign_out);
        assert!(!site.opens("alice/laptop").await, "seed {seed}");
    }
}

#[tokio::test]
async fn an_application_that_adopts_nothing_stores_no_notes() {
    let world = World::new();
    world.sessions.sign_out_user("alice").await.unwrap();
    assert!(!world.sessions.refuse_adoption(None).await.unwrap());
    assert!(!world.store.calls().contains(&Verb::SignIn));
}

#[tokio::test]
async fn nothing_is_adopted_once_everybody_was_signed_out() {
    let site = Site::new();
    assert!(site.world.sessions.refuse_adoption(None).await.unwrap());
    assert!(!site.opens("alice/laptop").await && !site.opens("/laptop").await);
}

#[tokio::test]
async fn an_outage_of_either_store_is_an_error_that_passes() {
    let faults = [Verb::Ticket, Verb::SignIn, Verb::SessionsOf, Verb::Load]
        .map(|verb| Some((verb, Fault::Refused)));
    for fault in faults
        .into_iter()
        .chain([Some((Verb::SignIn, Fault::AnswerLost)), None])
    {
        let site = Site::new();
        tokio::task::yield_now().await;
        match fault {
            Some((verb, fault)) => site.world.store.fail(verb, fault),
            None => site.is_former_down.store(true, Ordering::Relaxed),
        }
        let mut jar = Jar::default();
        let session = site.request(&jar, "alice/laptop");
        assert_fails!(session.subject().await, Store(_));
        let commit = site.world.answer(&session, &mut jar).await;
        assert!(!commit.removes_former_cookie && jar.0.is_none());

        site.is_former_down.store(false, Ordering::Relaxed);
        assert!(site.who(&mut jar, "alice/laptop").await.is_some());
        // Whoever has moved no longer depends on the former system.
        site.is_former_down.store(true, Ordering::Relaxed);
        assert!(site.who(&mut jar, "alice/laptop").await.is_some());
        assert_eq!(site.world.sessions.count().await.unwrap(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_hook_that_hangs_is_an_outage() {
    let adoption = Adoption::new(LIFETIME, |_| std::future::pending());
    let site = Site {
        adoption,
        ..Site::new()
    };
    assert_fails!(
        site.request(&Jar::default(), "alice/laptop").id().await,
        Store(_)
    );
}

#[tokio::test]
async fn a_dead_former_cookie_is_removed_and_a_sign_out_removes_it_in_an_outage_too() {
    let (site, mut jar) = (Site::new(), Jar::default());
    let session = site.request(&jar, "forged");
    assert_eq!(session.verdict().await.unwrap(), Verdict::None);
    assert!(
        site.world
            .answer(&session, &mut jar)
            .await
            .removes_former_cookie
    );

    site.is_former_down.store(true, Ordering::Relaxed);
    let session = site.request(&jar, "alice/laptop");
    assert_fails!(session.sign_out().await, Store(_));
    assert!(
        site.world
            .answer(&session, &mut jar)
            .await
            .removes_former_cookie
    );
}

#[tokio::test]
async fn a_cookie_of_ours_wins_also_where_the_browser_may_have_withheld_it() {
    let site = Site::new();
    let mut jar = site.world.signed_in("bob").await;
    assert_eq!(site.who(&mut jar, "alice/laptop").await.unwrap(), "bob");

    let presented = Jar::default().presented().without_answer(true);
    let presented = presented.with_adoptable(&site.adoption, [b"alice/laptop".as_slice()]);
    assert_eq!(
        site.world.sessions.open(presented).id().await.unwrap(),
        None
    );
    assert_eq!(site.world.sessions.count().await.unwrap(), 1);
}

#[tokio::test]
async fn a_late_request_with_the_former_cookie_does_not_replace_a_renewed_one() {
    let site = Site::new();
    let mut jar = site.moved_in("alice/laptop").await;
    site.world.pass(16 * 60);
    site.world.who(&mut jar).await;
    let late = site.request(&Jar::default(), "alice/laptop");
    assert!(late.subject().await.unwrap().is_some());
    let commit = site.world.answer(&late, &mut jar).await;
    assert_matches!(commit.cookie, CookieAction::Keep);
    site.world.who(&mut jar).await;
    site.world.pass(31);
    assert!(!site.opens("alice/laptop").await);
}

#[tokio::test]
async fn an_adopted_sign_in_is_never_recent_nor_are_its_children() {
    let site = Site::new();
    let mut jar = site.moved_in("alice/laptop").await;
    let signed_in_at =
        async |session: &SessionHandle| session.identity().await.unwrap().unwrap().authenticated_at;
    let epoch = Timestamp::from_millis(0);
    assert_eq!(site.world.handle(&mut jar, signed_in_at).await, epoch);

    let code = site.world.request(&jar).web_view_code().await.unwrap();
    let view = site.world.request(&Jar::default());
    view.open_web_view(&code).await.unwrap();
    assert_eq!(signed_in_at(&view).await, epoch);
    let acting = site.world.request(&jar);
    acting.act_as("bob").await.unwrap();
    assert_eq!(signed_in_at(&acting).await, epoch);
}

#[tokio::test]
async fn the_former_deadline_holds_and_one_beyond_the_lifetime_is_refused() {
    let in_a_week = |it: Adopted| it.expires_in(LIFETIME / 2).remember();
    let site = Site::with(|builder| builder, in_a_week);
    let jar = site.moved_in("alice/laptop").await;
    let session = site.world.request(&jar);
    assert_eq!(session.time_left().await.unwrap(), Some(LIFETIME / 2));
    assert!(session.is_remembered().await.unwrap());

    let site = Site::with(|builder| builder, |it| it.expires_in(LIFETIME * 2));
    assert!(!site.opens("alice/laptop").await);
}

#[tokio::test]
async fn a_remembered_session_is_adopted_with_the_applications_renewal() {
    let default = Timeouts::default();
    let hourly = default.with_renewal(Duration::from_secs(HOUR));

    for timeouts in [default.without_renewal(), hourly] {
        let site = Site::with(|builder| builder.timeouts(timeouts), Adopted::remember);
        let jar = site.moved_in("alice/laptop").await;
        assert_eq!(
            site.world.record(&jar).await.header().renewal,
            timeouts.renewal()
        );
    }
}

#[tokio::test]
async fn an_adopted_session_evicts_no_newer_one() {
    let limit = at_most(1, LimitPolicy::EndOldest);
    let site = Site::with(|builder| builder.limit(limit), |it| it);
    let mut jar = site.world.signed_in("alice").await;
    assert!(!site.opens("alice/laptop").await);
    assert!(site.world.who(&mut jar).await.is_some());
    site.world.sign_out(&mut jar).await;
    assert!(!site.opens("alice/laptop").await);
    let devices = site.world.sessions.devices_of("alice").await;
    assert!(devices.unwrap().is_empty());
}

#[tokio::test]
async fn entries_that_no_session_can_hold_cost_nobody_their_sign_in() {
    let unfit = |it: Adopted| {
        let it = it.entry("session:factors", &1).entry("", &1);
        it.entry("large", &"x".repeat(2 << 20))
    };
    let site = Site::with(|builder| builder, unfit);
    for former in ["alice/laptop", "/laptop"] {
        let session = site.request(&Jar::default(), former);
        assert_eq!(session.names().await.unwrap(), ["cart"]);
        assert_eq!(
            session
                .record()
                .await
                .unwrap()
                .unwrap()
                .get("session:factors"),
            None
        );
    }
}

#[tokio::test]
async fn a_session_that_cannot_be_adopted_locks_nobody_out() {
    let cases: [fn(Adopted) -> Adopted; 4] = [
        |_| Adopted::new("17").user("alice"),
        |adopted| adopted.user(""),
        |adopted| adopted.user("session:alice"),
        |adopted| adopted.user("x".repeat(300)),
    ];
    for describe in cases {
        let site = Site::with(|builder| builder, describe);
        let session = site.request(&Jar::default(), "alice/laptop");
        assert_eq!(session.id().await.unwrap(), None);
        let ticket = session.sessions().begin_sign_in("alice").await.unwrap();
        session.sign_in(SignIn::new(ticket)).await.unwrap();
    }
}
