//! The application's paths, as browsers see them.

use std::borrow::Cow;

use crate::request::head::Head;
use crate::transport::Transport;

/// Brings a base path into its normal form: empty, or with a slash at its beginning and none at its
/// end.
pub(crate) fn normal(path: &str) -> String {
    match path.trim_matches('/') {
        "" => String::new(),
        path => format!("/{path}"),
    }
}

/// Returns the path under which a browser finds what the application's routes call `path`.
fn in_browser<'a>(base_path: &str, path: &'a str) -> Cow<'a, str> {
    if base_path.is_empty() {
        Cow::Borrowed(path)
    } else {
        Cow::Owned(format!("{base_path}{path}"))
    }
}

/// Returns the address in a browser of a page that the application names. One on another host stays
/// as it is, and so does one that has the base path already.
fn of_page<'a>(base_path: &str, page: &'a str) -> Cow<'a, str> {
    let rest = page.strip_prefix(base_path);
    let has_base = rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', '?']));
    let is_path = page.starts_with('/') && !page.starts_with("//");

    if is_path && !has_base {
        in_browser(base_path, page)
    } else {
        Cow::Borrowed(page)
    }
}

impl Transport {
    /// Returns the address in a browser of a page that the application names.
    pub(crate) fn page_in_browser<'a>(&self, head: &Head, page: &'a str) -> Cow<'a, str> {
        if let Some(stripped) = self.stripped_path(head) {
            return of_page(&stripped, page);
        }

        match self.site.start_page(page) {
            Some(start_page) => Cow::Owned(start_page),
            None => of_page(self.site.base_path(), page),
        }
    }

    /// Returns what a browser has requested if `target` arrives here.
    pub(crate) fn in_browser<'a>(&self, head: &Head, target: &'a str) -> Cow<'a, str> {
        match self.stripped_path(head) {
            Some(stripped) => in_browser(&stripped, target),
            // The site's path is still there if the router nests it, and gone if a proxy strips it.
            None => of_page(self.site.base_path(), target),
        }
    }

    /// Returns the path of the start page.
    pub(crate) fn home(&self, head: &Head) -> String {
        match self.stripped_path(head) {
            Some(stripped) => format!("{stripped}/"),
            None => self.site.home().to_owned(),
        }
    }

    /// Returns what proxies are known to have removed from the beginning of a request's path: what
    /// they say themselves, if they are trusted, or else the setting.
    fn stripped_path(&self, head: &Head) -> Option<Cow<'_, str>> {
        match self.same_origin.removed_path(head) {
            Some(path) => Some(Cow::Owned(path)),
            None if self.base_path.is_empty() => None,
            None => Some(Cow::Borrowed(&self.base_path)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::of_page;

    #[test]
    fn a_page_that_names_the_base_path_itself_gets_it_once() {
        for (page, address) in [
            ("/sign-in", "/shop/sign-in"),
            ("/shop/sign-in", "/shop/sign-in"),
            ("/shopping", "/shop/shopping"),
            ("/shop?sign-in", "/shop?sign-in"),
            ("https://login.example/", "https://login.example/"),
        ] {
            assert_eq!(of_page("/shop", page), address);
        }
    }
}
