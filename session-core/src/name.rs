//! Names of entries and subjects.

use std::borrow::Borrow;
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// The longest name of an entry or a subject, in bytes of UTF-8.
pub const MAX_NAME_BYTES: usize = 255;

/// The beginning of the names of all flash messages.
pub(crate) const FLASH_PREFIX: &str = "flashes:";

/// The reason why a text cannot be the name of an entry or a subject.
#[derive(Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidName {
    /// The text is empty.
    #[error("a name must not be empty")]
    Empty,
    /// The text is longer than [`MAX_NAME_BYTES`].
    #[error("the name is too long: {0} bytes, but the limit is {MAX_NAME_BYTES}")]
    TooLong(usize),
    /// The text contains a NUL character.
    #[error("a name must not contain NUL")]
    Nul,
    /// The text cannot be the name of a user ([`Subject`]), for one of the reasons above.
    #[error("a user name must be 1 to {MAX_NAME_BYTES} bytes long and must not contain NUL")]
    User,
}

/// Shows the message, because `main` prints its error with `Debug`.
impl fmt::Debug for InvalidName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Checks the rules for all names.
pub(crate) fn check_name(text: &str) -> Result<(), InvalidName> {
    match text.len() {
        0 => Err(InvalidName::Empty),
        len if len > MAX_NAME_BYTES => Err(InvalidName::TooLong(len)),
        _ if text.contains('\0') => Err(InvalidName::Nul),
        _ => Ok(()),
    }
}

macro_rules! name {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(try_from = "String", into = "String")]
        pub struct $name(Arc<str>);

        impl $name {
            /// Checks `text` and takes it as a name.
            ///
            /// # Errors
            ///
            /// If it is empty, longer than [`MAX_NAME_BYTES`], or contains NUL.
            pub fn new(text: impl AsRef<str>) -> Result<Self, InvalidName> {
                check_name(text.as_ref()).map(|()| Self(text.as_ref().into()))
            }

            /// The name as text.
            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl TryFrom<String> for $name {
            type Error = InvalidName;

            fn try_from(text: String) -> Result<Self, InvalidName> {
                Self::new(text)
            }
        }

        impl From<$name> for String {
            fn from(name: $name) -> Self {
                name.as_str().to_owned()
            }
        }

        impl std::str::FromStr for $name {
            type Err = InvalidName;

            fn from_str(text: &str) -> Result<Self, InvalidName> {
                Self::new(text)
            }
        }

        impl Borrow<str> for $name {
            fn borrow(&self) -> &str {
                self.as_str()
            }
        }

        impl AsRef<str> for $name {
            fn as_ref(&self) -> &str {
                self.as_str()
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.as_str())
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Debug::fmt(self.as_str(), f)
            }
        }
    };
}

name! {
    /// The user, or service, that a session belongs to: any non-empty text without NUL, of at most
    /// [`MAX_NAME_BYTES`] bytes, compared byte for byte.
    ///
    /// ```
    /// use session_core::Subject;
    ///
    /// assert!(Subject::new("alice").is_ok());
    /// assert!(Subject::new("").is_err());
    /// ```
    Subject
}

name! {
    /// The name of one entry of a session: any non-empty text without NUL, of at most
    /// [`MAX_NAME_BYTES`] bytes.
    ///
    /// Names that begin with [`RESERVED_PREFIX`] are reserved for this crate, and
    /// [`Change::clear`](crate::store::Change::clear) keeps their entries.
    ///
    /// ```
    /// use session_core::store::record::EntryName;
    ///
    /// assert!(EntryName::new("cart").is_ok_and(|name| !name.is_reserved()));
    /// assert!(EntryName::new("a\0b").is_err());
    /// ```
    EntryName
}

/// The prefix of entries that this crate keeps in a session: the CSRF token, the ticket between the
/// steps of a sign-in, labels, counters.
pub const RESERVED_PREFIX: &str = "session:";

impl Subject {
    /// Parses the subject as the type of your ids.
    ///
    /// ```
    /// assert_eq!(session_core::Subject::new("17")?.parse(), Ok(17_i64));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    ///
    /// If it is not a `T`.
    pub fn parse<T: std::str::FromStr>(&self) -> Result<T, T::Err> {
        self.as_str().parse()
    }
}

impl EntryName {
    /// Returns whether the name begins with [`RESERVED_PREFIX`].
    #[must_use]
    pub fn is_reserved(&self) -> bool {
        is_reserved(self.as_str())
    }

    /// Returns whether this is the name of a flash message. Such a name is never used again.
    #[must_use]
    pub fn is_flash(&self) -> bool {
        self.as_str().starts_with(FLASH_PREFIX)
    }
}

pub(crate) fn is_reserved(name: impl AsRef<[u8]>) -> bool {
    name.as_ref().starts_with(RESERVED_PREFIX.as_bytes())
}
