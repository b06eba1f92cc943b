//! Version 1 of the row in which a `DatabaseStore` keeps the fingerprint of its sharding key.

use session_core::store::database::{DatabaseStore, Row};
use session_core::store::{Sharding, StoreFacts};

use crate::database::{Table, create};

/// Released servers look for this id, and refuse to work if they find other data there.
#[tokio::test]
async fn the_row_is_what_a_release_wrote() {
    let released = Row {
        id: 0x476f_c5d9_21dd_7bb0_fea7_26c7_dd68_f558_u128.to_be_bytes(),
        subject: None,
        expires_at: 3_576_803_600_000,
        data: vec![0x03, 0x01, 0xe6, 0x57, 0x9d, 0x34, 0x73, 0x7b, 0x83],
    };

    let table = Table::default();
    let store = DatabaseStore::new(table.clone(), StoreFacts::new("table"))
        .clock(table.clock.clone())
        .sharding(Sharding::keyed(&[7; 32]));
    create(&store).await;

    assert_eq!(table.rows.lock().await.get(&released.id), Some(&released));
}
