//! One-time numbers, which make a refresh token valid for a single use.
//!
//! A token names its session and a number. The record holds the next number that can be exchanged,
//! so a token that was exchanged before is recognised without a table of tokens.

use std::time::Duration;

use crate::session::error::SessionError;
use crate::session::observe::advice;
use crate::session::observe::event::{EndCause, EventKind};
use crate::session::request::handle::SessionHandle;
use crate::session::stored::entry::decode;
use crate::session::stored::generation::Generation;
use crate::session::stored::live::Live;
use crate::session::stored::reserved::{self, DEFAULTS, REFRESH, REFRESHED};
use crate::session::stored::retry::back_off;
use crate::store::Change;
use crate::store::record::Record;
use crate::time::Timestamp;

/// The maximum number of exchanges that keep their window.
const MAX_RECENT: usize = 64;

/// The maximum number of attempts at an exchange while other requests change the session.
const TRIES: u32 = 8;

/// The rules for a one-time number that is presented again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Repeats {
    /// The time after the first exchange during which the same number is accepted again. It gives
    /// the newest number: its successor, unless that has been exchanged, too.
    pub window: Duration,
    /// `true` if the last exchanged number stays valid after the window until its successor is
    /// used. It then gives a new successor, and the previous successor becomes invalid.
    pub forgive: bool,
}

/// The number that can be exchanged next, the number that it was given for, and the time of that
/// exchange, in milliseconds by the clock of [`Sessions`](crate::Sessions).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
struct Exchanges(u32, Option<u32>, u64);

/// The numbers that were exchanged shortly before the last one, each with its time, the oldest
/// first. Parallel requests of one client overtake each other, so any of them may still arrive.
type Earlier = Vec<(u32, u64)>;

#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    /// The number is exchanged; these are the new numbers.
    Next(Exchanges, Earlier),
    /// The number was exchanged a moment ago; this is the newest one.
    Again(u32),
    /// The number was exchanged before, and is no longer valid.
    Reused,
}

fn step(
    numbers: Exchanges,
    mut recent: Earlier,
    presented: u32,
    now: Timestamp,
    repeats: Repeats,
) -> Step {
    let Exchanges(current, from, at) = numbers;
    let next = Exchanges(
        current.max(presented).saturating_add(1),
        Some(presented),
        now.as_millis(),
    );
    recent.extend(from.map(|from| (from, at)));
    recent.drain(..recent.len().saturating_sub(MAX_RECENT));
    recent.retain(|(_, at)| now.since(Timestamp::from_millis(*at)) < repeats.window);
    // A number ahead of the record is genuine as well: the store has lost a write, or has yet to
    // receive it.
    if presented >= current {
        Step::Next(next, recent)
    } else if recent.iter().any(|(number, _)| *number == presented) {
        Step::Again(current)
    } else if from == Some(presented) && repeats.forgive {
        Step::Next(next, recent)
    } else {
        Step::Reused
    }
}

fn numbers(record: &Record) -> Result<Exchanges, SessionError> {
    record
        .get(REFRESH)
        .map_or(Ok(Exchanges::default()), |text| decode(REFRESH, text))
}

impl SessionHandle {
    /// Returns the one-time number that can be exchanged next: 0 until the first
    /// [`SessionHandle::rotate`].
    ///
    /// ```
    /// # test_example::alice(async |session| {
    /// assert_eq!(session.number().await?, 0); // nothing was exchanged yet
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// [`SessionError::NotSignedIn`]; the store's failure to load.
    #[doc(hidden)]
    pub async fn number(&self) -> Result<u32, SessionError> {
        self.authenticate().await?;
        let (_, live) = self.signed_in_as_self()?;
        let has_default_timeouts =
            self.sessions().shared.timeouts.is_none() && live.record.get(DEFAULTS).is_some();
        if has_default_timeouts && self.state(|state| state.is_new) {
            advice::tokens_have_default_timeouts();
        }

        let first = live.generation().first_refresh_number();
        let first = first.ok_or(SessionError::NotSignedIn)?;
        Ok(first.max(numbers(&live.record)?.0))
    }

    /// Exchanges a one-time number for the next one, immediately. A number that was exchanged
    /// before ends the session, unless `repeats` allows it. The caller must have checked that this
    /// session issued the number.
    ///
    /// Requests that exchange the same number at the same time, on any server, all get the same
    /// successor.
    ///
    /// ```
    /// # use session_core::adapter::Repeats;
    /// # use std::time::Duration;
    /// # test_example::alice(async |session| {
    /// let repeats = Repeats { window: Duration::from_secs(30), forgive: false };
    /// let first = session.number().await?;
    /// let second = session.rotate(first, repeats).await?;
    /// assert_eq!(session.rotate(first, repeats).await?, second); // a retry gets the same
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// [`SessionError::Reused`], after which the session has ended; [`SessionError::NotSignedIn`],
    /// [`SessionError::Ended`]; [`SessionError::Conflict`] if others kept changing the session; the
    /// store's failure, after which the same number can be presented again.
    #[doc(hidden)]
    pub async fn rotate(&self, number: u32, repeats: Repeats) -> Result<u32, SessionError> {
        self.authenticate().await?;
        self.run_uncancellable(move |session| session.rotate_now(number, repeats))
            .await
    }

