//! The optional `Watch`: a feed of what ended or was renewed.

use std::collections::HashSet;

use fastrand::Rng;
use futures_util::future::join_all;
use session_core::store::feed::{Feed, FeedItem};
use session_core::store::{Change, Remember, SessionId, SharedStore};

use super::limit::{end_oldest, refuse};
use super::purge::purge_all;
use crate::case::Case;
use crate::context::{Context, fresh_id, fresh_secret, fresh_subject};
use crate::expect::{ExpectAdmission, ExpectLoaded};
use crate::sample::{
    lasting, millis, mins, promote, renew, renew_softly, secs, set, sorted, touch,
};

pub(super) fn cases() -> Vec<Case> {
    cases![
        /// Deletes, revokes, evicts and replaces sessions while reading the feed.
        watch_tells_of_every_way_to_end_once: Watch + Exclusive + OneLimit,
        /// Renews and presents secrets while reading the feed.
        watch_tells_of_renewals_and_of_first_presentations: Watch + Exclusive,
        /// Shortens a session while reading the feed.
        watch_tells_of_a_shortened_life: Watch + Exclusive,
        /// Makes calls that end and renew nothing, then a delete, while reading the feed.
        watch_tells_nothing_of_what_did_not_happen: Watch + Exclusive + OneLimit,
        /// Lets sessions expire, deletes and purges them while reading the feed.
        watch_tells_of_no_expiry: Watch + Clock,
        /// Deletes a session while reading three feeds.
        watch_tells_every_reader: Watch + Exclusive,
        /// Renews and deletes through one handle while reading the feed of another.
        watch_tells_of_what_other_handles_did: Watch + Exclusive + SecondHandle,
        /// Deletes four sessions, calls `echo`, then reads the feed up to the nonce.
        watch_gives_a_nonce_back_after_the_ends_before_it: Watch,
    ]
}

/// The next item, except those that a store may publish besides: a change, or a nonce of somebody
/// else.
pub(super) async fn next(feed: &mut Feed) -> FeedItem {
    loop {
        let item = tokio::time::timeout(secs(10), feed.next()).await;
        match item
            .expect("the feed delivers within 10 s")
            .expect("the store is open")
        {
            FeedItem::Changed(_) | FeedItem::Echo(_) => {}
            item => return item,
        }
    }
}

/// Destroys a session and expects that to be the next item of the feed.
async fn expect_nothing_more(given: &Context, feed: &mut Feed) {
    let last = given.visitor().await.id;
    expect_eq!(given.delete(last).await, true);
    expect_eq!(next(feed).await, FeedItem::Ended(last));
}

/// Expects the next items of the feed to be the ends of these sessions, in any order.
async fn ends(feed: &mut Feed, ids: impl IntoIterator<Item = SessionId>) {
    let expected = sorted(ids);
    let mut published = Vec::new();
    for _ in &expected {
        match next(feed).await {
            FeedItem::Ended(id) => published.push(id),
            other => panic!("expected an end, the feed delivered {other:?}"),
        }
    }

    expect_eq!(sorted(published), expected);
}

/// Subscribes to the feed, and skips the items of earlier cases that are still on their way: it
/// sends a nonce, and reads up to its echo.
pub(super) async fn watch(store: &SharedStore, rng: &mut Rng) -> Feed {
    let watch = store.abilities().watch.unwrap();
    let mut feed = watch.watch();
    let nonce = rng.u64(..);
    watch.echo(nonce).await.unwrap();

    loop {
        let item = tokio::time::timeout(secs(10), feed.next())
            .await
            .expect("a nonce comes back within 10 s")
            .unwrap();
        if item == FeedItem::Echo(nonce) {
            return feed;
        }
    }
}

async fn watch_tells_of_every_way_to_end_once(given: Context) {
    let mut feed = watch(given.store(), &mut given.rng()).await;
    let (subject, user) = given.some_user().await;
    let visitor = given.visitor().await;

    for id in [user.id, visitor.id] {
        expect_eq!(given.delete(id).await, true);
        ends(&mut feed, [id]).await;
    }

    let page = given.users(&subject, 2).await;
    let mut ended = Vec::new();
    given.store().delete_many(&page, &mut ended).await.unwrap();
    ends(&mut feed, page).await;

    let revoked = given.users(&subject, 2).await;
    let kept = given.user(&subject).await.id;
    given.store().revoke(&subject, Some(kept)).await.unwrap();
    ends(&mut feed, revoked).await;

    let ticket = given.ticket(&subject).await;
    let id = given.id_of(&subject);
    let admission = given.sign_in(&ticket, id, end_oldest(1)).await;
    expect_eq!(admission.admitted().1, [kept]);
    ends(&mut feed, [kept]).await;

    let later = given.id_of(&subject);
    let admission = given.sign_in(&ticket.next_attempt(), later, None).await;
    expect_eq!(admission.admitted().1, [id]);
    ends(&mut feed, [id]).await;
    expect_nothing_more(&given, &mut feed).await;
}

async fn watch_tells_of_renewals_and_of_first_presentations(given: Context) {
    let mut feed = watch(given.store(), &mut given.rng()).await;
    let (_, user) = given.some_user().await;
    let visitor = given.visitor().await;

    given.change(user.id, promote(user.secret)).await;
    expect_eq!(next(&mut feed).await, FeedItem::Renewed(user.id));

    for session in [user, visitor] {
        let next_secret = fresh_secret();
        given
            .change(session.id, renew(session.secret, next_secret))
            .await;
        expect_eq!(next(&mut feed).await, FeedItem::Renewed(session.id));

        given.change(session.id, promote(next_secret)).await;
        expect_eq!(next(&mut feed).await, FeedItem::Renewed(session.id));

        given
            .change(session.id, renew_softly(next_secret, fresh_secret()))
            .await;
        expect_eq!(next(&mut feed).await, FeedItem::Renewed(session.id));
    }

    expect_nothing_more(&given, &mut feed).await;
}

