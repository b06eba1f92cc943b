//! The manual, as the lab serves it.

use std::collections::{BTreeMap, BTreeSet};

use reqwest::StatusCode;

use super::Lab;
use crate::support::Client;

/// Returns the values of an attribute.
fn values<'a>(page: &'a str, attribute: &str) -> Vec<&'a str> {
    let start = format!(" {attribute}=\"");
    let rests = page.split(&start).skip(1);
    rests.filter_map(|rest| rest.split('"').next()).collect()
}

#[tokio::test]
async fn every_link_of_the_manual_works_and_no_other_file_is_served() {
    let lab = Lab::start(&[]);
    let browser = Client::of(&lab.base);

    let mut pages = BTreeMap::new();
    let mut links = BTreeSet::new();
    let mut queue = vec!["/manual/docs/README.md".to_owned()];
    while let Some(path) = queue.pop() {
        if pages.contains_key(&path) {
            continue;
        }
        let request = browser.get(&path).header("accept", "text/html");
        let response = request.send().await.unwrap();
        assert_eq!(response.status(), StatusCode::OK, "{path}");
        let is_html = response.headers()["content-type"] == "text/html; charset=utf-8";
        let page = response.text().await.unwrap();

        let found = [values(&page, "href"), values(&page, "src")].concat();
        for link in found.iter().filter(|link| is_html && !link.contains(':')) {
            let (file, heading) = link.split_once('#').unwrap_or((link, ""));
            let file = if file.is_empty() { &path } else { file };
            queue.push(file.to_owned());
            if file != "/" && !heading.is_empty() {
                links.insert((file.to_owned(), heading.to_owned()));
            }
        }
        pages.insert(path, page);
    }

    for (file, heading) in &links {
        let headings = values(&pages[file], "id");
        assert!(headings.contains(&&**heading), "{file}#{heading}");
    }
    let tutorial = &pages["/manual/docs/guide/tutorial.md"];
    assert!(tutorial.contains("<code>Current&lt;User&gt;</code>"));

    let source = browser.fetch("/manual/docs/guide/tutorial.md").await;
    assert!(source.text().await.unwrap().starts_with("# Tutorial"));
    for path in ["Cargo.lock", "docs/..%2FCargo.lock", "docs/missing.md"] {
        let response = browser.fetch(&format!("/manual/{path}")).await;
        assert_eq!(response.status(), StatusCode::NOT_FOUND, "{path}");
    }
}
