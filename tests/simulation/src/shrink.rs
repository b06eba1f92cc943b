//! Makes a failing story as short and plain as it can be.

use crate::story::{Story, Trouble};

/// Simplifies a story for as long as it `still_fails`.
pub(crate) fn shrink(mut story: Story, still_fails: impl Fn(&Story) -> bool) -> Story {
    loop {
        let before = story.clone();
        let mut attempt = |story: &mut Story, simplify: &dyn Fn(&mut Story)| {
            let mut simpler = story.clone();
            simplify(&mut simpler);
            if simpler != *story && still_fails(&simpler) {
                *story = simpler;
            }
        };
        remove_steps(&mut story, &mut attempt);
        simplify_setup(&mut story, &mut attempt);
        for at in 0..story.steps.len() {
            attempt(&mut story, &|it| it.steps[at].trouble = None);
            attempt(&mut story, &|it| it.steps[at].server = 0);
            attempt(&mut story, &|story| {
                if let Some(Trouble::Held(_, steps @ 1..)) = &mut story.steps[at].trouble {
                    *steps -= 1;
                }
            });
        }
        if story == before {
            return story;
        }
    }
}

/// Applies a simplification if the story still fails with it.
type Attempt<'a> = dyn FnMut(&mut Story, &dyn Fn(&mut Story)) + 'a;

fn remove_steps(story: &mut Story, attempt: &mut Attempt<'_>) {
    for count in [8, 3, 1] {
        for at in (0..story.steps.len()).step_by(count).rev() {
            attempt(story, &|it| {
                let end = it.steps.len().min(at + count);
                it.steps.drain(at..end);
            });
        }
    }
}

fn simplify_setup(story: &mut Story, attempt: &mut Attempt<'_>) {
    for feature in story.setup.features.clone() {
        attempt(story, &|it| it.setup.features.retain(|on| *on != feature));
    }
    attempt(story, &|it| it.setup.limit = None);
    attempt(story, &|it| it.setup.clocks = None);
    for server in 0..3 {
        attempt(story, &|it| {
            if let Some(clocks) = &mut it.setup.clocks {
                clocks[server] = 0;
            }
        });
    }
    for most in [1, 0] {
        attempt(story, &|it| {
            it.setup.more_servers = it.setup.more_servers.min(most);
        });
    }
}
