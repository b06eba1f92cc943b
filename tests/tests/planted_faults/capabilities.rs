//! Faults in the optional capabilities of a store: purge, feed, scan, and a bound on its sessions.

use std::collections::HashSet;
use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use session_conformance::Suite;
use session_core::ManualClock;
use session_core::store::feed::{Feed, FeedItem, FeedPublisher};
use session_core::store::{
    ApplyOutcome, Change, CreateOutcome, Ended, ErrorKind, Freshness, LoadOutcome, NewRecord,
    Record, Remember, SessionId, SessionStore, SignInLimit, SignInOutcome, StoreError, Ticket,
};
use test_histories::ReferenceStore;
use test_intercept::{Intercept, Interceptor};

use crate::fault::{live, stored, suite};
use crate::{Planted, caught};

pub(crate) fn planted() -> Vec<Planted> {
    vec![
        caught(
            "PurgesTheLiving",
            || {
                suite(Purges(|sound, _| {
                    sound.step(|state, _| state.sessions.drain().collect())
                }))
            },
            &["purge_removes_what_expired_and_nothing_else"],
        ),
        caught(
            "PurgesWithoutMeasure",
            || {
                suite(Purges(|sound, _| {
                    sound.step(|state, now| state.purge(usize::MAX, now))
                }))
            },
            &["purge_removes_at_most_a_batch"],
        ),
        caught(
            "PurgesNothing",
            || suite(Purges(|_, _| Vec::new())),
            &[
                "purge_removes_what_expired_and_nothing_else",
                "purge_removes_at_most_a_batch",
                "clause_18_an_expired_session_is_handed_over_once_with_what_it_held",
            ],
        ),
        caught(
            "PurgesFences",
            || {
                suite(Purges(|sound, batch| {
                    sound.step(|state, now| {
                        state.revokes.clear();
                        state.purge(batch, now)
                    })
                }))
            },
            &[
                "purge_removes_what_expired_and_nothing_else",
                "clause_12_a_fence_outlives_every_ticket_older_than_it",
            ],
        ),
        caught(
            "HandsOverTheExpiredTwice",
            || {
                suite(Purges(|sound, batch| {
                    let expired = sound.step(|state, now| state.purge(batch / 2, now));
                    [expired.clone(), expired].concat()
                }))
            },
            &["clause_18_an_expired_session_is_handed_over_once_with_what_it_held"],
        ),
        caught(
            "HandsOverNoEntries",
            || {
                suite(Purges(|sound, batch| {
                    let expired = sound.step(|state, now| state.purge(batch, now));
                    let summary = |(id, record): (SessionId, Record)| (id, record.summary());
                    expired.into_iter().map(summary).collect()
                }))
            },
            &["clause_18_an_expired_session_is_handed_over_once_with_what_it_held"],
        ),
        caught(
            "PublishesNothing",
            || suite(Publishes::by(|_| None)),
            &[
                "watch_tells_of_every_way_to_end_once",
                "watch_tells_of_renewals_and_of_first_presentations",
                "watch_tells_of_a_shortened_life",
                "watch_tells_every_reader",
                "watch_tells_of_what_other_handles_did",
            ],
        ),
        caught(
            "PublishesEveryDelete",
            || suite(Publishes::by(|id| Some(FeedItem::Ended(id)))),
            &[
                "watch_tells_nothing_of_what_did_not_happen",
                "watch_tells_of_no_expiry",
            ],
        ),
        caught(
            "PublishesEndsLate",
            || suite(PublishesEndsLate(FeedPublisher::new(64))),
            &["watch_gives_a_nonce_back_after_the_ends_before_it"],
        ),
        caught(
            "LosesNonces",
            || suite(LosesNonces),
            &["watch_gives_a_nonce_back_after_the_ends_before_it"],
        ),
        caught(
            "ScansInNoOrder",
            || {
                suite(Scans(|sound, after, limit| {
                    let mut page = ids_after(live(sound, |_| true), after);
                    page.truncate(limit);
                    page.reverse();
                    page
                }))
            },
            &["scan_finds_every_live_session_in_the_order_of_ids"],
        ),
        caught(
            "ScansWithoutMeasure",
            || {
                suite(Scans(|sound, after, _| {
                    ids_after(live(sound, |_| true), after)
                }))
            },
            &["scan_keeps_to_its_limit"],
        ),
        caught(
            "ScansTheExpired",
            || {
                suite(Scans(|sound, after, limit| {
                    let all = sound.step(|state, _| stored(state, |_| true));
                    let mut page = ids_after(all, after);
                    page.truncate(limit);
                    page
                }))
            },
            &["scan_finds_nothing_that_expired"],
        ),
        caught(
            "ScansNoSession",
            || suite(Scans(|_, _, _| Vec::new())),
            &["scan_finds_nothing_that_expired"],
        ),
        caught(
            "HidesInsteadOfEnding",
            || suite(HidesInsteadOfEnding::default()),
            &["scan_finds_nothing_that_ended"],
        ),
        caught(
            "KeepsToNoBound",
            || bounded_suite(|_| KeepsToNoBound),
            &[
                "bounded_refuses_visitors_at_80_percent_and_users_at_100",
                "bounded_drops_no_live_session",
                "clause_14_a_store_refuses_visitors_first_and_nobody_who_is_signing_in",
            ],
        ),
        caught(
            "TakesWhoIsSigningInForAVisitor",
            || bounded_suite(|max| TakesWhoIsSigningInForAVisitor { max }),
            &["clause_14_a_store_refuses_visitors_first_and_nobody_who_is_signing_in"],
        ),
        caught(
            "LetsVisitorsGrowUntilFull",
            || bounded_suite(|_| LetsVisitorsGrowUntilFull),
            &["bounded_keeps_room_for_links_and_sign_ins_when_visitors_grow"],
        ),
        caught(
            "DropsTheOldestWhenFull",
            || bounded_suite(|max| DropsTheOldestWhenFull { max }),
            &["bounded_drops_no_live_session"],
        ),
        caught(
            "CountsWhatIsGone",
            || {
                bounded_suite(|max| CountsWhatIsGone {
                    max,
                    count: AtomicUsize::new(0),
                })
            },
            &[
                "bounded_takes_new_sessions_once_others_have_ended",
                "bounded_takes_new_sessions_once_others_have_expired",
            ],
        ),
        caught(
            "FullBeforeItEvicts",
            || bounded_suite(|max| FullBeforeItEvicts { max }),
            &["bounded_takes_a_sign_in_that_ends_another"],
        ),
    ]
}

