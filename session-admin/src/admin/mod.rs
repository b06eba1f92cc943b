//! Requests, executed on the sessions themselves: by the command, or by the application that it
//! connects to.
//!
//! The other methods of `Admin` are in `encryption`, `end`, `end_all` and `list`.

mod encryption;
mod end;
mod end_all;
mod list;

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;

use session_core::{Sessions, StoreError};
use tokio::sync::mpsc::Sender;

use crate::reply::{Failure, Reply};
use crate::request::Request;

/// The number of sessions that are read at the same time.
const CONCURRENCY: usize = 32;

/// A function that makes a cluster give up on a node, and returns `false` if no node of that name
/// has failed.
pub(crate) type Forget = Arc<
    dyn Fn(String) -> Pin<Box<dyn Future<Output = Result<bool, StoreError>> + Send>> + Send + Sync,
>;

/// The sessions of an application, as an administrator sees them.
#[derive(Clone)]
pub(crate) struct Admin {
    pub(crate) sessions: Sessions,
    pub(crate) forget: Option<Forget>,
    /// Set in a program other than the application. The application then logs the action from a
    /// notice in the store.
    pub(crate) is_external: bool,
}

impl fmt::Debug for Admin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Admin").field(&self.sessions).finish()
    }
}

impl Admin {
    /// Executes a request. The last reply is [`Reply::Done`] or [`Reply::Failed`].
    pub(crate) async fn handle(&self, request: Request, replies: &Sender<Reply>) {
        let last = match self.execute(request, replies).await {
            Ok(()) => Reply::Done,
            Err(failure) => Reply::Failed(failure),
        };

        // This fails only if the command has disconnected.
        let _ = replies.send(last).await;
    }

    async fn execute(&self, request: Request, replies: &Sender<Reply>) -> Result<(), Failure> {
        let count = match request {
            Request::List {
                user: Some(user),
                contents,
                limit,
                ..
            } => return self.list_user(&user, contents, limit, replies).await,
            Request::List {
                signed_in,
                contents,
                limit,
                ..
            } => return self.list(signed_in, contents, limit, replies).await,
            Request::Show { id, contents } => return self.show(id, contents, replies).await,
            Request::Count { user: None } => self.count(replies).await?,
            Request::Count { user: Some(user) } => {
                number(self.ids_of(&user, false, replies).await?.len())
            }
            Request::End { target, author } => self.end(target, &author, replies).await?,
            Request::Health => return self.health(replies).await,
            Request::Purge => number(self.sessions.purge_expired().await?),
            // The count is the one node that was forgotten.
            Request::Forget { node } => self.forget_node(&node).await.map(|()| 1)?,
        };

        reply(replies, Reply::Count(count)).await
    }

    /// Reports the problems that `/healthz` keeps to itself, and fails if it would.
    async fn health(&self, replies: &Sender<Reply>) -> Result<(), Failure> {
        // Without the key, the command would report its own lack of it as the site's problem.
        if self.is_external {
            encryption::require_none(self.hidden().await?)?;
        }

        let health = self.sessions.health().await;
        let report = Reply::Health {
            is_ready: health.is_ready,
            problems: health.problems,
        };
        reply(replies, report).await?;

        if !health.is_ready {
            return Err(Failure::Store("not ready".to_owned()));
        }
        Ok(())
    }

    async fn forget_node(&self, node: &str) -> Result<(), Failure> {
        let Some(forget) = &self.forget else {
            let why = "`forget` only works on a cluster store";
            return Err(Failure::Refused(why.to_owned()));
        };

        if !forget(node.to_owned()).await? {
            let why = format!("this node's member list has no failed node named {node:?}");
            return Err(Failure::NotFound(why));
        }
        Ok(())
    }
}

async fn reply(replies: &Sender<Reply>, reply: Reply) -> Result<(), Failure> {
    replies.send(reply).await.map_err(|_| Failure::Unread)
}

fn number(count: usize) -> u64 {
    u64::try_from(count).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use session_core::SignIn;
    use session_core::adapter::{HandlerOutcome, Presented};
    use store_memory::MemoryStore;

    use super::*;

    #[tokio::test]
    async fn sessions_end_even_if_the_store_is_too_full_for_the_notice() {
        let sessions = Sessions::new(MemoryStore::builder().max_sessions(1).build());
        let session = sessions.open(Presented::nothing());
        let ticket = sessions.begin_sign_in("alice").await.unwrap();
        session.sign_in(SignIn::new(ticket)).await.unwrap();
        session.commit(HandlerOutcome::Answered).await;

        let request = r#"{"end": {"whose": "everybody", "by": {"name": "root"}}}"#;
        let mut replies = crate::carry_out(sessions, true, request).await.unwrap();
        replies.retain(|reply| !reply.starts_with(r#"{"progress""#));

        assert!(replies[0].starts_with(r#"{"warning":"#), "{replies:?}");
        assert!(replies[0].contains("log"), "{replies:?}");
        assert_eq!(replies[1..], [r#"{"count":1}"#, r#""done""#]);
    }
}
