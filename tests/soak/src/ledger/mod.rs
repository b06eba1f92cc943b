//! The record of acknowledged changes, and the guarantees that were violated.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream;
use parking_lot::Mutex;
use session_core::store::SharedStore;
use session_core::{SessionId, StoreError, Subject, Timestamp};

use crate::account::{Account, Owner, Revocation, first};
use crate::event::{Event, Found, Journal, Span};
use crate::findings::{Finding, Findings};
use crate::recorded::{Recorded, now};

/// The part of a store that answers a call: [`WHOLE`], or one incarnation of one node of a cluster.
/// Changes reach the nodes one after the other, so each is checked against its own replies.
pub type View = u64;

/// A store all of whose calls take effect in one order.
pub const WHOLE: View = 0;

/// Every node of a cluster, once all hold the same.
pub const AT_REST: View = View::MAX;

/// The time for which an expired session of a cluster stays in the ledger.
const KEPT: Duration = Duration::from_secs(30);

/// Adds up the journals of any number of callers.
///
/// The events of one session's owner are to come in their order; those of different callers may
/// come in any. What is judged by time is judged by the spans of the calls: a call that began after
/// the end was acknowledged must not find the session; one that came back before anything that
/// could end it began must.
#[derive(Debug, Default)]
pub struct Ledger {
    sessions: HashMap<SessionId, Account>,
    subjects: HashMap<Subject, Owner>,
    broken: Vec<(Finding, String)>,
    /// Everything done until then is on all nodes. `None` if every change is everywhere at once.
    spread_until: Option<Timestamp>,
    /// The difference that two clocks may have.
    clock_error: Duration,
    acknowledged: u64,
    unknown: u64,
    reads: u64,
    begun: usize,
}

impl Ledger {
    /// A ledger for a cluster, whose nodes hear of changes one after the other, and whose clocks
    /// may differ by `clock_error`.
    #[must_use]
    pub fn of_cluster(clock_error: Duration) -> Self {
        Self {
            spread_until: Some(Timestamp::MIN),
            clock_error,
            ..Self::default()
        }
    }

    /// A journal that goes into `ledger`.
    pub fn journal(ledger: &Arc<Mutex<Self>>) -> Journal {
        let ledger = Arc::clone(ledger);
        Arc::new(move |event| ledger.lock().add(event))
    }

    /// Records what a caller wrote down.
    pub fn add(&mut self, event: Event) {
        self.add_from(WHOLE, event);
    }

    /// As [`Ledger::add`], for a call that `view` has answered.
    pub fn add_from(&mut self, view: View, event: Event) {
        self.count(&event);
        match event {
            Event::Began {
                id,
                subject,
                span,
                ticket_at,
                life,
            } => {
                let error = self.clock_error;
                let account = self.account(id);
                account.subject = subject;
                account.ticket_at = ticket_at;
                account.begun = span.ended.map(|_| span);
                account.expires = life.map(Duration::from_millis).map(|life| Span {
                    begun: span.begun + life - error,
                    ended: span.ended.map(|ended| ended + life + error),
                });
            }
            Event::Wrote {
                id,
                entries,
                before,
                span,
                last_seen,
            } => {
                let spread_until = self.spread_until;
                let is_spread = |at| spread_until.is_none_or(|until| at <= until);
                let is_acknowledged = span.ended.is_some();
                let account = self.account(id);
                account.wrote(view, entries, &before, now(), is_acknowledged, is_spread);
                account.used(last_seen);
                if is_acknowledged {
                    account.lives(view, span.begun);
                }
            }
            Event::Counted { id, is_certain } => {
                let account = self.account(id);
                account.counted += u64::from(is_certain);
                account.counted_perhaps += u64::from(!is_certain);
            }
            Event::Ended { ids, span } => {
                for id in ids {
                    self.account(id).may_end(view, span);
                }
            }
            Event::Revoked {
                subject,
                except,
                ids,
                span,
            } => {
                for id in ids {
                    self.account(id).may_end(view, span);
                }
                let owner = self.subjects.entry(subject).or_default();
                owner.revocations.push(Revocation { view, span, except });
            }
            Event::Evicted { subject, begun } => {
                let owner = self.subjects.entry(subject).or_default();
                owner.may_end_from = first(owner.may_end_from, begun);
            }
            Event::Saw { id, span, found } => self.account(id).saw(view, span, found),
            Event::Listed {
                subject,
                count,
                limit,
            } => {
                if count > limit {
                    let what = format!("{} has {count} sessions, not {limit}", subject.as_str());
                    self.report(Finding::OverLimit, what);
                }
                let owner = self.subjects.entry(subject).or_default();
                owner.limit = Some(limit);
            }
            Event::Hung { operation } => self.report(Finding::Hung, operation),
        }
    }

