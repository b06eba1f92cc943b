//! The identity of a session: its user, and the impersonator if there is one.

use std::collections::BTreeMap;

use super::link::ChildLink;
use super::reserved::{self, CONFIRMED, FACTORS, PARENT};
use crate::name::Subject;
use crate::store::record::Record;
use crate::time::Timestamp;

/// The user of a session, with the impersonator and the factors.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Identity {
    /// The user whose pages the session shows.
    pub subject: Subject,
    /// The [impersonator](crate::SessionHandle::act_as); `None` if the user is signed in
    /// themselves.
    #[doc(alias = "impersonator")]
    pub actor: Option<Subject>,
    /// The time of the sign-in, or of the last [confirmation](crate::SessionHandle::confirm). A web
    /// view begins with that of the phone, and an [adopted](crate::Adoption) session or a single
    /// sign-on without [its time](crate::SignIn::authenticated_at) with 1970.
    #[doc(alias = "auth_time")]
    pub authenticated_at: Timestamp,
    /// The [factors](crate::SignIn::factor) that the user has given, each with its last time.
    pub factors: BTreeMap<String, Timestamp>,
    /// The time of the last [confirmation](crate::SessionHandle::confirm), if there was one.
    pub confirmed_at: Option<Timestamp>,
    /// `true` if the session is bound to its device, and this request has the bound cookie.
    pub is_bound: bool,
}

/// Reads an entry that holds factors with their times.
pub(crate) fn factors_in(record: &Record, entry: &str) -> BTreeMap<String, Timestamp> {
    reserved::read(record, entry).unwrap_or_default()
}

impl Identity {
    /// Reads who is signed in from a session's record; `None` if nobody is. A record has a
    /// [subject](Record::subject) of its own only if it is not a child session (an impersonation or
    /// a web view).
    ///
    /// ```
    /// # use session_core::Identity;
    /// # test_example::alice(async |session| {
    /// let record = session.record().await?.ok_or("no session")?;
    /// assert_eq!(Identity::of(&record).ok_or("nobody")?.subject.as_str(), "alice");
    /// # Ok(()) });
    /// ```
    #[must_use]
    pub fn of(record: &Record) -> Option<Self> {
        Self::with_confirmations(record, |_| true)
    }

    /// Reads an identity with those confirmations whose time `counts`.
    pub(crate) fn with_confirmations(
        record: &Record,
        counts: impl Fn(Timestamp) -> bool,
    ) -> Option<Self> {
        let (subject, actor, signed_in_at) = match reserved::read::<ChildLink>(record, PARENT) {
            Some(link) => (link.subject, link.actor, link.authenticated_at),
            None => {
                let subject = Subject::new(record.subject()?).ok()?;
                (subject, None, reserved::signed_in_at(record))
            }
        };

        let mut confirmed = factors_in(record, CONFIRMED);
        confirmed.retain(|_, at| counts(*at));
        let confirmed_at = confirmed.values().copied().max();

        let mut factors = factors_in(record, FACTORS);
        factors.extend(confirmed);

        Some(Self {
            subject,
            actor,
            authenticated_at: factors.values().copied().fold(signed_in_at, Ord::max),
            factors,
            confirmed_at,
            // This depends on the request's cookies, so a record cannot tell.
            is_bound: false,
        })
    }
}
