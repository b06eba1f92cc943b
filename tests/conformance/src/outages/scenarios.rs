//! The outage scenarios, one function each.

use std::panic::AssertUnwindSafe;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use session_core::store::{
    ApplyOutcome, Clock as _, ErrorKind, Freshness, LoadOutcome, NewRecord, Record, Remember,
    SessionId, SessionStore, Timestamp,
};
use session_core::{SystemClock, Timeouts};

use super::fixture::{Fixture, Unsupported};
use super::linked;
use super::maintenance::{
    a_client_that_vanishes, a_switchover_in_steps, commits_that_hang_for_long, one_late_reply,
};
use super::proxy::Traffic;
use super::responses::Seen;
use super::{Event, Surroundings};
use crate::browser::application;
use crate::context::{fresh_id, fresh_secret, fresh_subject};
use crate::expect::ExpectCreation;
use crate::sample::{touch, user_of};
use crate::suite::{Outcome, message};

pub(super) type ScenarioResult = Result<Seen, Unsupported>;

/// An outage scenario: a common fault of a server, a file or the network, while a store is in use.
///
/// A dozen users are signed in when it begins. They come back while it lasts and once it is over.
/// Others sign in, and others sign out: before, meanwhile and afterwards. A scenario fails if a
/// live session is gone, if a confirmed sign-out does not hold, if a request hangs, if a reported
/// outcome differs from what is stored, or if anybody gets an error once the server is healthy
/// again. It is never retried.
#[derive(Clone, Copy)]
#[doc(alias("outage", "scenario"))]
pub struct Situation {
    name: &'static str,
    title: &'static str,
    run: for<'a> fn(&'a mut Fixture) -> BoxFuture<'a, ScenarioResult>,
    ends_with_failover: bool,
}

macro_rules! scenarios {
    ($($name:ident: $title:literal),* $(,)?) => {
        &[$(Situation {
            name: concat!("surroundings_", stringify!($name)),
            title: $title,
            run: |fixture| $name(fixture).boxed(),
            ends_with_failover: false,
        }),*]
    };
}

const ALL: &[Situation] = scenarios![
    connections_forgotten_while_idle: "a firewall silently drops idle connections",
    connections_closed_while_idle: "idle connections are closed",
    connections_reset_while_idle: "idle connections are reset",
    further_connections_refused: "the server accepts no further connections",
    a_restart_while_nobody_is_there: "the server was restarted while nobody was there",
    a_planned_failover: "another server took over as planned, and the old one still answers",
    a_switchover_in_steps: "the server is made read-only, a replica is promoted, and then the address moves",
    a_changed_password: "the password was changed",
    a_slow_server: "each answer of the server takes 20 ms",
    a_frozen_server: "the server hangs",
    hung_changes: "changes hang, because a standby is away or another program keeps the file locked",
    commits_that_hang_for_long: "commits hang for a long time, which must not use up the server's connections",
    a_client_that_vanishes: "another application server vanished in the middle of a change",
    a_full_server: "the disk or the memory is full",
    a_missing_right: "the store's user may no longer write",
    a_pooler: "connections go through a pooler",
    a_backup_taken_while_running: "a backup is taken while the store is in use, and restored later",
    answers_lost_at_any_point: "connections break in the middle of changes",
    answers_lost_to_dependent_sessions: "connections break while staff impersonate a user, phones open web views and providers sign users out",
    changes_held_past_the_expiry: "a change is under way for so long that its session expires",
    an_unreadable_session: "somebody else's session is damaged",
];

/// Disturbances that do no harm unless a failover follows.
const LATENT: &[Situation] = scenarios![one_late_reply: "one reply comes just before the timeout"];

/// Load balancers, firewalls and NAT drop connections that are idle for some minutes.
async fn connections_forgotten_while_idle(fixture: &mut Fixture) -> ScenarioResult {
    fixture.proxy()?.forget();
    fixture.environment.quiet_minute().await;
    Ok(fixture.afterwards().await)
}

async fn connections_closed_while_idle(fixture: &mut Fixture) -> ScenarioResult {
    fixture.proxy()?.cut();
    pause().await;
    Ok(fixture.afterwards().await)
}

async fn connections_reset_while_idle(fixture: &mut Fixture) -> ScenarioResult {
    fixture.proxy()?.reset();
    pause().await;
    Ok(fixture.afterwards().await)
}

