//! The recipe for Dioxus, which has a `main` of its own.

test_recipes::recipe!("other-frameworks/dioxus-1.rs");
test_recipes::recipe!("other-frameworks/dioxus-2.rs");

fn app() -> Element {
    rsx! { "A page" }
}
