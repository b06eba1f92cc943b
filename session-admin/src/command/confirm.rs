//! The confirmation prompt before several sessions end.

use std::io::{self, IsTerminal as _, Write as _};

use super::text::escaped;
use crate::reply::Failure;
use crate::request::Target;

/// Asks whether to go on, if this would end several sessions in `store`. A `count` of `None` stands
/// for all.
///
/// # Errors
///
/// The answer is no, or nobody is there to answer.
pub(super) fn ending(target: &Target, count: Option<u64>, store: &str) -> Result<(), Failure> {
    let sessions = match count {
        Some(0 | 1) => return Ok(()),
        Some(count) => format!("{count} sessions"),
        None if matches!(target, Target::AllButVisitors) => {
            "all sessions except anonymous ones".to_owned()
        }
        None => "all sessions".to_owned(),
    };
    let whom = match target {
        Target::These(_) => "their users".to_owned(),
        Target::User(user) => escaped(user),
        Target::Everybody | Target::AllButVisitors => "everybody".to_owned(),
    };
    let question = format!(
        "This will end {sessions} in {} and sign out {whom}.",
        escaped(store)
    );

    if !io::stdin().is_terminal() {
        return Err(Failure::Refused(format!("{question} Add --yes to confirm")));
    }

    let refused = || Failure::Refused("nothing was changed".to_owned());
    write!(io::stderr(), "{question} Continue? [y/N] ").map_err(|_| refused())?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).map_err(|_| refused())?;

    if is_yes(&answer) {
        Ok(())
    } else {
        Err(refused())
    }
}

fn is_yes(answer: &str) -> bool {
    matches!(answer.trim().to_lowercase().as_str(), "y" | "yes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn yes_means_yes_in_any_case() {
        assert!(
            ["y\n", "Y\n", "yes\n", "Yes\r\n", " YES"]
                .into_iter()
                .all(is_yes)
        );
        assert!(!["", "\n", "n\n", "yesterday\n"].into_iter().any(is_yes));
    }
}
