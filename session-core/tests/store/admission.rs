//! Laws of [`admit`]: the limit on concurrent sessions (clause 11).

use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::time::Duration;

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::{ProptestConfig, Strategy, any};
use proptest::{prop_assert, prop_assert_eq, proptest};
use session_core::store::record::{SecretHash, UNPRESENTED_GRACE};
use session_core::store::{
    Bounds, Change, Fence, NewRecord, Record, SessionId, SignInLimit, Subject, Ticket, Timestamp,
    admit,
};
use session_core::{LimitPolicy, Timeouts};

const START: u64 = 2_000_000_000_000;

fn id(number: usize) -> SessionId {
    let mut bytes = [0; 16];
    bytes[15] = u8::try_from(number).unwrap();
    SessionId::from_bytes(bytes)
}

fn ticket() -> Ticket {
    let subject = Subject::new("alice").unwrap();
    Ticket::new(subject, Fence::default(), Timestamp::from_millis(START))
}

/// A session that was signed in so many milliseconds after the start.
fn session(ticket: &Ticket, at: u64, presented: bool, predecessor: Option<SessionId>) -> Record {
    let (secret, at) = (
        SecretHash::from_bytes([1; 32]),
        Timestamp::from_millis(START + at),
    );
    let new = NewRecord::new(secret, Timeouts::default()).with_predecessor(predecessor);
    let record = new.begin(Some(ticket), at);
    if !presented {
        return record;
    }
    let change = Change::new().promote(secret);
    record.apply(&change, at, &Bounds::default()).unwrap()
}

fn limit(max: usize, policy: LimitPolicy) -> Option<SignInLimit> {
    let max = NonZeroUsize::new(max)?;
    Some(SignInLimit { max, policy })
}

/// The sessions of a subject, and a sign-in.
#[derive(Clone, Debug)]
struct Scenario {
    ticket: Ticket,
    predecessor: Option<SessionId>,
    live: Vec<(SessionId, Record)>,
    limit: Option<SignInLimit>,
    now: Timestamp,
}

impl Scenario {
    fn admit(&self) -> Option<Vec<SessionId>> {
        decided(
            &self.ticket,
            self.predecessor,
            &self.live,
            self.limit,
            self.now,
        )
    }

    fn record(&self, id: SessionId) -> &Record {
        self.live
            .iter()
            .find(|(other, _)| *other == id)
            .map(|(_, record)| record)
            .unwrap()
    }

    /// Of `ids` those that no other one, nor the new session, replaces.
    fn counted(&self, ids: &BTreeSet<SessionId>) -> BTreeSet<SessionId> {
        let replaces = ids.iter().filter_map(|id| self.record(*id).predecessor());
        let replaced: BTreeSet<_> = replaces.chain(self.predecessor).collect();
        ids.difference(&replaced).copied().collect()
    }

    fn is_earlier_attempt(&self, id: SessionId) -> bool {
        let owner = self.record(id).header().owner.unwrap();
        owner.nonce == self.ticket.nonce() && owner.attempt < self.ticket.attempt()
    }

    fn is_lost(&self, id: SessionId) -> bool {
        let record = self.record(id);
        !record.was_presented() && self.now >= record.created_at() + UNPRESENTED_GRACE
    }

    fn age(&self, id: SessionId) -> (Timestamp, SessionId) {
        (self.record(id).created_at(), id)
    }
}

