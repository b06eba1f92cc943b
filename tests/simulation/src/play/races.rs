//! Concurrent requests and sign-outs, on one server or on two.

use std::rc::Rc;
use std::time::Duration;

use session_core::SessionError;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::Player;
use crate::model::{Checked, Kind, Revoked, Session, SessionNo, Truth};
use crate::moves::User;
use crate::story::Trouble;
use crate::world::Server;

const CAUSE: &str = "a sign-out during another request";

/// A sign-out that runs beside the move of a step.
pub(super) struct Racer {
    task: JoinHandle<Result<(), SessionError>>,
    /// The sessions that it certainly ends.
    sessions: Vec<SessionNo>,
    /// Set if it may also end what the move begins.
    everywhere: Option<Revoked>,
}

impl Player<'_> {
    /// Sends two requests that overtake each other as `seed` says. `send` gets their numbers.
    pub(super) async fn at_once<F: Future>(
        &mut self,
        seed: u8,
        mut send: impl FnMut(&mut Self, usize) -> F,
    ) -> [F::Output; 2] {
        let other = self.begin_race(seed);
        let first = send(self, 0);
        let own = std::mem::replace(&mut self.server, other);
        let second = send(self, 1);
        self.server = own;
        futures_util::future::join(first, second).await.into()
    }

    /// Slows the store down, and returns a server for the second party: the step's own, or the next
    /// one if the model cannot tell them apart.
    fn begin_race(&mut self, seed: u8) -> Rc<Server> {
        self.world.network.slow_down(seed);
        let next = &self.servers[(self.machine + 1) % self.servers.len()];
        if seed.is_multiple_of(3) || next.settings != self.server.settings {
            return Rc::clone(&self.server);
        }
        self.model.now.machine = None;
        Rc::clone(next)
    }

    /// Starts the sign-out that the step's trouble asks for. Until it has finished, the model is
    /// unsure about its sessions.
    pub(super) fn begin_racing_sign_out(&mut self) -> Option<Racer> {
        let (user, model) = (User::Alice, &self.model);
        let (seed, sessions, id) = match self.trouble? {
            Trouble::UserEndedMeanwhile(seed) => (seed, model.sessions_of(user), None),
            Trouble::SessionEndedMeanwhile(seed) => {
                let is_known = |it: &Session| it.id.is_some() && it.unmoved.is_none();
                let all = model.select(|it| it.kind == Kind::SignedIn && is_known(it));
                let newest = *all.last()?;
                (seed, vec![newest], model.sessions[newest].id)
            }
            _ => return None,
        };
        let server = self.begin_race(seed).sessions.clone();
        let task = tokio::spawn(async move {
            sleep(Duration::from_millis(seed.into())).await;
            match id {
                Some(id) => server.end_session(id).await.map(drop),
                None => server.sign_out_user(user).await.map(drop),
            }
        });
        let racer = Racer {
            task,
            sessions,
            everywhere: id.is_none().then_some(Revoked::User { user, except: None }),
        };
        self.may_have_signed_out(&racer.sessions, racer.everywhere);
        Some(racer)
    }

    pub(super) async fn finish_racing_sign_out(&mut self, racer: Racer) -> Checked {
        match racer.task.await.unwrap() {
            Ok(()) => self.update_time(),
            Err(error) => return self.failed(&error).map(drop),
        }
        self.may_have_signed_out(&racer.sessions, racer.everywhere);
        for s in racer.sessions {
            self.model.end_silently(s, Truth::Yes, CAUSE);
        }
        Ok(())
    }

    fn may_have_signed_out(&mut self, sessions: &[SessionNo], everywhere: Option<Revoked>) {
        if let Some(whom) = everywhere {
            self.model.sign_out_all(whom, Truth::Maybe, CAUSE);
        }
        for s in sessions {
            self.model.sign_out(*s, Truth::Maybe, CAUSE);
        }
    }
}
