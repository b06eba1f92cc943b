//! Sign-outs that fail, and that their server finishes some steps later (E36).
//!
//! After any other trouble, the server's first retry comes before the next step.

use std::rc::Rc;

use session_core::EventKind;
use tokio::time::sleep;

use super::reply::{Outcome, Reply};
use super::{PAUSE, Player};
use crate::model::{Checked, SessionNo, Truth, ensure};
use crate::moves::Move;
use crate::story::{Point, Trouble};
use crate::world::{Hold, Server};

/// A failed sign-out whose retry waits before its first call.
pub(super) struct HeldRetry {
    /// The retry ends with its server.
    _server: Rc<Server>,
    hold: Hold,
    session: SessionNo,
    /// `true` if the retry has to end the session.
    happens: Truth,
    steps_left: u8,
}

impl Player<'_> {
    /// Holds the retry of a sign-out, if the step says so and the response has removed the cookie.
    pub(super) fn hold_retry(&mut self, reply: &Reply<()>) {
        let (Some(Trouble::RetryHeld(.., steps_left)), Some(c)) = (self.trouble, reply.presented)
        else {
            return;
        };
        if reply.outcome != Outcome::Failed || !reply.removes_cookie {
            return;
        }

        let hold = std::mem::take(&mut self.world.hold);
        hold.arm(Point::Call(0));

        // E36: a legacy cookie is not presented again.
        let credential = &self.model.credentials[c];
        self.retries.push(HeldRetry {
            _server: Rc::clone(&self.server),
            hold,
            session: credential.session,
            happens: Truth::from(credential.former.is_none()).max(Truth::Maybe),
            steps_left,
        });
    }

    /// Lets the retries go on that are due before the `next` move, or else all of them.
    pub(super) async fn release_retries(&mut self, next: Option<Move>) -> Checked {
        // A server must not outlive a deployment.
        let may_wait = match next {
            Some(Move::Wait(seconds)) => seconds < 24 * 60 * 60,
            Some(action) => !action.lets_time_pass(),
            None => false,
        };

        for mut retry in std::mem::take(&mut self.retries) {
            if may_wait && retry.steps_left > 0 {
                retry.steps_left -= 1;
                self.retries.push(retry);
            } else {
                self.release(retry).await?;
            }
        }
        Ok(())
    }

    async fn release(&mut self, retry: HeldRetry) -> Checked {
        self.begin_step(self.machine);
        narrate!(
            self,
            "the sign-out of session {} is retried",
            retry.session + 1
        );
        retry.hold.release();
        sleep(PAUSE).await;

        let events = self.world.events.lock().clone();
        let reports_theft = events
            .iter()
            .any(|event| event.kind == EventKind::ReuseSuspected);
        ensure!(!reports_theft, "the retry of a sign-out reports a theft");

        // Its server has a cache of its own.
        self.model.now.machine = None;
        self.update_time();
        self.session_signed_out(retry.session, retry.happens);
        self.finish_step().await
    }
}
