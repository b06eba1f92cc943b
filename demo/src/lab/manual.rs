//! The manual, read from the clone in which the lab was built.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use axum::extract;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use maud::{DOCTYPE, Html, html};
use tokio::task::spawn_blocking;

use super::markdown;

const INDEX: &str = "docs/README.md";

/// The paths in the repository that links lead to from the index. Nothing else is served: a clone
/// also holds its owner's databases and keys.
static PAGES: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    let mut pages = BTreeSet::new();
    let mut queue = vec![INDEX.to_owned()];
    while let Some(page) = queue.pop() {
        if pages.insert(page.clone())
            && let Some(text) = markdown_of(&page)
        {
            queue.extend(markdown::links(&text).filter_map(|link| resolve(&page, &link)));
        }
    }
    pages
});

/// Responds with a page as HTML if the client asks for that, and otherwise with its file.
pub(super) async fn page(
    extract::Path(page): extract::Path<String>,
    headers: HeaderMap,
) -> Response {
    let accept = headers.get(header::ACCEPT);
    let accept = accept.and_then(|accept| accept.to_str().ok());
    let wants_html = accept.is_some_and(|accept| accept.contains("text/html"));

    match spawn_blocking(move || read(&page, wants_html)).await {
        Ok(Some(response)) => ([(header::VARY, "accept")], response).into_response(),
        _ => {
            let why = "Page not found. The manual is in the repository's docs folder.\n";
            (StatusCode::NOT_FOUND, why).into_response()
        }
    }
}

fn read(page: &str, wants_html: bool) -> Option<Response> {
    if !PAGES.contains(page) {
        return None;
    }

    let file = file(page);
    let kind = match extension(&file) {
        "gif" => "image/gif",
        "svg" => "image/svg+xml",
        _ if wants_html || file.is_dir() => return Some(render(page)?.into_response()),
        _ => "text/plain; charset=utf-8",
    };
    Some(([(header::CONTENT_TYPE, kind)], fs::read(file).ok()?).into_response())
}

fn render(page: &str) -> Option<Html> {
    let address = |link: &str| {
        let fragment = link.find('#').and_then(|at| link.get(at..));
        match resolve(page, link) {
            Some(target) => format!("/manual/{target}{}", fragment.unwrap_or_default()),
            None => link.to_owned(),
        }
    };
    let body = match markdown_of(page) {
        Some(text) => Html::from_already_escaped(markdown::render(&text, address)),
        None => html! { h1 { (page) } pre { code { (fs::read_to_string(file(page)).ok()?) } } },
    };

    Some(html! {
        (DOCTYPE)
        html lang="en" {
            meta charset="utf-8";
            meta name="viewport" content="width=device-width, initial-scale=1";
            title { (page) " · Session lab" }
            link rel="icon" href="/assets/icon.svg";
            link rel="stylesheet" href="/assets/style.css";
            link rel="stylesheet" href="/assets/lab/manual.css";
            header.top {
                a.brand href="/#10" { "Session lab" }
                nav { a href={ "/manual/" (INDEX) } { "Manual" } }
            }
            main { (body) }
        }
    })
}

/// Returns the text of a Markdown file, or a list of the source files in a folder.
fn markdown_of(page: &str) -> Option<String> {
    let file = file(page);
    if extension(&file) == "md" {
        return fs::read_to_string(file).ok();
    }

    let (_, folder) = page.rsplit_once('/').unwrap_or(("", page));
    let items: BTreeSet<_> = fs::read_dir(file)
        .ok()?
        .flatten()
        .filter_map(|entry| {
            let name = entry.file_name().into_string().ok()?;
            let is_folder = entry.file_type().ok()?.is_dir() && name != "target";
            let is_source = is_folder || extension(&entry.path()) == "rs";
            let is_listed = is_source && !name.starts_with('.');
            is_listed.then(|| format!("- [`{name}`]({folder}/{name})\n"))
        })
        .collect();
    Some(format!("# {page}\n{}", String::from_iter(items)))
}

/// Returns the path in the repository that a link of `page` leads to. `None` for a link within the
/// page, or out of the repository.
fn resolve(page: &str, link: &str) -> Option<String> {
    let relative = link.split('#').next()?;
    if relative.is_empty() || relative.contains(':') {
        return None;
    }

    let mut parts: Vec<_> = page.split('/').collect();
    parts.pop();
    for part in relative.split('/') {
        match part {
            "" | "." => {}
            ".." => _ = parts.pop()?,
            name => parts.push(name),
        }
    }

    if file(&parts.join("/")).join("README.md").is_file() {
        parts.push("README.md");
    }
    Some(parts.join("/"))
}

fn file(page: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(page)
}

fn extension(file: &Path) -> &str {
    let extension = file.extension().and_then(|ending| ending.to_str());
    extension.unwrap_or_default()
}
