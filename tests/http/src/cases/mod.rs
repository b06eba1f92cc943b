//! The cases, by subject.

mod adoption;
mod attempts;
mod base_path;
mod binding;
mod browsers;
mod caching;
mod cookies;
mod csrf;
mod error_pages;
mod failures;
mod forms;
mod gateways;
mod in_flight;
mod late_cookies;
mod lifetimes;
mod linked_sessions;
mod neighbours;
mod nested;
mod old_cookies;
mod origins;
mod prefetch;
mod problems;
mod races;
mod return_to;
mod same_site;
mod scripts;
mod signed_in;
mod site;
mod spares;
mod streams;
mod tokens;
mod transient;
mod user_loads;
mod users;
mod wire;

use crate::suite::Case;

pub(crate) fn all() -> Vec<Case> {
    [
        cookies::cases(),
        caching::cases(),
        csrf::cases(),
        site::cases(),
        same_site::cases(),
        origins::cases(),
        signed_in::cases(),
        nested::cases(),
        neighbours::cases(),
        error_pages::cases(),
        base_path::cases(),
        linked_sessions::cases(),
        return_to::cases(),
        scripts::cases(),
        users::cases(),
        user_loads::cases(),
        attempts::cases(),
        forms::cases(),
        browsers::cases(),
        prefetch::cases(),
        problems::cases(),
        failures::cases(),
        in_flight::cases(),
        races::cases(),
        old_cookies::cases(),
        spares::cases(),
        late_cookies::cases(),
        gateways::cases(),
        adoption::cases(),
        binding::cases(),
        lifetimes::cases(),
        streams::cases(),
        tokens::cases(),
        transient::cases(),
        wire::cases(),
    ]
    .into_iter()
    .flatten()
    .collect()
}
