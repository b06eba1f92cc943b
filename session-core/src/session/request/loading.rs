//! One load at a time for each request.
//!
//! A plain lock would deadlock if its holder is no longer polled, as in a branch of `select!` or an
//! item of `buffered`. So whoever has to wait for a load polls it.

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, WeakShared};
use parking_lot::Mutex;

use crate::session::error::SessionError;

type Load = BoxFuture<'static, Result<(), SessionError>>;

/// The load in progress. It is cancelled if all who wait for it are dropped.
#[derive(Debug, Default)]
pub(crate) struct Loading(Mutex<Option<WeakShared<Load>>>);

impl Loading {
    /// Runs `load` once no other load is in progress.
    pub(crate) async fn run(&self, load: Load) -> Result<(), SessionError> {
        let load = load.shared();
        loop {
            let earlier = {
                let mut current = self.0.lock();
                match current.as_ref().and_then(WeakShared::upgrade) {
                    Some(earlier) if earlier.peek().is_none() => earlier,
                    _ => {
                        *current = load.downgrade();
                        break;
                    }
                }
            };
            // Its own caller gets the error.
            let _ = earlier.await;
        }
        load.await
    }
}
