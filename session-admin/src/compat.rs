//! Names that releases had. They keep working for programs that use them.

use std::io;
use std::path::Path;

use session_core::{Sessions, StoreError};

use crate::server::{AdminServer, Listening};

/// The former name of [`AdminServer`].
// Not an alias: the signatures that releases have recorded name this type and its methods.
#[derive(Clone, Debug)]
#[must_use = "the server does nothing until `listen` is called"]
pub struct Answers(AdminServer);

impl Answers {
    /// See [`AdminServer::new`].
    pub const fn new(sessions: Sessions) -> Self {
        Self(AdminServer::new(sessions))
    }

    /// See [`AdminServer::forget`].
    pub fn forget<F>(self, forget: impl Fn(String) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<bool, StoreError>> + Send + 'static,
    {
        Self(self.0.forget(forget))
    }

    /// See [`AdminServer::listen`].
    ///
    /// # Errors
    ///
    /// As [`AdminServer::listen`].
    pub async fn listen(self, path: impl AsRef<Path>) -> io::Result<Listening> {
        self.0.listen(path).await
    }
}
