//! The store that the environment names.

use std::env;
use std::ffi::OsString;

use session_core::{StoreError, setting};

use crate::target::refused;

/// The variable that names the session store, and nothing else.
const OWN: &str = "SESSION_STORE";
/// Variables that hosting services and tools set for the whole application.
const COMMON: [&str; 2] = ["DATABASE_URL", "REDIS_URL"];

/// Returns the URL that the environment names: that of `SESSION_STORE`, else that of `DATABASE_URL`
/// or `REDIS_URL` if only one of them is set.
///
/// ```no_run
/// # async fn start() -> Result<(), session_core::StoreError> {
/// let store = store_url::open(&store_url::from_env()?).await?;
/// # Ok(())
/// # }
/// ```
///
/// # Errors
///
/// `Config` if there is none, or if there are two and nothing says which.
pub fn from_env() -> Result<String, StoreError> {
    choose(|name| env::var_os(name))
}

fn choose(read: impl Fn(&str) -> Option<OsString>) -> Result<String, StoreError> {
    // A value that is not UTF-8 is still set: skipping it would choose another store.
    let variable = |name| {
        let url = read(name)?.to_string_lossy().into_owned();
        (!setting::trim(&url).is_empty()).then_some(url)
    };

    if let Some(url) = variable(OWN) {
        return Ok(url);
    }

    match COMMON.map(variable) {
        [Some(url), None] | [None, Some(url)] => Ok(url),
        [None, None] => Err(refused(format!(
            "no session store is configured: set {OWN}, DATABASE_URL or REDIS_URL to its URL"
        ))),
        [Some(_), Some(_)] => Err(refused(format!(
            "both DATABASE_URL and REDIS_URL are set: set {OWN} to the URL of the session store"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_is_guessed_if_two_stores_are_named() {
        let with = |set: &[&str]| choose(|name| set.contains(&name).then(|| name.into()));

        assert_eq!(with(&["REDIS_URL"]).unwrap(), "REDIS_URL");
        assert_eq!(with(&["DATABASE_URL"]).unwrap(), "DATABASE_URL");
        assert_eq!(with(&["DATABASE_URL", "SESSION_STORE"]).unwrap(), OWN);

        assert!(with(&[]).is_err());
        assert!(with(&COMMON).is_err());
    }

    #[test]
    fn empty_quotes_name_no_store() {
        let url = choose(|name| Some(if name == "REDIS_URL" { name } else { "\"\"" }.into()));
        assert_eq!(url.unwrap(), "REDIS_URL");
    }

    #[test]
    #[cfg(unix)]
    fn a_value_in_another_encoding_is_not_skipped() {
        use std::os::unix::ffi::OsStringExt as _;

        let url = choose(|name| match name {
            OWN => Some(OsString::from_vec(b"redis://:p\xe4ss@db".into())),
            _ => Some("postgres://db".into()),
        });
        assert!(url.unwrap().starts_with("redis:"));
    }
}