/// Small plans grant few connections, and a rolling deployment needs twice as many.
async fn further_connections_refused(fixture: &mut Fixture) -> ScenarioResult {
    fixture.proxy()?.set(Traffic::Crowded);
    Ok(fixture.afterwards().await)
}

async fn a_restart_while_nobody_is_there(fixture: &mut Fixture) -> ScenarioResult {
    fixture.inject(Event::Restart).await?;
    pause().await;
    Ok(fixture.afterwards().await)
}

/// Hosted services fail over behind one name.
async fn a_planned_failover(fixture: &mut Fixture) -> ScenarioResult {
    fixture.inject(Event::FailOver).await?;
    pause().await;
    Ok(fixture.afterwards().await)
}

/// Open connections keep working at first. Sooner or later all must reconnect, the feed's too.
async fn a_changed_password(fixture: &mut Fixture) -> ScenarioResult {
    fixture.inject(Event::NewPassword).await?;
    if let Ok(proxy) = fixture.proxy() {
        proxy.cut();
    }
    pause().await;

    let seen = fixture.afterwards().await;
    fixture.wait_for_feed().await;
    Ok(seen)
}

async fn a_slow_server(fixture: &mut Fixture) -> ScenarioResult {
    fixture
        .proxy()?
        .set(Traffic::Delayed(Duration::from_millis(10)));
    Ok(fixture.afterwards().await)
}

async fn a_frozen_server(fixture: &mut Fixture) -> ScenarioResult {
    fixture.during(Event::Freeze).await
}

async fn hung_changes(fixture: &mut Fixture) -> ScenarioResult {
    fixture.during(Event::HungChanges).await
}

async fn a_full_server(fixture: &mut Fixture) -> ScenarioResult {
    fixture.during(Event::Full).await
}

async fn a_missing_right(fixture: &mut Fixture) -> ScenarioResult {
    fixture.during(Event::MissingRight).await
}

async fn a_pooler(fixture: &mut Fixture) -> ScenarioResult {
    let pooled = fixture.environment.open_pooled().await;
    let unsupported = Unsupported("there is no pooler for it: Surroundings::open_pooled");
    fixture.use_store(pooled.ok_or(unsupported)?);
    Ok(fixture.afterwards().await)
}

async fn a_backup_taken_while_running(fixture: &mut Fixture) -> ScenarioResult {
    fixture.back_up().await?;
    Ok(fixture.afterwards().await)
}

/// The reply to each step of a change, and of a sign-out, is lost once: also that to a commit,
/// after which the outcome is unknown.
async fn answers_lost_at_any_point(fixture: &mut Fixture) -> ScenarioResult {
    for replies in 0..STEPS {
        fixture.proxy()?.set(Traffic::AnswerLost(replies));
        fixture.change_one_session().await;

        // If the fault is still pending, the call had fewer replies, and every step is covered.
        let is_over = fixture.proxy()?.traffic() != Traffic::Passes;
        fixture.proxy()?.set(Traffic::Passes);
        fixture.compare().await;
        if is_over {
            break;
        }
    }

    for everywhere in [false, true] {
        for replies in 0..STEPS {
            let traffic = Traffic::AnswerLost(replies);
            fixture.sign_out_one_user(everywhere, traffic).await?;

            let is_over = fixture.proxy()?.traffic() != Traffic::Passes;
            fixture.proxy()?.set(Traffic::Passes);
            if is_over {
                break;
            }
        }
    }

    Ok(fixture.afterwards().await)
}

async fn answers_lost_to_dependent_sessions(fixture: &mut Fixture) -> ScenarioResult {
    let healthy = application(&fixture.other().await);
    let broken = application(fixture.store());

    for replies in 0..STEPS {
        let mut is_over = true;
        // Lose the reply with this number once in each of the three flows.
        for flow in 0..3 {
            fixture.proxy()?.set(Traffic::AnswerLost(replies));
            let outcome = match flow {
                0 => linked::impersonate(&broken, &healthy).await,
                1 => linked::a_phone_opens_a_web_view(&broken, &healthy).await,
                _ => linked::a_provider_signs_out(&broken, &healthy).await,
            };
            outcome.expect("the healthy server is reachable");
            is_over &= fixture.proxy()?.traffic() != Traffic::Passes;
        }
        if is_over {
            break;
        }
    }

    fixture.proxy()?.set(Traffic::Passes);
    Ok(fixture.afterwards().await)
}

