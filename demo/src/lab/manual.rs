//! The pages of the manual that the lab links to, read from the clone in which it was built.

use axum::extract::Path;
use axum::http::StatusCode;

/// The pages, by their paths in the repository.
const PAGES: [&str; 7] = [
    "docs/README.md",
    "docs/choose-a-store.md",
    "docs/protected-routes.md",
    "docs/sticky-sessions.md",
    "docs/tokens.md",
    "docs/tutorial.md",
    "store-cluster/README.md",
];

/// Returns a page as plain text.
pub(super) async fn page(Path(page): Path<String>) -> Result<String, (StatusCode, &'static str)> {
    let missing = (
        StatusCode::NOT_FOUND,
        "This page is not here. The manual is in the folder docs of the repository.\n",
    );
    if !PAGES.contains(&page.as_str()) {
        return Err(missing);
    }

    let path = format!("{}/../{page}", env!("CARGO_MANIFEST_DIR"));
    std::fs::read_to_string(path).map_err(|_| missing)
}
