//! Moves of time, clocks and deployments.

use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use tokio::time::{advance, sleep};

use super::{PAUSE, Player};
use crate::model::{Checked, Kind, Truth, ensure};
use crate::moves::FeedState;
use crate::setup::{HOUR, Keys, Lifetime, MINUTE, Procedure, Settings, Stores};
use crate::story::{Fault, Trouble};
use crate::world::Server;

/// The procedure that is under way.
#[derive(Default)]
pub(super) struct Rollout {
    /// The steps that some server has yet to take.
    steps: VecDeque<Settings>,
    /// The number of servers that have taken the first of these.
    updated: usize,
    /// The time at which the last server took the step before.
    since: Duration,
}

impl Player<'_> {
    pub(super) async fn wait(&mut self, time: Duration) -> Checked {
        narrate!(self, "{time:?} pass");
        self.skip(time).await;
        Ok(())
    }

    /// Jumps ahead: each timer that is due fires once, however often it would have.
    async fn skip(&mut self, time: Duration) {
        advance(time).await;
        sleep(PAUSE).await;
        self.begin_step(self.machine);
    }

    pub(super) async fn set_clock(&mut self, seconds: i64) -> Checked {
        if self.world.setup.clocks.is_some() {
            narrate!(self, "the clock is set to {seconds:+} s");
            self.world.machine_clocks[self.machine].set_ahead(seconds);

            // Until the store has reported its time, a jump ahead expires access tokens.
            let synced = self
                .server
                .sessions
                .sync_after_suspend(Duration::ZERO)
                .await;
            ensure!(synced.is_ok(), "a server cannot learn the store's time");
        }
        Ok(())
    }

    pub(super) async fn probe_in_trouble(&mut self) -> Checked {
        narrate!(self, "a load balancer probes");
        let is_ready = self.server.sessions.health().await.is_ready;
        self.narrate_outcome(&is_ready);
        self.update_time();
        ensure!(
            is_ready || self.model.is_troubled,
            "a good server is not ready"
        );
        let is_unreachable = self.trouble == Some(Trouble::Store(Fault::Outage, 0));
        ensure!(
            !(is_ready && is_unreachable),
            "a server is ready without its store"
        );
        Ok(())
    }

    pub(super) fn set_feeds(&mut self, state: FeedState, stores: u8) -> Checked {
        narrate!(self, "the feeds {stores:04b} are {state:?}");
        for (store, feed) in self.world.feeds[self.machine].iter().enumerate() {
            if stores >> store & 1 == 1 || state == FeedState::Working {
                feed.send_replace(state);
            }
        }
        Ok(())
    }

    pub(super) async fn deploy_everywhere(&mut self, procedure: Procedure) -> Checked {
        self.deploy(procedure).await?;
        while self.rollout.updated > 0 {
            self.deploy(procedure).await?;
        }
        Ok(())
    }

    pub(super) async fn deploy(&mut self, procedure: Procedure) -> Checked {
        let machine = self.rollout.updated;
        self.begin_step(machine);
        let from = self.server.settings;
        if self.rollout.steps.is_empty() {
            self.rollout.steps = procedure.steps(from).into();
        }
        let Some(&to) = self.rollout.steps.front() else {
            return Ok(());
        };
        if machine == 0 {
            self.wait_as_documented(from, to).await?;
        }

        narrate!(self, "restarts {}", change(from, to));
        for stream in self.streams.extract_if(.., |it| it.machine == machine) {
            stream.ended.abort();
        }
        self.model.shortest = to.lifetime;
        self.servers[machine] = Rc::new(self.world.start_server(machine, to).await);
        self.rollout.updated = (machine + 1) % self.servers.len();
        if self.rollout.updated == 0 {
            self.rollout.steps.pop_front();
            self.rollout.since = self.model.now.latest;
        }

        if may_lose_counts(from, to) {
            self.model.guesses.in_doubt_until = match self.rollout.updated {
                0 => self.model.now.latest + HOUR,
                _ => Duration::MAX,
            };
        }
        probe(&self.servers[machine]).await
    }

    /// Waits before a step of a procedure: as long as its page says, and no longer.
    async fn wait_as_documented(&mut self, from: Settings, to: Settings) -> Checked {
        if from.cookie_keys.is_changing() && !to.cookie_keys.is_changing() {
            // This operator also waits for the visitors, so nobody at all may lose a session.
            let waited = self.model.now.latest - self.rollout.since;
            self.wait(Lifetime::VISITOR.absolute.saturating_sub(waited))
                .await?;
        }

        let (from, to, since) = (from.storage, to.storage, self.rollout.since);
        let waited = self.model.now.latest - since;
        if from.keys.is_changing() && to.keys.is_changing() && to.hides_users {
            self.wait((10 * MINUTE).saturating_sub(waited)).await?;
        }
        if from.keys.is_changing() && !to.keys.is_changing() {
            self.wait(Lifetime::LONGEST.saturating_sub(waited)).await?;
            // E7.
            let model = &mut self.model;
            for s in model.select(|it| it.kind == Kind::Visitor && it.began.earliest <= since) {
                model.sessions[s].is_abandoned = true;
                model.end_silently(s, Truth::Maybe, "a key rotation");
            }
        }
        if (from.stores, to.stores) == (Stores::Switched, Stores::New) {
            let draining = self.server.draining.clone().unwrap();
            narrate!(self, "the operator waits until the old store is empty");
            while draining.left(1).await.unwrap() != Some(0) {
                let is_overdue = self.model.now.latest > since + 10 * 24 * HOUR;
                ensure!(!is_overdue, "the old store never becomes empty");
                let waited = self.model.now.latest - since;
                self.skip((waited / 4).max(30 * MINUTE)).await;
            }
        }
        Ok(())
    }

    /// Lets one more server take the step, whose key is wrong or missing.
    pub(super) async fn misconfigure(&mut self, trouble: Trouble) -> Checked {
        let mut keys = self.servers.iter().map(|it| it.settings.storage.keys);
        if keys.any(|it| matches!(it, Keys::None | Keys::WritePlain)) {
            self.trouble = None;
            return Ok(());
        }
        let mut settings = self.server.settings;
        settings.storage.keys = match trouble {
            Trouble::WrongKey => Keys::One(200),
            _ => Keys::None,
        };
        narrate!(self, "a misconfigured server takes its place for a step");
        self.server = Rc::new(self.world.start_server(self.machine, settings).await);
        self.model.is_troubled = true;
        self.model.now.machine = None;
        sleep(PAUSE).await;
        let is_ready = self.server.sessions.health().await.is_ready;
        ensure!(!is_ready, "a server is ready despite {trouble:?}");
        Ok(())
    }
}