/// The traffic is held after each step of a change once, until the session has expired. A store
/// that reads the time before waiting for a lock then changes a session that others have seen
/// expire.
async fn changes_held_past_the_expiry(fixture: &mut Fixture) -> ScenarioResult {
    let other = fixture.other().await;
    for replies in 0..STEPS {
        let begun = SystemClock.now();
        let (id, created) = visitor_for(&*other, SHORT_LIFE).await;
        // So that the change has another time than the creation.
        tokio::time::sleep(Duration::from_millis(5)).await;

        fixture.proxy()?.set(Traffic::HeldAfter(replies));
        let store = fixture.store().clone();
        let change = touch();
        let mut changing = store.apply(id, &change, None);
        let was_dead = tokio::select! {
            // The call has finished before the hold began, so every step is covered.
            _ = &mut changing => break,
            was_dead = expires_unchanged(&*other, id, &created, begun) => was_dead,
        };

        fixture.proxy()?.set(Traffic::Passes);
        let outcome = changing.await;
        let is_applied = matches!(outcome, Ok(ApplyOutcome::Applied { .. }));
        assert!(
            !(was_dead && is_applied),
            "a session was changed after others had seen that it has expired"
        );
    }

    fixture.proxy()?.set(Traffic::Passes);
    Ok(fixture.afterwards().await)
}

