//! Authentication: signing in and out, CSRF protection, and a user's devices.

pub(super) mod admin;
pub(super) mod csrf;
pub(super) mod device;
pub(super) mod identity;
pub(super) mod keep;
pub(super) mod notices;
pub(super) mod second_factor;
pub(super) mod sign_in;
pub(super) mod sign_out;
