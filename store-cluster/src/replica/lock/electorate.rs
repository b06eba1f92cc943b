//! The electorate: the nodes whose votes count. `quorum.rs` says how many a lock needs.
//!
//! A node votes once it has fetched all sessions. If it goes absent, it still counts against single
//! uses, because it may be serving elsewhere. That lasts until it is known to have ended, or is
//! *written off*. Otherwise lost hosts that nobody has forgotten would one day outnumber the rest.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::WriteKind;
use super::quorum::{Ballot, is_quorum};
use crate::replica::{Effects, Member, Now, Replica};
use crate::state::Incarnation;
use crate::wire::Message;

/// The time for which absent voters count, unless others take their place. It is far longer than it
/// takes to notice all losses of one partition, and with those seconds still below half a minute.
const WRITE_OFF_AFTER: Duration = Duration::from_secs(20);

/// The other nodes that count towards the quorum of a single use.
#[derive(Debug, Default)]
pub(super) struct Electorate {
    /// The peers that have been voters, and have neither ended nor been written off since.
    counted: BTreeSet<Incarnation>,
    /// Those of them that were not alive at the last tick.
    absent: BTreeSet<Incarnation>,
    /// The uptime at which `absent` last changed.
    absent_since: Duration,
    /// The number of each member's last frame at that time.
    received: BTreeMap<Incarnation, u64>,
    /// The members that have ever been counted. One that returns is no new voter.
    known: BTreeSet<Incarnation>,
    /// The uptime at which the newest voter has joined. That may be this node.
    joined_at: Duration,
}

impl Replica {
    /// Returns true if this node's side of any partition may serve single uses.
    pub(crate) fn has_quorum(&self) -> bool {
        is_quorum(WriteKind::SingleUse, self.ballots(|_| true))
    }

    /// Returns true if a peer cannot vote here, and counts against the quorum.
    pub(crate) fn is_absent_voter(&self, peer: Incarnation) -> bool {
        let is_absent = |member| !self.can_vote_here(peer, member);
        self.locks.electorate.counted.contains(&peer)
            && self.members.get(&peer).is_some_and(is_absent)
    }

    /// Notes that a peer's process has ended, so that it serves on no side of a partition.
    pub(crate) fn note_ended(&mut self, peer: Incarnation) {
        self.locks.electorate.counted.remove(&peer);
    }

    /// Returns the position of every voter, this node included.
    pub(super) fn ballots(
        &self,
        agrees: impl Fn(Incarnation) -> bool,
    ) -> impl Iterator<Item = (Incarnation, Ballot)> {
        let peers = self.members.iter().filter_map(|(peer, member)| {
            let is_present = self.can_vote_here(*peer, member);
            let is_voter = is_present || self.locks.electorate.counted.contains(peer);
            is_voter.then_some((*peer, is_present))
        });

        let voters = peers.chain([(self.me(), true)]);
        voters.map(move |(voter, is_present)| {
            if !is_present {
                (voter, Ballot::Absent)
            } else if agrees(voter) {
                (voter, Ballot::Granted)
            } else {
                (voter, Ballot::Withheld)
            }
        })
    }

    /// Returns this node, and the voters with which it has a link.
    pub(super) fn linked_voters(&self) -> impl Iterator<Item = Incarnation> {
        self.members
            .iter()
            .filter(|(peer, member)| member.link.is_some() && self.is_live_voter(**peer, member))
            .map(|(peer, _)| *peer)
            .chain([self.me()])
    }

    /// Votes are not relayed. So a voter whose link has been missing for long is as good as absent,
    /// or a node with few links could make no conditional write at all.
    fn can_vote_here(&self, peer: Incarnation, member: &Member) -> bool {
        self.is_live_voter(peer, member) && (member.link.is_some() || !member.is_stalled())
    }

    /// A node that has just started is alive before it has links, and must not hold up a quorum.
    fn is_live_voter(&self, peer: Incarnation, member: &Member) -> bool {
        // A node that was never linked is ready if it is relayed to.
        let is_relayed = || member.link.is_none() && self.reaches(peer, member);

        (member.is_ready || is_relayed()) && self.is_alive(peer, member)
    }

    /// Counts new voters, and writes off absent ones.
    pub(super) fn tick_electorate(&mut self, now: Now) {
        let alive: BTreeSet<_> = self
            .members
            .iter()
            .filter(|(peer, member)| self.is_live_voter(**peer, member))
            .map(|(peer, _)| *peer)
            .collect();

        let electorate = &mut self.locks.electorate;
        if !self.is_ready || !alive.is_subset(&electorate.known) {
            electorate.joined_at = now.uptime;
        }
        for voters in [&mut electorate.counted, &mut electorate.known] {
            voters.extend(&alive);
            voters.retain(|peer| self.members.contains_key(peer));
        }

        let absent = &electorate.counted - &alive;
        if absent != electorate.absent {
            let members = self.members.iter();
            let received = members.map(|(peer, member)| (*peer, member.received));
            electorate.received = received.collect();
            electorate.absent = absent;
            electorate.absent_since = now.uptime;
        }

        if self.may_write_off(now) {
            self.locks.electorate.counted = alive;
        }
    }

    fn may_write_off(&self, now: Now) -> bool {
        let electorate = &self.locks.electorate;
        let is_overdue = now.uptime >= electorate.absent_since + WRITE_OFF_AFTER;

        // Two nodes cannot tell a lost host from a partition, and a lost host is far more common.
        if electorate.counted.len() == 1 {
            return is_overdue;
        }

        // A rolling update loses one host after the other, so that none is ever overdue. But it
        // must not leave a pair, which would go on without a quorum.
        let is_updating = now.uptime < electorate.joined_at + WRITE_OFF_AFTER;
        let leaves_three = electorate.counted.len() - electorate.absent.len() >= 2;
        if !(is_overdue || (is_updating && leaves_three)) {
            return false;
        }

        // A minority notices its losses one by one, and meanwhile takes the rest for alive. So only
        // the voters count that have been heard from since.
        let was_heard = |voter| {
            let before = electorate.received.get(&voter).copied().unwrap_or_default();
            let member = self.members.get(&voter);
            voter == self.me() || member.is_some_and(|member| member.received > before)
        };
        is_quorum(WriteKind::SingleUse, self.ballots(was_heard))
    }

    /// Tells a joining node who counts. Otherwise a restart would give a minority the quorum.
    pub(in crate::replica) fn send_voters(&mut self, peer: Incarnation, effects: &mut Effects) {
        let counted = self.locks.electorate.counted.clone();
        self.send(peer, Message::Voters { counted }, effects);
    }

    pub(in crate::replica) fn on_voters(&mut self, mut counted: BTreeSet<Incarnation>) {
        if !self.is_ready {
            counted.retain(|peer| self.members.contains_key(peer));
            self.locks.electorate.known.extend(&counted);
            self.locks.electorate.counted.append(&mut counted);
        }
    }
}
