//! The person in front of the page, as far as the page's requests tell.

use std::collections::BTreeMap;

use axum::body::Bytes;
use axum::http::Response;
use parking_lot::Mutex;

use super::http::Jar;
use super::strategy::{ByStrategy, Strategy};
use super::visitors::Identity;

/// The places to which the page sends requests: a way to keep sessions, or the cookie that is
/// simply trusted.
pub(super) type Place = Option<Strategy>;

/// The person who signed in last, as far as the page's requests tell. Each page knows its own
/// sessions by their ids, so several browsers can use the lab at once.
#[derive(Debug, Default)]
pub(super) struct PageUser(Mutex<Known>);

#[derive(Debug, Default)]
struct Known {
    jars: BTreeMap<Place, Jar>,
    stolen: BTreeMap<Place, Jar>,
    ways: ByStrategy<Presence>,
}

/// The person's state in one way.
#[derive(Clone, Debug, Default)]
pub(super) struct Presence {
    /// The user that the last response named.
    pub(super) user: Option<String>,
    /// `true` from a sign-in until the person signs out.
    pub(super) has_signed_in: bool,
    /// The server that answered last.
    pub(super) server: Option<&'static str>,
}

impl PageUser {
    pub(super) fn presence(&self, strategy: Strategy) -> Presence {
        self.0.lock().ways.get(strategy).clone()
    }

    /// Copies the person's cookies of the moment, for a thief.
    pub(super) fn steal(&self) {
        let mut known = self.0.lock();
        known.stolen = known.jars.clone();
    }

    pub(super) fn stolen(&self, place: Place) -> Jar {
        self.0
            .lock()
            .stolen
            .get(&place)
            .cloned()
            .unwrap_or_default()
    }

    /// Remembers the cookies that the browser now has, and the user that the response names.
    pub(super) fn remember(
        &self,
        place: Place,
        path: &str,
        mut jar: Jar,
        server: Option<&'static str>,
        response: &Response<Bytes>,
    ) {
        let mut known = self.0.lock();

        // The requests of another browser say nothing about this person.
        let is_same_browser = known.jars.get(&place).is_none_or(|last| *last == jar);
        let signs_in = path == "/api/sign-in" && response.status().is_success();
        if !is_same_browser && !signs_in {
            return;
        }

        jar.receive(response.headers());
        known.jars.insert(place, jar);

        let Some(strategy) = place else { return };
        let presence = known.ways.get_mut(strategy);
        presence.server = server;

        match path {
            "/api/session" | "/api/sign-in" => {
                presence.user = match Identity::of(response) {
                    Identity::User(user) => Some(user),
                    Identity::Anonymous | Identity::Unknown => None,
                };
                presence.has_signed_in |= presence.user.is_some();
            }
            "/api/sign-out" if response.status().is_success() => {
                presence.user = None;
                presence.has_signed_in = false;
            }
            _ => {}
        }
    }
}
