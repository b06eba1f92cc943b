//! The manual shows code that `second_factor.rs` runs.

#[test]
fn the_page_shows_the_second_step_that_is_tested() {
    let page = include_str!("../../../docs/topics/passkeys.md");
    let (_, block) = page.split_once("```rust\n").unwrap();
    let (block, _) = block.split_once("```").unwrap();
    assert!(include_str!("second_factor.rs").contains(block), "{block}");
}
