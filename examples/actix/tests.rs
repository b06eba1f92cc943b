//! Runs the program of the page on actix-web, and its test.

// Not a module, because the handlers are private.
include!("main.rs");

mod testing;

#[test]
fn the_page_shows_the_files_that_are_tested() {
    let page = include_str!("../../docs/frameworks/actix-web.md");
    let shown = |label| test_servers::code_block(page, label);
    assert_eq!(shown("rust,no_run"), include_str!("main.rs"));
    assert_eq!(shown("rs"), include_str!("testing.rs"));
}
