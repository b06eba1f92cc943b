//! Scenarios that check that a store follows the primary, bounds its connections, and leaves no
//! locks behind.

use std::time::Duration;

use session_core::store::{Consistency, SessionId, SessionStore, Subject};
use tokio::time::sleep;

use super::Event;
use super::fixture::{Fixture, LEAVERS, Unsupported};
use super::proxy::{Proxy, Traffic};
use super::responses::Seen;
use super::scenarios::{STEPS, ScenarioResult, pause};
use crate::browser::application;
use crate::context::{fresh_id, fresh_subject};
use crate::sample::new_record;

/// The time within which a store must have followed its server's address.
const FOLLOWING: Duration = Duration::from_secs(1);

/// More connections than a store may have, with some to spare for those that are being closed.
const TOO_MANY: usize = 17;

/// The order in which operators and hosted services switch over. A second application server only
/// serves pages, so no failed write tells it that it has the wrong server.
pub(super) async fn a_switchover_in_steps(fixture: &mut Fixture) -> ScenarioResult {
    let reader = fixture.environment.open(fixture.proxy()?.port()).await;
    let reader = application(&reader.expect("another store opens"));
    fixture.read_pages(&reader).await;

    fixture.inject(Event::Demotion).await?;
    let meanwhile = fixture.send_requests(LEAVERS).await;
    fixture.read_pages(&reader).await;

    fixture.inject(Event::FailOver).await?;
    for _ in 0..20 {
        fixture.read_pages(&reader).await;
        sleep(FOLLOWING / 20).await;
    }

    let seen = fixture.afterwards().await;
    fixture.compare_on(&reader).await;
    fixture.wait_for_feed().await;
    Ok(Seen {
        meanwhile: Some(meanwhile),
        ..seen
    })
}

/// A store may abandon a slow connection, and take it back when the reply comes after all. No other
/// call is made meanwhile, because it would replace the connection.
pub(super) async fn one_late_reply(fixture: &mut Fixture) -> ScenarioResult {
    let event = match fixture.inject(Event::HungChanges).await {
        Ok(()) => Event::HungChanges,
        Err(_) => {
            fixture.inject(Event::Freeze).await?;
            Event::Freeze
        }
    };

    let store = fixture.store().clone();
    let record = new_record();
    let recovering = async {
        sleep(fixture.environment.timeout() * 7 / 8).await;
        fixture.end(event).await;
    };
    // The store may have given up by then.
    let _ = tokio::join!(store.create(fresh_id(), &record), recovering);
    Ok(fixture.afterwards().await)
}

/// A store that opens a new connection after each timeout uses up all that the server allows.
pub(super) async fn commits_that_hang_for_long(fixture: &mut Fixture) -> ScenarioResult {
    let count = async |fixture: &Fixture| {
        let unsupported =
            Unsupported("its connections cannot be counted: Surroundings::connections");
        fixture.environment.connections().await.ok_or(unsupported)
    };
    count(fixture).await?;

    fixture.inject(Event::HungCommits).await?;
    let mut meanwhile = fixture.send_requests(LEAVERS).await;
    for _ in 0..4 {
        meanwhile = meanwhile.worse(fixture.send_requests(LEAVERS).await);
    }

    let connections = count(fixture).await?;
    assert!(
        connections < TOO_MANY,
        "the store has {connections} open connections to the server"
    );

    fixture.environment.end(Event::HungCommits).await;
    Ok(Seen {
        meanwhile: Some(meanwhile),
        ..fixture.afterwards().await
    })
}

/// A machine loses its power after each step of a sign-in once. Its connections are not closed.
pub(super) async fn a_client_that_vanishes(fixture: &mut Fixture) -> ScenarioResult {
    fixture.proxy()?;
    if fixture.store().facts().consistency == Consistency::Eventual {
        return Err(Unsupported("an eventually consistent store has no locks"));
    }

    let mut vanished = Vec::new();
    for replies in 0..STEPS {
        let user = fresh_subject();
        let proxy = Proxy::start(fixture.environment.port()).await;
        let store = fixture
            .environment
            .open(proxy.port())
            .await
            .expect("another store opens");
        sign_in(&*store, &user).await;

        proxy.set(Traffic::HeldAfter(replies));
        let losing_power = async {
            while proxy.traffic() != Traffic::Held {
                sleep(Duration::from_millis(2)).await;
            }
            proxy.forget();
            pause().await;
        };
        tokio::select! {
            () = sign_in(&*store, &user) => break,
            () = losing_power => {}
        }
        vanished.push((user, proxy));
    }

    sleep(fixture.environment.timeout()).await;
    for (user, _proxy) in &vanished {
        let signed_out = fixture.store().revoke(user, None).await;
        signed_out.expect("the locks of a client that vanished are released within the timeout");
    }
    Ok(fixture.afterwards().await)
}

/// Tries to sign in, and ignores the outcome.
async fn sign_in(store: &dyn SessionStore, user: &Subject) {
    if let Ok(ticket) = store.ticket(user).await {
        let id = SessionId::generate(store.facts().sharding.shard_of(user));
        let _ = store.sign_in(&ticket, id, &new_record(), None).await;
    }
}
