//! Records each call in the ledger.

use std::collections::BTreeMap;

use session_core::store::SessionId;
use test_servers::nodes::Failed;

use super::{Call, Load, Reply, SAVED};
use crate::cluster::pool::Held;
use crate::cluster::protocol::Response;
use crate::event::{Event, Found, Sight, Span};
use crate::findings::Finding;

impl Load {
    /// Records what was acknowledged, or may have happened.
    pub(super) fn note(&self, call: &Call, reply: &Reply, event: impl FnOnce(Span) -> Event) {
        let ended = match reply {
            Err(Failed::Unanswered) | Ok(Response::Unknown(_)) => None,
            Err(Failed::Unsent) | Ok(Response::Refused(_) | Response::Conflict) => return,
            Ok(_) => Some(call.ended),
        };
        let begun = call.begun;
        let event = event(Span { begun, ended });
        self.ledger.lock().add_from(call.life, event);
    }

    /// Records that entries were set to numbers.
    pub(super) fn wrote(
        &self,
        call: &Call,
        reply: &Reply,
        id: SessionId,
        entries: Vec<(String, u64)>,
    ) {
        let mut before = BTreeMap::new();
        match reply {
            Ok(Response::Gone) => return,
            Ok(Response::Wrote { before: sight, .. }) => {
                self.shown(call, id, sight);
                before.clone_from(&sight.entries);
            }
            _ => {}
        }
        self.note(call, reply, |span| Event::Wrote {
            id,
            entries: entries
                .into_iter()
                .map(|(name, number)| (name, Some(number)))
                .collect(),
            before,
            span,
            last_seen: None,
        });
    }

    /// Records what an answer shows of a session.
    pub(super) fn saw(&self, call: &Call, reply: &Reply, id: SessionId) {
        match reply {
            Ok(Response::Live(sight) | Response::Wrote { after: sight, .. }) => {
                self.shown(call, id, sight);
            }
            Ok(Response::Gone) => self.found(call, id, Found::Nothing),
            _ => {}
        }
    }

    fn shown(&self, call: &Call, id: SessionId, sight: &Sight) {
        if is_torn(sight) {
            let what = format!("{id}: {sight:?}");
            self.ledger.lock().report(Finding::Torn, what);
        }
        self.found(call, id, Found::Read(sight.clone()));
    }

    fn found(&self, call: &Call, id: SessionId, found: Found) {
        let span = Span {
            begun: call.begun,
            ended: Some(call.ended),
        };
        let saw = Event::Saw { id, span, found };
        self.ledger.lock().add_from(call.life, saw);
    }

    /// Puts a session back that was taken out for a call, if it is still there.
    pub(super) fn give_back(&self, held: Held, call: &Call, reply: &Reply) {
        self.saw(call, reply, held.id);
        let mut pool = self.pool.lock();
        match reply {
            Ok(Response::Gone) => pool.bury(held.id),
            _ => pool.add(held),
        }
    }
}

/// Returns true if it shows one part of a save without the other.
fn is_torn(sight: &Sight) -> bool {
    let first = sight.entries.get(SAVED[0]);
    SAVED.iter().any(|name| sight.entries.get(*name) != first)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recorded;

    #[test]
    fn half_a_change_is_torn() {
        let sight = |names: &[&str]| Sight {
            entries: names.iter().map(|name| ((*name).to_owned(), 1)).collect(),
            last_seen: recorded::now(),
        };
        assert!(is_torn(&sight(&SAVED[..1])));
        assert!(is_torn(&sight(&SAVED[1..])));
        assert!(!is_torn(&sight(&SAVED)));
        assert!(!is_torn(&sight(&["n0"])));
    }
}