    fn count(&mut self, event: &Event) {
        let is_certain = match event {
            Event::Began { span, .. }
            | Event::Wrote { span, .. }
            | Event::Ended { span, .. }
            | Event::Revoked { span, .. } => span.ended.is_some(),
            Event::Counted { is_certain, .. } => *is_certain,
            Event::Saw { .. } | Event::Listed { .. } => {
                self.reads += 1;
                return;
            }
            Event::Evicted { .. } | Event::Hung { .. } => return,
        };
        self.begun += usize::from(matches!(event, Event::Began { .. }));
        match is_certain {
            true => self.acknowledged += 1,
            false => self.unknown += 1,
        }
    }

    /// Records a violation.
    pub fn report(&mut self, finding: Finding, what: String) {
        self.broken.push((finding, what));
    }

    fn account(&mut self, id: SessionId) -> &mut Account {
        self.sessions.entry(id).or_default()
    }

    /// Records that everything done until `instant` is on all nodes. Judges the sessions that
    /// expired a while ago, and removes them.
    pub fn is_spread(&mut self, instant: Timestamp) {
        self.spread_until = Some(instant);
        let until = now() - KEPT;
        let is_over = |account: &Account| {
            let expired = account.expires.and_then(|span| span.ended);
            expired.is_some_and(|expired| expired < until)
        };
        let over = self.sessions.extract_if(|_, account| is_over(account));
        for (id, account) in over.collect::<Vec<_>>() {
            let owner = owner(&self.subjects, &account);
            account.judge(id, owner, |finding, what| {
                self.broken.push((finding, format!("{id}: {what}")));
            });
        }
    }

    /// The sessions that are still in the ledger.
    #[must_use]
    pub fn ids(&self) -> Vec<SessionId> {
        self.sessions.keys().copied().collect()
    }

    /// The subject of a session.
    #[must_use]
    pub fn subject_of(&self, id: SessionId) -> Option<&Subject> {
        self.sessions.get(&id)?.subject.as_ref()
    }

    /// Records what each node of a cluster at rest shows of a session.
    pub fn settle(&mut self, id: SessionId, span: Span, shown: Vec<Found>) {
        let expires = self.sessions.get(&id).and_then(|account| account.expires);
        // One that expires meanwhile may be there for one node and not for another.
        let may_differ = expires.is_some_and(|expires| {
            span.ended.is_none_or(|ended| expires.begun <= ended)
                && expires.ended.is_none_or(|ended| span.begun <= ended)
        });
        let entries = |found: &Found| match found {
            Found::Read(sight) => Some(sight.entries.clone()),
            Found::Nothing | Found::Alive => None,
        };
        let different: HashSet<_> = shown.iter().map(entries).collect();
        if different.len() > 1 && !may_differ {
            self.report(Finding::Differs, format!("{id}: {shown:?}"));
        }
        for found in shown {
            self.add_from(AT_REST, Event::Saw { id, span, found });
        }
    }

    /// Looks at every session, and lists those of every subject: once all calls are over, and the
    /// server serves again.
    ///
    /// # Errors
    ///
    /// If the store does not answer.
    pub async fn audit(ledger: &Arc<Mutex<Self>>, store: SharedStore) -> Result<(), StoreError> {
        let ids = ledger.lock().ids();
        let with_limit = |(subject, owner): (&Subject, &Owner)| (subject.clone(), owner.limit);
        let subjects: Vec<_> = ledger.lock().subjects.iter().map(with_limit).collect();
        let recorded = Recorded::new(store, Self::journal(ledger));
        let mut looks = stream::iter(ids.into_iter().map(|id| recorded.look(id)))
            .buffer_unordered(16)
            .boxed();
        while let Some(look) = looks.next().await {
            look?;
        }
        for (subject, limit) in subjects {
            recorded.list(&subject, limit).await?;
        }
        Ok(())
    }

    /// The violations.
    #[must_use]
    pub fn findings(&self) -> Findings {
        let mut broken = self.broken.clone();
        for (id, account) in &self.sessions {
            account.judge(*id, owner(&self.subjects, account), |finding, what| {
                broken.push((finding, format!("{id}: {what}")));
            });
        }
        broken.sort();
        Findings {
            broken,
            acknowledged: self.acknowledged,
            unknown: self.unknown,
            reads: self.reads,
            sessions: self.begun,
        }
    }
}

fn owner<'a>(subjects: &'a HashMap<Subject, Owner>, account: &Account) -> Option<&'a Owner> {
    subjects.get(account.subject.as_ref()?)
}

#[cfg(test)]
mod tests;
