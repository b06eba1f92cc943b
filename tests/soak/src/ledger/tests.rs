//! The ledger of a cluster detects each kind of violation, and reports no false ones.

use std::collections::BTreeMap;

use session_core::store::Shard;

use super::*;
use crate::event::Sight;

const LIFE: u64 = 3_600_000;

/// Calls to the nodes of a cluster, one after the other.
struct Calls {
    ledger: Ledger,
    now: Timestamp,
}

impl Calls {
    fn new() -> Self {
        Self {
            ledger: Ledger::of_cluster(Duration::from_secs(15)),
            now: now(),
        }
    }

    fn with_session() -> (Self, SessionId) {
        let mut calls = Self::new();
        let id = calls.make(None);
        (calls, id)
    }

    fn span(&mut self, is_answered: bool) -> Span {
        let begun = self.now + Duration::from_millis(1);
        self.now = begun + Duration::from_millis(1);
        let ended = is_answered.then_some(self.now);
        Span { begun, ended }
    }

    /// A session that was made on node 1.
    fn make(&mut self, subject: Option<&Subject>) -> SessionId {
        let id = SessionId::generate(Shard::random());
        let began = Event::Began {
            id,
            subject: subject.cloned(),
            span: self.span(true),
            ticket_at: None,
            life: Some(LIFE),
        };
        self.ledger.add_from(1, began);
        id
    }

    fn write(&mut self, node: View, id: SessionId, name: &str, over: Option<u64>, number: u64) {
        let wrote = Event::Wrote {
            id,
            entries: vec![(name.to_owned(), Some(number))],
            before: over
                .map(|over| (name.to_owned(), over))
                .into_iter()
                .collect(),
            span: self.span(true),
            last_seen: None,
        };
        self.ledger.add_from(node, wrote);
    }

    fn end(&mut self, node: View, id: SessionId, is_answered: bool) {
        let (ids, span) = (vec![id], self.span(is_answered));
        self.ledger.add_from(node, Event::Ended { ids, span });
    }

    fn look(&mut self, node: View, id: SessionId, found: Found) {
        let span = self.span(true);
        self.ledger.add_from(node, Event::Saw { id, span, found });
    }

    /// Two nodes show this in the end.
    fn settle(&mut self, id: SessionId, found: &Found) -> Vec<Finding> {
        let span = self.span(true);
        self.ledger
            .settle(id, span, vec![found.clone(), found.clone()]);
        self.found()
    }

    fn found(&self) -> Vec<Finding> {
        let broken = self.ledger.findings().broken;
        broken.into_iter().map(|(finding, _)| finding).collect()
    }
}

fn shows(entries: &[(&str, u64)]) -> Found {
    let entries = entries.iter();
    let entries: BTreeMap<_, _> = entries
        .map(|(name, number)| ((*name).to_owned(), *number))
        .collect();
    let last_seen = Timestamp::MIN;
    Found::Read(Sight { entries, last_seen })
}

#[test]
fn one_that_is_not_there_is_lost_unless_somebody_tried_to_end_it() {
    let (mut calls, id) = Calls::with_session();
    calls.look(2, id, Found::Nothing);
    assert_eq!(calls.found(), [Finding::Lost]);

    let (mut calls, id) = Calls::with_session();
    calls.end(2, id, false);
    calls.look(2, id, Found::Nothing);
    assert_eq!(calls.found(), []);

    let (mut calls, id) = Calls::with_session();
    assert_eq!(calls.settle(id, &Found::Nothing), [Finding::Lost]);
}

#[test]
fn one_that_ended_must_not_be_served_by_who_knew_nor_by_anybody_in_the_end() {
    let (mut calls, id) = Calls::with_session();
    calls.end(2, id, true);
    // It may have been partitioned.
    calls.look(1, id, shows(&[]));
    assert_eq!(calls.found(), []);
    calls.look(2, id, shows(&[]));
    assert_eq!(calls.found(), [Finding::Revived]);

    let (mut calls, id) = Calls::with_session();
    calls.end(2, id, true);
    assert_eq!(calls.settle(id, &shows(&[])), [Finding::Revived]);
}

