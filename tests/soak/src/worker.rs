//! A mixed load, as from the users of one application server.

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use fastrand::Rng;
use futures_util::future::join_all;
use session_core::adapter::SessionToken;
use session_core::store::{
    Applied, Remember, SessionId, SignInLimit, StoreError, Subject, Ticket, Timestamp,
};
use session_core::{LimitPolicy, SessionError};

use crate::event::Found;
use crate::recorded::{Own, Recorded, now};

/// A mixed load.
#[derive(Clone, Debug)]
pub struct Load {
    /// The seed of all random choices.
    pub seed: u64,
    /// The name of this server. Several servers share their subjects, and nothing else.
    pub name: String,
    /// The number of users that act at the same time.
    pub actors: usize,
    /// The average pause of each after a call.
    pub pace: Duration,
    /// The sessions that count, which all servers share.
    pub counters: Vec<SessionToken>,
    /// The time after which every session expires, if they do.
    pub life: Option<Duration>,
    /// The number of stores in each of which a limit on sign-ins holds.
    pub places: usize,
}

impl Load {
    /// Twenty-four users who make a call every 40 ms, on one store.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self {
            seed,
            name: "worker".to_owned(),
            actors: 24,
            pace: Duration::from_millis(40),
            counters: Vec::new(),
            life: None,
            places: 1,
        }
    }
}

/// The time for which a subject is used.
const EPOCH_MILLIS: u64 = 15_000;
/// The limit of the subjects that have one.
const LIMIT: NonZeroUsize = NonZeroUsize::new(3).unwrap();

/// Runs the load until `stop` says so.
pub async fn run(store: Recorded, load: Load, stop: Arc<AtomicBool>) {
    let store = store.living(load.life);
    let mut seeds = Rng::with_seed(load.seed);
    let tasks = (0..load.actors).map(|number| {
        let actor = Actor {
            store: store.clone(),
            rng: seeds.fork(),
            number,
            load: load.clone(),
            stop: Arc::clone(&stop),
        };
        tokio::spawn(async move {
            match number % 4 {
                0 | 1 => actor.visit().await,
                2 => actor.use_account().await,
                _ => actor.count().await,
            }
        })
    });
    for ended in join_all(tasks).await {
        ended.expect("no actor panics");
    }
}

struct Actor {
    store: Recorded,
    rng: Rng,
    number: usize,
    load: Load,
    stop: Arc<AtomicBool>,
}

impl Actor {
    async fn rest(&mut self) -> bool {
        let pace = u64::try_from(self.load.pace.as_millis()).unwrap_or_default();
        tokio::time::sleep(Duration::from_millis(self.rng.u64(0..=2 * pace))).await;
        !self.stop.load(Ordering::Relaxed)
    }

    /// Anonymous sessions: one after the other, each written to, looked at, ended or left alone.
    async fn visit(mut self) {
        let mut own: Option<Own> = None;
        let mut ended_ids: Vec<SessionId> = Vec::new();
        let mut number = 0;
        while self.rest().await {
            number += 1;
            let Some(mut session) = own.take() else {
                let life = (self.rng.usize(..8) == 0).then_some(Duration::from_secs(2));
                own = self.store.create(life).await.ok();
                continue;
            };
            let answer = match self.rng.usize(..40) {
                0 | 1 => {
                    ended_ids.push(session.id());
                    match self.store.delete(session.id(), Remember::Secrets).await {
                        // Who cannot know whether it is gone leaves it alone.
                        Err(error) if error.applied() == Applied::No => Err(error),
                        _ => Ok(false),
                    }
                }
                2 => Ok(false),
                3..=7 => self.store.write(&mut session, &[], 0).await,
                8..=13 => self.store.look(session.id()).await,
                14..=19 => self
                    .store
                    .save(&session, "saved", number)
                    .await
                    .or_else(|error| Ok(!matches!(error, SessionError::Ended))),
                20 => match self.rng.choice(&ended_ids).copied() {
                    Some(ended_id) => self.store.look(ended_id).await.map(|_| true),
                    None => Ok(true),
                },
                _ => {
                    let names = ["a", "b", "c"];
                    let from = self.rng.usize(..3);
                    let entries: Vec<_> = names
                        .iter()
                        .skip(from)
                        .map(|&name| (name, (self.rng.usize(..6) > 0).then_some(number)))
                        .collect();
                    let padding = if self.rng.usize(..30) == 0 { 20_000 } else { 0 };
                    self.store.write(&mut session, &entries, padding).await
                }
            };
            if answer.unwrap_or(true) {
                own = Some(session);
            }
            let surplus = ended_ids.len().saturating_sub(8);
            ended_ids.drain(..surplus);
        }
    }