fn ids_after(mut page: Page, after: Option<SessionId>) -> Page {
    page.retain(|(id, _)| Some(*id) > after);
    page.sort_by_key(|(id, _)| *id);
    page
}

#[derive(Clone, Debug)]
struct Purges(fn(&ReferenceStore, usize) -> Vec<(SessionId, Record)>);

#[async_trait]
impl Interceptor<ReferenceStore> for Purges {
    async fn purge(&self, sound: &ReferenceStore, batch: usize) -> Result<Page, StoreError> {
        Ok((self.0)(sound, batch))
    }
}

/// Publishes deletes by a rule, whether they ended anything or not, and nothing else.
#[derive(Clone, Debug)]
struct Publishes {
    rule: fn(SessionId) -> Option<FeedItem>,
    feed: FeedPublisher,
}

impl Publishes {
    fn by(rule: fn(SessionId) -> Option<FeedItem>) -> Self {
        let feed = FeedPublisher::new(64);
        Self { rule, feed }
    }
}

#[async_trait]
impl Interceptor<ReferenceStore> for Publishes {
    async fn delete(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        remember: Remember,
    ) -> Result<bool, StoreError> {
        if let Some(item) = (self.rule)(id) {
            self.feed.send(item);
        }
        sound.delete(id, remember).await
    }

    fn watch(&self, _: &ReferenceStore) -> Feed {
        self.feed.subscribe()
    }

    async fn echo(&self, _: &ReferenceStore, nonce: u64) -> Result<(), StoreError> {
        self.feed.send(FeedItem::Echo(nonce));
        Ok(())
    }
}

/// Nonces overtake the ends on their way.
#[derive(Clone, Debug)]
struct PublishesEndsLate(FeedPublisher);

#[async_trait]
impl Interceptor<ReferenceStore> for PublishesEndsLate {
    async fn delete(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        remember: Remember,
    ) -> Result<bool, StoreError> {
        let ended = sound.delete(id, remember).await?;
        let feed = self.0.clone();
        tokio::spawn(async move {
            tokio::time::sleep(Duration::from_millis(1)).await;
            feed.send(FeedItem::Ended(id));
        });
        Ok(ended)
    }

    fn watch(&self, _: &ReferenceStore) -> Feed {
        self.0.subscribe()
    }

    async fn echo(&self, _: &ReferenceStore, nonce: u64) -> Result<(), StoreError> {
        self.0.send(FeedItem::Echo(nonce));
        Ok(())
    }
}

#[derive(Clone, Debug)]
struct LosesNonces;

#[async_trait]
impl Interceptor<ReferenceStore> for LosesNonces {
    async fn echo(&self, _: &ReferenceStore, _: u64) -> Result<(), StoreError> {
        Ok(())
    }
}

type Page = Vec<(SessionId, Record)>;

#[derive(Clone, Debug)]
struct Scans(fn(&ReferenceStore, Option<SessionId>, usize) -> Page);

#[async_trait]
impl Interceptor<ReferenceStore> for Scans {
    async fn scan(
        &self,
        sound: &ReferenceStore,
        after: Option<SessionId>,
        limit: usize,
    ) -> Result<Page, StoreError> {
        Ok((self.0)(sound, after, limit))
    }
}

/// Marks a session as deleted, and hides it from those who load it.
#[derive(Clone, Debug, Default)]
struct HidesInsteadOfEnding(Arc<Mutex<HashSet<SessionId>>>);

#[async_trait]
impl Interceptor<ReferenceStore> for HidesInsteadOfEnding {
    async fn delete(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        _: Remember,
    ) -> Result<bool, StoreError> {
        let is_there = sound.step(|state, now| state.live(id, now).is_some());
        Ok(is_there && self.0.lock().insert(id))
    }

