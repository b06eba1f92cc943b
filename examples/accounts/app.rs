//! The state that all handlers share.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use session_tower::{BoxError, SignInQuery, Site};

use super::db::Db;
use super::mail::{self, Mail, Mailer};
use super::passwords::Policy;

pub const NOT_YOU: &str = "If you did not request this, ignore this email.";

pub type Routes = axum::Router<Arc<App>>;
pub type Shared = State<Arc<App>>;

pub struct App {
    /// The public address, for links. Never take it from `Host`, which the client chooses.
    pub site: Site,
    /// The number of proxies in front. With too few, all clients share one rate limit.
    pub proxies: usize,
    pub mailer: Mailer,
    pub policy: Policy,
    pub db: Db,
}

impl App {
    /// Sends a mail, and does not wait for its delivery.
    pub fn mail(&self, to: &str, subject: &'static str, text: &str) {
        (self.mailer)(Mail {
            to: to.to_owned(),
            subject,
            text: format!("{text}\n\nThis email is from {}", self.site.url("/")),
        });
    }

    /// Tells a user what has happened to their account, and what to do if it was not them.
    pub fn notify(&self, to: &str, subject: &'static str, advice: &str) {
        self.mail(to, subject, &format!("{subject}. {advice}"));
    }

    /// Mails a one-time link. The subject also begins the text, so phrase it as "Sign in".
    pub fn mail_link(&self, to: &str, subject: &'static str, path: &str, lifetime: Duration) {
        let link = self.link(path, lifetime);
        self.mail(to, subject, &format!("{subject} with {link}\n\n{NOT_YOU}"));
    }

    /// Returns the end of a sentence that offers a one-time link, and then that link.
    pub fn link(&self, path: &str, lifetime: Duration) -> String {
        let lifetime = match lifetime.as_secs() / 60 {
            minutes @ ..120 => format!("{minutes} minutes"),
            minutes => format!("{} hours", minutes / 60),
        };
        let url = self.site.url(path);
        format!("this link. It works once, within {lifetime}:\n{url}")
    }

    /// Tells somebody who has asked for a link why there is none. Only their mailbox learns it.
    pub fn mail_no_account(&self, to: &str, query: &SignInQuery) {
        let text = format!(
            "You asked for a link, but this address has no active account.\n\
             Try another address or, if you never finished signing up, begin again:\n\
             {}\n\n{NOT_YOU}",
            self.site.url(&format!("/sign-up{query}"))
        );
        self.mail(to, "This address has no account", &text);
    }
}

/// Runs work whose duration or failure would reveal whether an address has an account.
pub fn in_background(work: impl Future<Output = Result<(), BoxError>> + Send + 'static) {
    mail::spawn(async move {
        if let Err(error) = work.await {
            tracing::error!(?error, "a mail was not sent");
        }
    });
}
