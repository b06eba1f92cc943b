//! Sign-outs whose retry comes late. They are woven into a finished story, as the mail is.

use super::Generator;
use crate::moves::{Move, PeerCall};
use crate::story::{Fault, Step, Story, Trouble};

impl Generator {
    pub(super) fn weave_retry(&mut self, story: &mut Story) {
        // At most other moments, a browser has no session to lose.
        let steps = story.steps.iter().enumerate();
        let sign_ins: Vec<_> = steps
            .filter_map(|(at, step)| Some((at, step.action.cookie_taker()?)))
            .collect();
        if sign_ins.is_empty() {
            return;
        }
        let (signed_in_at, browser) = self.pick(&sign_ins);

        let action = self.pick(&[
            Move::SignOutUnread(browser),
            Move::SignOutUnread(browser),
            Move::SignOut(browser),
            Move::Bridged(browser, PeerCall::Flush),
        ]);
        let fault = self.pick(&[Fault::Outage, Fault::ReadOnly, Fault::Refused]);
        let trouble = Trouble::RetryHeld(fault, self.pick(&[0, 0, 0, 1, 2]), self.rng.u8(..8));

        // Meanwhile, the user comes back or time passes.
        let sign_in = Move::SignIn(browser, self.login());
        let next = self.pick(&[sign_in, sign_in, Move::Wait(70), Move::Wait(1_200)]);

        let at = story.steps.len().min(signed_in_at + 1 + self.below(4));
        let steps = [
            Step::new(action, 0, Some(trouble)),
            Step::new(next, 0, None),
        ];
        story.steps.splice(at..at, steps);
    }
}
