//! The message of a failed case: what was done, what the contract expects, and what came.

use std::fmt::Debug;
use std::panic::{AssertUnwindSafe, resume_unwind};

use futures_util::FutureExt as _;

use crate::case::IntoOutcome;
use crate::suite::{Outcome, message};

/// The most characters of a value that are shown.
const WIDTH: usize = 160;
/// The characters that are shown before the first difference of two long values.
const LEAD: usize = 50;
/// The most characters of any other line.
const MAX_LINE: usize = 400;

/// As `assert_eq!(got, expected)`, but says which is which, and shortens long values.
macro_rules! expect_eq {
    ($got:expr, $expected:expr $(,)?) => {
        expect_eq!($got, $expected, "`{}`", stringify!($got))
    };
    ($got:expr, $expected:expr, $($checked:tt)+) => {
        match (&$got, &$expected) {
            (got, expected) if *got == *expected => {}
            (got, expected) => $crate::failure::unequal(&format!($($checked)+), &expected, &got),
        }
    };
}

/// Runs a case, whose failure begins with the description of its steps.
pub(crate) async fn described(steps: &str, case: impl Future<Output: IntoOutcome>) -> Outcome {
    let panic = match AssertUnwindSafe(case).catch_unwind().await {
        Ok(output) => return output.into_outcome(),
        Err(panic) => panic,
    };

    let mut lines = Vec::new();
    if !steps.is_empty() {
        lines.push(format!("    case: {}", steps.trim()));
    }
    let message = message(&*panic).replace(
        "called `Result::unwrap()` on an `Err` value:",
        "expected: a call that succeeds\n     got:",
    );
    lines.extend(message.lines().map(|line| excerpt(line, 0, MAX_LINE)));
    Outcome::Failed(lines.join("\n"))
}

/// Runs a part of a case, whose failure names the value that it was trying.
pub(crate) async fn with_value<T>(value: String, part: impl Future<Output = T>) -> T {
    match AssertUnwindSafe(part).catch_unwind().await {
        Ok(output) => output,
        Err(panic) => resume_unwind(Box::new(format!("    with: {value}\n{}", message(&*panic)))),
    }
}

/// Fails the case, because a method of the store gave the wrong kind of reply.
#[track_caller]
pub(crate) fn unexpected(method: &str, expected: &str, got: &dyn Debug) -> ! {
    let got = excerpt(&format!("{got:?}"), 0, 2 * WIDTH);
    panic!(" checked: the result of {method}\nexpected: {expected}\n     got: {got}")
}

/// Fails the case, and shows two values where they begin to differ.
#[track_caller]
pub(crate) fn unequal(checked: &str, expected: &dyn Debug, got: &dyn Debug) -> ! {
    let texts = [expected, got].map(|value| format!("{value:?}"));
    let pairs = texts[0].chars().zip(texts[1].chars());
    let common = pairs.take_while(|(left, right)| left == right).count();

    let [expected, mut got] = texts.each_ref().map(|text| shortened(text, common));
    if texts[0] == texts[1] {
        got = "the same session, but with different entry values or secrets".to_owned();
    }
    panic!(" checked: {checked}\nexpected: {expected}\n     got: {got}")
}

/// The part of a long value around `difference`, and its length if it is a list of sessions.
fn shortened(text: &str, difference: usize) -> String {
    if text.chars().count() <= WIDTH {
        return text.to_owned();
    }

    let part = excerpt(text, difference.saturating_sub(LEAD), WIDTH);
    match text.matches("SessionId(").count() {
        ids @ 2.. => format!("{ids} ids: {part}"),
        _ => part,
    }
}

fn excerpt(text: &str, start: usize, width: usize) -> String {
    let mut rest = text.chars().skip(start);
    let part: String = rest.by_ref().take(width).collect();

    let before = if start > 0 { "…" } else { "" };
    let after = if rest.next().is_some() { "…" } else { "" };
    format!("{before}{part}{after}")
}
