//! The properties of a layer, which follow those of the stores behind it.

use std::ptr;
use std::sync::OnceLock;

use session_core::store::{SessionStore, StoreFacts};

/// A value that a layer derives from the properties of its stores, and derives again whenever one
/// of them has been opened. Earlier versions are kept, because callers may still borrow them.
#[derive(Debug)]
pub(crate) struct Derived<T> {
    value: T,
    /// The addresses of the properties that it was derived from; `None` if they are final. Nobody
    /// can change a `&StoreFacts`, so other properties have another address.
    origins: Option<Vec<usize>>,
    next: OnceLock<Box<Self>>,
}

impl<T> Derived<T> {
    /// Keeps a value that was derived from the properties `stores`.
    pub(crate) fn new(stores: &[&StoreFacts], value: T) -> Self {
        let may_change = stores.iter().any(|facts| facts.is_provisional);
        Self {
            value,
            origins: may_change.then(|| stores.iter().copied().map(address).collect()),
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
        while let Some(origins) = &version.origins
            && (version.next.get().is_some()
                || !origins
                    .iter()
                    .copied()
                    .eq(stores().into_iter().map(address)))
        {
            version = version.next.get_or_init(|| {
                let stores: Vec<_> = stores().into_iter().collect();
                Box::new(Self::new(&stores, derive(&stores)))
            });
        }
        &version.value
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

fn address(facts: &StoreFacts) -> usize {
    ptr::from_ref(facts).addr()
}
