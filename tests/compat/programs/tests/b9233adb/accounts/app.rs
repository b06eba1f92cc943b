//! The state that all handlers share.

use std::sync::Arc;

use axum::extract::State;
use session_tower::{BoxError, Site};

use super::db::Db;
use super::mail::{Mail, Mailer};
use super::passwords::Policy;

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
            text: text.to_owned(),
        });
    }
}

/// Runs work whose duration or failure would reveal whether an address has an account.
pub fn in_background(work: impl Future<Output = Result<(), BoxError>> + Send + 'static) {
    tokio::spawn(async move {
        if let Err(error) = work.await {
            tracing::error!(?error, "a mail was not sent");
        }
    });
}
