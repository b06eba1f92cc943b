//! Names of an application's entries: plain texts, or typed keys.

use std::marker::PhantomData;

/// The name of an entry together with the type of its value.
///
/// ```
/// use session_core::Key;
///
/// const CART: Key<Vec<String>> = Key::new("cart");
/// assert_eq!(CART.name(), "cart");
/// ```
#[derive(Debug)]
pub struct Key<T> {
    name: &'static str,
    is_strict: bool,
    value: PhantomData<fn() -> T>,
}

impl<T> Key<T> {
    /// Creates a key for the entry with this name.
    ///
    /// ```
    /// # use session_core::Key;
    /// const VISITS: Key<u32> = Key::new("visits");
    /// ```
    #[must_use]
    pub const fn new(name: &'static str) -> Self {
        Self {
            name,
            is_strict: false,
            value: PhantomData,
        }
    }

    /// Makes it an error if the entry holds something other than a `T`. Without this, such an entry
    /// is treated as absent: after a change of the type, values that an earlier version stored lock
    /// nobody out.
    ///
    /// ```
    /// # use session_core::Key;
    /// # test_example::visitor(async |session| {
    /// const BALANCE: Key<u64> = Key::new("balance").strict();
    /// session.insert("balance", &"ten").await?;
    /// assert!(session.get(BALANCE).await.is_err());
    /// # Ok(()) });
    /// ```
    #[must_use]
    pub const fn strict(mut self) -> Self {
        self.is_strict = true;
        self
    }

    /// Returns the entry's name.
    ///
    /// ```
    /// # use session_core::Key;
    /// assert_eq!(Key::<u32>::new("visits").name(), "visits");
    /// ```
    #[must_use]
    pub const fn name(&self) -> &'static str {
        self.name
    }
}

impl<T> Clone for Key<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Key<T> {}

/// The name of an entry that holds a `T`: a [`Key`] of that type, or any text.
pub trait Named<T> {
    /// Returns the entry's name.
    fn name(&self) -> &str;

    /// Returns `true` if it is an error that the entry holds something else; see [`Key::strict`].
    fn is_strict(&self) -> bool {
        false
    }
}

impl<T> Named<T> for Key<T> {
    fn name(&self) -> &str {
        self.name
    }

    fn is_strict(&self) -> bool {
        self.is_strict
    }
}

impl<T> Named<T> for &str {
    fn name(&self) -> &str {
        self
    }
}

impl<T> Named<T> for &String {
    fn name(&self) -> &str {
        self
    }
}