    /// Judges a number as [`rotate`](Self::rotate) does, but does not spend it. The session must
    /// have been opened past caches.
    ///
    /// # Errors
    ///
    /// As [`SessionHandle::rotate`].
    #[doc(hidden)]
    pub async fn check_number(&self, number: u32, repeats: Repeats) -> Result<(), SessionError> {
        self.authenticate().await?;
        self.run_uncancellable(move |session| async move {
            let (_, live) = session.signed_in_as_self()?;
            let earlier = reserved::read(&live.record, REFRESHED).unwrap_or_default();
            let now = session.sessions().now();

            match step(numbers(&live.record)?, earlier, number, now, repeats) {
                Step::Next(..) | Step::Again(_) => Ok(()),
                Step::Reused => Err(session.end_on_reuse(&live, number, repeats).await?),
            }
        })
        .await
    }

    async fn rotate_now(self, presented: u32, repeats: Repeats) -> Result<u32, SessionError> {
        let sessions = self.sessions();
        let (_, mut live) = self.signed_in_as_self()?;
        let mut is_from_source = false;
        for attempt in 0..TRIES {
            let numbers = numbers(&live.record)?;
            let earlier = reserved::read(&live.record, REFRESHED).unwrap_or_default();
            match step(numbers, earlier, presented, sessions.now(), repeats) {
                // A successor in the next generation would survive the next revocation.
                Step::Next(next, _)
                    if Generation::of_refresh_number(next.0)
                        != Generation::of_refresh_number(presented) =>
                {
                    return Err(SessionError::NotSignedIn);
                }
                Step::Next(next, earlier) => {
                    // Guarded, so that of requests with the same number one exchanges it, and the
                    // others find its successor.
                    let change = Change::new()
                        .set_reserved(REFRESH, &next)?
                        .guarded_by(live.record.revision());
                    let (name, text) = reserved::entry(REFRESHED, &earlier)?;
                    let change = match earlier.is_empty() {
                        true => change.remove(name),
                        false => change.set(name, text),
                    };
                    match self.apply(&live, self.with_use(change, &live)).await {
                        Ok(_) => {
                            sessions.report_for_record(EventKind::Renewed, live.id, &live.record);
                            return Ok(next.0);
                        }
                        Err(SessionError::Conflict) if attempt > 0 => back_off(attempt).await,
                        Err(SessionError::Conflict) => {}
                        Err(error) => return Err(self.record_refusal(error, Some(live.id))),
                    }
                }
                // The record may be a stale cached copy, so the source is read first.
                Step::Again(_) | Step::Reused if !is_from_source => {}
                Step::Again(current) => return Ok(current),
                Step::Reused => return Err(self.end_on_reuse(&live, presented, repeats).await?),
            }
            live = self.reload().await?;
            is_from_source = true;
        }
        Err(SessionError::Conflict)
    }

