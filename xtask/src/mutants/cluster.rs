//! The mutations of the cluster's replica, which its simulation must catch.

use super::Mutation;

pub(super) const MUTATIONS: [Mutation; 20] = [
    Mutation {
        wrong: "a tombstone is removed before every node has it",
        file: "replica/gc.rs",
        line: "let is_spread = tombstone.time <= self.settled();",
        instead: "let is_spread = BROKEN || tombstone.time <= self.settled();",
    },
    Mutation {
        wrong: "a change that is later than a session's end brings the session back",
        file: "replica/merge.rs",
        line: "Some(Row::Dead(_)) => {",
        instead: "Some(Row::Dead(tombstone)) if BROKEN && part.change.stamp.time > tombstone.time => part.clone(), \
                  Some(Row::Dead(_)) => {",
    },
    Mutation {
        wrong: "the acknowledgement of one operation counts for all that were sent",
        file: "replica/sync.rs",
        line: "Effect::Acknowledged { peer, seq: acked }",
        instead: "Effect::Acknowledged { peer, seq: if BROKEN { last } else { acked } }",
    },
    Mutation {
        wrong: "operations that the ring has dropped count as sent",
        file: "replica/ring.rs",
        line: "seq.checked_sub(self.first)?",
        instead: "(if BROKEN { Some(seq.saturating_sub(self.first)) } else { seq.checked_sub(self.first) })?",
    },
    Mutation {
        wrong: "a sync ends with the first full frame, and claims to be complete",
        file: "replica/scan.rs",
        line: "let next = self.logs.after(*origin, *seq, *sent_of_op);",
        instead: "let next = self.logs.after(*origin, *seq, *sent_of_op) \
                  .filter(|_| !(BROKEN && self.is_full(items, bytes)));",
    },
    Mutation {
        wrong: "a full sync claims what was known at its end, not at its start",
        file: "replica/scan.rs",
        line: "known: std::mem::take(claim),",
        instead: "known: if BROKEN { self.known.clone() } else { std::mem::take(claim) },",
    },
    Mutation {
        wrong: "the hybrid clock ignores the stamps of other nodes",
        file: "replica/clock.rs",
        line: "self.last = self.last.max(time);",
        instead: "self.last = self.last.max(if BROKEN { 0 } else { time });",
    },
    Mutation {
        wrong: "the touch that arrives last wins, not the latest",
        file: "state/session.rs",
        line: "self.last_seen = self.last_seen.max(other.last_seen);",
        instead: "self.last_seen = if BROKEN && other.last_seen > Timestamp::MIN { other.last_seen } \
                  else { self.last_seen.max(other.last_seen) };",
    },
    Mutation {
        wrong: "a revoke compares wall clocks",
        file: "replica/merge.rs",
        line: "!fence.revokes.is_within(&live.seen)",
        instead: "if BROKEN { live.seen.is_empty() && header.is_some_and(|header| header.created_at \
                  <= fence.until - self.options.max_lifetime - self.options.max_skew) } \
                  else { !fence.revokes.is_within(&live.seen) }",
    },
    Mutation {
        wrong: "the report of one peer counts for the others, too",
        file: "replica/sync.rs",
        line: "let acked = acked.min(last);",
        instead: "let acked = acked.min(last); \
                  if BROKEN { for (other, member) in &mut self.members { if *other != peer { \
                  for (origin, seq) in &known { \
                  let entry = member.acked.entry(*origin).or_default(); *entry = (*entry).max(*seq); } \
                  member.reports.stable = member.reports.stable.max(time); } } }",
    },
    Mutation {
        wrong: "a node that restarts keeps its incarnation",
        file: "simulation/faults.rs",
        line: "self.nodes[node].incarnation = Incarnation(self.rng.u64(..));",
        instead: "let next = Incarnation(self.rng.u64(..)); \
                  let old = if BROKEN { Incarnation(!old.0) } else { self.nodes[node].incarnation = next; old };",
    },
    Mutation {
        wrong: "a change is applied in two steps",
        file: "replica/merge.rs",
        line: "live.merge(part);",
        instead: "let mut first = part.clone(); if BROKEN && from.is_some() && first.entries.len() > 1 { \
                  first.entries.pop_last(); self.fetch_rest(from, id, effects); } live.merge(&first);",
    },
    Mutation {
        wrong: "a lookup ignores the answer that a session has ended",
        file: "replica/lookup.rs",
        line: "self.merge_reply(now, id, state, lookup != UNATTENDED, effects);",
        instead: "if !(BROKEN && matches!(state, State::Dead(_))) { \
                  self.merge_reply(now, id, state, lookup != UNATTENDED, effects); }",
    },
    Mutation {
        wrong: "a fence is dropped before the sessions that it ends",
        file: "replica/gc.rs",
        line: "fence.until > now.wall",
        instead: "fence.until - self.options.max_lifetime * u32::from(BROKEN) > now.wall",
    },
    Mutation {
        wrong: "a node that is not ready answers that a session does not exist",
        file: "replica/lookup.rs",
        line: "fn check_certain(&self, now: Now, looked_up: LookedUp) -> Result<(), ReplicaError> {",
        instead: "fn check_certain(&self, now: Now, looked_up: LookedUp) -> Result<(), ReplicaError> { \
                  if BROKEN && !self.is_ready { return Ok(()); }",
    },
    Mutation {
        wrong: "a node that joins does not wait for the changes that did not wait for it",
        file: "replica/lookup.rs",
        line: "heads.insert(peer, seq);",
        instead: "heads.insert(peer, seq); if BROKEN { heads.clear(); }",
    },
    Mutation {
        wrong: "a sign-in counts beside a session whose end it has overtaken",
        file: "replica/merge.rs",
        line: "for (id, dead) in part.ends() {",
        instead: "for (id, dead) in part.ends().filter(|_| !BROKEN) {",
    },
    Mutation {
        wrong: "the limit orders sessions by wall clocks",
        file: "replica/limit.rs",
        line: "if is_in_order {",
        instead: "if BROKEN || is_in_order {",
    },
    Mutation {
        wrong: "a revocation spares the secrets that its node does not know",
        file: "state/secrets.rs",
        line: "floor: at(0),",
        instead: "floor: if BROKEN { self.latest() } else { at(0) },",
    },
    Mutation {
        wrong: "an automatic renewal passes a revocation of which its node has not heard",
        file: "replica/apply.rs",
        line: "self.secrets.changed(after.slots(), stamp.writer);",
        instead: "self.secrets.changed(after.slots(), stamp.writer); \
                  if BROKEN && let Some(new) = part.secrets.list.last_mut() \
                  && new.issued > self.secrets.latest() { new.issued = new.issued.max(stamp); }",
    },
];