/// Otherwise a cache on another server would answer from its copy after the new deadline.
async fn watch_tells_of_a_shortened_life(given: Context) {
    let id = given.visitor().await.id;
    let mut feed = watch(given.store(), &mut given.rng()).await;
    given.change(id, Change::new().shorten(mins(5))).await;

    let receiving = async {
        loop {
            let item = feed.next().await.expect("the store is open");
            if let FeedItem::Renewed(published) | FeedItem::Changed(published) = item {
                return expect_eq!(published, id);
            }
        }
    };

    let published = tokio::time::timeout(secs(10), receiving).await;
    published.expect("the feed delivers within 10 s");
}

async fn watch_tells_nothing_of_what_did_not_happen(given: Context) {
    let (subject, user) = given.some_user().await;
    let ended = given.visitor().await;
    let mut feed = watch(given.store(), &mut given.rng()).await;

    expect_eq!(given.delete(ended.id).await, true);
    ends(&mut feed, [ended.id]).await;

    expect_eq!(given.delete(ended.id).await, false);
    expect_eq!(given.delete(fresh_id()).await, false);
    given.apply(ended.id, &set("a", "1"), None).await.unwrap();

    given.change(user.id, set("a", "1")).await;
    given.change(user.id, touch()).await;
    given.change(user.id, promote(fresh_secret())).await;
    given.change(user.id, Change::new().clear()).await;

    let conflict = renew(fresh_secret(), fresh_secret());
    given.apply(user.id, &conflict, None).await.unwrap();

    given.store().revoke(&fresh_subject(), None).await.unwrap();
    given.store().revoke(&subject, Some(user.id)).await.unwrap();

    let ticket = given.ticket(&subject).await;
    let id = given.id_of(&subject);
    let refused = given.sign_in(&ticket, id, refuse(1)).await;
    refused.limit_reached();

    expect_nothing_more(&given, &mut feed).await;
}

async fn watch_tells_of_no_expiry(given: Context) {
    let mut feed = watch(given.store(), &mut given.rng()).await;
    let mut ids = Vec::new();
    for _ in 0..3 {
        ids.push(given.visitor_for(lasting(mins(1))).await.id);
    }

    given.advance(mins(1) + millis(1));
    for id in &ids {
        given.load(*id).await.absent();
        expect_eq!(given.delete(*id).await, false);
    }

    let last = given.visitor().await.id;
    purge_all(given.store(), 100).await;
    expect_eq!(given.delete(last).await, true);

    loop {
        match next(&mut feed).await {
            FeedItem::Ended(id) if id == last => break,
            FeedItem::Ended(id) => assert!(
                !ids.contains(&id),
                "an expiry must not be reported as an ended session"
            ),
            _ => {}
        }
    }
}

async fn watch_tells_every_reader(given: Context) {
    let mut rng = given.rng();
    let mut feeds = [
        watch(given.store(), &mut rng).await,
        watch(given.store(), &mut rng).await,
        watch(given.store(), &mut rng).await,
    ];

    let id = given.visitor().await.id;
    expect_eq!(given.delete(id).await, true);

    for feed in &mut feeds {
        expect_eq!(next(feed).await, FeedItem::Ended(id));
    }
}

async fn watch_tells_of_what_other_handles_did(given: Context) {
    let mut feed = watch(given.store(), &mut given.rng()).await;
    let visitor = given.visitor().await;

    let renewal = renew(visitor.secret, fresh_secret());
    given
        .handle(1)
        .apply(visitor.id, &renewal, None)
        .await
        .unwrap();
    expect_eq!(next(&mut feed).await, FeedItem::Renewed(visitor.id));

    assert!(
        given
            .handle(1)
            .delete(visitor.id, Remember::Id)
            .await
            .unwrap()
    );
    expect_eq!(next(&mut feed).await, FeedItem::Ended(visitor.id));
}

async fn watch_gives_a_nonce_back_after_the_ends_before_it(given: Context) {
    let mut rng = given.rng();
    for round in 0..20 {
        let mut feed = watch(given.store(), &mut rng).await;

        let mut ends = Vec::new();
        for at in 0..4 {
            let id = given.visitor().await.id;
            let store = given.handle(round + at);
            ends.push(async move {
                expect_eq!(store.delete(id, Remember::Id).await.unwrap(), true);
                id
            });
        }
        let mut ended: HashSet<SessionId> = join_all(ends).await.into_iter().collect();

        let nonce = rng.u64(..);
        let watch = given.store().abilities().watch.unwrap();
        watch.echo(nonce).await.unwrap();

        loop {
            let item = tokio::time::timeout(secs(10), feed.next()).await;
            match item.expect("a nonce comes back within 10 s").unwrap() {
                FeedItem::Ended(id) => {
                    ended.remove(&id);
                }
                // Earlier items may be missing, and the feed says so.
                FeedItem::Gap => ended.clear(),
                FeedItem::Echo(back) if back == nonce => break,
                _ => {}
            }
        }

        assert!(
            ended.is_empty(),
            "{ended:?} ended before the nonce was sent"
        );
    }
}
