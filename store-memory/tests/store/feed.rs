//! The feed of this store, beyond the cases of the suite.

use session_core::store::feed::FeedItem;
use session_core::store::record::{Renewal, SessionSecret};
use session_core::store::{Change, Remember, SessionStore};

use crate::{apply, create, new_record, set, sign_in, store};

#[tokio::test]
async fn one_sessions_items_come_in_the_order_in_which_they_happened() {
    let (store, _) = store(|builder| builder);
    let mut feed = store.abilities().watch.unwrap().watch();
    let id = sign_in(&store, "alice").await.unwrap();
    let first = crate::load(&store, id)
        .await
        .unwrap()
        .slots()
        .next()
        .unwrap();
    let renewal = Renewal {
        issue: SessionSecret::generate().hash(),
        replaces: first.hash,
        soft: false,
    };
    for change in [
        Change::new().promote(first.hash),
        set("a", 10).touch(),
        Change::new().promote(first.hash),
        Change::new().touch(),
        set("a", 11).renew(renewal),
    ] {
        apply(&store, id, &change).await.unwrap();
    }
    store.delete(id, Remember::Id).await.unwrap();
    store.delete(id, Remember::Id).await.unwrap();
    let other = create(&store, &new_record()).await.unwrap();
    store.delete(other, Remember::Id).await.unwrap();
    let expected = [
        FeedItem::Renewed(id),
        FeedItem::Changed(id),
        FeedItem::Renewed(id),
        FeedItem::Changed(id),
        FeedItem::Ended(id),
        FeedItem::Ended(other),
    ];
    for item in expected {
        assert_eq!(feed.next().await, Some(item));
    }
}

#[tokio::test]
async fn a_feed_ends_with_the_last_clone_of_its_store() {
    let (store, _) = store(|builder| builder);
    let clone = store.clone();
    let mut feed = store.abilities().watch.unwrap().watch();
    drop(store);
    let id = create(&clone, &new_record()).await.unwrap();
    clone.delete(id, Remember::Id).await.unwrap();
    drop(clone);
    assert_eq!(feed.next().await, Some(FeedItem::Ended(id)));
    assert_eq!(feed.next().await, None);
}
