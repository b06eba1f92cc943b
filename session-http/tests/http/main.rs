//! The request step, the response step and CSRF protection, without any framework.

#![cfg(test)]

mod cookie_key;
mod cookies;
mod csrf;
mod header;
mod previous_cookie;
mod problems;
mod requests;
mod responses;
mod resubmit;
mod site;
mod sticky;
mod world;
