//! The instructions that the session layer adds to a signed-in browser's request.
//!
//! They are counted in the optimised build of `cargo xtask bench`.
//! `benches/RESULTS.md` has the method.

use crate::steps::{Context, Report};
use crate::{bench, process};

/// What the layer adds to each request, as a multiple of the bare router's instructions. Lower a
/// figure when its request gets cheaper; raise it only for a cost that is worth it.
const RECORDED: [(&str, f64); 4] = [
    ("/ignore", 0.88),
    ("/read", 2.87),
    ("/count", 3.71),
    ("/user/read", 3.62),
];

/// The growth at which the step fails.
const GROWTH: f64 = 1.1;

pub(crate) fn check(context: &Context) -> Report {
    match count(context) {
        Ok(text) => {
            print!("{text}");
            let reports = RECORDED.map(|(route, was)| Report::check(judge(&text, route, was)));
            reports.into_iter().fold(Report::default(), Report::and)
        }
        Err(why) => Report::check(Err(why)),
    }
}

/// Returns a line for each request, which begins with its route and its ratio.
fn count(context: &Context) -> Result<String, String> {
    let mut benches = bench::program(&context.workspace);
    process::output(benches.arg("--instructions"), bench::LIMIT)
}

fn judge(text: &str, route: &str, recorded: f64) -> Result<(), String> {
    let line = text.lines().find_map(|line| line.strip_prefix(route));
    let ratio = line.and_then(|line| line.split_whitespace().next()?.parse::<f64>().ok());
    match ratio {
        Some(ratio) if ratio >= recorded * GROWTH => Err(format!(
            "the layer adds {ratio} times the router's instructions to {route}, and used to add \
             {recorded}: `cargo xtask bench http/process` shows what that costs, and the figure \
             is recorded in xtask/src/instructions.rs"
        )),
        Some(ratio) if ratio > 0.0 => Ok(()),
        _ => Err(format!("the instructions of {route} were not counted")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_fails_if_it_has_grown_by_a_tenth_or_was_not_counted() {
        let text = "/ignore 0.549 (…)\n/read 1.101 (…)\n/count NaN (…)\n";
        assert_eq!(judge(text, "/ignore", 0.5), Ok(()));
        for route in ["/read", "/count", "/other"] {
            assert!(judge(text, route, 1.0).is_err(), "{route}");
        }
    }
}
