//! Moves of handlers that were written for another library, on the sessions of all other moves.

use std::sync::Arc;

use super::Player;
use super::pages::no_op;
use super::reply::{Outcome, Reply};
use super::request::Route;
use crate::model::{Checked, End, SessionNo, Truth, ensure};
use crate::moves::{Device, Login, PeerCall, User};
use crate::world::Peer;

impl Player<'_> {
    pub(super) async fn bridged(&mut self, browser: Device, call: PeerCall) -> Checked {
        narrate!(self, "{browser} reaches a handler on the bridge: {call:?}");
        let note = self.new_note("note ");
        // A dry run finds the peer of the real request.
        let peer = self.peer.get_or_insert(Peer {
            call,
            note,
            seen: Arc::default(),
        });
        let peer = peer.clone();
        let reply = self.request(browser, Route::Bridge, no_op).await?;
        let Some([user, note]) = peer.seen.get() else {
            return self.expect_page("a bridge", &reply).map(drop);
        };
        let seen = reply.seen.as_ref();
        let is_theirs = user.is_none() || seen.is_some_and(|seen| seen.user == *user);
        ensure!(is_theirs, "a peer sees another user", user);
        ensure!(
            seen.and_then(|seen| seen.note.as_ref()) == note.as_ref(),
            "a peer sees another note"
        );

        match call {
            PeerCall::Write => self.written(browser, &reply, peer.note),
            PeerCall::SignIn(new) if user.as_deref() != Some(new.name()) => {
                self.peer_signed_in(browser, new, &reply)
            }
            PeerCall::SignIn(_) | PeerCall::Renew => self.renewed(&reply),
            PeerCall::RemoveUser if user.is_none() => self.expect_page("a page", &reply).map(drop),
            PeerCall::RemoveUser | PeerCall::Flush => {
                self.signed_out(&reply, reply.expect("a sign-out", &[])?);
                self.keep_entries(&reply, reply.created);
                Ok(())
            }
        }
    }

    fn peer_signed_in(&mut self, browser: Device, user: User, reply: &Reply<()>) -> Checked {
        let model = &self.model;
        let is_of_another = self
            .user_of(reply.opened)
            .is_some_and(|(s, owner)| owner != user || model.actor_of(s).is_some());
        let attempt = self.attempt(browser, Login::Plain(user));
        if let Some(s) = reply.opened.filter(|_| reply.outcome != Outcome::Done) {
            // The handler has asked for a new id before.
            self.model
                .revoke_credentials(s, reply.cookie, Truth::Maybe, "renew");
        }
        let model = &self.model;
        if !is_of_another {
            return self.finish_in_browser(attempt, reply);
        }
        // The other user is signed out first, so a sign-in that fails leaves a visitor's session.
        let is_signed_in = |s: &SessionNo| reply.outcome == Outcome::Done || self.has_signed_in(*s);
        let (created, known) = (reply.created.filter(is_signed_in), model.sessions.len());
        self.signed_out(reply, Truth::from(created.is_some()).max(Truth::Maybe));
        self.finish(attempt, &reply.outcome, None, created)?;
        self.keep_entries(
            reply,
            (known..self.model.sessions.len()).chain(reply.created),
        );
        Ok(())
    }

    /// The peer's handler has cleared nothing, so the entries may pass to the `next` sessions.
    fn keep_entries(&mut self, reply: &Reply<()>, next: impl IntoIterator<Item = SessionNo>) {
        let sessions = &mut self.model.sessions;
        if let (Some(previous), Some(seen)) = (reply.opened, &reply.seen) {
            for s in next {
                sessions[s].notes.push((seen.note.clone(), End::NEVER));
                if self.resumed.is_some() {
                    // Its keep-alive may have brought it a newer note.
                    let newer = sessions[previous].notes.clone().into_iter();
                    sessions[s]
                        .notes
                        .extend(newer.map(|(note, _)| (note, End::NEVER)));
                }
                sessions[s].count = 0..=*sessions[previous].count.end();
            }
        }
    }
}
