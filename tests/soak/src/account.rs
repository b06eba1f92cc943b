//! The facts about one session, as its callers know them.

use std::collections::BTreeMap;

use session_core::{SessionId, Subject, Timestamp};

use crate::event::{Found, Sight, Span};
use crate::findings::Finding;
use crate::ledger::{AT_REST, View, WHOLE};
use crate::recorded::COUNT;

/// The facts about one session.
#[derive(Debug, Default)]
pub(crate) struct Account {
    pub(crate) subject: Option<Subject>,
    /// The time of its creation, if that was acknowledged.
    pub(crate) begun: Option<Span>,
    pub(crate) ticket_at: Option<Timestamp>,
    /// The time from which it may have expired, and that at which it has.
    pub(crate) expires: Option<Span>,
    pub(crate) counted: u64,
    pub(crate) counted_perhaps: u64,
    /// The numbers that each entry may hold.
    entries: BTreeMap<String, Vec<Write>>,
    last_seen: Option<Timestamp>,
    /// The first beginning of a call that could end it.
    may_end_from: Option<Timestamp>,
    /// The end of the first call that did not find it.
    dead_at: Option<Timestamp>,
    views: BTreeMap<View, Seen>,
    /// The number in the entry that counts, when last seen.
    count: u64,
    is_lost: Option<String>,
}

/// A number that an entry may hold.
#[derive(Clone, Debug)]
struct Write {
    number: Option<u64>,
    view: View,
    at: Timestamp,
    is_acknowledged: bool,
}

/// The answers through one view.
#[derive(Clone, Copy, Debug, Default)]
struct Seen {
    /// The beginning of the last call that found the session.
    live_at: Option<Timestamp>,
    /// The end of the first call after which it must not be found.
    over_at: Option<Timestamp>,
}

/// The end of a subject's sessions, but one.
#[derive(Debug)]
pub(crate) struct Revocation {
    pub(crate) view: View,
    pub(crate) span: Span,
    pub(crate) except: Option<SessionId>,
}

/// The facts about one subject.
#[derive(Debug, Default)]
pub(crate) struct Owner {
    /// The first beginning of a sign-in that may end any of its sessions.
    pub(crate) may_end_from: Option<Timestamp>,
    pub(crate) revocations: Vec<Revocation>,
    pub(crate) limit: Option<usize>,
}

impl Account {
    /// A call that could end it was made.
    pub(crate) fn may_end(&mut self, view: View, span: Span) {
        self.may_end_from = first(self.may_end_from, span.begun);
        if let Some(ended) = span.ended {
            for view in [view, AT_REST] {
                self.over(view, ended);
            }
        }
    }

    fn over(&mut self, view: View, at: Timestamp) {
        let seen = self.views.entry(view).or_default();
        seen.over_at = first(seen.over_at, at);
    }

    /// Entries were written. `is_spread` says whether what was done at an instant is on all nodes.
    pub(crate) fn wrote(
        &mut self,
        view: View,
        entries: Vec<(String, Option<u64>)>,
        before: &BTreeMap<String, u64>,
        at: Timestamp,
        is_acknowledged: bool,
        is_spread: impl Fn(Timestamp) -> bool,
    ) {
        for (name, number) in entries {
            let overwritten = before.get(&name).copied();
            let possible = self.entries.entry(name).or_insert_with(|| {
                vec![Write {
                    number: None,
                    view,
                    at: Timestamp::MIN,
                    is_acknowledged: true,
                }]
            });
            if is_acknowledged {
                // What another node wrote counts as later if this one did not know it, and so may
                // what this one has received and has not answered.
                possible.retain(|write| {
                    let may_be_later = write.view != view || !write.is_acknowledged;
                    let is_known = overwritten.is_some() && write.number == overwritten;
                    may_be_later && !is_known && !is_spread(write.at)
                });
            }
            possible.push(Write {
                number,
                view,
                at,
                is_acknowledged,
            });
        }
    }

    /// The last use of the session was acknowledged.
    pub(crate) fn used(&mut self, last_seen: Option<Timestamp>) {
        self.last_seen = self.last_seen.max(last_seen);
    }