    /// A user's sessions, who is signed in on other servers, too.
    async fn use_account(mut self) {
        let limit = match self.number % 12 {
            2 => Some(LimitPolicy::EndOldest),
            6 => Some(LimitPolicy::Refuse),
            _ => None,
        };
        let limit = limit.map(|policy| SignInLimit { max: LIMIT, policy });
        let mut account = Account::default();
        let mut epoch = 0;
        let mut detours = 0;
        while self.rest().await {
            let present = now().as_millis() / EPOCH_MILLIS;
            if present != epoch || account.is_uncertain {
                detours = if present == epoch { detours + 1 } else { 0 };
                epoch = present;
                let mut name = format!("{}-{epoch}", self.number);
                if detours > 0 {
                    // After a call that may end any session at any time, with a user of its own.
                    name.push_str(&format!("-{}-{detours}", self.load.name));
                }
                account = Account {
                    subject: Subject::new(name).ok(),
                    ..Account::default()
                };
            }
            if let Err(error) = self.act(&mut account, limit).await {
                account.is_uncertain |= error.applied() == Applied::Unknown;
            }
        }
    }

    async fn act(
        &mut self,
        account: &mut Account,
        limit: Option<SignInLimit>,
    ) -> Result<(), StoreError> {
        let Some(subject) = account.subject.clone() else {
            return Ok(());
        };
        let at = self.rng.usize(..account.own.len().max(1));
        let one = account.own.get(at).cloned();
        match (self.rng.usize(..30), one) {
            (0..=1, _) => account.ticket = Some(self.store.ticket(&subject).await?),
            (2, _) => {
                if let Some(ticket) = account.ticket.take() {
                    account
                        .own
                        .extend(self.store.sign_in(&ticket, limit).await?);
                }
            }
            (3, one) => {
                let except = one.filter(|_| self.rng.usize(..2) == 0);
                let id = except.as_ref().map(Own::id);
                account.own = except.into_iter().collect();
                self.store.revoke(&subject, id).await?;
            }
            (4, _) => {
                let ticket = self.store.ticket(&subject).await?;
                account.own.clear();
                self.store.revoke(&subject, None).await?;
                account
                    .own
                    .extend(self.store.sign_in(&ticket, limit).await?);
            }
            (5..=8, _) => {
                let begun = now();
                let max = limit.map(|limit| limit.max.get() * self.load.places);
                let listed = self.store.list(&subject, max).await?;
                let missed = |own: &Own| !listed.contains(&own.id());
                for own in account.own.iter().filter(|own| missed(own)) {
                    self.store.saw(own.id(), begun, Found::Nothing);
                }
                account.own.retain(|own| listed.contains(&own.id()));
            }
            (9, Some(one)) => {
                account.own.remove(at);
                self.store.delete(one.id(), Remember::Secrets).await?;
            }
            (10..=13, Some(one)) => {
                let is_there = self.store.look(one.id()).await?;
                account.own.retain(|own| is_there || own.id() != one.id());
            }
            (14..=24, Some(mut one)) => {
                account.number += 1;
                let entries = [("a", Some(account.number))];
                let answer = self.store.write(&mut one, &entries, 0).await;
                match answer {
                    Ok(true) => account.own[at] = one,
                    Ok(false) => drop(account.own.remove(at)),
                    // A write is settled by the next one: nothing else is uncertain.
                    Err(error) if error.applied() == Applied::Unknown => {}
                    Err(error) => return Err(error),
                }
            }
            _ if account.own.len() < 8 => {
                let ticket = self.store.ticket(&subject).await?;
                account
                    .own
                    .extend(self.store.sign_in(&ticket, limit).await?);
            }
            _ => {}
        }
        Ok(())
    }

    /// Adds to what all servers count together.
    async fn count(mut self) {
        while self.rest().await {
            let counters = self.load.counters.clone();
            if let Some(token) = self.rng.choice(&counters) {
                // What came of it stands in the journal.
                let _ = self.store.count(token).await;
            }
        }
    }
}

#[derive(Default)]
struct Account {
    subject: Option<Subject>,
    own: Vec<Own>,
    ticket: Option<(Ticket, Timestamp)>,
    number: u64,
    /// True if a call whose outcome is unknown may still end sessions.
    is_uncertain: bool,
}
