//! Power cuts, and the waits for the disk that protect against them.

use std::time::Duration;

use futures_util::future::{join_all, join3};
use session_core::ManualClock;
use session_core::store::record::Revision;
use session_core::store::{Change, Remember, Scan as _, SessionId, SessionStore as _};
use store_sqlite::{SqliteStore, SqliteStoreBuilder};
use test_servers::BlockDisk;
use test_support::sessions::{applied, fresh_subject, set, touch, user, visitor};
use test_support::time::TIME_LIMIT;

/// The number of changes, or of rounds of them, whose flushes are counted.
const ROUNDS: u64 = 50;

fn builder(disk: &BlockDisk, query: &str) -> SqliteStoreBuilder {
    let url = format!("sqlite:{}?{query}", disk.path("sessions.db"));
    SqliteStore::builder(url).timeout(TIME_LIMIT)
}

/// The live sessions, with their revisions. Only a touch changes neither.
async fn contents(store: &SqliteStore) -> Vec<(SessionId, Revision)> {
    let sessions = store.scan(None, 1_000).await.unwrap().into_iter();
    sessions
        .map(|(id, record)| (id, record.revision()))
        .collect()
}

/// A later commit would flush the earlier ones too, so each kind of change gets its own power cut.
#[tokio::test]
#[ignore = "it is in a higher tier, and needs root to mount a disk: cargo xtask test --ci"]
async fn a_power_cut_undoes_no_acknowledged_change() {
    let disk = BlockDisk::mount();
    let store = builder(&disk, "").open().await.unwrap();
    let assert_kept = async |change: &str| {
        let disk = disk.after_power_cut();
        let restarted = builder(&disk, "").open().await.unwrap();
        assert_eq!(
            contents(&restarted).await,
            contents(&store).await,
            "{change}"
        );
    };

    let id = visitor(&store).await;
    assert_kept("a new session").await;

    applied(store.apply(id, &set("cart", "1").touch(), None).await);
    assert_kept("an edit with a touch").await;

    applied(store.apply(id, &Change::new().clear(), None).await);
    assert_kept("a removal").await;

    assert!(store.delete(id, Remember::Id).await.unwrap());
    assert_kept("a sign-out").await;

    let alice = fresh_subject();
    let laptop = user(&store, &alice).await;
    user(&store, &alice).await;
    assert_kept("a sign-in").await;

    store.delete_many(&[laptop], &mut Vec::new()).await.unwrap();
    assert_kept("a sign-out by an operator").await;

    assert_eq!(store.revoke(&alice, None).await.unwrap().len(), 1);
    assert_kept("a revoke").await;

    // On one thread, the first touch is sent alone, and the others share the sign-out's commit.
    let ids = join_all((0..20).map(|_| visitor(&store))).await;
    let touch_all = async |ids: &[SessionId]| {
        let touches = ids
            .iter()
            .map(async |id| store.apply(*id, &touch(), None).await);
        join_all(touches).await
    };
    let sign_out = store.delete(ids[0], Remember::Id);
    let (_, was_live, _) = join3(touch_all(&ids[1..10]), sign_out, touch_all(&ids[10..])).await;
    assert!(was_live.unwrap());
    assert_kept("a sign-out among touches").await;
}

/// Returns whether edits wait for the disk, and whether touches do.
async fn waits(disk: &BlockDisk, builder: SqliteStoreBuilder) -> [bool; 2] {
    let clock = ManualClock::default();
    let store = builder.clock(clock.clone()).open().await.unwrap();
    let id = visitor(&store).await;

    let each_waits = async |change: &dyn Fn(u64) -> Change| {
        let before = disk.flushes();
        for number in 0..ROUNDS {
            clock.advance(Duration::from_secs(1));
            applied(store.apply(id, &change(number), None).await);
        }
        // Checkpoints cause a few flushes with any setting.
        disk.flushes() - before >= ROUNDS
    };

    let edits = each_waits(&|number| set("count", &number.to_string())).await;
    let touches = each_waits(&|_| touch()).await;
    [edits, touches]
}

#[tokio::test]
#[ignore = "it is in a higher tier, and needs root to mount a disk: cargo xtask test --ci"]
async fn the_builder_or_the_url_chooses_the_commits_that_wait_for_the_disk() {
    let disk = BlockDisk::mount();
    for (builder, expected) in [
        (builder(&disk, ""), [true, false]),
        (builder(&disk, "").synchronous_full(), [true, true]),
        (builder(&disk, "synchronous=FULL"), [true, true]),
        (builder(&disk, "").synchronous_normal(), [false, false]),
        (builder(&disk, "synchronous=normal"), [false, false]),
    ] {
        let options = format!("{builder:?}");
        assert_eq!(waits(&disk, builder).await, expected, "{options}");
    }
}

#[tokio::test]
#[ignore = "it is in a higher tier, and needs root to mount a disk: cargo xtask test --ci"]
async fn concurrent_writers_share_their_waits_for_the_disk() {
    let disk = BlockDisk::mount();
    let store = builder(&disk, "").open().await.unwrap();
    let ids = join_all((0..64).map(|_| visitor(&store))).await;
    let writer = async |id: &SessionId| {
        for number in 0..ROUNDS {
            applied(
                store
                    .apply(*id, &set("count", &number.to_string()), None)
                    .await,
            );
        }
    };

    // The file system may need more than one flush for a sync, so a lone writer sets the scale.
    let start = disk.flushes();
    writer(&ids[0]).await;
    let alone = disk.flushes() - start;

    let start = disk.flushes();
    join_all(ids.iter().map(writer)).await;
    let together = disk.flushes() - start;

    println!("{alone} flushes for one writer, {together} for 64");
    assert!(together * 10 < alone * 64);
}
