//! Deprecated items that released programs may use.

use test_support::postgres::Schema;

#[tokio::test]
async fn the_sign_in_by_steps_still_works() {
    let schema = Schema::new();
    test_support::sign_in_steps::check(&schema.store().await).await;
}
