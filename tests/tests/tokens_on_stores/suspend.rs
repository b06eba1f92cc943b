//! A server's wall clock leaps ahead of its monotonic one. After a suspend, the store's clock has
//! moved as far. After a wrong jump, it has not.

use std::assert_matches;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use session_core::adapter::{CookieAction, HandlerOutcome, Presented};
use session_core::store::{ClockSource, SessionStore, SharedStore, StoreFacts};
use session_core::{
    Clock as _, ManualClock, ReusePolicy, SessionError, SessionHandle, Sessions, SessionsBuilder,
    SignIn, Timeouts,
};
use session_http::Member;
use session_token::{InvalidToken, Secret, TokenResponse, Tokens};
use store_layers::{Cached, Connecting, Draining, Encrypted, EncryptionKey, Sharded};
use store_memory::MemoryStore;
use store_redis::RedisStore;
use test_intercept::{Fault, Intercept, Interceptor, Script, Verb};
use test_servers::eventually;
use test_support::mysql::Tables;
use test_support::postgres::Schema;
use test_support::redis;
use tokio::time::{Instant, sleep};

use crate::{SECRET, refresh_of, trade};

const TOKEN_LIFE: Duration = Duration::from_mins(3);
const SUSPEND: Duration = Duration::from_secs(200);
const HOUR: Duration = Duration::from_hours(1);

/// The round trip of a store that has to wake up.
const WAKING: Duration = Duration::from_millis(1200);

/// Passes a store's test clock off as its server's, which `Sessions` can only query.
#[derive(Debug)]
struct OnServer(StoreFacts);

impl<S: SessionStore> Interceptor<S> for OnServer {
    fn facts<'a>(&'a self, _: &'a S) -> &'a StoreFacts {
        &self.0
    }
}

type Layer = fn(SharedStore, &ManualClock) -> SharedStore;

/// `Encrypted` is last, because nobody can use the store without a key afterwards.
const LAYERS: [(&str, Layer); 6] = [
    ("none", |store, _| store),
    ("Cached", |store, _| {
        Arc::new(Cached::builder(store, TOKEN_LIFE).start().unwrap())
    }),
    ("Connecting", |store, _| {
        Arc::new(Connecting::start("late", move || ready(Ok(store.clone()))))
    }),
    ("Draining", |store, clock| {
        let draining = Draining::new(store, memory(clock)).unwrap();
        draining.switch();
        Arc::new(draining)
    }),
    ("Sharded", |store, _| {
        Arc::new(Sharded::new([store]).unwrap())
    }),
    ("Encrypted", |store, _| {
        let builder = Encrypted::builder(store, EncryptionKey::parse(SECRET).unwrap());
        Arc::new(builder.read_plain().hide_users().build())
    }),
];

fn memory(clock: &ManualClock) -> SharedStore {
    Arc::new(MemoryStore::builder().clock(clock.clone()).build())
}

fn tokens_of(sessions: SessionsBuilder) -> Tokens {
    let sessions = sessions.cleanup_interval(None).build();
    let secret = Secret::parse(SECRET).unwrap();
    let tokens = Tokens::builder(sessions, "https://api.example.com", secret);
    tokens.lifetime(TOKEN_LIFE).build().unwrap()
}

struct Site {
    store: Intercept<SharedStore, Script>,
    store_clock: ManualClock,
    /// The wall clock of `server`.
    wall: ManualClock,
    server: Tokens,
    /// A server that always knows the time.
    other: Tokens,
}

impl Site {
    async fn in_memory() -> Self {
        let clock = ManualClock::default();
        Self::new(memory(&clock), clock.clone(), |store, _| store).await
    }

    async fn new(store: SharedStore, store_clock: ManualClock, layer: Layer) -> Self {
        let mut facts = store.facts().clone();
        facts.clock = ClockSource::Server;
        let store = Intercept::new(store, Script::default());
        let on_server = Intercept::new(store.clone(), OnServer(facts));
        let layered = layer(Arc::new(on_server), &store_clock);
        eventually("the store is open", async || {
            !layered.facts().is_provisional
        })
        .await;

        // With these settings, the server itself ends sessions by its idea of the time.
        let wall = ManualClock::at(store_clock.now());
        let server = Sessions::builder(layered.clone())
            .wall_clock(wall.clone())
            .timeouts(Timeouts::new(HOUR / 3).without_idle())
            .on_reuse(ReusePolicy::EndSession);
        let other = Sessions::builder(layered).clock(store_clock.clone());

        let [server, other] = [server, other].map(tokens_of);
        // A ticket tells the server the time.
        server.sessions().begin_sign_in("bob").await.unwrap();

        Self {
            store,
            store_clock,
            wall,
            server,
            other,
        }
    }

    fn suspend(&self) {
        self.store_clock.advance(SUSPEND);
        self.wall.advance(SUSPEND);
    }

    /// Signs a phone in on the other server.
    async fn phone(&self) -> TokenResponse {
        let session = self.other.new_session();
        sign_in(&session).await.unwrap();
        self.other.issue(&session).await.unwrap()
    }

