//! The moves with a limit on attempts. Like those with mail, they are woven into a finished story.

use super::Generator;
use super::tables::TROUBLES;
use crate::moves::{Guess, Move};
use crate::story::{Step, Story, Trouble};

pub(super) const NAMES: [&str; 2] = ["TryPassword", "ClearAttempts"];

impl Generator {
    pub(super) fn weave_guesses(&mut self, story: &mut Story) {
        let mut at = self.below(story.steps.len() + 1);
        for _ in 0..self.pick(&[0, 0, 4, 12]) {
            let action = self.guess_move();
            let trouble = match self.below(8) {
                0 => Some(self.pick(TROUBLES)(self.rng.u8(..3))),
                1 if action.can_be_held() => Some(Trouble::Held(self.point(action), 2)),
                _ => None,
            };

            // Close together, or they would never reach a limit. But a step in trouble stays next
            // to its rival or its retry.
            at += self.pick(&[1, 1, 1, 3]);
            let separates = |step: &Step| step.trouble.is_some() && !is_guess(step);
            while story.steps.get(at - 1).is_some_and(separates) {
                at += 1;
            }

            at = at.min(story.steps.len());
            let server = self.below(story.setup.more_servers + 1);
            story.steps.insert(at, Step::new(action, server, trouble));
        }
    }

    fn guess_move(&mut self) -> Move {
        let guess = match self.below(10) {
            0 => return Move::ClearAttempts(self.user()),
            1 | 2 => Guess::Right,
            3..6 => Guess::WrongTwice(self.rng.u8(..)),
            _ => Guess::Wrong,
        };
        Move::TryPassword(self.user(), self.rng.u8(..3), guess)
    }
}

const fn is_guess(step: &Step) -> bool {
    matches!(step.action, Move::TryPassword(..) | Move::ClearAttempts(_))
}
