//! The generated tables of `benches/RESULTS.md`.

use std::path::Path;

/// Puts the tables of a run into a Markdown file.
pub(crate) fn update(path: &Path, tables: &str) {
    let page = std::fs::read_to_string(path).unwrap();
    let text = format!("{}\n\n{}", machine(), tables.trim_end());
    std::fs::write(path, replaced(&page, &text).unwrap()).unwrap();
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
    let kibibytes: f64 = memory.trim_end_matches(" kB").parse().unwrap_or_default();
    let gibibytes = kibibytes / 1024.0 / 1024.0;
    format!(
        "{cores} cores ({model}), {gibibytes:.1} GiB of memory; clients, servers and load on the same cores: ratios count."
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_keeps_the_text_around_the_tables() {
        let page = format!("# Speed\n{BEGIN}old\n{END}\nThe rest.\n");
        let once = replaced(&page, "new").unwrap();
        assert_eq!(once, format!("# Speed\n{BEGIN}\nnew\n\n{END}\nThe rest.\n"));
        assert_eq!(replaced(&once, "new"), Some(once.clone()));
        assert_eq!(replaced("no place for them", "new"), None);
    }
}
