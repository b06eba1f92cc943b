//! Runs the program of the page on actix-web, and its test.

// Not a module, because the handlers are private.
include!("main.rs");

mod testing;

#[test]
fn the_page_shows_the_program_that_is_tested() {
    let page = include_str!("../../docs/frameworks/actix-web.md");
    let shown = test_servers::code_block(page, "rust,no_run");
    assert_eq!(shown, include_str!("main.rs"));
}
