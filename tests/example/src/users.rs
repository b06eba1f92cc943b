//! A table of users that has a row for every name.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use session_core::{BoxError, Subject, Users};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A row of [`Db`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    /// The name, which is also the id.
    pub name: String,
    /// The address for one-time links.
    pub email: String,
    /// The stamp.
    pub password_hash: String,
    /// The role, which is no part of the stamp.
    pub role: &'static str,
    /// `true` if [`Users::load`] does not find this user.
    pub is_banned: bool,
}

impl User {
    /// Creates the row that a name has at first.
    #[must_use]
    pub fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            email: format!("{name}@example.com"),
            password_hash: "the first hash".to_owned(),
            role: "editor",
            is_banned: false,
        }
    }
}

/// The table. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Db(Arc<Mutex<Table>>);

#[derive(Debug)]
struct Table {
    pool: Arc<Semaphore>,
    changed: BTreeMap<String, User>,
    loads: usize,
    is_down: bool,
}

impl Default for Table {
    fn default() -> Self {
        Self {
            pool: Arc::new(Semaphore::new(Db::CONNECTIONS)),
            changed: BTreeMap::new(),
            loads: 0,
            is_down: false,
        }
    }
}

impl Db {
    /// The size of its pool.
    pub const CONNECTIONS: usize = 10;

    /// Waits for a connection of the pool, as each load does.
    pub async fn connection(&self) -> Option<OwnedSemaphorePermit> {
        let pool = Arc::clone(&self.0.lock().pool);
        pool.acquire_owned().await.ok()
    }

    /// Returns the number of callers who hold a connection, or wait for one.
    #[must_use]
    pub fn demand(&self) -> usize {
        Arc::strong_count(&self.0.lock().pool) - 1
    }

    /// Changes a row, and returns it.
    pub fn change(&self, name: &str, change: impl FnOnce(&mut User)) -> User {
        let mut table = self.0.lock();
        let user = table.changed.entry(name.to_owned());
        let user = user.or_insert_with(|| User::new(name));
        change(user);
        user.clone()
    }

    /// Makes every load fail, or work again.
    pub fn set_down(&self, is_down: bool) {
        self.0.lock().is_down = is_down;
    }

    /// Returns the number of loads since the last call.
    pub fn take_loads(&self) -> usize {
        std::mem::take(&mut self.0.lock().loads)
    }

    /// Accepts any password.
    pub async fn verify(&self, name: &str, _password: &str) -> Option<User> {
        Some(self.change(name, |_| ()))
    }

    /// Stores a new password. It never fails.
    pub async fn set_password_hash(&self, name: &str, hash: &str) -> Result<User, BoxError> {
        Ok(self.change(name, |user| user.password_hash = hash.to_owned()))
    }
}

impl Users for Db {
    type User = User;

    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        let _connection = self.connection().await;

        let mut table = self.0.lock();
        table.loads += 1;
        if table.is_down {
            return Err("the database is down".into());
        }
        let user = table
            .changed
            .get(id.as_str())
            .cloned()
            .unwrap_or_else(|| User::new(id.as_str()));
        Ok((!user.is_banned).then_some(user))
    }

    fn id(user: &User) -> String {
        user.name.clone()
    }

    fn stamp(user: &User) -> impl AsRef<[u8]> {
        &user.password_hash
    }
}
