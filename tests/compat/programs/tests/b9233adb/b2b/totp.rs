//! Time-based one-time passwords (RFC 6238): HMAC-SHA-1, six digits, steps of 30 seconds.

use std::time::{SystemTime, UNIX_EPOCH};

use hmac::{Hmac, KeyInit, Mac};
use subtle::ConstantTimeEq;

/// The number of the current time step.
#[allow(clippy::disallowed_methods, reason = "phones use the real time")]
pub fn now() -> i64 {
    let time = SystemTime::now().duration_since(UNIX_EPOCH);
    time.unwrap_or_default().as_secs() as i64 / 30
}

pub fn code(key: &[u8], step: i64) -> String {
    let mac = Hmac::<sha1::Sha1>::new_from_slice(key).expect("HMAC takes keys of any length");
    let hash = mac.chain_update(step.to_be_bytes()).finalize().into_bytes();

    let at = usize::from(hash[19] & 0xf);
    let number = u32::from_be_bytes([hash[at] & 0x7f, hash[at + 1], hash[at + 2], hash[at + 3]]);
    format!("{:06}", number % 1_000_000)
}

/// Finds the step to which this code belongs. The phone's clock may be one step off.
pub fn step_of(key: &[u8], given: &str, now: i64) -> Option<i64> {
    let given = given.trim().as_bytes();
    (now - 1..=now + 1).rfind(|&step| code(key, step).as_bytes().ct_eq(given).into())
}
