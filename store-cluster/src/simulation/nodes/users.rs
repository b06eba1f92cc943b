//! The users, who sign in, write, renew their cookies and sign out between all events.

use std::time::Duration;

use session_core::adapter::{CommitOutcome, CookieAction, HandlerOutcome, Presented, Repeats};
use session_core::store::record::EntryName;
use session_core::store::{Change, LoadOutcome, Record, SessionId, SessionStore, Subject};
use session_core::{
    JsonText, SessionError, SessionHandle, Sessions, SignIn, Timeouts, Verdict as CookieVerdict,
};

use super::checks::copy_in;
use super::events::HOUR;
use super::world::{Verdict, World};
use crate::ClusterStore;
use crate::simulation::ledger::Acked;
use crate::state::Incarnation;

/// The lifetime of a session: longer than a story, and shorter than the error of a wrong clock.
const LIFETIME: Duration = Duration::from_mins(50);
/// The seconds after which a cookie is renewed: fewer than pass between two events.
pub(super) const RENEWAL: u64 = 10;

/// The lifetime of the one session that expires during a story.
const BRIEF: Duration = Duration::from_secs(2);
/// A phone may repeat a token for as long as it has not used the successor.
const REPEATS: Repeats = Repeats {
    window: Duration::from_secs(30),
    forgive: true,
};

/// An operation: its origin and its number.
pub(super) type Operation = (Incarnation, u64);

/// A user with one session.
pub(super) struct Account {
    pub(super) id: SessionId,
    subject: Subject,
    pub(super) credential: Credential,
    signed_in: Operation,
    /// The operation that issued the credential: the sign-in, or the cookie's last renewal.
    issued: Operation,
    /// The sign-out, if it was confirmed.
    pub(super) signed_out: Option<Operation>,
}

/// The proof of a session that a client holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Credential {
    Cookie(String),
    /// A refresh token, as it is after its signature was checked.
    Token(SessionId, u32),
}

/// The answer to a client that presents its credential.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    Served,
    SignedOut,
    /// A 503, a 409, or a page without the session. The client keeps its credential.
    TryAgain,
}

/// The response to a client that presents its credential.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Page {
    pub(super) answer: Answer,
    /// The note in the session, unless the request has failed.
    pub(super) note: Option<u64>,
}

impl Credential {
    #[expect(
        clippy::disallowed_methods,
        reason = "the simulated phone has no signature that could be checked"
    )]
    pub(super) fn open(&self, sessions: &Sessions) -> SessionHandle {
        sessions.open(match self {
            Self::Cookie(cookie) => sessions.read([cookie.as_bytes()]),
            Self::Token(id, number) => Presented::vouched(*id).with_refresh_number(*number),
        })
    }

    /// Views a page, or trades the token for the next. A client that is served stores its `note`.
    async fn present(&mut self, sessions: &Sessions, note: Option<u64>) -> Page {
        let session = self.open(sessions);
        let answer = match self {
            Self::Cookie(_) => match session.verdict().await {
                Ok(CookieVerdict::Accepted) => Answer::Served,
                Ok(CookieVerdict::Uncertain | CookieVerdict::Superseded) | Err(_) => {
                    Answer::TryAgain
                }
                Ok(_) => Answer::SignedOut,
            },
            Self::Token(_, number) => match session.exchange_number(*number, REPEATS).await {
                Ok(next) => {
                    session.start_window(*number).await;
                    *number = next;
                    Answer::Served
                }
                Err(SessionError::Store(_)) => Answer::TryAgain,
                Err(_) => Answer::SignedOut,
            },
        };

        if let (Answer::Served, Some(note)) = (answer, note) {
            session.insert("note", &note).await.unwrap();
        }
        let note = session.get::<u64>("note").await.unwrap_or_default();

        let commit = session.commit(HandlerOutcome::Answered).await;
        if let (Self::Cookie(cookie), CookieAction::Set { token, .. }) = (self, commit.cookie) {
            *cookie = sessions.encode(&token);
        }
        let note = note.filter(|_| matches!(commit.outcome, CommitOutcome::Done));
        Page { answer, note }
    }

    /// Signs out. Returns true if that is confirmed.
    pub(super) async fn sign_out(&self, sessions: &Sessions) -> bool {
        let session = self.open(sessions);
        session.sign_out().await.is_ok()
            && !matches!(session.verdict().await, Ok(CookieVerdict::Uncertain))
    }
}

