//! The arguments of moves: who acts, and with what.

use std::fmt;

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Device {
    Browser(u8),
    Phone(u8),
    /// Holds the string of `Sessions::run`.
    Program,
    /// Tries a credential once.
    Thief,
    /// Keeps a copied credential, and makes any move with it.
    Intruder,
}

impl fmt::Display for Device {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Browser(number) => write!(f, "browser {number}"),
            Self::Phone(number) => write!(f, "phone {number}"),
            Self::Program => f.write_str("a program"),
            Self::Thief => f.write_str("a thief"),
            Self::Intruder => f.write_str("an intruder"),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum User {
    Alice,
    Bob,
}

impl User {
    pub(crate) const ALL: [Self; 2] = [Self::Alice, Self::Bob];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Alice => "alice",
            Self::Bob => "bob",
        }
    }
}

impl fmt::Display for User {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A session of the former system: its user, if any, and a number that tells theirs apart.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Former(pub(crate) Option<User>, pub(crate) u8);

/// It prints as its cookie.
impl fmt::Display for Former {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.0.map_or_default(User::name), self.1)
    }
}

/// A form whose response replaces the cookie.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Submitted {
    Confirmation(Factor),
    BothFactors,
    FirstFactor(User),
    Code,
}

/// A call on the `Session` of tower-sessions or actix-session.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum PeerCall {
    Write,
    Renew,
    SignIn(User),
    RemoveUser,
    Flush,
}

/// The work of a program in `Sessions::run`.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Job {
    Write,
    SignIn(User),
    Renew,
    SignOut,
}

/// A change to a row of the application's users.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Edit {
    Ban,
    Unban,
    Password,
    Role,
    Address,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Purpose {
    Reset,
    Confirmation,
}

/// An action on a one-time link.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Click {
    /// A mail scanner opens a page that checks the link, and then tries to spend it.
    Scan,
    /// It is posted to the route of this purpose.
    Spend(Purpose),
    /// It is posted to its own route twice at once.
    Twice(u8),
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Factor {
    Password,
    Otp,
}

impl Factor {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Password => "pwd",
            Self::Otp => "otp",
        }
    }
}

/// A user's input on the page of the second factor.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Code {
    Right,
    /// So many wrong codes, one after the other.
    Wrong(u8),
    Cancel,
}

/// The user and the method of a sign-in.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Login {
    Plain(User),
    /// With "remember me", or on a phone with timeouts of its own.
    Remembered(User),
    Provider(Claims),
}

impl Login {
    pub(crate) const fn user(self) -> User {
        match self {
            Self::Plain(user) | Self::Remembered(user) => user,
            Self::Provider(Claims(user, ..)) => user,
        }
    }
}

impl fmt::Display for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Plain(user) => write!(f, "{user}"),
            Self::Remembered(user) => write!(f, "{user}, remembered"),
            Self::Provider(claims) => write!(f, "{} through the provider ({claims})", claims.0),
        }
    }
}

/// The claims of an ID token or a logout token.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Claims(pub(crate) User, pub(crate) Names);

/// The claims that a token has. The numbers tell the user's sessions at the provider apart.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Names {
    Sub,
    Sid(u8),
    Both(u8),
    /// Both, with another `sub` than in the user's other tokens, as Keycloak may send it.
    Pairwise(u8),
}

impl Claims {
    pub(crate) fn sub(self) -> Option<String> {
        match self.1 {
            Names::Sub | Names::Both(_) => Some(self.0.to_string()),
            Names::Pairwise(_) => Some(format!("pairwise-{}", self.0)),
            Names::Sid(_) => None,
        }
    }

    pub(crate) fn sid(self) -> Option<String> {
        match self.1 {
            Names::Sid(n) | Names::Both(n) | Names::Pairwise(n) => Some(format!("{}-{n}", self.0)),
            Names::Sub => None,
        }
    }
}

impl fmt::Display for Claims {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sub = self.sub().map(|sub| format!("sub={sub}"));
        let sid = self.sid().map(|sid| format!("sid={sid}"));
        f.write_str(&sub.into_iter().chain(sid).collect::<Vec<_>>().join(" "))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Token {
    Access,
    Refresh,
}

/// The condition of the feed through which a store tells a server about changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) enum FeedState {
    #[default]
    Working,
    /// Messages wait.
    Stuck,
    /// Messages are lost. A gap is reported once it works again.
    Cut,
}

/// The connection of the command `sessions`: to a server, or to the store.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Via {
    Socket,
    Store,
}

/// The password of an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Guess {
    Right,
    Wrong,
    /// Two wrong ones at once, with the seed of their race.
    WrongTwice(u8),
}
