//! Moves of browsers that have a session in the former system.

use session_core::TokenFormat;

use super::Player;
use crate::model::{Checked, CredentialNo, Truth};
use crate::moves::{Device, Former};
use crate::setup::Feature;
use crate::world::former;

impl Player<'_> {
    pub(super) async fn return_with(&mut self, browser: Device, former: Former) -> Checked {
        if !self.world.setup.has(Feature::Adoption) {
            return Ok(());
        }
        narrate!(self, "{browser} has only the former cookie `{former}`");
        let text = former::exchanged(&former.to_string()).await;
        let id = TokenFormat::default().decode(text.as_bytes()).unwrap().id;
        let credential = self.model.former_cookie(former, id, &text);
        self.reset_client(browser, Some(credential));
        Ok(())
    }

    pub(super) async fn arrive(&mut self, browser: Device, former: Former, seed: u8) -> Checked {
        if !self.world.setup.has(Feature::Adoption) {
            return Ok(());
        }
        self.return_with(browser, former).await?;
        self.two_tabs(browser, seed).await
    }

    /// Tells the model that a request has come with a former cookie, and whether it was judged.
    pub(super) fn offer_for_adoption(&mut self, c: CredentialNo, is_judged: bool) {
        let s = self.model.credentials[c].session;
        self.model.adopt(s, is_judged);
        if self.model.sessions[s].user.is_some() {
            for evicted in self.evicted() {
                // E8.
                let may_go = Truth::from(!self.model.sessions[evicted].is_presented);
                self.model.end_silently(evicted, may_go, "the limit");
            }
        }
    }
}
