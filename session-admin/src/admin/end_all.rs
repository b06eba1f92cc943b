//! `end --all`: signing everybody out, page by page.

use std::collections::BTreeSet;
use std::mem;
use std::time::Duration;

use futures_util::StreamExt as _;
use session_core::adapter::EndedSessions;
use session_core::store::bulk::{Page, Walk};
use session_core::store::encryption::KEYS;
use session_core::store::{Consistency, Scan, Subject};
use session_core::{Record, SessionError, StoreError};
use tokio::sync::mpsc::Sender;
use tokio::time::timeout;

use super::end::send_progress;
use super::{Admin, number, reply};
use crate::reply::{Failure, Reply};

/// The number of sessions that are collected before they are ended together.
const PAGE: usize = 256;

/// The timeout for estimating the total for progress reports. Users stay signed in meanwhile.
const ESTIMATE_TIMEOUT: Duration = Duration::from_secs(1);

/// One walk through the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Pass {
    /// Users and one-time links come first, because an intruder would be among them.
    Users,
    /// Pending sign-ins have no subject, so this is needed even if visitors are spared.
    Others,
    /// A link, a pending sign-in or a session may have begun another session before its turn came.
    /// Its user may keep doing that, and is revoked.
    Last,
}

impl Pass {
    const fn walk(self) -> Walk {
        match self {
            Self::Users | Self::Last => Walk::WithSubject,
            Self::Others => Walk::Unordered,
        }
    }
}

/// The result of a run so far. It goes on after a failure, which may concern only a part of the
/// store.
#[derive(Debug, Default)]
struct Tally {
    ended: u64,
    first_failure: Option<Failure>,
}

impl Tally {
    fn add(&mut self, ended: Result<usize, StoreError>) {
        match ended {
            Ok(ended) => self.ended += number(ended),
            Err(error) => self.fail(error.into()),
        }
    }

    fn fail(&mut self, failure: Failure) {
        self.first_failure.get_or_insert(failure);
    }
}

/// The treatment of anonymous visitors' sessions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Visitors {
    End,
    Spare,
}

impl Admin {
    /// Ends all sessions, and returns their number.
    pub(super) async fn end_all(
        &self,
        visitors: Visitors,
        replies: &Sender<Reply>,
    ) -> Result<u64, Failure> {
        // Unlike `Sessions::all`, the store also lists what no request could open here.
        let Some(scan) = self.sessions.store().abilities().scan else {
            let why = "the store does not support listing sessions";
            return Err(Failure::Refused(why.to_owned()));
        };

        let mut tally = Tally::default();
        if let Err(failure) = self.refuse_adoption(None, replies).await {
            tally.fail(failure);
        }
        self.report_start(replies).await;

        let total = if visitors == Visitors::End {
            timeout(ESTIMATE_TIMEOUT, self.estimate())
                .await
                .ok()
                .flatten()
        } else {
            None
        };
        let on_progress = |ended| send_progress(replies, &progress_text(ended, total));

        for pass in [Pass::Users, Pass::Others, Pass::Last] {
            if self.is_clock_in_doubt().await {
                let why = "this server's clock has jumped ahead, so it would miss sessions that \
                    other servers still accept: correct the clock, or run the command on another \
                    server";
                tally.fail(Failure::Store(why.to_owned()));
            }
            self.run_pass(pass, scan, visitors, &mut tally, &on_progress)
                .await;
        }

        if let Some(error) = tally.first_failure {
            tracing::error!(
                target: "sessions",
                by = self.author(),
                %error,
                "failed to end all sessions: run the command again"
            );
            return Err(error);
        }
        self.report(EndedSessions::All, replies).await;

        if self.is_external
            && visitors == Visitors::End
            && let Err(why) = self.remove_keys().await
        {
            let warning = format!("failed to remove the encryption key list: {why}");
            reply(replies, Reply::Warning(warning)).await?;
        }
        Ok(tally.ended)
    }

    /// Returns true if a node of a cluster takes sessions for expired that may live again.
    async fn is_clock_in_doubt(&self) -> bool {
        let store = self.sessions.store();
        match store.abilities().status {
            Some(node) if store.facts().consistency == Consistency::Eventual => node
                .status()
                .await
                .is_ok_and(|status| status.is_clock_in_doubt),
            _ => false,
        }
    }

    async fn run_pass(
        &self,
        pass: Pass,
        scan: &dyn Scan,
        visitors: Visitors,
        tally: &mut Tally,
        on_progress: impl Fn(u64),
    ) {
        let mut pages = scan.walk(pass.walk());
        let mut due = Vec::new();
        while let Some(page) = pages.next().await {
            match page {
                Ok(page) => due.extend(
                    page.into_iter()
                        .filter(|(_, record)| must_end(record, visitors)),
                ),
                Err(error) => {
                    tally.fail(error.into());
                    break;
                }
            }
            if due.len() >= PAGE {
                self.end_due(pass, mem::take(&mut due), tally).await;
            }

            // Report even if nothing has ended, or the command would time out waiting for a reply.
            on_progress(tally.ended);
            // A store in memory never waits, and the application has requests to serve.
            tokio::task::yield_now().await;
        }

        if !due.is_empty() {
            self.end_due(pass, due, tally).await;
            on_progress(tally.ended);
        }
    }

    async fn end_due(&self, pass: Pass, due: Page, tally: &mut Tally) {
        let users = match pass {
            Pass::Last => users_of(&due),
            Pass::Users | Pass::Others => Vec::new(),
        };

        // By id first, because that also ends children and predecessors, which have no subject.
        tally.add(self.sessions.end_page(due).await);
        tally.add(self.sessions.end_subjects(&users).await);
    }

    /// Lets an application begin with a new key. Servers that are running register theirs again.
    async fn remove_keys(&self) -> Result<(), Failure> {
        let store = self.sessions.store();
        let keys = Subject::new(KEYS).map_err(SessionError::from)?;
        if !store.sessions_of(&keys).await?.is_empty() {
            store.revoke(&keys, None).await?;
        }
        Ok(())
    }
}

fn must_end(record: &Record, visitors: Visitors) -> bool {
    // Reserved records are metadata. Of those, only one-time links end with the sessions.
    if record.is_reserved() {
        return record.is_one_time_link();
    }
    visitors == Visitors::End || !record.grants_nothing()
}

fn users_of(page: &Page) -> Vec<Subject> {
    let users: BTreeSet<_> = page
        .iter()
        .filter(|(_, record)| !record.is_reserved())
        .filter_map(|(_, record)| Subject::new(record.subject()?).ok())
        .collect();
    users.into_iter().collect()
}

fn progress_text(ended: u64, total: Option<u64>) -> String {
    match total {
        // After an interrupted run, the estimate can be far too low.
        Some(total) if ended <= total => format!("{ended} of about {total} sessions ended"),
        _ => format!("{ended} sessions ended"),
    }
}
