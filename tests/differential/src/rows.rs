//! The rows of `docs/reference/bridge-differences.md`: when each applies, and what the bridge must
//! do then.

use session_http::SameSite;

use crate::browser::Seen;
use crate::compare::Aspect;
use crate::program::{Call, End, Feature, Framework, KEYS, Life, Origin, Setup, Step, Visit};
use crate::world::{Entries, USER};

/// The log of every request that the CSRF check refuses. The advice on `SameSite=None` comes once.
pub(crate) const CSRF_REFUSAL: &str = "CSRF protection rejected a request";

/// A difference in the last of these steps.
pub(crate) struct Difference<'a> {
    pub(crate) aspect: Aspect,
    pub(crate) setup: &'a Setup,
    pub(crate) moves_at: usize,
    pub(crate) steps: &'a [Step],
    pub(crate) theirs: &'a [Seen],
    pub(crate) ours: &'a [Seen],
}

type Row = Option<&'static str>;

impl Difference<'_> {
    /// Returns the name of the row that allows this difference.
    pub(crate) fn row(&self) -> Row {
        let [theirs, ours] = self.last();
        if self.has_logged("have invalid names") && self.theirs.iter().any(has_reserved_key) {
            return Some("names and sizes");
        }
        if self.is_past_deadline()
            && self.expiries().next().is_some()
            && theirs.attributes.is_empty()
        {
            return Some("`set_expiry`");
        }
        match (self.aspect, self.steps.last()?) {
            (Aspect::Outcome, Step::Visit(visit)) => {
                (self.refusal(visit)).or_else(|| match self.setup.framework {
                    Framework::Tower => self.tower_outcome(visit),
                    Framework::Actix => self.actix_outcome(visit),
                })
            }
            (Aspect::Expiry, _) => self.expiry(theirs.entries(), ours.entries()),
            (Aspect::Persistence, _) => self.persistence(),
            (Aspect::Copy, _) => self.copy(),
            (Aspect::State, _) if self.setup.framework == Framework::Actix => {
                let states = [theirs, ours].map(|seen| &seen.reply.notes.state);
                (states == ["Unchanged", "Changed"]).then_some("`status`")
            }
            (Aspect::Id | Aspect::State, Step::Visit(visit)) => {
                let is_empty = self.before().is_empty()
                    || ours.entries().is_empty()
                    || self.setup.withholds(visit.origin);
                let is_replaced = visit
                    .has(|call| changes_user(call) || matches!(call, Call::Remove(_)))
                    || visit.task.is_some();
                (is_empty || is_replaced).then_some("`id`")
            }
            (Aspect::MaxAge, _) => Some("`Set-Cookie`"),
            (Aspect::Caching, _) => ours.reply.has_cache_control.then_some("caches"),
            _ => None,
        }
    }

    /// The rows by which a request changes nothing.
    fn refusal(&self, visit: &Visit) -> Row {
        let [theirs, ours] = self.last();
        let (is_unchanged, is_forbidden) = (self.is_unchanged(), ours.reply.status == 403);
        let is_withheld = self.setup.withholds(visit.origin);
        let is_unproven = matches!(visit.origin, Origin::ForeignForm | Origin::Script);
        first([
            (
                "`SameSite=None`",
                self.setup.same_site == Some(SameSite::None)
                    && is_unproven
                    && is_forbidden
                    && is_unchanged
                    && self.lacks(CSRF_REFUSAL),
            ),
            (
                "cross-site write",
                is_withheld && is_unchanged && self.lacks("with_cross_site_writes"),
            ),
            (
                "cross-site sign-out",
                is_withheld
                    && is_unchanged
                    && (theirs.entries().is_empty() || is_forbidden && !self.has_opted_in()),
            ),
            (
                "cross-site sign-out",
                is_withheld
                    && self.has_opted_in()
                    && visit.saves()
                    && visit.has(changes_user)
                    && ours.entries().is_empty(),
            ),
            (
                "prefetch",
                visit.origin == Origin::Prefetch
                    && ours.log.contains("rejected a prefetch")
                    && (user(ours.entries()) == user(self.before()) || visit.saves()),
            ),
            (
                "names and sizes",
                visit.has(|call| matches!(call, Call::Insert(key, _) if key == KEYS[2]))
                    && ours.reply.status >= 400,
            ),
        ])
    }

    fn tower_outcome(&self, visit: &Visit) -> Row {
        let [theirs, ours] = self.last();
        let has_failed = matches!(visit.end, End::ServerError | End::Panic);
        let needs_cookie = |call| matches!(call, Call::Renew | Call::Login(_) | Call::Save);
        let had_id = [self.theirs, self.ours].map(|run| {
            run.iter()
                .nth_back(1)
                .is_some_and(|seen| seen.page.notes.id.is_some())
        });
        let mut after_save = visit.calls.iter().skip_while(|call| **call != Call::Save);
        let is_renewed_after_save = after_save.any(|call| *call == Call::Renew);
        let users = [None, user(self.before()), user(theirs.entries())];
        let has_no_new_user =
            users.contains(&user(ours.entries())) || self.is_visitor(ours.entries());
        let is_plain =
            |call| matches!(call, Call::Insert(key, _) | Call::Remove(key) if key != KEYS[2]);
        first([
            (
                "write after the end",
                ours.log.contains("has ended") && (ours.entries().is_empty() || visit.saves())
                    || ours.entries().is_empty()
                        && (visit.has(ends_session) || visit.task.is_some_and(ends_session))
                        && (self.setup.has(Feature::AlwaysSave) || ours.reply.status >= 400),
            ),
            (
                "failed request",
                has_failed && visit.has(needs_cookie) && (has_no_new_user || is_renewed_after_save),
            ),
            (
                "task",
                visit.task.is_some_and(|call| {
                    !is_plain(call)
                        || self.setup.withholds(visit.origin)
                        || has_failed
                        || theirs.page.notes.id.is_none()
                        || ours.page.notes.id.is_none()
                }) && theirs.reply.status == ours.reply.status
                    && (has_no_new_user || !has_failed && visit.has(changes_user)),
            ),
            (
                "`id`",
                had_id[0] != had_id[1]
                    && visit.has(|call| matches!(call, Call::Load | Call::Delete)),
            ),
        ])
    }

    fn actix_outcome(&self, visit: &Visit) -> Row {
        let [theirs, ours] = self.last();
        let has_only_removed = visit
            .has(|call| changes_user(call) || matches!(call, Call::Remove(_)))
            && (ours.entries().iter()).all(|(key, value)| self.before().get(key) == Some(value));
        let has_failed = match visit.end {
            End::Success | End::ClientError => false,
            End::ServerError => !self.has_opted_in(),
            End::Panic | End::Refused => true,
        };
        first([
            (
                "failed request",
                has_failed && visit.has(changes_user) && ours.entries().is_empty()
                    || visit.end == End::Refused && has_only_removed,
            ),
            (
                "edits before a 5xx",
                visit.end == End::ServerError
                    && self.is_unchanged()
                    && self.lacks("with_edits_after_server_error"),
            ),
            (
                "`update`",
                visit.has(|call| matches!(call, Call::Update(_)))
                    && !has_failed
                    && theirs.entries() == self.before()
                    && theirs.entries().keys().eq(ours.entries().keys()),
            ),
        ])
        .filter(|_| theirs.reply.status == ours.reply.status)
    }

    /// The rows by which one session has expired, and the other has not.
    fn expiry(&self, theirs: &Entries, ours: &Entries) -> Row {
        let Step::Wait(hours) = self.steps.last()? else {
            return None;
        };
        let usual = self
            .setup
            .life
            .unwrap_or(self.setup.framework.default_life());
        let mut lives = self
            .expiries()
            .filter_map(|(_, life)| life)
            .chain([usual, self.setup.framework.default_life()]);
        let is_active = match self.expiries().next() {
            Some(_) => lives.any(|life| *hours < life.hours()),
            None => *hours < usual.hours() && !matches!(usual, Life::Fixed(_)),
        };
        let counts_reads = self.setup.has(Feature::AlwaysSave) || self.setup.page_life.is_some();
        first([
            (
                "longer expiry",
                ours.is_empty() && self.has_logged("cannot extend"),
            ),
            ("activity", theirs.is_empty() && is_active && !counts_reads),
            (
                "visitors",
                theirs.is_empty() && self.is_default_visitor(ours) && *hours < 14 * 24,
            ),
        ])
        .or_else(|| self.forgotten_expiry())
    }

    fn persistence(&self) -> Row {
        let [_, ours] = self.last();
        let is_kept = ours.kept_until.is_some() && self.is_default_visitor(ours.entries());
        (is_kept.then_some("visitors")).or_else(|| self.forgotten_expiry())
    }

    /// The rows by which one side does not know of a `set_expiry`.
    fn forgotten_expiry(&self) -> Row {
        let chosen = self.expiries().next().map(|(at, _)| at);
        let is_saved_later = |chosen: usize| {
            self.setup.page_life.is_some()
                || self.setup.has(Feature::AlwaysSave)
                || self
                    .visits()
                    .any(|(at, visit)| at > chosen || at == chosen && visit.saves())
        };
        let keeps_old_cookie = self.has_opted_in() && self.setup.framework == Framework::Tower;
        let is_adopted = self.moves_at > 0;
        // A cookie that is kept ends as it would have on the peer, until the peer sets it again.
        let is_kept_as_it_was = keeps_old_cookie
            && self.aspect == Aspect::Persistence
            && self.theirs[self.moves_at..]
                .iter()
                .all(|seen| seen.reply.cookies.is_empty() && seen.page.cookies.is_empty());
        first([
            (
                "adopted expiry",
                is_adopted
                    && (keeps_old_cookie || chosen.is_some_and(|at| at < self.moves_at))
                    && !is_kept_as_it_was,
            ),
            (
                "`set_expiry`",
                chosen.is_some_and(is_saved_later)
                    && (self.setup.page_life).is_none_or(|life| Some(life) == self.setup.life),
            ),
            (
                "task",
                self.setup.framework == Framework::Tower
                    && self.visits().any(|(_, visit)| {
                        let sets_expiry = |call| matches!(call, Call::SetExpiry(_));
                        (visit.task).is_some_and(|call| sets_expiry(call) || visit.has(sets_expiry))
                    }),
            ),
        ])
    }

    fn copy(&self) -> Row {
        let [theirs, ours] = self.last();
        let copied_at = (self.steps.iter()).rposition(|step| *step == Step::CopyCookies)?;
        let since = || self.visits().filter(|(at, _)| *at > copied_at);
        let is_replaced = since().any(|(_, visit)| {
            visit.has(changes_user) || visit.has(|call| call == Call::Renew) || visit.task.is_some()
        });
        let is_renewed = !self.has_opted_in() && self.has_logged("without_renewal");
        let is_old_cookie = copied_at <= self.moves_at && self.moves_at > 0;
        let has_other_expiry = self.expiries().next().is_some();
        let had_no_cookie =
            self.ours[copied_at].page.notes.id.is_none() && self.ours[copied_at].copy.is_empty();
        // The peer's session has expired in an earlier wait: visibly, or while it was empty.
        let has_outlasted = self
            .theirs
            .iter()
            .rev()
            .take(2)
            .all(|seen| seen.copy.is_empty())
            && (self.steps.iter().zip(self.ours).rev().skip(1)).any(|(step, seen)| {
                matches!(step, Step::Wait(_))
                    && (seen.copy == ours.copy || seen.entries().is_empty())
            });
        let is_refused =
            is_replaced || had_no_cookie || is_renewed || is_old_cookie || has_other_expiry;
        (ours.copy.is_empty() && is_refused)
            .then_some("copied cookie")
            .or_else(|| self.expiry(&theirs.copy, &ours.copy))
            .or(has_outlasted.then_some("activity"))
    }

    /// What the last step has shown on the peer, and on the bridge.
    pub(crate) fn last(&self) -> [&Seen; 2] {
        [self.theirs, self.ours].map(|run| run.last().unwrap())
    }

    /// The entries before the last step, which both had.
    fn before(&self) -> &Entries {
        static NONE: Entries = Entries::new();
        self.ours.iter().nth_back(1).map_or(&NONE, Seen::entries)
    }

    /// Returns `true` if the layer's fixed date has passed, so that a write ends a session.
    fn is_past_deadline(&self) -> bool {
        let waits = self.steps.iter().map(|step| match step {
            Step::Wait(hours) => *hours,
            _ => 0,
        });
        let waited = waits.sum();
        matches!(self.setup.life, Some(Life::Fixed(hours)) if hours <= waited)
    }

    fn is_unchanged(&self) -> bool {
        self.last()[1].entries() == self.before()
    }

    fn has_opted_in(&self) -> bool {
        self.setup.has(Feature::OptIns)
    }

    /// Returns `true` if the bridge was not given this setting, and has just named it in the log.
    fn lacks(&self, setting: &str) -> bool {
        !self.has_opted_in() && self.last()[1].log.contains(setting)
    }

    fn has_logged(&self, text: &str) -> bool {
        self.ours.iter().any(|seen| seen.log.contains(text))
    }

    fn is_visitor(&self, entries: &Entries) -> bool {
        user(entries).is_none()
            || self.setup.has(Feature::NoUserAt) && !self.setup.has(Feature::LoginCrate)
    }

    fn is_default_visitor(&self, entries: &Entries) -> bool {
        self.is_visitor(entries) && self.setup.bridge_life().is_none()
    }

    fn visits(&self) -> impl Iterator<Item = (usize, &Visit)> {
        (self.steps.iter().enumerate()).filter_map(|(at, step)| match step {
            Step::Visit(visit) => Some((at, visit)),
            _ => None,
        })
    }

    /// The arguments of `set_expiry` so far, each with its step.
    fn expiries(&self) -> impl Iterator<Item = (usize, Option<Life>)> {
        let of_visits = self.visits().flat_map(|(at, visit)| {
            visit.calls.iter().filter_map(move |call| match call {
                Call::SetExpiry(life) => Some((at, *life)),
                _ => None,
            })
        });
        let of_pages = self.setup.page_life.map(|life| (0, Some(life)));
        of_pages.into_iter().chain(of_visits)
    }
}

impl Visit {
    fn saves(&self) -> bool {
        self.calls.contains(&Call::Save)
    }

    fn has(&self, is_wanted: impl Fn(Call) -> bool) -> bool {
        self.calls.iter().copied().any(is_wanted)
    }
}

fn first<const N: usize>(rows: [(&'static str, bool); N]) -> Row {
    (rows.into_iter()).find_map(|(name, applies)| applies.then_some(name))
}

fn user(entries: &Entries) -> Option<&String> {
    entries.get(USER).filter(|id| !id.is_empty())
}

fn has_reserved_key(seen: &Seen) -> bool {
    seen.entries().contains_key(KEYS[2])
}

fn changes_user(call: Call) -> bool {
    matches!(
        call,
        Call::Login(_) | Call::Logout | Call::Clear | Call::Flush
    ) || ends_session(call)
}

/// Returns `true` for a call that ends the session, but leaves its entries to the handler.
fn ends_session(call: Call) -> bool {
    match call {
        Call::SetExpiry(Some(life)) => life.hours() == 0,
        call => call == Call::Delete,
    }
}
