//! The application's table of users, which all servers share.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use session_core::{BoxError, Subject, Users};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::Hold;
use crate::moves::{Edit, User};
use crate::story::Point;

/// The size of the pool, which `Users` shares with the handlers.
const CONNECTIONS: usize = 2;

tokio::task_local! {
    /// Exists within a transaction, and is set once that has called `Users::load`.
    static HAS_LOADED_USER: Cell<bool>;
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Row {
    pub(crate) user: User,
    /// Passwords and roles are numbered, and none comes back.
    pub(crate) password: u32,
    pub(crate) role: u32,
    /// One of two, so an earlier one can come back.
    pub(crate) address: &'static str,
    pub(crate) is_banned: bool,
}

impl Row {
    pub(crate) const fn new(user: User) -> Self {
        Self {
            user,
            password: 0,
            role: 0,
            address: "home",
            is_banned: false,
        }
    }
}

#[derive(Clone)]
pub(crate) struct Database(Arc<Mutex<State>>);

struct State {
    rows: [Row; 2],
    pool: Arc<Semaphore>,
    is_down: bool,
    has_failed: bool,
}

impl Database {
    pub(super) fn new() -> Self {
        Self(Arc::new(Mutex::new(State {
            rows: User::ALL.map(Row::new),
            pool: Arc::new(Semaphore::new(CONNECTIONS)),
            is_down: false,
            has_failed: false,
        })))
    }

    /// Holds a connection during `work`. Also returns whether that has called `Users::load`.
    pub(crate) async fn transaction<T>(&self, work: impl Future<Output = T>) -> (T, bool) {
        let _connection = self.connection().await;

        let watched = async { (work.await, HAS_LOADED_USER.with(Cell::get)) };
        HAS_LOADED_USER.scope(Cell::new(false), watched).await
    }

    /// Takes all connections, and returns them after `duration`.
    pub(crate) async fn stall(&self, duration: Duration) {
        let connections = join_all([(); CONNECTIONS].map(|()| self.connection())).await;
        tokio::spawn(async move {
            tokio::time::sleep(duration).await;
            drop(connections);
        });
    }

    async fn connection(&self) -> OwnedSemaphorePermit {
        let pool = Arc::clone(&self.0.lock().pool);
        pool.acquire_owned().await.unwrap()
    }

    pub(crate) fn row(&self, user: User) -> Row {
        self.0.lock().rows[user as usize]
    }

    /// Changes a row, without a call to the product.
    pub(crate) fn edit(&self, user: User, edit: Edit) -> Row {
        let row = &mut self.0.lock().rows[user as usize];
        match edit {
            Edit::Ban | Edit::Unban => row.is_banned = edit == Edit::Ban,
            Edit::Password => row.password += 1,
            Edit::Role => row.role += 1,
            Edit::Address if row.address == "home" => row.address = "work",
            Edit::Address => row.address = "home",
        }
        *row
    }

    pub(crate) fn set_down(&self, is_down: bool) {
        let mut state = self.0.lock();
        (state.is_down, state.has_failed) = (is_down, false);
    }

    /// Returns whether a query has failed since the last [`Database::set_down`].
    pub(crate) fn has_failed(&self) -> bool {
        self.0.lock().has_failed
    }
}

/// The `Users` hook of one server.
pub(super) struct Hook(pub(super) Database, pub(super) Hold);

impl Hook {
    async fn query(&self, id: &Subject) -> Result<Option<Row>, BoxError> {
        let Self(database, hold) = self;
        hold.pass(Point::Call).await;
        let _connection = database.connection().await;

        let mut state = database.0.lock();
        if state.is_down {
            state.has_failed = true;
            return Err("the database is down".into());
        }
        let row = state.rows.iter().find(|it| it.user.name() == id.as_str());
        Ok(row.copied().filter(|it| !it.is_banned))
    }
}

impl Users for Hook {
    type User = Row;

    fn load(&self, id: &Subject) -> impl Future<Output = Result<Option<Row>, BoxError>> + Send {
        // Not in the future, which may be given a task of its own.
        let _ = HAS_LOADED_USER.try_with(|has_loaded| has_loaded.set(true));
        self.query(id)
    }

    fn id(row: &Row) -> String {
        row.user.to_string()
    }

    fn stamp(row: &Row) -> impl AsRef<[u8]> {
        row.password.to_be_bytes()
    }
}
