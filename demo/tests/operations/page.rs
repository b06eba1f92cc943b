//! Reading the pages of the manual.

use std::path::Path;
use std::process::Command;

/// Returns the code in one column of the table under a heading.
pub(crate) fn column<'a>(page: &'a str, heading: &str, index: usize) -> Vec<&'a str> {
    let (_, rest) = page.split_once(&format!("# {heading}\n")).unwrap();
    let lines = rest.lines().take_while(|line| !line.starts_with('#'));
    let rows = lines.filter_map(|line| line.strip_prefix('|')).skip(2);
    let cells = rows.map(|row| row.split('|').nth(index).unwrap());
    cells.map(|cell| cell.trim_matches([' ', '`'])).collect()
}

pub(crate) fn run(commands: &str, folder: &Path) {
    let mut shell = Command::new("sh");
    let output = shell.args(["-ec", commands]).current_dir(folder).output();
    assert!(output.as_ref().unwrap().status.success(), "{output:?}");
}
