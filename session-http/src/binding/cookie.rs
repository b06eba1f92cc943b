//! The bound cookie. After the session's cookie is renamed, a browser keeps the former name for it
//! until its next proof.

use http::HeaderValue;

use crate::cookie::{self, Marker, SessionCookie};
use crate::request::head::Head;

impl SessionCookie {
    /// Returns the values of a request's bound cookies, those with the current name first.
    pub(super) fn bound_values(&self, head: &Head) -> Vec<Vec<u8>> {
        let mut values = Vec::new();
        for name in &*self.names() {
            values.extend(cookie::values(head, &bound_name(name)).map(<[u8]>::to_vec));
        }
        values
    }

    /// Returns the `Set-Cookie` headers that remove a request's bound cookies. Each has the
    /// attributes of the session cookie that it is named after.
    pub(super) fn bound_removals(&self, head: &Head) -> impl Iterator<Item = HeaderValue> {
        self.removals().filter_map(|removal| {
            let (removal, _) = removal.to_str().ok()?.split_once("; Expires=")?;
            let (name, rest) = removal.split_once('=')?;
            let name = bound_name(name);

            let is_present = cookie::values(head, &name).next().is_some();
            if !is_present {
                return None;
            }
            HeaderValue::try_from(format!("{name}={rest}")).ok()
        })
    }
}

fn bound_name(name: &str) -> String {
    format!("{name}{}", Marker::Bound.suffix())
}
