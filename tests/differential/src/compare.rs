//! Finds the differences between the runs of a program.

use std::collections::BTreeSet;

use session_http::SameSite;

use crate::browser::{Browser, Seen};
use crate::program::{Program, Setup, Step};
use crate::rows::{CSRF_REFUSAL, Difference};
use crate::world::{Peer, Reply};

/// Something that a user or a handler can see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Aspect {
    /// The status of the page after a step.
    Page,
    /// A visit's status, what its handler has read, and the entries after it.
    Outcome,
    /// The entries after time has passed.
    Expiry,
    /// Whether the session outlives the browser.
    Persistence,
    Attributes,
    MaxAge,
    Copy,
    /// Whether the id that a handler has seen lasts.
    Id,
    State,
    Caching,
}

/// A difference that no row allows.
#[derive(Debug)]
pub(crate) struct Disagreement {
    pub(crate) kind: String,
    pub(crate) details: String,
}

/// Returns the rows that explain all differences.
pub(crate) async fn compare<P: Peer>(
    program: &Program,
) -> Result<BTreeSet<&'static str>, Disagreement> {
    let Program { setup, steps, .. } = program;
    let (mut browser, mut theirs) = (Browser::<P>::new(setup).await, Vec::new());
    for step in steps {
        theirs.push(browser.play(step).await);
    }
    let mut rows = BTreeSet::new();
    for moves_at in [0, program.moves_at] {
        let (mut browser, mut ours) = (Browser::<P>::new(setup).await, Vec::new());
        for (at, step) in steps.iter().enumerate() {
            if at == moves_at {
                browser.app.switch(moves_at > 0).await;
            }
            ours.push(browser.play(step).await);
            let (aspects, has_diverged) = differences(setup, step, &theirs[at], &ours[at]);
            for aspect in aspects {
                let difference = Difference {
                    aspect,
                    setup,
                    moves_at,
                    steps: &steps[..=at],
                    theirs: &theirs[..=at],
                    ours: &ours,
                };
                rows.insert(difference.row().ok_or_else(|| describe(&difference))?);
            }
            if has_diverged {
                break;
            }
        }
    }
    Ok(rows)
}

/// Also returns `true` if the sessions differ from now on, so that no more can be compared.
fn differences(setup: &Setup, step: &Step, theirs: &Seen, ours: &Seen) -> (Vec<Aspect>, bool) {
    if theirs.page.status != ours.page.status {
        return (vec![Aspect::Page], true);
    }
    if outcome(&theirs.reply) != outcome(&ours.reply) || theirs.entries() != ours.entries() {
        let aspect = match step {
            Step::Visit(_) | Step::CopyCookies => Aspect::Outcome,
            Step::Wait(_) => Aspect::Expiry,
            Step::CloseBrowser => Aspect::Persistence,
        };
        return (vec![aspect], true);
    }
    // The peer has stored what the bridge has refused, and the entries are equal by chance.
    if ours.log.contains("dropped")
        || ours.log.contains("discarded because the response")
        || ours.log.contains("rejected an entry")
        || ours.log.contains("rejected a prefetch")
        || setup.same_site == Some(SameSite::None) && ours.log.contains(CSRF_REFUSAL)
    {
        return (Vec::new(), true);
    }
    let mut aspects = Vec::new();
    let mut add = |aspect, differs: bool| aspects.extend(differs.then_some(aspect));
    if !theirs.entries().is_empty() && !theirs.attributes.is_empty() {
        match (theirs.kept_until, ours.kept_until) {
            (Some(theirs), Some(ours)) => add(Aspect::MaxAge, theirs != ours),
            (theirs, ours) => add(Aspect::Persistence, theirs != ours),
        }
        add(Aspect::Attributes, theirs.attributes != ours.attributes);
    }
    add(Aspect::Copy, theirs.copy != ours.copy);
    add(Aspect::Id, keeps_id(theirs) && !keeps_id(ours));
    let (theirs, ours) = (&theirs.reply, &ours.reply);
    add(Aspect::State, theirs.notes.state != ours.notes.state);
    add(
        Aspect::Caching,
        theirs.has_cache_control != ours.has_cache_control,
    );
    (aspects, false)
}

fn outcome(reply: &Reply) -> impl PartialEq + std::fmt::Debug {
    (reply.status, &reply.notes.entries, &reply.notes.results)
}

fn keeps_id(seen: &Seen) -> bool {
    seen.reply.notes.id.is_some() && seen.reply.notes.id == seen.page.notes.id
}

fn describe(difference: &Difference<'_>) -> Disagreement {
    let (aspect, both) = (difference.aspect, difference.last());
    let run = ["on the bridge", "after a move"][difference.moves_at.min(1)];
    let summary = both.map(|seen| (seen.reply.status, !seen.entries().is_empty()));
    let details = both.map(|seen| {
        let (outcome, entries) = (outcome(&seen.reply), seen.entries());
        let (copy, until, log) = (&seen.copy, seen.kept_until, &seen.log);
        format!("{outcome:?}, then {entries:?}, copy {copy:?}, kept until {until:?}, log {log:?}")
    });
    Disagreement {
        kind: format!("{aspect:?} {run}, (status, has entries) {summary:?}"),
        details: format!("peer:   {}\nbridge: {}", details[0], details[1]),
    }
}
