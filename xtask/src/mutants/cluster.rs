//! The mutations of the cluster, which its simulations must catch.

use super::Mutation;

/// For the simulation of replicas. With one of these, whole nodes may loop until memory runs out.
pub(super) const OF_REPLICAS: [Mutation; 20] = [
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
                  member.reports.delivered = member.reports.delivered.max(time); } } }",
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

/// For the simulation of whole nodes.
pub(super) const OF_NODES: [Mutation; 33] = [
    Mutation {
        wrong: "a write waits for one node alone",
        file: "write.rs",
        line: "acks.wait_for_reached(seq, limit / 2).await;",
        instead: "if !BROKEN { acks.wait_for_reached(seq, limit / 2).await; }",
    },
    Mutation {
        wrong: "a restarted node knows nothing of lost nodes",
        file: "member/roster.rs",
        line: "if self.is_present(&peer.node) || self.admit(peer).is_err() {",
        instead: "if BROKEN || self.is_present(&peer.node) || self.admit(peer).is_err() {",
    },
    Mutation {
        wrong: "lost nodes keep their slots when a new node needs one",
        file: "member/roster.rs",
        line: "entry.absence >= LOST",
        instead: "!BROKEN && entry.absence >= LOST",
    },
    Mutation {
        wrong: "all lost nodes are dialled",
        file: "member/roster.rs",
        line: "+ MAX_DIALLED",
        instead: "+ if BROKEN { MAX_NODES } else { MAX_DIALLED }",
    },
    Mutation {
        wrong: "the status does not name a lost node",
        file: "member/roster.rs",
        line: "entry.absence >= LONG_LOST",
        instead: "!BROKEN && entry.absence >= LONG_LOST",
    },
    Mutation {
        wrong: "sessions are removed by the wall clock",
        file: "replica/gc.rs",
        line: "let wall = self.safe_time(now);",
        instead: "let wall = if BROKEN { now.wall } else { self.safe_time(now) };",
    },
    Mutation {
        wrong: "arriving sessions are ignored by the wall clock",
        file: "replica/merge.rs",
        line: "let safe_time = self.safe_time(now);",
        instead: "let safe_time = if BROKEN { now.wall } else { self.safe_time(now) };",
    },
    Mutation {
        wrong: "the steady clock follows a jump with which no other node agrees",
        file: "replica/steady.rs",
        line: "if !is_agreed {",
        instead: "if !BROKEN && !is_agreed {",
    },
    Mutation {
        wrong: "a joining node trusts its own wall clock",
        file: "replica/steady.rs",
        line: "!self.is_ready && !self.steady.is_confirmed",
        instead: "!BROKEN && !self.is_ready && !self.steady.is_confirmed",
    },
    Mutation {
        wrong: "a session is absent as soon as the wall clock says so",
        file: "replica/calls.rs",
        line: "self.safe_time(now) >= packed.record.deadline()",
        instead: "(if BROKEN { now.wall } else { self.safe_time(now) }) >= packed.record.deadline()",
    },
    Mutation {
        wrong: "a sign-out spares a session that a jump of the clock has made expire",
        file: "replica/calls.rs",
        line: "record.is_live(self.safe_time(now))",
        instead: "record.is_live(if BROKEN { now.wall } else { self.safe_time(now) })",
    },
    Mutation {
        wrong: "a fence expires by a clock that is far behind",
        file: "replica/sign_in.rs",
        line: "now.wall.max(self.steady_time(now))",
        instead: "if BROKEN { now.wall } else { now.wall.max(self.steady_time(now)) }",
    },
    Mutation {
        wrong: "the hybrid clock follows any jump of the wall clock",
        file: "replica/clock.rs",
        line: "now.min(self.limit)",
        instead: "(if BROKEN { now } else { now.min(self.limit) })",
    },
    Mutation {
        wrong: "the hybrid clock follows the wall clock at boot",
        file: "replica/mod.rs",
        line: "if self.is_ready {",
        instead: "if BROKEN || self.is_ready {",
    },
    Mutation {
        wrong: "a node accepts a call that is meant for another",
        file: "node/introductions.rs",
        line: "if is_acquainted {",
        instead: "if BROKEN || is_acquainted {",
    },
    Mutation {
        wrong: "a namesake of another cluster counts as a restart",
        file: "node/introductions.rs",
        line: "self.seeds.are_among(own.addr, &search.addrs)",
        instead: "(BROKEN || self.seeds.are_among(own.addr, &search.addrs))",
    },
    Mutation {
        wrong: "nothing is relayed around a missing link",
        file: "replica/relay.rs",
        line: "link.relay.asked != missing",
        instead: "!BROKEN && link.relay.asked != missing",
    },
    Mutation {
        wrong: "a node behind a closed port is not waited for although a relay reaches it",
        file: "replica/relay.rs",
        line: "link.relay.reaches.contains(&peer)",
        instead: "!BROKEN && link.relay.reaches.contains(&peer)",
    },
    Mutation {
        wrong: "a missing link is not reported",
        file: "replica/relay.rs",
        line: "!has_status ||",
        instead: "!BROKEN && !has_status ||",
    },
    Mutation {
        wrong: "a link that is stuck is not reported",
        file: "replica/relay.rs",
        line: "self.known.get(origin).unwrap_or(&0) < seq",
        instead: "!BROKEN && self.known.get(origin).unwrap_or(&0) < seq",
    },
    Mutation {
        wrong: "a start time stays wrong when the clock is corrected",
        file: "net/start_time.rs",
        line: "if forward.max(back) > tolerance {",
        instead: "if !BROKEN && forward.max(back) > tolerance {",
    },
    Mutation {
        wrong: "an incarnation that claims a start in the future locks its successors out",
        file: "node/driver.rs",
        line: "if !*self.is_ready.borrow() {",
        instead: "if !BROKEN && !*self.is_ready.borrow() {",
    },
    Mutation {
        wrong: "the membership protocol keeps a start time that was corrected",
        file: "member/membership.rs",
        line: "if own != self.foca.identity().peer",
        instead: "if !BROKEN && own != self.foca.identity().peer",
    },
    Mutation {
        wrong: "an old copy finds no tombstones",
        file: "replica/gc.rs",
        line: "self.is_within_horizon(tombstone.created)",
        instead: "!BROKEN && self.is_within_horizon(tombstone.created)",
    },
    Mutation {
        wrong: "a new node does not inherit the horizon",
        file: "replica/horizon.rs",
        line: "saturated(theirs.horizon)",
        instead: "if BROKEN { 0 } else { saturated(theirs.horizon) }",
    },
    Mutation {
        wrong: "a retired node keeps its port open",
        file: "node/driver.rs",
        line: "if *self.is_ready.borrow() {",
        instead: "if !BROKEN && *self.is_ready.borrow() {",
    },
    Mutation {
        wrong: "an empty answer of the DNS makes a namesake a restart",
        file: "member/seeds.rs",
        line: "!seeds.is_empty() && seeds.iter().all(is_among)",
        instead: "(BROKEN || !seeds.is_empty()) && seeds.iter().all(is_among)",
    },
    Mutation {
        wrong: "a node whose seed was removed refuses its own cluster",
        file: "node/introductions.rs",
        line: "has_found_nothing && self",
        instead: "!BROKEN && has_found_nothing && self",
    },
    Mutation {
        wrong: "a node starts empty while its cluster calls it",
        file: "node/introductions.rs",
        line: "uptime < at + CALLS_AGAIN",
        instead: "!BROKEN && uptime < at + CALLS_AGAIN",
    },
    Mutation {
        wrong: "a node that a relay reaches counts as down",
        file: "member/roster.rs",
        line: "self.reached.contains(",
        instead: "!BROKEN && self.reached.contains(",
    },
    Mutation {
        wrong: "the clock of a paused node stays in doubt",
        file: "replica/steady.rs",
        line: "if now.wall.since(time)",
        instead: "if !BROKEN && now.wall.since(time)",
    },
    Mutation {
        wrong: "a node that has dropped all others trusts its own clock",
        file: "replica/steady.rs",
        line: "!self.is_stranded",
        instead: "(BROKEN || !self.is_stranded)",
    },
    Mutation {
        wrong: "a node that disputes the clock is dropped",
        file: "member/membership.rs",
        line: "disputing.contains(&peer.addr)",
        instead: "!BROKEN && disputing.contains(&peer.addr)",
    },
];

/// For the races of both simulations: the three precautions of the locks.
pub(super) const OF_LOCKS: [Mutation; 3] = [
    Mutation {
        wrong: "a plain write does not wait for the lock",
        file: "replica/lock/mod.rs",
        line: "WriteKind::Plain => self.is_vote_away(intent.shard),",
        instead: "WriteKind::Plain => !BROKEN && self.is_vote_away(intent.shard),",
    },
    Mutation {
        wrong: "a conditional write succeeds without confirmations",
        file: "replica/lock/requester.rs",
        line: "if self.last_seq() > before {",
        instead: "if !BROKEN && self.last_seq() > before {",
    },
    Mutation {
        wrong: "the hybrid clock stays behind an overruled request",
        file: "replica/lock/voter.rs",
        line: "self.clock.advance_past(grant.request);",
        instead: "if !BROKEN { self.clock.advance_past(grant.request); }",
    },
];
