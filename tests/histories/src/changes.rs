//! Generates the changes of a history: likely to be applied, or likely to be refused.

use std::time::Duration;

use session_core::store::record::{Renewal, Revision, SecretHash};
use session_core::store::{Record, SessionId};

use crate::call::{Call, Plan};
use crate::generate::Generator;
use crate::plain::{Session, Stands};
use crate::secrets::is_replaceable;

impl Generator {
    pub(crate) fn apply(&mut self, id: SessionId, plan: Plan) -> Call {
        let seen = match self.world.rng.usize(..4) {
            0 => None,
            1 => self.copy(id, false),
            _ => self.copy(id, true),
        };
        Call::Apply { id, plan, seen }
    }

    /// A copy of a record that the store gave: the latest; or any, or the first of the latest
    /// revision.
    pub(crate) fn copy(&mut self, id: SessionId, latest: bool) -> Option<Record> {
        let copies = self.copies.get(&id)?;
        let (earlier, same) = (
            self.world.rng.usize(..copies.len()),
            self.world.rng.usize(..2) == 0,
        );
        let last = copies.last()?;
        if latest {
            Some(last.clone())
        } else if same {
            copies
                .iter()
                .find(|copy| copy.revision() == last.revision())
                .cloned()
        } else {
            copies.get(earlier).cloned()
        }
    }

    /// A change that is likely to be applied.
    pub(crate) fn plan(&mut self, session: &Session, now: u64) -> Plan {
        if self.world.rng.usize(..8) == 0 {
            let touch = self.world.rng.usize(..8) > 0;
            return Plan {
                touch,
                ..Plan::default()
            }
            .built();
        }
        let mut plan = self.some_plan();
        if self.world.rng.usize(..5) == 0 {
            plan.guard = Some(Revision::from_u64(session.revision));
        }
        if self.world.rng.usize(..3) == 0 {
            let waits = session.secrets.iter().filter(|secret| {
                secret.state == Stands::Unpresented && now < secret.accepted_until
            });
            let any = session.secrets.iter();
            let chosen: Vec<_> = match self.world.rng.usize(..4) {
                0 => any.collect(),
                _ => waits.collect(),
            };
            plan.promote = self
                .world
                .any_of(&chosen)
                .map(|secret| SecretHash::from_bytes(secret.hash));
        }
        if self.world.rng.usize(..3) == 0 {
            let soft = self.world.rng.usize(..3) == 0;
            let accepted = session
                .secrets
                .iter()
                .filter(|secret| soft || is_replaceable(secret, now));
            let replaces = self.world.any_of(&accepted.collect::<Vec<_>>());
            plan.renew = replaces.map(|secret| Renewal {
                issue: self.world.secret(),
                replaces: SecretHash::from_bytes(secret.hash),
                soft,
            });
        }
        plan.settle = self
            .world
            .rng
            .usize(..if session.predecessor.is_some() { 4 } else { 20 })
            == 0;
        plan.built()
    }

    /// A change without any part that may be refused.
    pub(crate) fn some_plan(&mut self) -> Plan {
        let mut plan = Plan::default();
        if self.world.rng.usize(..4) > 0 {
            plan.edits = self.world.edits();
        }
        plan.touch = self.world.rng.usize(..2) == 0;
        if self.world.rng.usize(..16) == 0 {
            let lives = [3_600_000, 3_600_000, 43_200_000, u64::MAX];
            let short = [0, 1, 20_000];
            let life = match self.moves_clock && self.world.rng.usize(..4) == 0 {
                true => self.world.one_of(&short),
                false => self.world.one_of(&lives),
            };
            plan.shorten = Some(Duration::from_millis(life));
        }
        plan.built()
    }

    /// A change that is likely to be refused.
    pub(crate) fn conflicting(&mut self, id: SessionId, session: &Session) -> Plan {
        let mut plan = self.some_plan();
        let old = self.copy(id, false).map(|copy| copy.revision());
        let former = session
            .secrets
            .iter()
            .find(|secret| secret.state == Stands::Former);
        match self.world.rng.usize(..3) {
            0 => plan.guard = old,
            1 => plan.guard = Some(Revision::random()),
            _ => {
                let replaces = former.map_or_else(
                    || self.world.secret(),
                    |former| SecretHash::from_bytes(former.hash),
                );
                plan.renew = Some(Renewal {
                    issue: self.world.secret(),
                    replaces,
                    soft: false,
                });
            }
        }
        plan.built()
    }
}
