//! Cancellation safety: the future of each operation is dropped after each of its polls. Afterwards
//! the call must have taken effect atomically, then or later, or not at all.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::FutureExt;
use session_core::LimitPolicy;
use test_intercept::{Intercept, Script};

use crate::call::{Call, now};
use crate::concurrent::{NotLinearizable, judge};
use crate::fixture::Fixture;
use crate::oracle::Oracle;
use crate::recorder::Recorder;
use crate::schedule::dropped_after;
use crate::sequential::UnderTest;
use crate::world::World;

/// The operations whose calls are dropped, with what each does.
pub const DROPPED: [&str; 9] = [
    "create",
    "apply an edit",
    "apply a renewal",
    "apply a promotion",
    "delete",
    "sign_in",
    "sign_in that ends others",
    "sign_in again",
    "revoke",
];

/// More polls than any call of a store takes.
const MOST_POLLS: usize = 500;

/// For each call by its name: the times that it was dropped and had not happened, and that it had.
pub type Drops = BTreeMap<&'static str, [u64; 2]>;

/// Drops the calls of `name` after no poll, after one, and so on, until one ends by itself.
///
/// # Errors
///
/// The first history that is [`NotLinearizable`] with the call and without it.
pub async fn check(under: &UnderTest, seed: u64) -> Result<Drops, Box<NotLinearizable>> {
    let mut drops = Drops::new();
    for name in DROPPED {
        for polls in 0..MOST_POLLS {
            match drop_one(under, name, polls, seed).await? {
                Some(happened) => drops.entry(name).or_default()[usize::from(happened)] += 1,
                None => break,
            }
        }
    }
    Ok(drops)
}

/// Drops one call. Returns whether it happened; `None` if it ended before it could be dropped.
async fn drop_one(
    under: &UnderTest,
    name: &str,
    polls: usize,
    seed: u64,
) -> Result<Option<bool>, Box<NotLinearizable>> {
    let (clock, store) = (under.clock.as_ref(), &*under.handles[0]);
    let oracle = Oracle::new(store.facts(), now(clock).unwrap_or_default());
    let world = World::new(seed, 1, store.facts(), None, false);
    let recorder = Recorder::default();
    let mut fixture = Fixture::set(world, store, clock, &recorder).await;
    let call = prepared(name, &mut fixture, store, under, &recorder).await;
    let yielding = Intercept::new(Arc::clone(&under.handles[0]), Script::yielding_once());
    let begun = recorder.events().len();
    let running = recorder.perform(1, call, &yielding, clock).boxed();
    let ended_by_itself = dropped_after(running, polls).await.is_some();
    fixture.look(store, clock, &recorder).await;
    // Whether the fence was raised shows only in what becomes of a ticket.
    let id = fixture.fresh_id();
    let probe = fixture.sign_in(id, None);
    recorder.perform(0, probe, store, clock).await;
    fixture.look(store, clock, &recorder).await;
    fixture.clear(store, clock).await;
    let order = judge(&oracle, clock, seed, &recorder.events())?;
    // A call that was never polled was not even begun.
    Ok((!ended_by_itself).then(|| polls > 0 && order.contains(&begun)))
}

async fn prepared(
    name: &str,
    fixture: &mut Fixture,
    store: &dyn session_core::store::SessionStore,
    under: &UnderTest,
    recorder: &Recorder,
) -> Call {
    let (user, free, subject) = (fixture.user, fixture.free, fixture.subject.clone());
    match name {
        "create" => fixture.create(free),
        "apply an edit" => {
            let plan = fixture.visible_edit();
            fixture.apply(user, plan)
        }
        "apply a renewal" => {
            let plan = fixture.renewal();
            fixture.apply(user, plan)
        }
        "apply a promotion" => {
            let plan = fixture.promotion();
            fixture.apply(user, plan)
        }
        "delete" => fixture.delete(user),
        "sign_in" => fixture.sign_in(free, None),
        "sign_in that ends others" => {
            let limit =
                fixture
                    .limit(LimitPolicy::EndOldest)
                    .map(|limit| session_core::SignInLimit {
                        max: std::num::NonZeroUsize::MIN,
                        ..limit
                    });
            let ticket = fixture.ticket();
            let draft = fixture.draft(None);
            Call::SignIn {
                ticket,
                id: free,
                draft,
                limit,
            }
        }
        "sign_in again" => {
            let ticket = fixture.ticket();
            let id = fixture.fresh_id();
            let first = fixture.sign_in_under(ticket.clone(), id, None);
            recorder
                .perform(0, first, store, under.clock.as_ref())
                .await;
            fixture.sign_in_under(ticket.next_attempt(), free, None)
        }
        _ => Call::Revoke {
            subject,
            except: None,
        },
    }
}
