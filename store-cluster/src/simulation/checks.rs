//! The checks of a cluster at rest.
//!
//! *At rest* means that calls and faults have stopped, and the nodes have had time to converge.
//! They are then compared with each other, and with the ledger of what the clients were told.

use std::collections::{BTreeMap, BTreeSet};

use session_core::store::record::SecretVerdict;
use session_core::store::{SessionId, Sharding, Timestamp};

use super::clients::{LIMIT, is_limited, subjects};
use super::ledger::check_record;
use super::world::World;
use crate::replica::Replica;
use crate::state::State;

impl World {
    /// Checks that the cluster has kept all of its promises.
    pub(super) fn check_at_rest(&mut self) {
        if self.violation.is_none()
            && let Err(what) = self.at_rest()
        {
            self.violate(what);
        }
    }

    /// Checks that a node that has just become ready knows of every end that did not wait for it.
    pub(super) fn check_joined(&mut self, node: usize) {
        let now = Timestamp::from_millis(self.wall(node));
        let Some(replica) = &self.nodes[node].replica else {
            return;
        };

        let lives = |id| {
            let record = replica.record_of(id);
            record.is_some_and(|record| record.is_live(now))
        };
        let back =
            self.ledger.sessions.iter().find(|(id, known)| {
                (known.is_ended || self.ledger.is_revoked(known)) && lives(**id)
            });
        if let Some((id, _)) = back {
            self.violate(format!(
                "{id} ended, and lives on node {node}, which has joined"
            ));
        }
    }

    fn at_rest(&self) -> Result<(), String> {
        if !self.has_converged() {
            let known: Vec<_> = self
                .nodes
                .iter()
                .map(|node| {
                    node.replica
                        .as_ref()
                        .map(|replica| (replica.is_ready(), &replica.known))
                })
                .collect();
            return Err(format!("the nodes have not converged: {known:?}"));
        }

        let replicas: Vec<&Replica> = self
            .nodes
            .iter()
            .filter_map(|node| node.replica.as_ref())
            .collect();
        self.check_equal(&replicas)?;
        for (index, replica) in replicas.iter().enumerate() {
            self.check_kept(index, replica)?;
            self.check_fenced(index, replica)?;
        }
        Ok(())
    }

    /// Checks that all nodes hold the same sessions, register by register. After a crash the last
    /// use may differ, since touches are not acknowledged.
    fn check_equal(&self, replicas: &[&Replica]) -> Result<(), String> {
        // A session that has expired by some node's clock may be removed there.
        let over = Timestamp::from_millis(self.wall(0)).shifted(60_000);
        let all = |replica: &Replica| -> BTreeMap<SessionId, State> {
            let states = replica
                .all_states()
                .filter_map(|(id, mut state)| match &mut state {
                    State::Live(live) if live.deadline > over => {
                        // Nodes drop removed entries at different times.
                        live.entries.retain(|_, register| register.value.is_some());
                        if self.has_crashed {
                            live.last_seen = Timestamp::MIN;
                        }
                        Some((id, state))
                    }
                    _ => None,
                });
            states.collect()
        };

        let first = all(replicas[0]);
        for (index, replica) in replicas.iter().enumerate().skip(1) {
            for (id, state) in replicas[0].all_states() {
                // Nodes drop tombstones at different times.
                if let State::Dead(dead) = state
                    && let Some(State::Dead(theirs)) = replica.state_of(id)
                    && dead.is_replaced != theirs.is_replaced
                {
                    return Err(format!("node 0 and node {index} differ on the end of {id}"));
                }
            }

            let other = all(replica);
            for (id, state) in &first {
                match other.get(id) {
                    None => return Err(format!("node {index} lacks {id}, which node 0 has")),
                    Some(theirs) if theirs != state => {
                        return Err(format!(
                            "node 0 and node {index} differ on {id}: {state:?}\n{theirs:?}"
                        ));
                    }
                    Some(_) => {}
                }
            }
            if let Some((id, _)) = other.iter().find(|(id, _)| !first.contains_key(id)) {
                return Err(format!("node {index} has {id}, which node 0 lacks"));
            }
        }
        Ok(())
    }

    /// Checks that no acknowledged change is missing, and that no ended session lives.
    fn check_kept(&self, index: usize, replica: &Replica) -> Result<(), String> {
        let now = Timestamp::from_millis(self.wall(index));
        // Ends that only a crashed node knew were never acknowledged.
        let ended: BTreeSet<_> = self
            .ledger
            .ended_at
            .iter()
            .filter(|(node, _)| self.index_of(*node).is_some())
            .map(|(_, id)| *id)
            .collect();

        for (id, known) in &self.ledger.sessions {
            let record = replica.record_of(*id).filter(|record| record.is_live(now));
            if let Some(record) = record {
                check_record(*id, known, record)?;
                known.revocations.check(record, &replica.known)?;

                let verdict = |cut| record.judge(cut, Timestamp::MIN);
                let is_back = |cut| matches!(verdict(cut), SecretVerdict::Accepted(_));
                if known.cut.iter().any(is_back) {
                    return Err(format!(
                        "a secret of {id} is back that was refused: {record:?}"
                    ));
                }

                if known.is_ended || ended.contains(id) {
                    return Err(format!("{id} ended, and lives on node {index}"));
                }
                if self.ledger.is_revoked(known) {
                    return Err(format!("{id} was revoked, and lives on node {index}"));
                }

                let Some(State::Live(live)) = replica.state_of(*id) else {
                    continue;
                };
                for (name, stamp) in &known.acked {
                    let register = live.entries.get(name.as_str());
                    // A removed entry is missing once every node has the removal.
                    if register.is_some_and(|register| register.stamp < *stamp) {
                        return Err(format!("an acknowledged write to {id} is lost"));
                    }
                }
            } else if known.is_acked
                && !known.may_be_over
                && !self.ledger.may_be_revoked(known)
                && self.now < known.lives_until
            {
                return Err(format!("{id} was acknowledged, and node {index} lost it"));
            }
        }

        for (number, subject) in subjects().filter(|(number, _)| is_limited(*number)) {
            let shard = Sharding::default().shard_of(&subject);
            // A session that had expired by the clock of a later sign-in does not count.
            let sessions = replica.table.of_subject(shard, &subject);
            let now = sessions.fold(now, |now, (_, packed)| now.max(packed.record.created_at()));
            let live = replica.live_in(shard, &subject, now);
            if live > LIMIT {
                return Err(format!(
                    "subject {number} has {live} sessions on node {index}"
                ));
            }
        }
        Ok(())
    }

    /// Checks that no acknowledged revoke is forgotten. A run is shorter than `max_lifetime`, so a
    /// partitioned node could still bring back a revoked session.
    fn check_fenced(&self, index: usize, replica: &Replica) -> Result<(), String> {
        for (subject, revokes) in &self.ledger.acked_revokes {
            let fence = replica.fences.get(subject);
            if !fence.is_some_and(|fence| revokes.is_within(&fence.revokes)) {
                return Err(format!("node {index} has forgotten a revoke of {subject}"));
            }
        }
        Ok(())
    }
}
