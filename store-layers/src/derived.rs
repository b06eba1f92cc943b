//! The properties of a layer, which follow those of the stores behind it.

use std::sync::OnceLock;

use session_core::store::{SessionStore, StoreFacts};

/// A value that a layer derives from the properties of its stores, and derives again whenever one
/// of them has been opened. Earlier versions are kept, because callers may still borrow them.
#[derive(Debug)]
pub(crate) struct Derived<T> {
    value: T,
    /// The properties that it was derived from; `None` if they are final.
    origins: Option<Vec<StoreFacts>>,
    next: OnceLock<Box<Self>>,
}

impl<T> Derived<T> {
    /// Keeps a value that was derived from the properties `stores`.
    pub(crate) fn new(stores: &[&StoreFacts], value: T) -> Self {
        let may_change = stores.iter().any(|facts| facts.is_provisional);
        Self {
            value,
            origins: may_change.then(|| stores.iter().copied().cloned().collect()),
            next: OnceLock::new(),
        }
    }

    /// The value with which the layer was built.
    pub(crate) const fn first(&self) -> &T {
        &self.value
    }

    /// The value for the properties that the stores have now.
    pub(crate) fn current<'a, I: IntoIterator<Item = &'a StoreFacts>>(
        &self,
        stores: impl Fn() -> I,
        derive: impl Fn(&[&StoreFacts]) -> T,
    ) -> &T {
        let mut version = self;
        while version.is_outdated(&stores) {
            version = version.next.get_or_init(|| {
                let stores: Vec<_> = stores().into_iter().collect();
                Box::new(Self::new(&stores, derive(&stores)))
            });
        }
        &version.value
    }

    /// Returns `true` if a store has been opened since this version was derived.
    fn is_outdated<'a, I: IntoIterator<Item = &'a StoreFacts>>(
        &self,
        stores: impl Fn() -> I,
    ) -> bool {
        let Some(origins) = &self.origins else {
            return false;
        };

        self.next.get().is_some() || stores().into_iter().ne(origins)
    }

    /// As [`current`](Self::current), for a layer in front of one store. `derive` gets the first
    /// value, and the store's properties.
    pub(crate) fn of_one(
        &self,
        store: &impl SessionStore,
        derive: impl Fn(&T, &StoreFacts) -> T,
    ) -> &T {
        // If the store opens between the two readings, the value is only derived once more.
        self.current(|| [store.facts()], |_| derive(&self.value, store.facts()))
    }
}