fn scenario() -> impl Strategy<Value = Scenario> {
    let one = (
        0..100_000_u64,
        any::<bool>(),
        option::weighted(0.4, 0..8_usize),
        0..8_u32,
    );
    let limited = option::weighted(0.9, (1..5_usize, any::<bool>()));
    (vec(one, 0..8), option::weighted(0.3, 0..9_usize), limited).prop_map(
        |(sessions, predecessor, limited)| {
            let first = ticket();
            let ours = first.next_attempt().next_attempt();
            // In the order of their sign-ins: a session replaces one that was there before it.
            let mut sessions = sessions;
            sessions.sort_by_key(|(at, ..)| *at);
            let live =
                sessions
                    .into_iter()
                    .enumerate()
                    .map(|(number, (at, presented, before, by))| {
                        let theirs = match by {
                            0 => first.clone(),
                            1 => ours.clone(),
                            _ => ticket(),
                        };
                        let before = before.filter(|before| *before < number).map(id);
                        (id(number), session(&theirs, at, presented, before))
                    });
            Scenario {
                ticket: ours.clone(),
                predecessor: predecessor.map(id),
                live: live.collect(),
                limit: limited.and_then(|(max, refuse)| {
                    let policy = if refuse {
                        LimitPolicy::Refuse
                    } else {
                        LimitPolicy::EndOldest
                    };
                    limit(max, policy)
                }),
                now: Timestamp::from_millis(START + 100_000),
            }
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4096))]

    #[test]
    fn the_limit_holds_with_as_few_evictions_as_possible(scenario in scenario()) {
        let all: BTreeSet<_> = scenario.live.iter().map(|(id, _)| *id).collect();
        let attempts: BTreeSet<_> = all.iter().copied().filter(|id| scenario.is_earlier_attempt(*id)).collect();
        let before: BTreeSet<_> = all.difference(&attempts).copied().collect();
        let Some(listed) = scenario.admit() else {
            let limit = scenario.limit.unwrap();
            prop_assert_eq!(limit.policy, LimitPolicy::Refuse);
            prop_assert!(scenario.counted(&before).len() >= limit.max.get());
            return Ok(());
        };
        let ended: BTreeSet<_> = listed.iter().copied().collect();
        prop_assert_eq!(listed.len(), ended.len(), "one is ended twice");
        prop_assert!(ended.is_subset(&all));
        prop_assert!(attempts.is_subset(&ended));
        let left: BTreeSet<_> = all.difference(&ended).copied().collect();
        match scenario.limit {
            None => prop_assert_eq!(&ended, &attempts),
            // With the new one there are as many as may be, at most.
            Some(limit) => {
                let (had, has) = (scenario.counted(&before).len(), scenario.counted(&left).len());
                prop_assert_eq!(has, had.min(limit.max.get() - 1));
            }
        }
    }

    /// First the lost, oldest first; then, if the policy says so, the oldest.
    #[test]
    fn sessions_are_evicted_in_order(scenario in scenario()) {
        // A lost one that replaced another is a matter of its own.
        let mut scenario = scenario;
        scenario.live.retain(|(_, record)| record.predecessor().is_none());
        let Some(listed) = scenario.admit() else { return Ok(()) };
        let ended: BTreeSet<_> = listed.into_iter().collect();
        let all: BTreeSet<_> = scenario.live.iter().map(|(id, _)| *id).collect();
        let before: BTreeSet<_> = all.iter().copied().filter(|id| !scenario.is_earlier_attempt(*id)).collect();
        let counted = scenario.counted(&before);
        let rank = |id: &SessionId| (!scenario.is_lost(*id), scenario.age(*id));
        let last_gone = counted.intersection(&ended).map(rank).max();
        let first_stays = counted.difference(&ended).map(rank).min();
        if let (Some(gone), Some(stays)) = (last_gone, first_stays) {
            prop_assert!(gone < stays, "{gone:?} went, {stays:?} stayed");
        }
    }

    #[test]
    fn refuse_evicts_only_lost_sessions_and_predecessors_end_with_their_successors(scenario in scenario()) {
        let Some(listed) = scenario.admit() else { return Ok(()) };
        let ended: BTreeSet<_> = listed.into_iter().collect();
        let all: BTreeSet<_> = scenario.live.iter().map(|(id, _)| *id).collect();
        let before: BTreeSet<_> = all.iter().copied().filter(|id| !scenario.is_earlier_attempt(*id)).collect();
        let left: BTreeSet<_> = all.difference(&ended).copied().collect();
        let counted = scenario.counted(&before);
        let refuses = scenario.limit.is_some_and(|limit| limit.policy == LimitPolicy::Refuse);
        for gone in ended.intersection(&before) {
            prop_assert!(!refuses || scenario.is_lost(*gone), "{gone} went though the policy refuses");
            if !counted.contains(gone) {
                let replaces = |ids: &BTreeSet<SessionId>| {
                    ids.iter().any(|id| scenario.record(*id).predecessor() == Some(*gone))
                };
                prop_assert!(replaces(&ended) && !replaces(&left));
                prop_assert!(scenario.predecessor != Some(*gone));
            }
        }
    }

    #[test]
    fn the_order_of_the_list_does_not_matter(scenario in scenario()) {
        let sorted = |scenario: &Scenario| {
            scenario.admit().map(|ended| ended.into_iter().collect::<BTreeSet<_>>())
        };
        let mut turned = scenario.clone();
        turned.live.reverse();
        prop_assert_eq!(sorted(&turned), sorted(&scenario));
    }
}

