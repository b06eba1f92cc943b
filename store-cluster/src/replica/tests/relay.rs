//! Relaying around a missing link.

use super::support::{NOW, link, replica, talk};
use crate::replica::Effects;

#[test]
fn a_relay_vouches_only_for_a_node_that_has_answered_since_it_was_missed() {
    let [mut origin, mut relay, mut target] = [1, 2, 3].map(replica);
    link(&mut origin, &mut relay);
    link(&mut origin, &mut target);
    link(&mut relay, &mut target);
    talk(&mut relay, &mut target);

    origin.unlinked(target.me(), &mut Effects::new());
    origin.tick(NOW, &mut Effects::new());
    talk(&mut origin, &mut relay);
    assert_eq!(origin.reached(), [relay.me()].into());

    // The answer needs no tick.
    talk(&mut relay, &mut target);
    talk(&mut origin, &mut relay);
    assert_eq!(origin.reached(), [relay.me(), target.me()].into());
}
