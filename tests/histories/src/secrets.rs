//! The naive oracle's rules for secrets: which one is current, and how one follows another.

use session_core::store::record::Renewal;

use crate::plain::{Secret, Stands};
use crate::state::{FOREVER, GRACE, OVERLAP, after};

/// A secret is presented for the first time: it becomes a current one, and the overlap of all
/// issued before it begins.
pub(crate) fn promote(secrets: &mut [Secret], hash: &[u8; 32], now: u64) {
    let Some(first) = secrets.iter().position(|secret| {
        secret.hash == *hash && secret.state == Stands::Unpresented && now < secret.accepted_until
    }) else {
        return;
    };
    let overlap_ends = after(now, OVERLAP);
    for secret in &mut secrets[..first] {
        secret.accepted_until = secret.accepted_until.min(overlap_ends);
        if secret.state == Stands::Current {
            secret.state = Stands::Former;
        }
    }
    secrets[first].state = Stands::Current;
    secrets[first].accepted_until = FOREVER;
}

/// Returns true if a secret may be followed by another.
pub(crate) fn is_replaceable(secret: &Secret, now: u64) -> bool {
    matches!(secret.state, Stands::Current | Stands::Unpresented) && now < secret.accepted_until
}

/// A secret is added. Says whether it may be.
pub(crate) fn renew(secrets: &mut Vec<Secret>, renewal: &Renewal, now: u64) -> bool {
    let replaced = secrets
        .iter()
        .find(|secret| secret.hash == *renewal.replaces.as_bytes());
    let may_be_replaced = replaced.is_some_and(|secret| is_replaceable(secret, now));
    let one_waits = secrets
        .iter()
        .any(|secret| secret.state == Stands::Unpresented && now < after(secret.issued, GRACE));
    if renewal.soft && (one_waits || !may_be_replaced) {
        return true;
    }
    if !may_be_replaced {
        return false;
    }
    if !renewal.soft {
        // Whoever holds an older cookie is out at once.
        for secret in secrets.iter_mut() {
            secret.accepted_until = secret.accepted_until.min(now);
            secret.state = match secret.state {
                Stands::Current => Stands::Former,
                Stands::Unpresented => Stands::Withdrawn,
                other => other,
            };
        }
    }
    secrets.push(Secret {
        hash: *renewal.issue.as_bytes(),
        issued: now,
        accepted_until: FOREVER,
        state: Stands::Unpresented,
    });
    // Beyond four, the oldest that is not current goes; if all are, the oldest.
    if secrets.len() > 4 {
        let dispensable = secrets[..4]
            .iter()
            .position(|secret| secret.state != Stands::Current);
        secrets.remove(dispensable.unwrap_or(0));
    }
    true
}
