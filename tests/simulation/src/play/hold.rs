//! Operations that are held between two of their steps, while the story goes on.
//!
//! An operation that has stopped may have done whatever it may have done if it had failed there. So
//! its move is played once more, as a *dry run* that sends nothing and gets a 503. Then come the
//! next steps of the story, and then the move goes on with its real response.

use std::pin::pin;
use std::rc::Rc;

use futures_util::future::{Either, LocalBoxFuture, select};
use tokio::task::spawn_local;
use tokio::time::sleep;

use super::deploy::probe;
use super::pages::no_op;
use super::reply::Reply;
use super::request::InFlight;
use super::{PAUSE, Player};
use crate::model::{Checked, End, Moment, Truth, ensure};
use crate::moves::{Move, User};
use crate::story::{Point, Step, Trouble};
use crate::world::Hold;

/// The state of a step whose operation has been released.
#[derive(Clone, Copy)]
pub(super) struct Resumed {
    pub(super) point: Point,
    pub(super) at: Moment,
    /// Set if something may have happened that excuses a refusal or an error.
    pub(super) is_disturbed: bool,
}

impl Player<'_> {
    pub(super) async fn prepare_hold(&mut self, point: Point) -> Checked {
        self.world.hold = Hold::default();
        if let Point::Call(_) = point {
            // A server of its own, because other requests would queue behind its call.
            let server = self.world.start_server(self.machine, self.server.settings);
            self.server = Rc::new(server.await);
            self.model.now.machine = None;
            probe(&self.server).await?;
            sleep(PAUSE).await;
        }
        Ok(())
    }

    /// Runs an operation, and holds it if the step says so.
    pub(super) async fn run<T: 'static>(&mut self, operation: InFlight<T>) -> Checked<T> {
        let is_first = !self.is_dry_run && self.resumed.is_none();
        let Some(Trouble::Held(point, steps)) = self.trouble.filter(|_| is_first) else {
            return Ok(operation.await);
        };
        let hold = self.world.hold.clone();
        hold.arm(point);
        let task = match select(spawn_local(operation), pin!(hold.reached())).await {
            Either::Left((output, _)) => {
                hold.release();
                return Ok(output.unwrap());
            }
            Either::Right(((), task)) => task,
        };
        self.play_meanwhile(point, steps).await?;
        hold.release();
        Ok(task.await.unwrap())
    }

    fn play_meanwhile(&mut self, point: Point, steps: u8) -> LocalBoxFuture<'_, Checked> {
        Box::pin(async move {
            let (machine, server, began) = (self.machine, Rc::clone(&self.server), self.model.now);
            let (action, trouble) = (self.action, self.trouble);
            let device = self.sent.as_ref().map(|sent| sent.device);
            let presented = device.and_then(|device| self.client(device).credential);
            self.world.hold = Hold::default();
            self.dry_run(point).await?;
            let rows = User::ALL.map(|user| self.model.row(user));

            self.in_progress.push(presented);
            self.finish_step().await?;
            for _ in 0..steps {
                if self.script.last().is_some_and(|next| fits(next, point)) {
                    self.play_next().await?;
                }
            }
            self.in_progress.pop();

            self.begin_step(machine);
            narrate!(self, "the held operation goes on");
            (self.server, self.action, self.trouble) = (server, action, trouble);
            self.may_remove_cookie = action.ends_sessions();
            let model = &mut self.model;
            let is_disturbed = point != Point::Body
                || presented.is_some_and(|c| model.is_newest(c) != Truth::Yes)
                || rows != User::ALL.map(|user| model.row(user));
            self.resumed = Some(Resumed {
                point,
                at: model.now,
                is_disturbed,
            });
            // What it does as a best effort rests on what it has read before.
            (model.is_troubled, model.held_since) = (true, Some(began.earliest));
            if point != Point::Body {
                (model.now.earliest, model.now.machine) = (began.earliest, began.machine);
            }
            Ok(())
        })
    }

    async fn dry_run(&mut self, point: Point) -> Checked {
        let lines = self.report.lines.clone();
        self.server = Rc::clone(&self.servers[self.machine]);
        (self.is_dry_run, self.model.is_troubled) = (true, true);
        match self.sent.clone().filter(|_| point == Point::Body) {
            // So far, it has only read its session.
            Some(sent) => drop(self.request(sent.device, sent.route, no_op).await?),
            None => self.act(self.action).await?,
        }
        (self.is_dry_run, self.model.is_troubled) = (false, false);
        self.report.lines = lines;
        Ok(())
    }

    /// A request in progress keeps its session alive.
    pub(super) fn keep_held_alive(&mut self) {
        for c in self.in_progress.iter().flatten() {
            self.model.present(*c, true, Truth::Maybe);
            self.model
                .touch(self.model.credentials[*c].session, Truth::Maybe);
        }
    }

    /// Checks that a handler which has waited for its body was granted nothing by a credential that
    /// had been revoked by then.
    pub(super) fn check_grant<T>(&self, what: &str, reply: &Reply<T>, is_granted: bool) -> Checked {
        let is_late = self
            .resumed
            .is_some_and(|resumed| resumed.point == Point::Body);
        if is_late && is_granted {
            let (is_valid, cause) = (reply.revoked.is_ahead(self.model.now), reply.revoked.cause);
            ensure!(is_valid.allows(true), "{what} succeeds after {cause}");
        }
        Ok(())
    }

    /// Whether something had yet to `end` when the handler made its last call (E22).
    pub(super) fn is_in_time(&self, end: End) -> Truth {
        let mut call = self.model.now;
        if let Some(resumed) = self.resumed
            && let Point::Handler(_) = resumed.point
        {
            call.earliest = resumed.at.earliest;
        }
        end.is_ahead(call)
    }
}

/// Whether a step can be played while an operation is held. A deployment waits for requests, and
/// calls time out, but a client or an approval can take minutes.
const fn fits(step: &Step, point: Point) -> bool {
    match (step.action, point) {
        (Move::Wait(seconds), Point::Call(_)) => seconds < 5,
        (Move::Wait(seconds), _) => seconds < 20 * 60,
        (action, _) => !action.lets_time_pass(),
    }
}
