//! Requests, carried out on the sessions themselves: by the command, or by the application that it
//! asks.
//!
//! The other methods of `Staff` are in `encryption`, `end` and `list`.

mod encryption;
mod end;
mod list;

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;

use session_core::{Sessions, StoreError};
use tokio::sync::mpsc::Sender;

use crate::answer::{Answer, Failure};
use crate::request::Request;

/// The number of sessions that are read, or ended, at the same time.
const AT_ONCE: usize = 32;

/// A function that makes a cluster give up on a node, and returns `false` if no node of that name
/// has failed.
pub(crate) type Forget = Arc<
    dyn Fn(String) -> Pin<Box<dyn Future<Output = Result<bool, StoreError>> + Send>> + Send + Sync,
>;

/// The sessions of an application, as staff see them.
#[derive(Clone)]
pub(crate) struct Staff {
    pub(crate) sessions: Sessions,
    pub(crate) forget: Option<Forget>,
    /// Set in a program other than the application. The log of the application then hears of it by
    /// a notice.
    pub(crate) is_outside: bool,
}

impl fmt::Debug for Staff {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Staff").field(&self.sessions).finish()
    }
}

impl Staff {
    /// Carries out a request. The last answer is [`Answer::Done`] or [`Answer::Failed`].
    pub(crate) async fn answer(&self, request: Request, to: &Sender<Answer>) {
        let last = match self.carry_out(request, to).await {
            Ok(()) => Answer::Done,
            Err(failure) => Answer::Failed(failure),
        };
        // If nobody reads it, nobody misses it.
        let _ = to.send(last).await;
    }

    async fn carry_out(&self, request: Request, to: &Sender<Answer>) -> Result<(), Failure> {
        let count = match request {
            Request::List {
                user: Some(user),
                contents,
                limit,
                ..
            } => return self.list_user(&user, contents, limit, to).await,
            Request::List {
                signed_in,
                contents,
                limit,
                ..
            } => return self.list(signed_in, contents, limit, to).await,
            Request::Show { id, contents } => return self.show(id, contents, to).await,
            Request::Count { user: None } => self.count(to).await?,
            Request::Count { user: Some(user) } => {
                number(self.ids_of(&user, false, to).await?.len())
            }
            Request::End { whose, by } => self.end(whose, &by, to).await?,
            Request::Purge => number(self.sessions.purge_expired().await?),
            Request::Forget { node } => {
                let forget = self.forget.as_ref().ok_or_else(|| {
                    Failure::Refused("only the nodes of a cluster can be forgotten".to_owned())
                })?;
                if !forget(node.clone()).await? {
                    return Err(Failure::NotFound(format!(
                        "this node knows of no node {node:?} that has failed"
                    )));
                }
                1
            }
        };
        say(to, Answer::Count(count)).await
    }
}

async fn say(to: &Sender<Answer>, answer: Answer) -> Result<(), Failure> {
    to.send(answer).await.map_err(|_| Failure::Unread)
}

fn number(count: usize) -> u64 {
    u64::try_from(count).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use session_core::SignIn;
    use session_core::adapter::{HandlerOutcome, Presented};
    use store_memory::MemoryStore;
    use tokio::sync::mpsc;

    use super::*;
    use crate::request::{Author, Whose};

    #[tokio::test]
    async fn a_store_without_room_for_the_notice_keeps_nobody_signed_in() {
        let sessions = Sessions::new(MemoryStore::builder().max_sessions(1).build());
        let session = sessions.open(Presented::nothing());
        let ticket = sessions.begin_sign_in("alice").await.unwrap();
        session.sign_in(SignIn::new(ticket)).await.unwrap();
        session.commit(HandlerOutcome::Answered).await;
        let staff = Staff {
            sessions,
            forget: None,
            is_outside: true,
        };
        let by = Author {
            name: "root".to_owned(),
            reason: None,
        };
        let whose = Whose::Everybody;
        let (to, mut answers) = mpsc::channel(9);
        staff.answer(Request::End { whose, by }, &to).await;
        let warning = answers.recv().await;
        assert!(
            matches!(&warning, Some(Answer::Warning(why)) if why.contains("log")),
            "{warning:?}"
        );
        assert!(matches!(answers.recv().await, Some(Answer::Count(1))));
        assert!(matches!(answers.recv().await, Some(Answer::Done)));
    }
}
