//! Ending sessions, and recording in the application's log who did it.
//!
//! Outside the application, the command cannot write to that log. It leaves a *notice* in the store
//! instead, which the application logs.

use std::future::ready;

use futures_util::{StreamExt as _, stream};
use session_core::adapter::{EndedSessions, children_of};
use session_core::store::encryption::Hidden;
use session_core::store::{SessionId, Subject};
use session_core::{Client, ErrorKind, Identity, Record, SessionError};
use tokio::sync::mpsc::Sender;

use super::encryption::{has_alias, user};
use super::end_all::Visitors;
use super::{Admin, CONCURRENCY, number, reply};
use crate::reply::{Failure, Reply};
use crate::request::{Author, Target};

const NO_SESSION: &str = "no matching sessions to end";

const INCOMPLETE: &str = "the sign-out is incomplete, and the user's one-time links or legacy \
    sessions may still work: repeat the command until it succeeds, or finds no matching sessions";

/// Sessions with their users, who can no longer be looked up once the sessions have ended.
type Ended = Vec<(SessionId, Option<Subject>)>;

impl Admin {
    /// Ends sessions, and returns their number.
    pub(super) async fn end(
        &self,
        target: Target,
        author: &Author,
        replies: &Sender<Reply>,
    ) -> Result<u64, Failure> {
        // Whatever is done through `staff` is attributed to the administrator.
        let staff = Self {
            sessions: self.sessions.for_client(Client::staff(&author.to_string())),
            ..self.clone()
        };

        match target {
            Target::These(ids) => self.end_ids(&staff, ids, replies).await,
            Target::User(name) => staff.end_user(&name, replies).await,
            Target::Everybody => staff.end_all(Visitors::End, replies).await,
            Target::AllButVisitors => staff.end_all(Visitors::Spare, replies).await,
        }
    }

    async fn end_ids(
        &self,
        staff: &Self,
        ids: Vec<SessionId>,
        replies: &Sender<Reply>,
    ) -> Result<u64, Failure> {
        let mut ended = Vec::new();
        let mut missing = Vec::new();
        let mut result = Ok(());
        for id in ids {
            // Not as staff: a read may find that the session has expired, and report that.
            let record = self.sessions.record_of(id).await.ok().flatten();
            match staff.end_one(id, record.as_ref()).await {
                Ok(these) if these.is_empty() => missing.push(id.to_string()),
                Ok(these) => ended.extend(these),
                // The others may be in a part of the store that works.
                Err(error) => result = result.and(Err(error)),
            }
        }

        // What has ended is reported even if the rest has failed.
        if !ended.is_empty() {
            staff
                .report(EndedSessions::These(ended.clone()), replies)
                .await;
        }
        result?;

        // If some were found, the others are a warning; if none was, the request has failed.
        let why = match &*missing.join(", ") {
            "" => NO_SESSION.to_owned(),
            ids => format!("not found, or already ended: {ids}"),
        };
        if ended.is_empty() {
            return Err(Failure::NotFound(why));
        }
        if !missing.is_empty() {
            reply(replies, Reply::Warning(why)).await?;
        }
        Ok(number(ended.len()))
    }

    /// Ends a session, even if its record cannot be read. Returns it and its children, or nothing
    /// if it was not live.
    async fn end_one(&self, id: SessionId, record: Option<&Record>) -> Result<Ended, Failure> {
        let mut ended = vec![(id, record.and_then(user_of))];
        if let Some(record) = record {
            ended.extend(self.children_of(record).await);
        }

        let is_ended = self.sessions.end_session(id).await?;
        Ok(if is_ended { ended } else { Vec::new() })
    }

    async fn end_user(&self, name: &str, replies: &Sender<Reply>) -> Result<u64, Failure> {
        let (user, ended) = self.sign_out(name, replies).await?;
        if ended.is_empty() && self.is_external {
            let step = "no sessions found yet; checking for encrypted user names";
            send_progress(replies, step);
            self.refuse_aliases(&user).await?;
        }

        let refusal = self.refuse_adoption(Some(&user), replies).await;
        if !ended.is_empty() {
            self.report(EndedSessions::These(ended.clone()), replies)
                .await;
        }

        let may_have_legacy_sessions = match refusal {
            Ok(may_have) => may_have,
            Err(error) if self.is_external => return Err(error),
            // Inside the application, the sign-out has already refused their adoption.
            Err(_) => false,
        };

        if ended.is_empty() && !may_have_legacy_sessions {
            return Err(Failure::NotFound(NO_SESSION.to_owned()));
        }
        Ok(number(ended.len()))
    }

