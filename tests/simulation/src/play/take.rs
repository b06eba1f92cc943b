//! Moves that take a value which must work once.

use session_core::SessionHandle;

use super::Player;
use super::request::{NOTE, Route};
use crate::model::{Checked, Truth, ensure};
use crate::moves::Device;

impl Player<'_> {
    pub(super) async fn take_note(&mut self, device: Device) -> Checked {
        narrate!(self, "{device} takes its note");
        let handler = async |session: SessionHandle, _| session.take::<String>(NOTE).await;
        let reply = self.request(device, Route::Post, handler).await?;
        let happens = self.expect_page("a take", &reply)?;

        let Some(s) = reply.opened else {
            ensure!(reply.created.is_none(), "a take creates a session");
            ensure!(reply.value.flatten().is_none(), "a note comes from nowhere");
            return Ok(());
        };
        let Some(taken) = reply.value else {
            self.model.write(s, None, happens);
            return Ok(());
        };

        // Unlike a read, a take never rests on a cached copy.
        let mut notes = self.model.sessions[s].notes.iter();
        let is_current = notes.any(|(note, overwritten)| {
            *note == taken && overwritten.is_ahead(self.model.now) != Truth::No
        });
        ensure!(
            is_current || self.model.overlaps(),
            "a take returns an outdated note",
            taken
        );

        // The removal is stored at once, whatever becomes of its request.
        self.model.write(s, None, taken.is_some().into());
        Ok(())
    }

    pub(super) async fn two_takes(&mut self, browser: Device, seed: u8) -> Checked {
        let name = self.new_note("voucher ");
        narrate!(self, "{browser} takes {name:?}, in two tabs at once");
        let key = name.clone();
        let insert = async move |session: SessionHandle, _| session.insert(&*key, &1).await;
        let stored = self.request(browser, Route::Post, insert).await?;
        let is_stored = self.expect_page("a write", &stored)? == Truth::Yes;
        let holder = stored.opened.or(stored.created).filter(|_| is_stored);

        let send = |player: &mut Self, _| {
            let key = name.clone();
            let take = async move |session: SessionHandle, _| session.take::<u32>(&*key).await;
            player.send(browser, Route::Post, take)
        };
        let mut results = Vec::new();
        for exchange in self.at_once(seed, send).await {
            let tab = self.receive(exchange)?;
            self.expect_page("a take", &tab)?;
            results.push((tab.opened, tab.value));
        }

        let winners = results.iter().filter(|(_, value)| *value == Some(Some(1)));
        ensure!(winners.count() <= 1, "a value is taken twice");
        let found_nothing = |result: &_| *result == (holder, Some(None));
        ensure!(
            holder.is_none() || !results.iter().all(found_nothing),
            "a value is lost without an error"
        );
        Ok(())
    }
}
