//! The moves with one-time links. Most need no session, so they are woven into a finished story,
//! and take no room from the moves that do.

use super::Generator;
use super::tables::TROUBLES;
use crate::moves::{Click, Edit, Move, Purpose};
use crate::story::{Step, Story, Trouble};

pub(super) const NAMES: [&str; 4] = ["MailLink", "AskForLink", "FollowLink", "EndLinks"];

impl Generator {
    pub(super) fn weave_mail(&mut self, story: &mut Story) {
        let mut at = 0;
        for number in 0..self.below(8) {
            let action = self.mail_move(number == 0);
            let trouble = match self.below(6) {
                0 => Some(self.pick(TROUBLES)(self.rng.u8(..3))),
                1 if action.can_be_held() => Some(Trouble::Held(self.point(action), 2)),
                _ => None,
            };
            // A step in trouble stays next to its rival or its retry.
            at += self.pick(&[1, 1, 4, 12]);
            while story
                .steps
                .get(at - 1)
                .is_some_and(|step| step.trouble.is_some() && !is_mail(step))
            {
                at += 1;
            }
            at = at.min(story.steps.len());
            let server = self.below(story.setup.more_servers + 1);
            story.steps.insert(at, Step::new(action, server, trouble));
        }
    }

    fn mail_move(&mut self, is_first: bool) -> Move {
        use Purpose::{Confirmation, Reset};
        let purpose = self.pick(&[Reset, Reset, Reset, Confirmation]);
        match self.below(if is_first { 1 } else { 10 }) {
            0..3 if self.chance(0.5) => Move::AskForLink(self.device(), purpose),
            0..3 => Move::MailLink(self.user(), purpose),
            6 => Move::EditUser(self.user(), Edit::Address),
            3 => Move::FollowLink(self.any(), Click::Scan),
            4 => Move::FollowLink(self.any(), Click::Twice(self.rng.u8(..))),
            5 => Move::EndLinks(self.any()),
            _ => Move::FollowLink(self.any(), Click::Spend(purpose)),
        }
    }
}

const fn is_mail(step: &Step) -> bool {
    matches!(
        step.action,
        Move::MailLink(..) | Move::AskForLink(..) | Move::FollowLink(..) | Move::EndLinks(_)
    )
}
