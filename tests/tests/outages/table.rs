//! The table in `docs/reference/outages-reference.md`.

use std::fs;

use parking_lot::Mutex;

const FILE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../docs/reference/outages-reference.md"
);

/// The number of stores in it.
pub(crate) const COLUMNS: usize = 5;

/// The end of a cell whose errors come after a wait.
const SLOW: &str = ", slow";

/// Compares a cell with what was seen. Only a `timed` run knows the waits, and may write the cell.
pub(crate) fn compare(row: &str, column: usize, seen: &str, timed: bool) -> Result<(), String> {
    /// One cell is written at a time.
    static FREE: Mutex<()> = Mutex::new(());
    let _free = FREE.lock();
    let seen = &abbreviate(seen);
    let text = fs::read_to_string(FILE).map_err(|error| format!("{FILE}: {error}"))?;
    let mut lines: Vec<_> = text.lines().map(str::to_owned).collect();
    let begin = format!("| {row} | ");
    let line = lines
        .iter_mut()
        .find(|line| line.starts_with(&begin))
        .ok_or_else(|| format!("docs/reference/outages-reference.md has no row {row:?}"))?;
    let mut cells: Vec<_> = line[begin.len()..]
        .trim_end_matches('|')
        .split('|')
        .collect();
    let cell = cells.get_mut(column).ok_or("the row is too short")?;
    let expected = if timed {
        (*cell).to_owned()
    } else {
        cell.replace(SLOW, "")
    };
    if expected.trim() == seen {
        return Ok(());
    }
    if !timed || std::env::var_os("SESSION_TEST_WRITE").is_none() {
        let cell = cell.trim();
        return Err(format!(
            "docs/reference/outages-reference.md says {cell:?}, and users see {seen:?}"
        ));
    }
    *cell = seen;
    let cells: Vec<_> = cells.iter().map(|cell| cell.trim()).collect();
    *line = format!("{begin}{} |", cells.join(" | "));
    fs::write(FILE, lines.join("\n") + "\n").map_err(|error| format!("{FILE}: {error}"))
}

/// Puts what was seen into the words of the table's legend.
fn abbreviate(seen: &str) -> String {
    seen.replace("signed in; changes and sign-ins: 503", "reads only")
        .replace("signed in", "ok")
        .replace(" after a wait", SLOW)
}
