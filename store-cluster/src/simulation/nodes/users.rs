//! The users, who sign in, write and sign out between all events.

use std::time::Duration;

use session_core::store::record::{EntryName, SessionSecret};
use session_core::store::{
    Change, Freshness, LoadOutcome, NewRecord, Remember, SessionId, SessionStore, Sharding,
    SignInOutcome, Subject,
};
use session_core::{JsonText, Timeouts};

use super::checks::copy_in;
use super::events::HOUR;
use super::world::{Verdict, World};
use crate::ClusterStore;
use crate::simulation::ledger::Acked;
use crate::state::Incarnation;

/// The lifetime of a session: longer than a story, and shorter than the error of a wrong clock.
const LIFETIME: Duration = Duration::from_secs(50 * 60);

/// An operation: its origin and its number.
pub(super) type Operation = (Incarnation, u64);

/// A user with one session.
pub(super) struct Account {
    pub(super) id: SessionId,
    subject: Subject,
    pub(super) signed_in: Operation,
    /// The sign-out, if it was confirmed.
    pub(super) signed_out: Option<Operation>,
}

impl World {
    /// Sends users to every node that serves. `is_settled` says that the nodes have had the time to
    /// notice the last event.
    pub(super) fn serve_users(&mut self, is_settled: bool) -> Verdict {
        for machine in self.serving() {
            self.sign_in(machine);
            self.sign_in(machine);
            self.write(machine);
            self.sign_out(machine, is_settled)?;
            if is_settled {
                self.visit(machine)?;
            }
        }
        self.check_ends()
    }

    pub(super) fn sign_in(&mut self, machine: usize) {
        let subject = Subject::new(format!("user {}", self.rng.u64(..))).unwrap();
        let id = SessionId::generate(Sharding::default().shard_of(&subject));
        let secret = SessionSecret::generate().hash();
        let new = NewRecord::new(secret, Timeouts::new(LIFETIME).without_idle());

        let user = subject.clone();
        let outcome = self.call(machine, |store| async move {
            let ticket = store.ticket(&user).await?;
            store.sign_in(&ticket, id, &new, None).await
        });

        let known = self.ledger.get(id);
        known.subject = Some(subject.clone());
        known.secrets.push(secret);
        known.lives_until = u64::MAX;
        known.dead_from = u64::MAX;
        // By a clock that is behind, it begins and expires in the past.
        known.may_be_over = self.machines[machine].clock.offset() < 0;

        if matches!(outcome, Ok(SignInOutcome::Admitted { .. })) {
            self.ledger.acknowledge(Acked::Created(id));
            self.accounts.push(Account {
                id,
                subject,
                signed_in: self.last_operation(machine),
                signed_out: None,
            });
        }
    }

    /// Writes a value that needs a large packet to the newest session.
    fn write(&mut self, machine: usize) {
        let Some(id) = self.accounts.last().map(|account| account.id) else {
            return;
        };

        let value = JsonText::parse(format!("\"{}\"", "x".repeat(1_500))).unwrap();
        let change = Change::new().set(EntryName::new("cart").unwrap(), value);
        // A write may fail: it ends nothing.
        let _ = self.call(machine, |store| async move {
            store.apply(id, &change, None).await
        });
    }

    /// Returns the oldest user whom the node knows: the one whom absent nodes know, too.
    fn oldest_user(&self, machine: usize) -> Option<usize> {
        let is_signed_in = |account: &Account| {
            !self.ledger.sessions[&account.id].may_be_over && self.has(machine, account.signed_in)
        };
        self.accounts.iter().position(is_signed_in)
    }

    /// Loads a session. An error keeps the user's cookie, but an answer must be right.
    fn visit(&mut self, machine: usize) -> Verdict {
        let Some(account) = self.oldest_user(machine) else {
            return Ok(());
        };

        let id = self.accounts[account].id;
        let loaded = self.call(machine, |store| async move {
            store.load(id, Freshness::Any).await
        });
        loaded.map_or(Ok(()), |answer| self.check_answer(machine, id, &answer))
    }

    fn sign_out(&mut self, machine: usize, is_settled: bool) -> Verdict {
        let Some(account) = self.oldest_user(machine) else {
            return Ok(());
        };
        let id = self.accounts[account].id;
        let subject = self.accounts[account].subject.clone();
        self.ledger.get(id).may_be_over = true;

        let is_everywhere = account % 2 == 1;
        let stores: Vec<_> = self
            .serving()
            .into_iter()
            .map(|other| (other, self.inspect(other, ClusterStore::clone)))
            .collect();
        let (outcome, holders) = self.call(machine, |store| async move {
            let outcome = if is_everywhere {
                store.revoke(&subject, None).await.map(drop)
            } else {
                store.delete(id, Remember::Id).await.map(drop)
            };

            // Look at once: the end may reach the others a moment later.
            let holders: Vec<_> = stores
                .iter()
                .filter(|(_, store)| matches!(copy_in(store, id), LoadOutcome::Live(_)))
                .map(|(other, _)| *other)
                .collect();
            (outcome, holders)
        });

        if outcome.is_ok() {
            self.ledger.acknowledge(Acked::Ended(id));
            self.accounts[account].signed_out = Some(self.last_operation(machine));
        }
        if is_settled {
            self.check_sign_out(machine, &holders, outcome.is_ok())?;
        }
        Ok(())
    }

    /// Takes back the promises about operations that no remaining node has: a limit of the world.
    /// A node by whose clock a session has expired need not keep it.
    pub(super) fn write_off(&mut self) {
        let mut remaining = self.members.clone();
        remaining.retain(|member| self.is_wanted(*member));

        let mut accounts = std::mem::take(&mut self.accounts);
        for account in &mut accounts {
            let keeps = |node: &usize| {
                self.machines[*node].clock.offset() < HOUR && self.has(*node, account.signed_in)
            };
            let is_session_lost = !remaining.iter().any(keeps);
            let is_lost = |end| !remaining.iter().any(|node| self.has(*node, end));
            let is_end_lost = account.signed_out.is_some_and(is_lost);

            let known = self.ledger.get(account.id);
            known.may_be_over |= is_session_lost;
            if is_end_lost {
                known.is_ended = false;
                account.signed_out = None;
            }
        }
        self.accounts = accounts;
    }

    /// Returns true if a node's version vector includes an operation.
    pub(super) fn has(&self, machine: usize, (origin, seq): Operation) -> bool {
        let known = self.inspect(machine, |store| {
            let node = store.node();
            node.step(|replica, _, _| replica.known.get(&origin).copied())
        });
        known.unwrap_or_default() >= seq
    }

    pub(super) fn last_operation(&self, machine: usize) -> Operation {
        self.inspect(machine, |store| {
            let node = store.node();
            node.step(|replica, _, _| (replica.me(), replica.last_seq()))
        })
    }
}
