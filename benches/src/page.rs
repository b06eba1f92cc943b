//! The page that shows the last whole run.

use std::path::Path;

use crate::target::MISSED;

/// Puts the tables of a run into a Markdown file.
pub(crate) fn update(path: &Path, tables: &str) {
    let page = std::fs::read_to_string(path).unwrap();
    let lines = tables.trim_end().lines();
    let lines: Vec<_> = lines
        .map(|line| with_limit(line, &page).unwrap_or(line.into()))
        .collect();
    let text = format!("{}\n\n{}", machine(), lines.join("\n"));
    std::fs::write(path, replaced(&page, &text).unwrap()).unwrap();
}

/// The line of a missed target, with the limit that the page names for it: whoever takes a profile
/// writes it there.
fn with_limit(line: &str, page: &str) -> Option<String> {
    let (figures, _) = line.split_once(MISSED)?;
    let target = line.split('|').nth(1);
    let former = page.lines().find(|it| it.split('|').nth(1) == target)?;
    let (_, limit) = former.split_once(MISSED)?;
    Some(format!("{figures}{MISSED}{limit}"))
}

/// The comments around the tables in a Markdown file.
const BEGIN: &str = "<!-- the last whole run -->\n";
const END: &str = "<!-- its end -->";

/// Replaces the text between the two comments. Returns `None` if they are missing.
fn replaced(page: &str, text: &str) -> Option<String> {
    let (before, rest) = page.split_once(BEGIN)?;
    let (_, after) = rest.split_once(END)?;
    Some(format!("{before}{BEGIN}\n{text}\n\n{END}{after}"))
}

/// Describes this machine in one line. Linux only.
fn machine() -> String {
    let cores = std::thread::available_parallelism().map_or(0, usize::from);
    let field = |file: &str, name: &str| {
        let text = std::fs::read_to_string(file).unwrap_or_default();
        let line = text.lines().find(|line| line.starts_with(name))?.to_owned();
        Some(line.split_once(':')?.1.trim().to_owned())
    };
    let model = field("/proc/cpuinfo", "model name").unwrap_or_default();
    let memory = field("/proc/meminfo", "MemTotal").unwrap_or_default();
    format!(
        "{cores} cores ({model}), {memory} of memory; clients, servers and load on the same cores: ratios count."
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_keeps_what_stands_around_the_figures() {
        let page = format!("# Speed\n{BEGIN}old\n{END}\nThe rest.\n");
        let once = replaced(&page, "new").unwrap();
        assert_eq!(once, format!("# Speed\n{BEGIN}\nnew\n\n{END}\nThe rest.\n"));
        assert_eq!(replaced(&once, "new"), Some(once.clone()));
        assert_eq!(replaced("no place for them", "new"), None);
    }

    #[test]
    fn a_target_keeps_its_limit_until_it_is_met() {
        let page = "| load | 9 | 1 | **no**: memory |\n| write | 9 | 2 | **no**: the disk |";
        let missed = with_limit("| write | 9 | 3 | **no** |", page);
        assert_eq!(missed.unwrap(), "| write | 9 | 3 | **no**: the disk |");
        assert_eq!(with_limit("| write | 9 | 9 | yes |", page), None);
    }
}
