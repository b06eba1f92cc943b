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
pub(crate) fn in_browser<'a>(base_path: &str, path: &'a str) -> Cow<'a, str> {
    if base_path.is_empty() {
        Cow::Borrowed(path)
    } else {
        Cow::Owned(format!("{base_path}{path}"))
    }
}

/// Returns the address in a browser of a page that the application names. One on another host stays
/// as it is, and so does one that has the base path already.
pub(crate) fn of_page<'a>(base_path: &str, page: &'a str) -> Cow<'a, str> {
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
    /// Returns what proxies have removed from the beginning of a request's path: what they say
    /// themselves, if they are trusted, or else the setting.
    pub(crate) fn base_path(&self, head: &Head) -> Cow<'_, str> {
        match self.same_origin.removed_path(head) {
            Some(path) => Cow::Owned(path),
            None => Cow::Borrowed(&self.base_path),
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