    /// Signs a browser in on the other server, and returns its cookie.
    async fn browser(&self) -> String {
        let sessions = self.other.sessions();
        let session = sessions.open(Presented::nothing());
        sign_in(&session).await.unwrap();

        match session.commit(HandlerOutcome::Answered).await.cookie {
            CookieAction::Set { token, .. } => sessions.encode(&token),
            other => panic!("{other:?}"),
        }
    }

    /// Returns whether the sign-in and its factor count as recent. Panics if it has ended.
    async fn is_recent(&self, cookie: &str) -> [bool; 2] {
        let sessions = self.server.sessions();
        let session = sessions.open(sessions.read([cookie.as_bytes()]));
        let user = Member::of(&session).await.unwrap();
        [
            user.within(TOKEN_LIFE).is_ok(),
            user.require_factor("otp", TOKEN_LIFE).is_ok(),
        ]
    }

    fn verify(&self, held: &TokenResponse) -> Result<(), InvalidToken> {
        self.server.verify(&held.access_token).map(drop)
    }
}

async fn sign_in(session: &SessionHandle) -> Result<(), SessionError> {
    let ticket = session.sessions().begin_sign_in("alice").await?;
    session.sign_in(SignIn::new(ticket).factor("otp")).await?;
    Ok(())
}

async fn time_passes_in_a_suspend(site: &Site) {
    let old = site.phone().await;
    let cookie = site.browser().await;
    assert_eq!(site.verify(&old), Ok(()));
    assert_eq!(site.is_recent(&cookie).await, [true; 2]);

    site.suspend();
    let new = site.phone().await;
    site.store.fail_all(&[Verb::Ticket], Fault::Refused);
    assert_eq!(site.verify(&old), Err(InvalidToken::Expired));
    assert_eq!(site.verify(&new), Ok(()));
    assert_eq!(site.is_recent(&cookie).await, [false; 2]);

    // Once the store has reported its time, the suspend does not count a second time.
    site.store.heal();
    assert!(trade(&site.server, &old).await.is_some());
    assert_eq!(site.verify(&old), Err(InvalidToken::Expired));
    assert_eq!(site.verify(&new), Ok(()));
}

async fn a_wrong_jump_signs_nobody_out(site: &Site) {
    let phone = site.phone().await;
    let cookie = site.browser().await;

    // Checking a token is enough to make the server query the time.
    site.wall.advance(HOUR);
    eventually("the token works", async || site.verify(&phone).is_ok()).await;

    // The store serves sessions but not its time. A client would give up if the token that it has
    // just got were refused, so it is told to try again.
    site.wall.advance(HOUR);
    site.store.fail_all(&[Verb::Ticket], Fault::Refused);
    site.is_recent(&cookie).await;
    let form = format!(
        "grant_type=refresh_token&refresh_token={}",
        refresh_of(&phone)
    );
    assert_eq!(
        site.server.answer_refresh(form.as_bytes()).await.status,
        503
    );

    site.store.heal();
    let next = trade(&site.server, &phone).await.unwrap();
    assert_eq!(site.verify(&next), Ok(()));
    assert_eq!(site.is_recent(&cookie).await, [true; 2]);
}

async fn behind_every_layer(store: SharedStore, clock: ManualClock) {
    for (name, layer) in LAYERS {
        println!("layer: {name}");
        let site = Site::new(store.clone(), clock.clone(), layer).await;
        time_passes_in_a_suspend(&site).await;
        a_wrong_jump_signs_nobody_out(&site).await;
    }
}

#[tokio::test]
async fn on_redis() {
    let clock = ManualClock::default();
    let builder = RedisStore::builder(test_servers::redis().url()).clock(clock.clone());
    let [store, _] = redis::two(builder).await;
    behind_every_layer(Arc::new(store), clock).await;
}

#[tokio::test]
async fn on_postgres() {
    let clock = ManualClock::default();
    let schema = Schema::new();
    let [store, _] = schema.two(clock.clone()).await;
    behind_every_layer(Arc::new(store), clock).await;
}

#[tokio::test]
async fn on_mysql() {
    let clock = ManualClock::default();
    let tables = Tables::new();
    let [store, _] = tables.two(clock.clone()).await;
    behind_every_layer(Arc::new(store), clock).await;
}

#[tokio::test(start_paused = true)]
async fn a_store_that_wakes_slowly_tells_a_suspend_from_a_wrong_jump() {
    let site = Site::in_memory().await;
    let cookie = site.browser().await;
    site.store.set_round_trip(WAKING);

    site.wall.advance(HOUR);
    assert_eq!(site.is_recent(&cookie).await, [true; 2]);

    site.suspend();
    assert_eq!(site.is_recent(&cookie).await, [false; 2]);
}

#[tokio::test(start_paused = true)]
async fn a_page_gets_a_valid_token_if_the_network_returns_late_after_a_suspend() {
    let site = Site::in_memory().await;
    let cookie = site.browser().await;
    let sessions = site.server.sessions();
    let request = || sessions.open(sessions.read([cookie.as_bytes()]));

    site.suspend();
    site.store.fail_all(&Verb::ALL, Fault::Refused);
    request().subject().await.unwrap_err();

    site.store.heal();
    let issued = site.server.access(&request()).await.unwrap();
    assert_eq!(site.verify(&issued), Ok(()));
}

