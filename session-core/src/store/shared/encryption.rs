//! The registry of a store's encryption keys.
//!
//! The layer `Encrypted` of `store-layers` registers its keys as [metadata], and
//! hides that metadata from its callers. So whoever can see it lacks the layer.
//!
//! The module is for the crates of this project: a function here keeps its signature.

use serde::{Deserialize, Serialize};

use crate::store::contract::metadata::{self, Metadata};
use crate::store::{Record, SessionStore, StoreError};

/// The subject under which keys are registered.
pub const KEYS: &str = "session:keys";

/// The beginning of the JSON text of an encrypted value. The id of its key follows.
pub const PREFIX: &str = "\"~";

/// The length of a key's id.
pub const KEY_ID: usize = 4;

/// A key that a server uses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisteredKey {
    /// The text that names the key, and says nothing about it.
    pub id: String,
    /// The position of the key among those that have encrypted this store, counted from 1. `None`
    /// if the server only accepts the key.
    pub generation: Option<u32>,
    /// `true` if the server hides users' names.
    pub hides_users: bool,
}

impl Metadata for RegisteredKey {
    const ENTRY: &str = "session:key";
}

/// The announcement, among the [keys](KEYS), that a server has placed hidden users in shards
/// without the store's sharding key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnkeyedAliases;

impl Metadata for UnkeyedAliases {
    const ENTRY: &str = "session:unkeyed-aliases";
}

/// The data that is hidden from a caller that has no key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hidden {
    /// The store is not encrypted, or the caller has the layer.
    Nothing,
    /// The values of entries.
    Values,
    /// The values, and the names of users.
    Users,
}

/// Returns what encryption hides from the callers of `store`.
///
/// # Errors
///
/// The store's failure.
pub async fn hidden(store: &dyn SessionStore) -> Result<Hidden, StoreError> {
    let keys = metadata::list::<RegisteredKey>(store, KEYS)
        .await?
        .into_iter()
        .filter_map(|stored| stored.value);
    let in_use = keys.filter(|key| key.generation.is_some());
    // One server that hides users is enough: `true` is the greater value.
    Ok(match in_use.map(|key| key.hides_users).max() {
        None => Hidden::Nothing,
        Some(false) => Hidden::Values,
        Some(true) => Hidden::Users,
    })
}

/// Returns the id of the key that a stored session began under; `None` if it began in plain text.
#[must_use]
pub fn key_of(record: &Record) -> Option<&str> {
    // Every session has this entry, and in plain text it never looks encrypted.
    let text = record.get_bytes(crate::token::LINEAGE_ENTRY)?;
    str::from_utf8(text.strip_prefix(PREFIX.as_bytes())?.get(..KEY_ID)?).ok()
}
