//! The libraries that stores are built on, used directly to keep bytes under an id.

mod memory;
mod redis;
mod sql;
mod sqlite;

pub(crate) use memory::{dashmap, moka};
pub(crate) use redis::redis_rs;
pub(crate) use sql::sqlx;
pub(crate) use sqlite::rusqlite;

use session_core::store::{SessionId, Shard};

use crate::subject::Setup;

/// The ids of a floor's sessions, and the bytes under each of them.
#[derive(Debug)]
struct Bytes {
    ids: Vec<[u8; 16]>,
    object: Vec<u8>,
}

impl Bytes {
    fn of(setup: &Setup) -> Self {
        Self {
            ids: (0..setup.sessions).map(|_| id()).collect(),
            object: setup.payload.to_object().to_string().into_bytes(),
        }
    }
}

fn id() -> [u8; 16] {
    *SessionId::generate(Shard::random()).as_bytes()
}
