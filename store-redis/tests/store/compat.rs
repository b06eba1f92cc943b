//! Deprecated items that released programs may use.

use crate::support::start;

#[tokio::test]
async fn the_sign_in_by_steps_still_works() {
    let (_server, store) = start().await;
    test_support::sign_in_steps::check(&store).await;
}