    /// Somebody looked at it.
    pub(crate) fn saw(&mut self, view: View, span: Span, found: Found) {
        let sight = match found {
            Found::Nothing => {
                let ended = span.ended.unwrap_or(Timestamp::MAX);
                self.dead_at = first(self.dead_at, ended);
                if view != WHOLE {
                    self.over(view, ended);
                }
                return;
            }
            Found::Alive => None,
            Found::Read(sight) => Some(sight),
        };
        self.lives(view, span.begun);
        if let Some(sight) = sight {
            self.read(view, &sight);
        }
    }

    /// A call that began at this instant found it.
    pub(crate) fn lives(&mut self, view: View, begun: Timestamp) {
        let seen = self.views.entry(view).or_default();
        seen.live_at = seen.live_at.max(Some(begun));
    }

    fn read(&mut self, view: View, sight: &Sight) {
        for (name, possible) in &self.entries {
            // Another node may not have the last write yet.
            let last = possible.iter().rfind(|write| write.is_acknowledged);
            let is_known = view == AT_REST || last.is_none_or(|write| write.view == view);
            let found = sight.entries.get(name).copied();
            if is_known && !possible.iter().any(|write| write.number == found) {
                let numbers: Vec<_> = possible.iter().map(|write| write.number).collect();
                let what = format!("{name} holds {found:?}, not {numbers:?}");
                self.is_lost.get_or_insert(what);
            }
        }
        if self.last_seen > Some(sight.last_seen) {
            let what = format!("last seen {:?}, not {:?}", sight.last_seen, self.last_seen);
            self.is_lost.get_or_insert(what);
        }
        self.count = sight.entries.get(COUNT).copied().unwrap_or_default();
    }

    /// Reports each guarantee about this session that was violated.
    pub(crate) fn judge(
        &self,
        id: SessionId,
        owner: Option<&Owner>,
        mut report: impl FnMut(Finding, String),
    ) {
        let mut views = self.views.clone();
        let expires = self.expires.map(|span| span.begun);
        let signed_in = owner.and_then(|owner| owner.may_end_from);
        let mut may_end_from = self
            .may_end_from
            .into_iter()
            .chain(expires)
            .chain(signed_in)
            .min();
        let revocations = owner.map_or(&[][..], |owner| &owner.revocations);
        for Revocation { view, span, except } in revocations {
            let Some(begun) = self.begun else { break };
            if *except != Some(id) && span.ended.is_none_or(|ended| begun.begun <= ended) {
                may_end_from = first(may_end_from, span.begun);
            }
            let Some(ended) = span.ended else { continue };
            if *except != Some(id) && begun.ended < Some(span.begun) {
                for view in [*view, AT_REST] {
                    let seen = views.entry(view).or_default();
                    seen.over_at = first(seen.over_at, ended);
                }
            }
            if begun.begun > ended && self.ticket_at.is_some_and(|at| at < span.begun) {
                let what = "signed in by a ticket from before a revocation".to_owned();
                report(Finding::Revived, what);
            }
        }
        let expired = self.expires.and_then(|span| span.ended);
        let revived = views.values().find_map(|seen| {
            let over = seen.over_at.into_iter().chain(expired).min()?;
            Some((over, seen.live_at.filter(|live| *live > over)?))
        });
        if let Some((over, live)) = revived {
            report(
                Finding::Revived,
                format!("over at {over:?}, live at {live:?}"),
            );
        }
        // Of one whose beginning is unknown nothing is promised until it ends.
        if self.begun.is_none() {
            return;
        }
        if let Some(dead) = self.dead_at
            && may_end_from.is_none_or(|from| dead < from)
        {
            report(
                Finding::Lost,
                format!("not there at {dead:?}, and nothing ended it"),
            );
        } else if let Some(what) = &self.is_lost {
            report(Finding::Lost, what.clone());
        }
        // One that is not there any more is lost or ended, and the number with it.
        let most = self.counted + self.counted_perhaps;
        if most > 0 && self.dead_at.is_none() && self.count < self.counted {
            let what = format!("{} counted, {} are there", self.counted, self.count);
            report(Finding::Lost, what);
        } else if most > 0 && self.count > most {
            let what = format!("at most {most} counted, {} are there", self.count);
            report(Finding::Doubled, what);
        }
    }
}

pub(crate) fn first(known: Option<Timestamp>, other: Timestamp) -> Option<Timestamp> {
    Some(known.map_or(other, |known| known.min(other)))
}