/// Waits until a session has expired without the change that is under way. `seen_at` is a time
/// before that change. `false` if others have to wait for the change, or if it may have been made
/// in time, with only its answer held.
pub(crate) async fn expires_unchanged(
    store: &dyn SessionStore,
    id: SessionId,
    created: &Record,
    mut seen_at: Timestamp,
) -> bool {
    let life = created.expires_at().since(created.created_at());

    loop {
        let begun = SystemClock.now();
        let loading = store.load(id, Freshness::Source);
        match tokio::time::timeout(life * 3 / 2, loading).await {
            Ok(Ok(LoadOutcome::Live(record))) if record == *created => seen_at = begun,
            Ok(Ok(LoadOutcome::Live(_)) | Err(_)) | Err(_) => return false,
            // In a longer gap between two loads, it could have been changed and have expired again.
            Ok(Ok(_)) => return SystemClock.now().since(seen_at) < life / 2,
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

async fn an_unreadable_session(fixture: &mut Fixture) -> ScenarioResult {
    let store = fixture.store().clone();
    let alice = fresh_subject();
    let mut ids = Vec::new();
    for _ in 0..3 {
        ids.push(user_of(&store, &alice).await);
    }

    let purge = store.abilities().purge;
    let mut expiring = Vec::new();
    if purge.is_some() {
        for _ in 0..3 {
            let (id, _) = visitor_for(&*store, Duration::from_secs(1)).await;
            expiring.push(id);
        }
    }

    // Two of Alice's sessions are damaged, so that `delete` and `revoke` each meet one. The third
    // must stay visible.
    for id in ids[..2].iter().chain(expiring.first()) {
        if !fixture.environment.spoil(*id).await {
            return Err(Unsupported(
                "no session can be made unreadable: Surroundings::spoil",
            ));
        }
    }

    // A damaged session loads as an error, hides no other from the list, and can be ended.
    let unreadable = store.load(ids[0], Freshness::Source).await;
    let kind = unreadable.expect_err("it cannot be read").kind();
    assert_eq!(kind, ErrorKind::Corrupt);

    let listed = store.sessions_of(&alice).await.unwrap();
    assert_eq!(listed.len(), 1, "one session can be read: {listed:?}");

    assert!(store.delete(ids[0], Remember::Secrets).await.unwrap());
    let revoked = store.revoke(&alice, None).await.unwrap();
    assert!(revoked.contains(&ids[2]));

    for id in &ids {
        let loaded = store.load(*id, Freshness::Source).await.unwrap();
        assert!(!matches!(loaded, LoadOutcome::Live(_)));
    }

    // A damaged session does not stop a purge.
    if let Some(purge) = purge {
        tokio::time::sleep(Duration::from_millis(1_100)).await;
        let mut purged = Vec::new();
        for _ in 0..10 {
            let some = purge.purge_expired(100).await;
            purged.extend(some.expect("a session that cannot be read stops no purge"));
        }

        let is_purged = |id| purged.iter().any(|(purged, _)| purged == id);
        assert!(expiring[1..].iter().all(is_purged), "purged: {purged:?}");
    }
    Ok(fixture.afterwards().await)
}

/// More steps than a call to a server has.
pub(super) const STEPS: usize = 64;

/// The idle timeout of a session that is to expire while a change is held.
const SHORT_LIFE: Duration = Duration::from_millis(400);

/// Lets an application notice that a connection was closed. That takes several turns of the
/// runtime, and on a busy machine, one long sleep may give it only one.
pub(super) async fn pause() {
    for _ in 0..10 {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// A new session that expires after so much time without use.
async fn visitor_for(store: &dyn SessionStore, idle: Duration) -> (SessionId, Record) {
    let id = fresh_id();
    let timeouts = Timeouts::default().with_idle(idle);
    let new = NewRecord::new(fresh_secret(), timeouts);
    (id, store.create(id, &new).await.created())
}

impl Situation {
    /// All scenarios.
    #[must_use]
    pub const fn all() -> &'static [Self] {
        ALL
    }

    /// The scenarios again, each followed by a planned failover: a store that has recovered from
    /// one fault must still follow its server. [`Suite`](crate::Suite) does not run these.
    pub fn all_before_a_failover() -> impl Iterator<Item = Self> {
        // Behind a pooler, it is the pooler that has to follow.
        LATENT
            .iter()
            .chain(ALL)
            .filter(|scenario| scenario.name != "surroundings_a_pooler")
            .map(|scenario| Self {
                ends_with_failover: true,
                ..*scenario
            })
    }

    /// The name, which begins with `surroundings_`.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        self.name
    }

    /// A short description, for a table.
    #[must_use]
    pub const fn title(&self) -> &'static str {
        self.title
    }

    /// Runs the scenario in a new environment, and returns the responses that users got. It has a
    /// runtime of its own, so it must not be called within another one.
    ///
    /// Only outcomes are judged, so a busy machine does not make it fail. The waits are measured,
    /// and [`run_timed`](Self::run_timed) judges them.
    ///
    /// # Errors
    ///
    /// [`Outcome::Ignored`] if the environment does not support the scenario; [`Outcome::Failed`].
    pub fn run<F, T>(&self, start: F) -> Result<Seen, Outcome>
    where
        F: Fn() -> T,
        T: Future<Output: Surroundings + 'static>,
    {
        // A runtime of its own, with one thread, so that the environment can pause tokio's clock.
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .expect("a scenario needs a runtime");

        let running = async {
            let mut fixture = Fixture::open(Box::new(start().await)).await;
            let mut seen = (self.run)(&mut fixture).await?;
            if self.ends_with_failover {
                fixture.start_over().await;
                let failover = a_planned_failover(&mut fixture).await?;
                seen.afterwards = seen.afterwards.worse(failover.afterwards);
            }
            Ok(seen)
        };

        let result = runtime.block_on(AssertUnwindSafe(running).catch_unwind());
        // What still runs on other threads is not waited for.
        runtime.shutdown_background();

        let seen = result
            .map_err(|panic| Outcome::Failed(message(&*panic)))?
            .map_err(|Unsupported(reason)| Outcome::Ignored(reason.to_owned()))?;

        judge(seen)
    }

    /// As [`run`](Self::run), and also fails if anybody waits for a second once the server is
    /// healthy again. This measures real time: call it only while nothing else runs on the machine.
    ///
    /// # Errors
    ///
    /// As [`run`](Self::run).
    pub fn run_timed<F, T>(&self, start: F) -> Result<Seen, Outcome>
    where
        F: Fn() -> T,
        T: Future<Output: Surroundings + 'static>,
    {
        let seen = self.run(start)?;
        if !seen.afterwards.are_quick() {
            let why = format!(
                "the server is healthy, but requests are slow: {:?}",
                seen.afterwards
            );
            return Err(Outcome::Failed(why));
        }
        Ok(seen)
    }
}

/// Fails if anybody was signed out during the outage, or got an error after it.
fn judge(seen: Seen) -> Result<Seen, Outcome> {
    if seen.meanwhile.is_some_and(|answers| answers.sign_out()) {
        let why = format!("users were signed out during the outage: {seen}");
        return Err(Outcome::Failed(why));
    }

    if !seen.afterwards.are_good() {
        let why = format!(
            "the server is healthy, but users see: {:?}",
            seen.afterwards
        );
        return Err(Outcome::Failed(why));
    }
    Ok(seen)
}

impl std::fmt::Debug for Situation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name)
    }
}
