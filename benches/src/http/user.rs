//! The users of every site. Their database takes no time, so that only the sessions are measured.

use std::sync::atomic::{AtomicU32, Ordering};

use session_core::{BoxError, Subject, Users};

/// A user of a site.
#[derive(Clone, Debug)]
pub struct User {
    /// The user's id.
    pub id: String,
    /// As long as a real one. Sessions end when it changes.
    pub password_hash: &'static str,
}

impl User {
    /// A user who has not signed in before.
    #[must_use]
    pub fn next() -> Self {
        static NEXT: AtomicU32 = AtomicU32::new(1_000_000);
        Self::with_id(&NEXT.fetch_add(1, Ordering::Relaxed).to_string())
    }

    /// Loads a user.
    #[must_use]
    pub fn with_id(id: &str) -> Self {
        Self {
            id: id.to_owned(),
            password_hash: "$argon2id$v=19$m=19456,t=2,p=1$c2FsdHNhbHRzYWx0c2FsdA$\
                            aGFzaGhhc2hoYXNoaGFzaGhhc2hoYXNoaGFzaGhhc2g",
        }
    }
}

pub(super) struct Accounts;

impl Users for Accounts {
    type User = User;

    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        Ok(Some(User::with_id(id.as_str())))
    }

    fn id(user: &User) -> String {
        user.id.clone()
    }

    fn stamp(user: &User) -> impl AsRef<[u8]> {
        user.password_hash
    }
}