#[test]
fn a_session_and_the_predecessor_it_replaces_count_as_one() {
    let one = [(id(0), session(&ticket(), 0, true, None))];
    let now = Timestamp::from_millis(START + 1);
    let single = limit(1, LimitPolicy::Refuse);
    assert_eq!(decided(&ticket(), None, &one, single, now), None);
    assert_eq!(
        decided(&ticket(), Some(id(0)), &one, single, now),
        Some(Vec::new())
    );
    // Also when that one has a predecessor that is not settled yet.
    let two = [
        (id(0), session(&ticket(), 0, true, None)),
        (id(1), session(&ticket(), 1, true, Some(id(0)))),
    ];
    assert_eq!(
        decided(&ticket(), Some(id(1)), &two, single, now),
        Some(Vec::new())
    );
    assert_eq!(
        decided(&ticket(), None, &two, limit(2, LimitPolicy::Refuse), now),
        Some(Vec::new())
    );
}

#[test]
fn a_session_whose_response_was_lost_is_evicted() {
    let lost = [(id(0), session(&ticket(), 0, false, None))];
    let refuse = limit(1, LimitPolicy::Refuse);
    let turn = Timestamp::from_millis(START) + UNPRESENTED_GRACE;
    let early = turn - Duration::from_millis(1);
    assert_eq!(decided(&ticket(), None, &lost, refuse, early), None);
    assert_eq!(
        decided(&ticket(), None, &lost, refuse, turn),
        Some(vec![id(0)])
    );
    let used = [(id(0), session(&ticket(), 0, true, None))];
    assert_eq!(decided(&ticket(), None, &used, refuse, turn), None);
}

/// A client that signed in again and lost the response may go on with the session before.
#[test]
fn a_lost_response_does_not_evict_the_predecessor() {
    let live = [
        (id(0), session(&ticket(), 0, true, None)),
        (id(1), session(&ticket(), 1, false, Some(id(0)))),
    ];
    let now = Timestamp::from_millis(START + 1) + UNPRESENTED_GRACE;
    let refuse = |max| limit(max, LimitPolicy::Refuse);
    assert_eq!(decided(&ticket(), None, &live, refuse(1), now), None);
    assert_eq!(
        decided(&ticket(), None, &live, refuse(2), now),
        Some(Vec::new())
    );
    assert_eq!(
        decided(&ticket(), Some(id(0)), &live, refuse(1), now),
        Some(vec![id(1)])
    );
    let oldest = limit(1, LimitPolicy::EndOldest);
    let ended = decided(&ticket(), None, &live, oldest, now);
    assert_eq!(
        ended.map(BTreeSet::from_iter),
        Some(BTreeSet::from([id(0), id(1)]))
    );
}

#[test]
fn a_refused_attempt_ends_nothing_of_an_earlier_one() {
    let ours = ticket();
    let live = [
        (id(0), session(&ours, 0, true, None)),
        (id(1), session(&ticket(), 1, true, None)),
        (id(2), session(&ticket(), 2, true, None)),
    ];
    let now = Timestamp::from_millis(START + 3);
    let refuse = limit(2, LimitPolicy::Refuse);
    assert_eq!(
        decided(&ours.next_attempt(), None, &live, refuse, now),
        None
    );
    let refuse = limit(3, LimitPolicy::Refuse);
    assert_eq!(
        decided(&ours.next_attempt(), None, &live, refuse, now),
        Some(vec![id(0)])
    );
    // A second sign-in of the same attempt does not count as an earlier attempt.
    assert_eq!(decided(&ours, None, &live, None, now), Some(Vec::new()));
}

/// The decision, without the reason for a refusal.
fn decided(
    ticket: &Ticket,
    predecessor: Option<SessionId>,
    live: &[(SessionId, Record)],
    limit: Option<SignInLimit>,
    now: Timestamp,
) -> Option<Vec<SessionId>> {
    admit(ticket, predecessor, live, limit, now).ok()
}
