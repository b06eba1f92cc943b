//! The relay from a store's feed to a server, which can delay or drop messages.

use futures_util::FutureExt as _;
use session_core::store::feed::{Feed, FeedItem, FeedPublisher};
use tokio::sync::watch;

use crate::moves::FeedState;

/// Passes on the items of `source` as `state` allows.
pub(super) fn relay(mut source: Feed, mut state: watch::Receiver<FeedState>) -> Feed {
    let publisher = FeedPublisher::new(256);
    let feed = publisher.subscribe();
    tokio::spawn(async move {
        while let Some(mut item) = source.next().await {
            let is_lost = *state.borrow() == FeedState::Cut;
            let is_working = |state: &FeedState| *state == FeedState::Working;
            if state.wait_for(is_working).await.is_err() {
                return;
            }
            if is_lost {
                while source.next().now_or_never().flatten().is_some() {}
                item = FeedItem::Gap;
            }
            publisher.send(item);
        }
    });
    feed
}
