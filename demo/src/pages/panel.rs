//! The panel beside every page, which shows the session as the server sees it.

use maud::{Html, html};
use session_core::Identity;
use session_core::store::record::{RESERVED_PREFIX, SecretState};
use session_core::store::{Record, SessionId, Timestamp};

use super::time::{ago, ahead, format_duration, time};
use super::visitor::Visitor;
use crate::app::App;

/// The maximum number of characters shown of a value.
const MAX_VALUE_CHARS: usize = 120;
/// The maximum number of entries shown. Further entries are only counted.
const MAX_ENTRIES: usize = 20;
/// The beginning of the names of flash messages, which the page shows as notices.
const FLASH_PREFIX: &str = "flashes:";

pub(crate) fn panel(app: &App, visitor: &Visitor) -> Html {
    let live = visitor.live();
    html! {
        aside.panel aria-labelledby="panel-title" data-live[live.is_some()] {
            h2 #panel-title { "This session, as the server sees it" }
            h3 #happenings-title { "What just happened" }
            ol #happenings aria-live="polite" aria-labelledby="happenings-title" {}
            p.hint #happenings-hint {
                @if live.is_some() {
                    "Nothing since you opened this page. Try another tab or a second browser."
                } @else {
                    "Nothing: you have no session."
                }
            }
            div #session-details { (details(app, live)) }
        }
    }
}

/// Renders the part of the panel that changes with the record.
pub(crate) fn details(app: &App, live: Option<(SessionId, &Record)>) -> Html {
    html! {
        @match live {
            Some((id, record)) => {
                div #session-record { (record_details(id, record, app.sessions().now())) }
            }
            None => {
                dl { dt { "Session" } dd { "none: nothing is stored, and there is no cookie" } }
            }
        }

        h3 { "This server" }
        dl {
            dt { "Name" }
            dd { (app.node()) }
            dt { "Cookie" }
            dd { code { (app.cookie().name()) } br; code.dim { (app.cookie().attributes()) } }
            dt { "Store" }
            dd {
                (app.store_name())
                @if app.config().encryption_key.is_some() { ", encrypted" }
                @if let Some(cache) = app.cache_usage() {
                    br;
                    span.dim {
                        "behind a cache, " (cache.hits) " of " (cache.hits + cache.misses)
                        " loads from memory"
                        @if !cache.holds_lease { "; bypassed while the change feed lags" }
                    }
                }
                @if let Some(draining) = app.draining() {
                    br;
                    span.dim {
                        (app.left().unwrap_or_default()) " left in the old store"
                        @if !draining.has_switched() { ", which still gets new sessions" }
                    }
                }
            }
        }
    }
}

/// Renders whose session it is, what it keeps, and when it ends.
fn record_details(id: SessionId, record: &Record, now: Timestamp) -> Html {
    let header = record.header();
    html! {
        dl {
            dt { "Signed in" }
            dd #session-subject {
                @match Identity::of(record) {
                    Some(user) => {
                        strong { (user.subject) }
                        @if let Some(actor) = user.actor { ", impersonated by " strong { (actor) } }
                    }
                    None => { "nobody: an anonymous session" }
                }
            }
        }
        (entries(record))

        h3 { "Times" }
        dl {
            dt { "Expires" }
            dd { (time(record.expires_at(), &ahead(record.expires_at(), now))) }
            @if record.deadline() != record.expires_at() {
                dt { "Absolute expiry" }
                dd { (time(record.deadline(), &ahead(record.deadline(), now))) }
            }
            dt { "Idle timeout" }
            dd { (header.idle.map_or_else(|| "none (“Remember me”)".to_owned(), format_duration)) }
            dt { "Last seen" }
            dd { (time(record.last_seen_at(), &ago(record.last_seen_at(), now))) }
            dt { "Created" }
            dd { (time(record.created_at(), &ago(record.created_at(), now))) }
        }

        h3 { "Credentials" }
        dl {
            dt { "Id" }
            dd { code #session-id { (id) } }
            dt { "Secret" }
            dd { (secrets(record)) }
            @if let Some(renewal) = header.renewal.filter(|_| record.subject().is_some()) {
                dt { "Renewed" }
                dd { "every " (format_duration(renewal)) }
            }
        }
    }
}

/// Renders the number and states of the session's secrets, but never a secret or its hash.
fn secrets(record: &Record) -> Html {
    let count = |state| record.slots().filter(|slot| slot.state == state).count();
    let unseen = count(SecretState::Unpresented);
    let former = count(SecretState::Former);
    html! {
        (if record.was_presented() { "in use" } else { "not used yet" })
        @if record.was_presented() && unseen > 0 { ", " (unseen) " newer but unused" }
        @if former > 0 { ", " (former) " replaced" }
    }
}

fn entries(record: &Record) -> Html {
    let own = || {
        record.entries().filter(|(name, _)| {
            !name.starts_with(RESERVED_PREFIX) && !name.starts_with(FLASH_PREFIX)
        })
    };
    let count = own().count();
    html! {
        h3 { "Entries" }
        @if count == 0 { p.hint { "Nothing yet." } }
        dl.entries {
            @for (name, value) in own().take(MAX_ENTRIES) {
                dt { (name) }
                dd { code { (truncated(value)) } }
            }
        }
        @if count > MAX_ENTRIES { p.hint { "And " (count - MAX_ENTRIES) " more." } }
    }
}

fn truncated(value: &str) -> String {
    if value.chars().count() <= MAX_VALUE_CHARS {
        return value.to_owned();
    }
    let start: String = value.chars().take(MAX_VALUE_CHARS).collect();
    format!("{start}… ({} bytes)", value.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_value_is_truncated_between_characters() {
        let long = "ä".repeat(200);
        assert!(truncated(&long).ends_with("… (400 bytes)"));
        assert_eq!(truncated("1"), "1");
    }
}