/// Signs a user in. Returns the session and its cookie, unless that has failed.
async fn sign_in(
    sessions: Sessions,
    user: Subject,
    lifetime: Duration,
) -> Option<(SessionId, Record, String)> {
    let renewal = Duration::from_secs(RENEWAL);
    let timeouts = Timeouts::new(lifetime).without_idle().with_renewal(renewal);
    let session = sessions.open(Presented::nothing());
    let ticket = sessions.begin_sign_in(&user).await.ok()?;
    let sign_in = SignIn::new(ticket).timeouts(timeouts);
    session.sign_in(sign_in).await.ok()?;

    let id = session.id().await.ok()??;
    let record = session.record().await.ok()??;
    match session.commit(HandlerOutcome::Answered).await.cookie {
        CookieAction::Set { token, .. } => Some((id, record, sessions.encode(&token))),
        CookieAction::Keep | CookieAction::Remove => None,
    }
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
            if is_settled && let Some(account) = self.oldest_user(machine) {
                self.browse(machine, account)?;
            }
        }
        self.check_ends()
    }

    /// Sends a user who is signed in to every node that serves.
    pub(super) fn visit_all(&mut self) -> Verdict {
        for machine in self.serving() {
            if let Some(account) = self.oldest_user(machine) {
                self.visit(machine, account, None)?;
            }
        }
        Ok(())
    }

    pub(super) fn sign_in(&mut self, machine: usize) {
        let subject = Subject::new(format!("user {}", self.rng.u64(..))).unwrap();
        let user = subject.clone();
        let signed_in = self.request(machine, |sessions| sign_in(sessions, user, LIFETIME));
        let Some((id, record, cookie)) = signed_in else {
            return;
        };

        let known = self.ledger.get(id);
        known.subject = Some(subject.clone());
        known.secrets.extend(record.slots().map(|slot| slot.hash));
        known.lives_until = u64::MAX;
        known.dead_from = u64::MAX;
        // By a clock that is behind, it begins and expires in the past.
        known.may_be_over = self.machines[machine].clock.offset() < 0;
        self.ledger.acknowledge(Acked::Created(id));

        let credential = if self.accounts.len().is_multiple_of(2) {
            Credential::Cookie(cookie)
        } else {
            Credential::Token(id, 0)
        };
        self.accounts.push(Account {
            id,
            subject,
            credential,
            signed_in: self.last_operation(machine),
            issued: self.last_operation(machine),
            signed_out: None,
        });
    }

    /// Signs in the phone whose session expires.
    pub(super) fn sign_in_briefly(&mut self, machine: usize) {
        let user = Subject::new("phone").unwrap();
        let signed_in = self.request(machine, |sessions| sign_in(sessions, user, BRIEF));
        let (id, ..) = signed_in.unwrap();
        self.expired = Some(Credential::Token(id, 0));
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
            !self.ledger.sessions[&account.id].may_be_over && self.knows(machine, account)
        };
        self.accounts.iter().position(is_signed_in)
    }

    /// Returns the response to a client, and the credential that it holds afterwards.
    pub(super) fn present(
        &mut self,
        machine: usize,
        mut credential: Credential,
        note: Option<u64>,
    ) -> (Page, Credential) {
        self.request(machine, |sessions| async move {
            (credential.present(&sessions, note).await, credential)
        })
    }

    /// Sends a user to a node. It may tell them to try again, but any other answer must be right.
    pub(super) fn visit(
        &mut self,
        machine: usize,
        account: usize,
        note: Option<u64>,
    ) -> Result<Page, String> {
        let id = self.accounts[account].id;
        let before = self.accounts[account].credential.clone();
        let (page, credential) = self.present(machine, before.clone(), note);

        if matches!(credential, Credential::Cookie(_)) && credential != before {
            self.accounts[account].issued = self.last_operation(machine);
        }
        self.accounts[account].credential = credential;

        // A renewal that is not confirmed issues a secret, too.
        let copy = self.copy_of(machine, id);
        if let LoadOutcome::Live(record) = &copy {
            let secrets = record.slots().map(|slot| slot.hash);
            self.ledger.get(id).secrets.extend(secrets);
        }

        match page.answer {
            Answer::Served => self.check_answer(machine, id, &copy)?,
            Answer::SignedOut => self
                .check_answer(machine, id, &LoadOutcome::Absent)
                .map_err(|what| format!("an honest user is signed out: {what}"))?,
            Answer::TryAgain => {}
        }
        Ok(page)
    }

    fn sign_out(&mut self, machine: usize, is_settled: bool) -> Verdict {
        let Some(account) = self.oldest_user(machine) else {
            return Ok(());
        };
        let id = self.accounts[account].id;
        let subject = self.accounts[account].subject.clone();
        let credential = self.accounts[account].credential.clone();
        self.ledger.get(id).may_be_over = true;

        let is_everywhere = account % 3 == 2;
        let stores: Vec<_> = self
            .serving()
            .into_iter()
            .map(|other| (other, self.inspect(other, ClusterStore::clone)))
            .collect();
        let (is_confirmed, holders) = self.request(machine, |sessions| async move {
            let is_confirmed = if is_everywhere {
                sessions.sign_out_user_except(&subject, None).await.is_ok()
            } else {
                credential.sign_out(&sessions).await
            };

            // Look at once: the end may reach the others a moment later.
            let holders: Vec<_> = stores
                .iter()
                .filter(|(_, store)| matches!(copy_in(store, id), LoadOutcome::Live(_)))
                .map(|(other, _)| *other)
                .collect();
            (is_confirmed, holders)
        });

        if is_confirmed {
            self.ledger.acknowledge(Acked::Ended(id));
            self.accounts[account].signed_out = Some(self.last_operation(machine));
        }
        if is_settled {
            self.check_sign_out(machine, &holders, is_confirmed)?;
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
                self.machines[*node].clock.offset() < HOUR && self.knows(*node, account)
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

    /// Returns true if a node has received a user's session and credential.
    pub(super) fn knows(&self, machine: usize, account: &Account) -> bool {
        self.has(machine, account.signed_in) && self.has(machine, account.issued)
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
