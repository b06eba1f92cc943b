//! Handlers that were written for tower-sessions and actix-session, and run on a bridge.

use std::sync::{Arc, OnceLock};

use crate::moves::PeerCall;

/// The entry in which they keep the user.
pub(super) const USER: &str = "user";

/// One call of such a handler.
#[derive(Clone)]
pub(crate) struct Peer {
    pub(crate) call: PeerCall,
    /// The note that it writes.
    pub(crate) note: String,
    /// The user and the note that it has read.
    pub(crate) seen: Arc<OnceLock<[Option<String>; 2]>>,
}

impl Peer {
    pub(super) async fn read_tower(&self, session: &tower_sessions::Session) {
        if let (Ok(user), Ok(note)) = (session.get(USER).await, session.get("note").await) {
            self.seen.set([user, note]).unwrap();
        }
    }

    pub(super) async fn call_tower(
        &self,
        session: &tower_sessions::Session,
    ) -> Result<(), tower_sessions::session::Error> {
        match self.call {
            PeerCall::Write => session.insert("note", &self.note).await,
            PeerCall::Renew => session.cycle_id().await,
            PeerCall::SignIn(user) => {
                session.cycle_id().await?;
                session.insert(USER, user.name()).await
            }
            PeerCall::RemoveUser => session.remove_value(USER).await.map(drop),
            PeerCall::Flush => session.flush().await,
        }
    }

    pub(super) fn call_actix(&self, session: &actix_session_0_11::Session) {
        let seen = [USER, "note"].map(|name| session.get(name).unwrap());
        self.seen.set(seen).unwrap();
        match self.call {
            PeerCall::Write => session.insert("note", &self.note).unwrap(),
            PeerCall::Renew => session.renew(),
            PeerCall::SignIn(user) => {
                session.renew();
                session.insert(USER, user.name()).unwrap();
            }
            PeerCall::RemoveUser => drop(session.remove(USER)),
            PeerCall::Flush => session.purge(),
        }
    }
}
