//! Forms that revoke the cookie with which they are sent, and may be sent again.

use super::Player;
use super::reply::Reply;
use crate::model::{Checked, Truth, ensure};
use crate::moves::{Code, Device, Login, Move, Submitted};
use crate::story::Trouble;

impl Player<'_> {
    pub(super) async fn send_twice(&mut self, browser: Device, form: Submitted) -> Checked {
        let action = match form {
            Submitted::Confirmation(factor) => Move::Confirm(browser, factor),
            Submitted::BothFactors => Move::ConfirmBoth(browser),
            Submitted::FirstFactor(user) => Move::FirstFactor(browser, Login::Plain(user), None),
            Submitted::Code => Move::EnterCode(0, Code::Right),
        };
        let trouble = self.trouble.replace(Trouble::ResponseLost);
        Box::pin(self.act(action)).await?;
        self.trouble = trouble;
        if trouble.is_some() {
            return Ok(());
        }
        self.finish_step().await?;
        self.begin_step(self.machine + 1);
        Box::pin(self.act(action)).await
    }

    /// Checks that a revoked cookie gets its session back if it repeats the form that has revoked
    /// it, and only then. Returns whether the request is such a repetition.
    pub(super) fn check_repetition(
        &mut self,
        reply: &Reply<()>,
        form: Submitted,
    ) -> Checked<Truth> {
        let Some(c) = reply.presented else {
            return Ok(Truth::No);
        };
        let model = &mut self.model;
        let (s, is_repeated) = (model.credentials[c].session, model.is_repeated(c, form));
        let cookie = reply
            .cookie
            .filter(|new| model.credentials[*new].session == s);
        let is_recovered = cookie.is_some() && reply.opened.is_none();
        ensure!(
            !is_recovered || is_repeated.allows(true),
            "a revoked cookie recovers its session"
        );
        let is_due = is_repeated.min(model.unless_troubled());
        ensure!(
            cookie.is_some() || is_due.allows(false),
            "a form that is sent again loses its session"
        );
        if is_repeated != Truth::No {
            model.recover(s, cookie);
            // The new pending sign-in replaces the one that another client may know.
            for client in self.clients.values_mut() {
                client.pending.take_if(|pending| pending.session == s);
            }
        }
        // A form that comes in time loads the session's user.
        model.authenticate(s, Truth::Maybe);
        Ok(is_repeated)
    }
}