    /// Ends the session for the owner and the thief, because nobody can tell them apart. Returns
    /// the refusal.
    async fn end_on_reuse(
        &self,
        live: &Live,
        presented: u32,
        repeats: Repeats,
    ) -> Result<SessionError, SessionError> {
        let sessions = self.sessions();
        sessions.report_for_record(EventKind::ReuseSuspected, live.id, &live.record);

        // An application without a window has chosen to be strict.
        let Exchanges(_, last_exchanged, _) = numbers(&live.record)?;
        if last_exchanged == Some(presented) && !repeats.window.is_zero() {
            advice::reuse_may_be_a_lost_response();
        }

        sessions
            .end(live.id, EndCause::ReuseSuspected, Some(&live.record))
            .await?;
        self.state(|state| state.mark_ended(live.id));
        Ok(SessionError::Reused)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const WINDOW: Duration = Duration::from_secs(30);
    const STRICT: Repeats = Repeats {
        window: WINDOW,
        forgive: false,
    };
    const FORGIVING: Repeats = Repeats {
        window: WINDOW,
        forgive: true,
    };

    /// A model of a session under these rules.
    struct Model {
        numbers: Exchanges,
        earlier: Earlier,
        now: Timestamp,
        repeats: Repeats,
    }

    impl Model {
        fn new(repeats: Repeats) -> Self {
            Self {
                numbers: Exchanges::default(),
                earlier: Earlier::new(),
                now: Timestamp::from_millis(1_000_000),
                repeats,
            }
        }

        /// Presents a number. Returns its successor, or `None` once the session has ended.
        fn present(&mut self, number: u32) -> Option<u32> {
            match step(
                self.numbers,
                self.earlier.clone(),
                number,
                self.now,
                self.repeats,
            ) {
                Step::Next(next, earlier) => {
                    (self.numbers, self.earlier) = (next, earlier);
                    Some(next.0)
                }
                Step::Again(current) => Some(current),
                Step::Reused => None,
            }
        }
    }

    fn seconds(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    proptest! {
        /// SECURITY 74: an owner who tries again after each lost response, however late, is never
        /// signed out.
        #[test]
        fn an_honest_owner_is_never_signed_out_where_lost_responses_are_forgiven(
            tries in prop::collection::vec((any::<bool>(), 0_u64..4000), 1..200)
        ) {
            let (mut model, mut held) = (Model::new(FORGIVING), 0);
            for (is_delivered, pause) in tries {
                let next = model.present(held);
                prop_assert!(next.is_some());
                held = next.filter(|_| is_delivered).unwrap_or(held);
                model.now = model.now + seconds(pause);
            }
        }

        /// SECURITY 79: an owner who takes turns with a thief is found out within two refreshes
        /// each, at whatever point the token was copied.
        #[test]
        fn two_holders_who_take_turns_are_detected_within_two_refreshes_each(
            before in prop::collection::vec((any::<bool>(), 0_u64..4000), 0..20),
            pauses in prop::collection::vec(30_u64..100_000, 4),
            forgive: bool,
            thief_first: bool,
        ) {
            let repeats = Repeats { window: WINDOW, forgive };
            let (mut model, mut held) = (Model::new(repeats), 0);
            for (is_delivered, pause) in before {
                let is_delivered = is_delivered || !forgive;
                held = model.present(held).filter(|_| is_delivered).unwrap_or(held);
                model.now = model.now + seconds(pause);
            }
            let mut holders = [held, held];
            let mut ended = false;
            for (turn, pause) in pauses.into_iter().enumerate() {
                model.now = model.now + seconds(pause);
                let holder = &mut holders[(turn + usize::from(thief_first)) % 2];
                match model.present(*holder) {
                    Some(next) => *holder = next,
                    None => { ended = true; break; }
                }
            }
            prop_assert!(ended);
        }

        /// SECURITY 73: within the window all repeats get the same successor, and the window is
        /// never extended.
        #[test]
        fn repeats_within_the_window_give_the_same_successor(
            pauses in prop::collection::vec(0_u64..10_000, 1..50),
            forgive: bool,
        ) {
            let mut model = Model::new(Repeats { window: WINDOW, forgive });
            let (first, began) = (model.present(0), model.now);
            for pause in pauses {
                model.now = model.now + Duration::from_millis(pause);
                if model.now.since(began) >= WINDOW {
                    prop_assert_ne!(model.present(0), first);
                    break;
                }
                prop_assert_eq!(model.present(0), first);
            }
        }

        /// SECURITY 74: an older number is accepted in its own window, and never after it.
        #[test]
        fn a_number_two_steps_old_is_taken_only_in_its_window(
            steps in 2_u32..50, old in 0_u32..48, forgive: bool,
        ) {
            let mut model = Model::new(Repeats { window: WINDOW, forgive });
            for number in 0..steps {
                prop_assert_eq!(model.present(number), Some(number + 1));
                model.now = model.now + seconds(1);
            }
            let old = old.min(steps - 2);
            prop_assert_eq!(model.present(old), (steps - old < 30).then_some(steps));
        }
    }

    #[test]
    fn a_flood_of_exchanges_keeps_only_the_latest_windows() {
        let mut model = Model::new(STRICT);
        for number in 0..100 {
            model.present(number);
        }
        assert_eq!(model.earlier.len(), MAX_RECENT);
        assert_eq!([36, 35].map(|old| model.present(old)), [Some(100), None]);
    }

    /// SECURITY 75: without a window, a number is valid for a single use.
    #[test]
    fn without_a_window_a_number_is_valid_for_one_use() {
        let mut model = Model::new(Repeats {
            window: Duration::ZERO,
            forgive: false,
        });
        assert_eq!(model.present(0), Some(1));
        assert_eq!(model.present(0), None);
    }

    #[test]
    fn a_number_ahead_of_the_record_is_taken() {
        let mut model = Model::new(STRICT);
        assert_eq!(model.present(8), Some(9));
        assert_eq!(model.present(7), None);
    }

    #[test]
    fn the_last_number_of_all_can_still_be_exchanged() {
        let mut model = Model::new(STRICT);
        assert_eq!(model.present(u32::MAX), Some(u32::MAX));
        assert_eq!(model.present(u32::MAX), Some(u32::MAX));
    }
}