    async fn sign_out(
        &self,
        name: &str,
        replies: &Sender<Reply>,
    ) -> Result<(Subject, Ended), Failure> {
        // If the keys are unreachable, the sign-out below knows whether it can do without them.
        let hidden = match self.hidden().await {
            Err(_) if !self.is_external => Hidden::Nothing,
            hidden => hidden?,
        };
        let user = user(name, hidden)?;

        let mut children = Vec::new();
        let listed = self.sessions.store().sessions_of(&user).await;
        let listed = listed.unwrap_or_default();
        for (_, record) in &listed {
            children.extend(self.children_of(record).await);
        }

        let with_user = |id| (id, Some(user.clone()));
        match self.sessions.sign_out_user_except(&user, None).await {
            Ok(ids) => {
                let ended = ids.into_iter().map(with_user).chain(children).collect();
                Ok((user, ended))
            }
            Err(error) => {
                let own = listed.iter().map(|(id, _)| with_user(*id));
                self.report_partial_sign_out(&user, own.chain(children).collect(), replies)
                    .await;
                Err(error.into())
            }
        }
    }

    /// Reports those of `listed` that a failed sign-out is known to have ended. It may have failed
    /// only at the user's links, and then a second run finds nothing to report.
    async fn report_partial_sign_out(
        &self,
        user: &Subject,
        listed: Ended,
        replies: &Sender<Reply>,
    ) {
        let Ok(left) = self.sessions.store().sessions_of(user).await else {
            return;
        };

        let if_ended = |(id, owner)| async move {
            let record = self.sessions.record_of(id).await;
            matches!(record, Ok(None)).then_some((id, owner))
        };
        let checked = stream::iter(listed).map(if_ended).buffered(CONCURRENCY);
        let ended: Ended = checked.filter_map(ready).collect().await;
        if !ended.is_empty() {
            self.report(EndedSessions::These(ended), replies).await;
        }

        if left.is_empty() {
            let _ = replies.send(Reply::Warning(INCOMPLETE.to_owned())).await;
        }
    }

    /// Prevents the adoption of sessions from the application's legacy session system, for one user
    /// or, with `None`, for all. Returns whether there may be any.
    pub(super) async fn refuse_adoption(
        &self,
        user: Option<&Subject>,
        replies: &Sender<Reply>,
    ) -> Result<bool, Failure> {
        let warning = match self.sessions.refuse_adoption(user).await {
            Ok(false) => return Ok(false),
            Ok(true) => {
                "legacy sessions are not included in the count, but can no longer be adopted"
            }
            // A store that is full can still end sessions, and then has room.
            Err(error) if error.kind() == ErrorKind::Full => {
                "the store is full, so legacy session adoption could not be blocked: run the \
                 command again"
            }
            Err(error) => return Err(error.into()),
        };

        reply(replies, Reply::Warning(warning.to_owned())).await?;
        Ok(true)
    }

    /// Returns the web views and the impersonation that will end with a session, as far as they can
    /// be read: they end in any case.
    async fn children_of(&self, parent: &Record) -> Ended {
        let ids = children_of(parent);
        let children: Vec<_> = self.live(ids).collect().await;
        let children = children.into_iter().flatten();
        children.map(|(id, child)| (id, user_of(&child))).collect()
    }

    /// Writes who ended which sessions to the application's log.
    pub(super) async fn report(&self, ended: EndedSessions, replies: &Sender<Reply>) {
        let author = self.author();
        if self.is_external {
            warn_unless_logged(self.sessions.leave_notice(author, ended).await, replies).await;
        } else {
            ended.log(author);
        }
    }

    /// Writes to the application's log who has started to end all sessions.
    pub(super) async fn report_start(&self, replies: &Sender<Reply>) {
        let author = self.author();
        if self.is_external {
            warn_unless_logged(self.sessions.leave_start_notice(author).await, replies).await;
        } else {
            tracing::warn!(target: "sessions", by = author, "staff is ending everybody's sessions");
        }
    }

    /// The administrator's name and reason, cut to one short line.
    pub(super) fn author(&self) -> &str {
        self.sessions.client().by.as_deref().unwrap_or_default()
    }
}

/// A store that is too full for a notice must not keep anybody signed in, so this is no failure.
async fn warn_unless_logged(notice: Result<(), SessionError>, replies: &Sender<Reply>) {
    if let Err(why) = notice.map_err(Failure::from) {
        let warning = format!("failed to record this action in the application's log: {why}");
        // Whether or not somebody reads it, the sessions end.
        let _ = replies.send(Reply::Warning(warning)).await;
    }
}

/// Never waits or fails: sessions end even if the command is slow to read, or has gone.
pub(super) fn send_progress(replies: &Sender<Reply>, text: &str) {
    let _ = replies.try_send(Reply::Progress(text.to_owned()));
}

/// Returns the user of a session, unless the name is hidden.
fn user_of(record: &Record) -> Option<Subject> {
    let identity = Identity::of(record).filter(|_| !has_alias(record));
    Some(identity?.subject)
}
