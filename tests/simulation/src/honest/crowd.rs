//! A crowd at one address gives its passwords, under the default limit and through an outage.
//!
//! A right password may be refused only where wrong ones have used up a limit, and may get a 503
//! only while the store is down.

use std::cell::RefCell;
use std::ops::Range;
use std::time::Duration;

use futures_util::future::{join, try_join_all};
use serde::{Deserialize, Serialize};
use session_core::adapter::Presented;
use session_core::{AttemptLimit, Client, SessionError};
use tokio::time::sleep;

use super::handlers::HASHING;
use super::play::Site;
use crate::model::{Checked, ensure};
use crate::setup::{MINUTE, SECOND};
use crate::story::is_default;
use crate::world::Outage;

const SCHOOL: [u8; 4] = [198, 51, 100, 1];

/// What the manual allows one address: wrong passwords at one account, and at all of them.
const PER_PAIR: usize = 10;
const PER_CLIENT: usize = 300;
const WINDOW: Duration = MINUTE.saturating_mul(10);

/// The time that a pupil takes to type again.
const TYPING: Duration = SECOND.saturating_mul(3);

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Crowd {
    pub(super) size: u32,
    /// The milliseconds between two arrivals.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) gap: u64,
    /// The number of pupils who try ten wrong passwords before they remember theirs.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) forgetful: u32,
    /// The number of pupils who first mistype their name.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) hasty: u32,
    /// An outage, and the milliseconds after which it begins.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) outage: Option<(u64, Outage)>,
}

/// The wrong passwords that the application has verified, each with its account and its time.
pub(super) type WrongPasswords = RefCell<Vec<(String, Duration)>>;

impl Crowd {
    pub(super) async fn play(self, site: &Site<'_>) -> Checked {
        let downtime = self.outage.map(|(after, outage)| {
            let start = site.now() + Duration::from_millis(after);
            start..start + Duration::from_secs(outage.seconds)
        });
        let outage = async {
            if let Some((after, outage)) = self.outage {
                sleep(Duration::from_millis(after)).await;
                site.world.outages.begin(outage);
                sleep(Duration::from_secs(outage.seconds)).await;
            }
        };

        let pupils = (0..self.size).map(|number| {
            let pupil = Pupil {
                site,
                number,
                downtime: downtime.clone(),
            };
            pupil.sign_in(self)
        });
        let ((), signed_in) = join(outage, try_join_all(pupils)).await;
        signed_in.map(drop)
    }

    pub(super) fn simpler(self) -> Vec<Self> {
        let size = self.size / 2;
        vec![
            Self { size, ..self },
            Self { hasty: 0, ..self },
            Self {
                forgetful: 0,
                ..self
            },
            Self {
                outage: None,
                ..self
            },
        ]
    }
}

struct Pupil<'a> {
    site: &'a Site<'a>,
    number: u32,
    downtime: Option<Range<Duration>>,
}

impl Pupil<'_> {
    async fn sign_in(self, crowd: Crowd) -> Checked {
        sleep(Duration::from_millis(crowd.gap) * self.number).await;
        let account = format!("pupil {}", self.number);

        if self.number < crowd.forgetful {
            for _ in 0..PER_PAIR {
                self.submit(&account, false).await?;
                sleep(TYPING).await;
            }
        } else if self.number < crowd.forgetful + crowd.hasty {
            self.submit(&format!("pupli {}", self.number), false)
                .await?;
            sleep(TYPING).await;
        }
        self.submit(&account, true).await
    }

    /// Sends the form until the store is back.
    async fn submit(&self, account: &str, is_right: bool) -> Checked {
        let began = self.site.now();
        for server in self.number as usize.. {
            let sent = self.site.now();
            match self.verify(server, account, is_right).await {
                Ok(()) => break,
                Err(SessionError::RateLimited { .. }) => {
                    let is_due = self.is_used_up(account, sent);
                    ensure!(is_due, "a pupil is locked out below the limit", account);
                    break;
                }
                Err(error) => {
                    let met_outage = self.downtime.as_ref().is_some_and(|downtime| {
                        downtime.start <= self.site.now() && sent <= downtime.end
                    });
                    ensure!(met_outage, "a pupil gets an error without an outage", error);
                }
            }
            sleep(TYPING.max((self.site.now() - began) / 3)).await;
        }
        Ok(())
    }

    /// The application's handler, up to the sign-in itself.
    async fn verify(
        &self,
        server: usize,
        account: &str,
        is_right: bool,
    ) -> Result<(), SessionError> {
        let client = Client::new(Some(SCHOOL.into()), None);
        let sessions = self.site.server(server).sessions.for_client(client);
        let session = sessions.open(Presented::nothing());

        let limit = AttemptLimit::PASSWORDS;
        let attempt = session.count_attempt(limit, account).await?;
        sleep(HASHING).await;
        if is_right {
            attempt.succeeded().await;
        } else {
            let wrong = (account.to_owned(), self.site.now());
            self.site.wrong_passwords.borrow_mut().push(wrong);
        }
        Ok(())
    }

    /// Returns whether wrong passwords are a reason to refuse a request that was `sent` then.
    fn is_used_up(&self, account: &str, sent: Duration) -> bool {
        let all = self.site.wrong_passwords.borrow();
        let recent = || all.iter().filter(|(_, at)| sent <= *at + WINDOW);

        let at_account = recent().filter(|(name, _)| name == account);
        at_account.count() >= PER_PAIR || recent().count() >= PER_CLIENT
    }
}
