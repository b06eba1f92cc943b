//! The frames that a replica receives and sends.

use super::Replica;
use super::clock::{HybridClock, Now};
use super::effect::Effects;
use super::link::Link;
use crate::state::{Incarnation, VersionVector};
use crate::wire::{Message, WireError, append_push};

/// The approximate maximum size of the operations in one push, in bytes.
const PUSH_BYTES: usize = 64 << 10;

/// The reason why a frame is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum FrameError {
    /// The frame cannot be decoded.
    #[error(transparent)]
    Malformed(#[from] WireError),
    /// The frame, or a later one, was accepted before.
    #[error("the frame was received before")]
    Repeated,
}

impl Replica {
    /// Processes a frame from the link to `peer`.
    ///
    /// # Errors
    ///
    /// If the frame cannot be decoded or was received before. It has changed nothing, and the link
    /// should be closed.
    pub(crate) fn receive(
        &mut self,
        now: Now,
        peer: Incarnation,
        kind: u8,
        version: u8,
        body: &[u8],
        effects: &mut Effects,
    ) -> Result<(), FrameError> {
        let Some(member) = self.members.get_mut(&peer) else {
            return Ok(());
        };
        let Some(link) = &member.link else {
            return Ok(());
        };
        // Everything is checked before anything changes: a frame counts whole or not at all.
        if version != link.protocol.version {
            return Err(WireError::Invalid("a version that was not agreed on").into());
        }
        let Some((number, message)) = Message::read(kind, body)? else {
            return Ok(());
        };
        // It would drag this node's clock along, and this node's later changes would lose against
        // earlier ones.
        if message.latest() > HybridClock::latest(now.wall) {
            return Err(WireError::Invalid("a time that is far ahead").into());
        }
        // Numbers run on over all links to the peer, so nobody can play an old frame again.
        if number <= member.received {
            return Err(FrameError::Repeated);
        }
        member.received = number;
        match message {
            Message::Push { first, ops } => self.on_push(now, peer, first, ops, effects),
            Message::Status {
                known,
                time,
                is_ready,
            } => self.on_status(now, peer, known, time, is_ready, effects),
            Message::SyncRequest { known } => self.on_sync_request(peer, known, effects),
            Message::SyncData { items } => self.on_sync_data(now, peer, items, effects),
            Message::SyncDone { known } => self.on_sync_done(peer, &known, effects),
            Message::HeadRequest { lookup } => self.on_head_request(now, peer, lookup, effects),
            Message::Head { lookup, seq } => self.on_head(peer, lookup, seq, effects),
            Message::Lookup { lookup, id } => self.on_lookup(peer, lookup, id, effects),
            Message::LookupReply {
                lookup,
                state,
                is_certain,
            } => self.on_lookup_reply(now, peer, lookup, state, is_certain, effects),
            Message::Digests {
                known,
                after,
                first,
                sums,
            } => self.on_digests(peer, &known, after, first, &sums, effects),
            #[cfg(test)]
            Message::Later => {}
        }
        Ok(())
    }

    /// Appends frames for `peer` until `out` is about `budget` bytes long. Returns true if more are
    /// waiting.
    ///
    /// All of them must be sent over one connection, in this order.
    pub(crate) fn next_frames(
        &mut self,
        now: Now,
        peer: Incarnation,
        out: &mut Vec<u8>,
        budget: usize,
    ) -> bool {
        let Some(member) = self.members.get_mut(&peer) else {
            return false;
        };
        let (mut number, is_ready) = (member.sent, member.is_ready);
        let Some(mut link) = member.link.take() else {
            return false;
        };
        let mut has_more = true;
        while out.len() < budget && has_more {
            number += 1;
            has_more = self.next_frame(now, peer, &mut link, is_ready, number, out);
        }
        if let Some(member) = self.members.get_mut(&peer) {
            member.sent = number;
            member.link = Some(link);
        }
        has_more
    }

    /// Appends the next frame for a peer. Returns false if there was none.
    fn next_frame(
        &mut self,
        now: Now,
        peer: Incarnation,
        link: &mut Link,
        is_ready: bool,
        number: u64,
        out: &mut Vec<u8>,
    ) -> bool {
        // Somebody waits for these, so they come before all sessions.
        if let Some(message) = link.queue.pop_front() {
            message.write(link.protocol.version, number, out);
            return true;
        }
        let is_ack = std::mem::take(&mut link.ack_due);
        if std::mem::take(&mut link.status_due) {
            self.status(now).write(link.protocol.version, number, out);
            return true;
        }
        if is_ack {
            self.ack(now, peer)
                .write(link.protocol.version, number, out);
            return true;
        }
        // What this node has changed itself is pushed, in its order and without a gap.
        if let Some(cursor) = link.cursor.filter(|cursor| *cursor <= self.last_seq()) {
            if let Some(ops) = self.ring.from(cursor) {
                let mut bytes = 0;
                let chunk: Vec<_> = ops
                    .take_while(|op| {
                        let fits = bytes < PUSH_BYTES;
                        bytes += op.len();
                        fits
                    })
                    .map(|op| &**op)
                    .collect();
                append_push(cursor, &chunk, link.protocol.version, number, out);
                link.cursor = Some(cursor + chunk.len() as u64);
                return true;
            }
            // The ring has dropped operations that the peer lacks, so it is sent whole states. A
            // peer that is not ready requests them itself, from one node only.
            if link.scan.is_none() && is_ready {
                let mut known = self.known.clone();
                known.insert(self.me(), cursor - 1);
                link.scan = self.scan_since(&known);
            }
        }
        // A sync takes what is left of the bandwidth: a change that was just made must not wait for
        // it.
        if let Some(mut scan) = link.scan.take() {
            let message = self.scan_step(&mut scan);
            if let Message::SyncDone { known } = &message {
                if let Some(claimed) = known.get(&self.me()) {
                    link.cursor = link.cursor.map(|cursor| cursor.max(claimed + 1));
                }
                let next = link.next_request.take();
                link.scan = next.and_then(|known| self.scan_since(&known));
            } else {
                link.scan = Some(scan);
            }
            message.write(link.protocol.version, number, out);
            return true;
        }
        false
    }

    pub(super) fn status(&mut self, now: Now) -> Message {
        self.status_of(now, self.known.clone())
    }

    /// Returns the status without the operations of third nodes, whose number grows with every
    /// restart.
    fn ack(&mut self, now: Now, peer: Incarnation) -> Message {
        let both = [self.me(), peer].into_iter();
        let known = both.filter_map(|origin| Some((origin, *self.known.get(&origin)?)));
        self.status_of(now, known.collect())
    }

    fn status_of(&mut self, now: Now, known: VersionVector) -> Message {
        Message::Status {
            known,
            time: self.clock.read(now.wall),
            is_ready: self.is_ready,
        }
    }
}