    async fn load(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        freshness: Freshness,
    ) -> Result<LoadOutcome, StoreError> {
        Ok(match sound.load(id, freshness).await? {
            LoadOutcome::Live(record) if self.0.lock().contains(&id) => {
                LoadOutcome::Ended(Ended::of(&record, sound.now(), Remember::Id))
            }
            loaded => loaded,
        })
    }
}

/// The suite whose bounded stores have this fault, and are themselves without a bound.
fn bounded_suite<F: Interceptor<ReferenceStore>>(fault: fn(usize) -> F) -> Suite {
    let clock = ManualClock::default();
    let times = clock.clone();
    Suite::new(|| ready(ReferenceStore::default()))
        .bounded(move |max| {
            ready(Intercept::new(
                ReferenceStore::new(times.clone()),
                fault(max),
            ))
        })
        .clock(clock)
}

#[derive(Debug)]
struct KeepsToNoBound;

impl Interceptor<ReferenceStore> for KeepsToNoBound {}

/// Refuses every session without a subject at four fifths of the bound.
#[derive(Debug)]
struct TakesWhoIsSigningInForAVisitor {
    max: usize,
}

#[async_trait]
impl Interceptor<ReferenceStore> for TakesWhoIsSigningInForAVisitor {
    async fn create(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        new: &NewRecord,
    ) -> Result<CreateOutcome, StoreError> {
        if sound.step(|state, _| state.sessions.len()) >= self.max * 4 / 5 {
            return full();
        }
        sound.create(id, new).await
    }
}

/// Holds 1 MiB, and lets a visitor's session grow for as long as any of that is free.
#[derive(Debug)]
struct LetsVisitorsGrowUntilFull;

impl LetsVisitorsGrowUntilFull {
    fn is_full(sound: &ReferenceStore) -> bool {
        let bytes = |record: &Record| record.as_bytes().len();
        sound.step(|state, _| state.sessions.values().map(bytes).sum::<usize>()) >= 1 << 20
    }
}

#[async_trait]
impl Interceptor<ReferenceStore> for LetsVisitorsGrowUntilFull {
    async fn apply(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        if Self::is_full(sound) {
            return full();
        }
        sound.apply(id, change, seen).await
    }

    async fn sign_in(
        &self,
        sound: &ReferenceStore,
        ticket: &Ticket,
        id: SessionId,
        new: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        if Self::is_full(sound) {
            return full();
        }
        sound.sign_in(ticket, id, new, limit).await
    }
}

#[derive(Debug)]
struct DropsTheOldestWhenFull {
    max: usize,
}

impl DropsTheOldestWhenFull {
    fn evict(&self, sound: &ReferenceStore) {
        sound.step(|state, now| {
            let all = state.sessions.iter();
            let oldest = all.min_by_key(|(_, record)| record.created_at());
            if let Some((id, _)) = oldest.filter(|_| state.sessions.len() >= self.max) {
                state.delete(*id, Remember::Id, now);
            }
        });
    }
}

#[async_trait]
impl Interceptor<ReferenceStore> for DropsTheOldestWhenFull {
    async fn create(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        new: &NewRecord,
    ) -> Result<CreateOutcome, StoreError> {
        self.evict(sound);
        sound.create(id, new).await
    }

    async fn sign_in(
        &self,
        sound: &ReferenceStore,
        ticket: &Ticket,
        id: SessionId,
        new: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        self.evict(sound);
        sound.sign_in(ticket, id, new, limit).await
    }
}

fn full<T>() -> Result<T, StoreError> {
    Err(StoreError::new("reference", ErrorKind::Full))
}

/// Counts every session that ever was.
#[derive(Debug)]
struct CountsWhatIsGone {
    max: usize,
    count: AtomicUsize,
}

#[async_trait]
impl Interceptor<ReferenceStore> for CountsWhatIsGone {
    async fn create(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        new: &NewRecord,
    ) -> Result<CreateOutcome, StoreError> {
        if self.count.load(Ordering::SeqCst) >= self.max * 4 / 5 {
            return full();
        }
        self.count.fetch_add(1, Ordering::SeqCst);
        sound.create(id, new).await
    }

    async fn sign_in(
        &self,
        sound: &ReferenceStore,
        ticket: &Ticket,
        id: SessionId,
        new: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        if self.count.load(Ordering::SeqCst) >= self.max {
            return full();
        }
        self.count.fetch_add(1, Ordering::SeqCst);
        sound.sign_in(ticket, id, new, limit).await
    }
}

/// Refuses a sign-in as full, although the sign-in itself would evict a session.
#[derive(Debug)]
struct FullBeforeItEvicts {
    max: usize,
}

#[async_trait]
impl Interceptor<ReferenceStore> for FullBeforeItEvicts {
    async fn sign_in(
        &self,
        sound: &ReferenceStore,
        ticket: &Ticket,
        id: SessionId,
        new: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        if sound.step(|state, _| state.sessions.len()) >= self.max {
            return full();
        }
        sound.sign_in(ticket, id, new, limit).await
    }
}