#[tokio::test(start_paused = true)]
async fn a_repeated_refresh_is_no_theft_after_a_wrong_jump() {
    let site = Site::in_memory().await;
    let phone = site.phone().await;
    let lost = trade(&site.server, &phone).await.unwrap();

    // The jump is longer than the window, and too short to hold up a refresh.
    site.wall.advance(TOKEN_LIFE / 3);
    site.store.fail_all(&[Verb::Ticket], Fault::Refused);
    let again = trade(&site.server, &phone).await.unwrap();
    assert_eq!(again.refresh_token, lost.refresh_token);
    assert_eq!(site.verify(&again), Ok(()));
}

#[tokio::test(start_paused = true)]
async fn tokens_recover_from_a_wrong_jump_while_either_shard_is_down() {
    for down in 0..2 {
        let clock = ManualClock::default();
        let shards = [(); 2].map(|()| Intercept::new(memory(&clock), Script::default()));
        let stores = shards.clone().map(|shard| Arc::new(shard) as SharedStore);
        let sharded = Arc::new(Sharded::new(stores).unwrap());
        let site = Site::new(sharded, clock, |store, _| store).await;
        let phone = site.phone().await;

        shards
            .get(down)
            .unwrap()
            .fail_all(&[Verb::Ticket], Fault::Refused);
        site.wall.advance(HOUR);
        eventually("the token works", async || site.verify(&phone).is_ok()).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_reply_from_before_a_suspend_does_not_hide_it() {
    let site = Site::in_memory().await;
    let phone = site.phone().await;

    site.store.set_round_trip(WAKING);
    let suspending = async {
        sleep(WAKING * 3 / 4).await;
        site.suspend();
    };
    let (ticket, ()) = tokio::join!(site.server.sessions().begin_sign_in("bob"), suspending);
    ticket.unwrap();

    assert_eq!(site.verify(&phone), Err(InvalidToken::Expired));
}

#[tokio::test(start_paused = true)]
async fn the_code_of_a_web_view_expires_in_a_suspend_and_survives_a_wrong_jump() {
    let site = Site::in_memory().await;
    let phone = site.phone().await;
    let view = || site.server.sessions().open(Presented::nothing());

    let code = site.other.web_view_code(refresh_of(&phone)).await.unwrap();
    site.wall.advance(HOUR);
    view().open_web_view(&code).await.unwrap();

    let code = site.other.web_view_code(refresh_of(&phone)).await.unwrap();
    site.suspend();
    let opened = view().open_web_view(&code).await;
    assert_matches!(opened, Err(SessionError::InvalidCode));
}

#[tokio::test(start_paused = true)]
async fn checks_of_tokens_cause_one_query_a_second_until_the_store_replies() {
    let site = Site::in_memory().await;
    let phone = site.phone().await;
    let queries_in_three_seconds = async || {
        site.store.calls();
        for _ in 0..30 {
            let _ = site.verify(&phone);
            sleep(Duration::from_millis(100)).await;
        }
        site.store.calls().len()
    };
    assert_eq!(queries_in_three_seconds().await, 0);

    site.wall.advance(HOUR);
    site.store.fail_all(&[Verb::Ticket], Fault::Refused);
    assert_eq!(queries_in_three_seconds().await, 3);

    site.store.heal();
    assert_eq!(queries_in_three_seconds().await, 1);
    assert_eq!(site.verify(&phone), Ok(()));
}

#[tokio::test(start_paused = true)]
#[expect(clippy::disallowed_methods, reason = "the clock is paused")]
async fn only_the_first_request_waits_for_a_query_that_hangs() {
    let site = Site::in_memory().await;
    let cookie = site.browser().await;
    site.suspend();
    let _hanging = site.store.pause(&[Verb::Ticket]);

    let start = Instant::now();
    for _ in 0..3 {
        assert_eq!(site.is_recent(&cookie).await, [false; 2]);
    }
    assert_eq!(start.elapsed(), site.store.facts().time_limit);
}

#[tokio::test(start_paused = true)]
async fn a_server_that_starts_with_a_wrong_clock_ends_no_session_if_its_first_query_fails() {
    let site = Site::in_memory().await;
    let cookie = site.browser().await;
    let builder = Sessions::builder(site.other.sessions().store().clone())
        .wall_clock(ManualClock::at(site.store_clock.now() + HOUR))
        .timeouts(site.server.sessions().timeouts());
    let started = tokens_of(builder).sessions().clone();

    site.store.fail(Verb::Ticket, Fault::Refused);
    let session = started.open(started.read([cookie.as_bytes()]));
    assert!(session.subject().await.unwrap().is_some());

    // The shorter timeouts do apply to this session.
    site.store_clock.advance(started.timeouts().absolute());
    sleep(started.timeouts().absolute()).await;
    let session = started.open(started.read([cookie.as_bytes()]));
    assert!(session.subject().await.unwrap().is_none());
}