#[test]
fn a_node_that_has_said_that_one_is_over_never_serves_it_again() {
    let (mut calls, id) = Calls::with_session();
    calls.end(2, id, false);
    calls.look(1, id, Found::Nothing);
    calls.look(2, id, shows(&[]));
    assert_eq!(calls.found(), []);
    calls.look(1, id, shows(&[]));
    assert_eq!(calls.found(), [Finding::Revived]);
}

#[test]
fn a_revoke_ends_what_was_acknowledged_before_it_and_spares_one() {
    let mut calls = Calls::new();
    let alice = Subject::new("alice").unwrap();
    let [spared, other] = [0, 1].map(|_| calls.make(Some(&alice)));
    let revoked = Event::Revoked {
        subject: alice,
        except: Some(spared),
        ids: Vec::new(),
        span: calls.span(true),
    };
    calls.ledger.add_from(1, revoked);
    assert_eq!(calls.settle(spared, &shows(&[])), []);
    assert_eq!(calls.settle(other, &shows(&[])), [Finding::Revived]);
    assert_eq!(
        calls.settle(spared, &Found::Nothing),
        [Finding::Lost, Finding::Revived]
    );
}

#[test]
fn a_write_may_be_followed_by_what_is_unknown_and_not_by_what_was_before() {
    let write = |calls: &mut Calls, id| {
        calls.write(1, id, "a", None, 1);
        calls.write(1, id, "a", Some(1), 2);
        let unknown = Event::Wrote {
            id,
            entries: vec![("a".to_owned(), Some(3))],
            before: BTreeMap::new(),
            span: calls.span(false),
            last_seen: None,
        };
        calls.ledger.add_from(1, unknown);
    };
    for (number, expected) in [(1, vec![Finding::Lost]), (2, vec![]), (3, vec![])] {
        let (mut calls, id) = Calls::with_session();
        write(&mut calls, id);
        // Another node may not have heard of it yet.
        calls.look(2, id, shows(&[]));
        assert_eq!(calls.found(), []);
        assert_eq!(
            calls.settle(id, &shows(&[("a", number)])),
            expected,
            "{number}"
        );
    }
    let (mut calls, id) = Calls::with_session();
    write(&mut calls, id);
    calls.look(1, id, shows(&[("a", 1)]));
    assert_eq!(calls.found(), [Finding::Lost], "it wrote that itself");
}

#[test]
fn a_write_must_not_be_undone_to_what_it_was_written_over() {
    for (number, expected) in [(1, vec![Finding::Lost]), (2, vec![]), (3, vec![])] {
        let (mut calls, id) = Calls::with_session();
        calls.write(1, id, "a", None, 1);
        calls.write(2, id, "a", Some(1), 2);
        // By a node that had not heard of the second.
        calls.write(3, id, "a", Some(1), 3);
        assert_eq!(
            calls.settle(id, &shows(&[("a", number)])),
            expected,
            "{number}"
        );
    }
    let (mut calls, id) = Calls::with_session();
    calls.write(1, id, "a", None, 1);
    calls.ledger.is_spread(now());
    calls.write(2, id, "a", None, 2);
    assert_eq!(calls.settle(id, &shows(&[("a", 1)])), [Finding::Lost]);
}

#[test]
fn nodes_that_show_different_things_and_subjects_above_their_limit_are_seen() {
    let (mut calls, id) = Calls::with_session();
    let span = calls.span(true);
    let different = vec![shows(&[]), shows(&[("a", 1)])];
    calls.ledger.settle(id, span, different);
    assert_eq!(calls.found(), [Finding::Differs]);

    let mut calls = Calls::new();
    for count in [3, 4] {
        let subject = Subject::new("alice").unwrap();
        let limit = 3;
        calls.ledger.add(Event::Listed {
            subject,
            count,
            limit,
        });
    }
    assert_eq!(calls.found(), [Finding::OverLimit]);
}

#[test]
fn a_session_that_expired_is_judged_and_removed() {
    let mut calls = Calls::new();
    calls.now = now() - Duration::from_millis(LIFE) - KEPT * 2;
    let (lost, fine) = (calls.make(None), calls.make(None));
    calls.look(2, lost, Found::Nothing);
    calls.look(2, fine, shows(&[]));
    calls.ledger.is_spread(now());
    assert_eq!(calls.ledger.ids(), []);
    assert_eq!(calls.found(), [Finding::Lost]);
    assert_eq!(calls.ledger.findings().sessions, 2);
}
