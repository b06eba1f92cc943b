//! The cases, by subject.

mod browsers;
mod caching;
mod cookies;
mod failures;
mod foreign;
mod guard;
mod in_flight;
mod lifetimes;
mod members;
mod nested;
mod old_cookies;
mod origins;
mod pages;
mod paths;
mod people;
mod prefetch;
mod races;
mod refusals;
mod streams;
mod tokens;
mod users;
mod way;
mod wire;

use crate::suite::Case;

pub(crate) fn all() -> Vec<Case> {
    [
        cookies::cases(),
        caching::cases(),
        guard::cases(),
        foreign::cases(),
        origins::cases(),
        members::cases(),
        nested::cases(),
        pages::cases(),
        paths::cases(),
        people::cases(),
        way::cases(),
        users::cases(),
        browsers::cases(),
        prefetch::cases(),
        refusals::cases(),
        failures::cases(),
        in_flight::cases(),
        races::cases(),
        old_cookies::cases(),
        lifetimes::cases(),
        streams::cases(),
        tokens::cases(),
        wire::cases(),
    ]
    .into_iter()
    .flatten()
    .collect()
}
