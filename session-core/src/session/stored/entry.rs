//! The names and the JSON texts of entries.

use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::name::EntryName;
use crate::session::error::SessionError;
use crate::value::JsonText;

/// Checks the name of an entry that an application wants to write.
pub(crate) fn writable(name: &str) -> Result<EntryName, SessionError> {
    let name = EntryName::new(name)?;
    if name.is_reserved() {
        return Err(SessionError::Reserved(name.into()));
    }
    Ok(name)
}

pub(crate) fn decode<T: DeserializeOwned>(name: &str, text: &str) -> Result<T, SessionError> {
    serde_json::from_str(text).map_err(|source| SessionError::Decode {
        name: name.to_owned(),
        source: Arc::new(source),
    })
}

pub(crate) fn encode<T: Serialize + ?Sized>(
    name: &str,
    value: &T,
) -> Result<JsonText, SessionError> {
    JsonText::encode(value).map_err(|source| SessionError::Encode {
        name: name.to_owned(),
        source: Arc::new(source),
    })
}

/// Selects the entries that fit into a session of `max` bytes.
pub(crate) fn within_size(
    entries: Vec<(EntryName, JsonText)>,
    max: usize,
) -> Vec<(EntryName, JsonText)> {
    let mut selected = Vec::new();
    let mut bytes = 0;
    for (name, text) in entries {
        let len = name.as_str().len() + text.as_str().len();
        if bytes + len <= max {
            bytes += len;
            selected.push((name, text));
        }
    }
    selected
}
