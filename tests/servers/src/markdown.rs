//! The code in the manual's pages, such as the configuration of a server.

/// Returns the code of each block whose opening fence has exactly this label.
pub fn code_blocks<'a>(page: &'a str, label: &str) -> impl Iterator<Item = &'a str> {
    let blocks = page.split("```").skip(1).step_by(2);
    blocks.filter_map(move |block| block.strip_prefix(label)?.strip_prefix('\n'))
}

/// Returns the first of the [`code_blocks`], which must exist.
#[track_caller]
pub fn code_block<'a>(page: &'a str, label: &str) -> &'a str {
    code_blocks(page, label).next().expect("a block of code")
}
