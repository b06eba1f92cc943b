//! Makes a failing story as short and plain as it can be.

use crate::story::{Playable, Story};

/// Simplifies a story for as long as it `still_fails`.
pub(crate) fn shrink<S: Playable>(
    mut story: Story<S>,
    still_fails: impl Fn(&Story<S>) -> bool,
) -> Story<S> {
    loop {
        let before = story.clone();
        let mut attempt = |story: &mut Story<S>, simplify: &dyn Fn(&mut Story<S>)| {
            let mut simpler = story.clone();
            simplify(&mut simpler);
            if simpler != *story && S::is_fair(&simpler) && still_fails(&simpler) {
                *story = simpler;
            }
        };
        remove_steps(&mut story, &mut attempt);
        simplify_setup(&mut story, &mut attempt);
        for at in 0..story.steps.len() {
            for simpler in story.steps[at].simpler() {
                attempt(&mut story, &|it| it.steps[at] = simpler.clone());
            }
        }
        if story == before {
            return story;
        }
    }
}

/// Applies a simplification if the story still fails with it.
type Attempt<'a, S> = dyn FnMut(&mut Story<S>, &dyn Fn(&mut Story<S>)) + 'a;

fn remove_steps<S>(story: &mut Story<S>, attempt: &mut Attempt<'_, S>) {
    for count in [8, 3, 1] {
        for at in (0..story.steps.len()).step_by(count).rev() {
            attempt(story, &|it| {
                let end = it.steps.len().min(at + count);
                it.steps.drain(at..end);
            });
        }
    }
}

fn simplify_setup<S>(story: &mut Story<S>, attempt: &mut Attempt<'_, S>) {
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