/// Asks a new server whether it is ready, as a load balancer does before it sends requests.
pub(super) async fn probe(server: &Server) -> Checked {
    let health = server.sessions.health().await;
    ensure!(health.is_ready, "a good server is not ready", health);
    Ok(())
}

/// Returns `true` if a deployment removes a key or a store, or lets two servers create in different
/// stores.
fn may_lose_counts(from: Settings, to: Settings) -> bool {
    let from = from.storage;
    let to = to.storage;

    let removes_key = from.keys.is_changing() && !to.keys.is_changing();
    removes_key || (from.stores != to.stores && to.stores != Stores::Draining)
}

fn change(from: Settings, to: Settings) -> String {
    let (before, after) = (from.storage, to.storage);
    if before.keys != after.keys {
        format!("with the keys {:?}", after.keys)
    } else if from.cookie_keys != to.cookie_keys {
        format!("with the cookie keys {:?}", to.cookie_keys)
    } else if before.stores != after.stores {
        format!("with the stores {:?}", after.stores)
    } else if before.hides_users != after.hides_users {
        format!("with hide_users = {}", after.hides_users)
    } else if from.is_cached != to.is_cached {
        format!("with cache = {}", to.is_cached)
    } else if from.has_users != to.has_users {
        "with the `Users` hook".to_owned()
    } else if from.lifetime != to.lifetime {
        format!("with {:?}", to.lifetime)
    } else {
        "unchanged".to_owned()
    }
}
