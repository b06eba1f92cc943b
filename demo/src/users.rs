//! The built-in users. The sign-in page shows their passwords, because this is a demo.

use std::borrow::Cow;

use session_core::{BoxError, Subject, Users};
use sha2::{Digest, Sha256};
use subtle::{Choice, ConstantTimeEq};

/// A user of the shop.
#[derive(Clone, Debug)]
pub(crate) struct User {
    pub(crate) name: Cow<'static, str>,
    pub(crate) password: &'static str,
    /// `true` for support staff, who can impersonate customers.
    pub(crate) is_staff: bool,
}

/// The users who can sign in with a password.
pub(crate) static USERS: [User; 2] = [
    User {
        name: Cow::Borrowed("alice"),
        password: "wonderland",
        is_staff: false,
    },
    User {
        name: Cow::Borrowed("bob"),
        password: "builder",
        is_staff: true,
    },
];

/// The table of users, from which a session loads its current user.
#[derive(Debug)]
pub(crate) struct UserTable;

impl Users for UserTable {
    type User = User;

    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        // A real application returns `None` for an unknown id, which ends the session. The lab
        // signs in visitors under any name, so here they are customers whom `verify` never accepts.
        let visitor = || User {
            name: Cow::Owned(id.to_string()),
            password: "",
            is_staff: false,
        };
        Ok(Some(find(id.as_str()).cloned().unwrap_or_else(visitor)))
    }

    /// These names never change. With a database, return the row's id.
    fn id(user: &User) -> String {
        user.name.to_string()
    }

    /// With a database, return the password hash.
    fn stamp(user: &User) -> impl AsRef<[u8]> {
        user.password
    }
}

/// Returns the built-in user with this name.
pub(crate) fn find(name: &str) -> Option<&'static User> {
    USERS.iter().find(|user| user.name == name)
}

/// Returns the users whom support staff can impersonate.
pub(crate) fn customers() -> impl Iterator<Item = &'static User> {
    USERS.iter().filter(|user| !user.is_staff)
}

/// Returns the user with this name and password. Compares all users, in constant time, so that the
/// response time does not reveal which names exist.
pub(crate) fn verify(name: &str, password: &str) -> Option<&'static User> {
    let mut found = None;
    for user in &USERS {
        if bool::from(same(&user.name, name) & same(user.password, password)) {
            found = Some(user);
        }
    }
    found
}

/// Compares two texts in constant time. Comparing their hashes hides even the length of the text.
fn same(expected: &str, typed: &str) -> Choice {
    Sha256::digest(expected)
        .as_slice()
        .ct_eq(Sha256::digest(typed).as_slice())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_has_its_own_password_and_no_other() {
        assert_eq!(verify("alice", "wonderland").unwrap().name, "alice");
        assert_eq!(verify("bob", "builder").unwrap().name, "bob");
        assert!(verify("alice", "builder").is_none());
        assert!(verify("alice", "").is_none());
        assert!(verify("carol", "wonderland").is_none());
        assert!(verify("visitor-1", "").is_none());
    }
}
