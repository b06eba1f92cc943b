//! Moves with one-time links.

use std::time::Duration;

use session_core::{LinkPurpose, SessionError, SessionHandle};

use super::reply::{Outcome, Reply};
use super::request::{Exchange, InFlight, Route};
use super::tokens::BLANK;
use super::{Player, pick};
use crate::model::{Checked, End, Link, Truth, ensure};
use crate::moves::{Click, Device, Purpose, User};
use crate::setup::MINUTE;
use crate::world::Row;

const LIFETIME: Duration = MINUTE.saturating_mul(20);

fn defined(purpose: Purpose) -> LinkPurpose<Row> {
    let name = match purpose {
        Purpose::Reset => "reset",
        Purpose::Confirmation => "confirmation",
    };
    LinkPurpose::new(name, LIFETIME, |row| row.address)
}

impl Player<'_> {
    pub(super) async fn mail_link(&mut self, user: User, purpose: Purpose) -> Checked {
        narrate!(self, "{user} is mailed a link: {purpose:?}");
        let row = self.model.row(user);
        let handler = async move |session: SessionHandle, _| {
            session.sessions().issue_link(defined(purpose), &row).await
        };
        let reply = self.request(BLANK, Route::Post, handler).await?;
        reply.expect("a mail", &[])?;
        let issued = self.model.now;
        self.model.links.extend(reply.value.map(|token| Link {
            token,
            purpose,
            row,
            issued,
            end: End::after(issued, LIFETIME, "its lifetime"),
            is_spent: false,
            is_own: false,
        }));
        Ok(())
    }

    pub(super) async fn ask_for_link(&mut self, device: Device, purpose: Purpose) -> Checked {
        narrate!(self, "{device} asks for a link: {purpose:?}");
        let handler = async move |session: SessionHandle, _| {
            let row: Row = session.user().await?.ok_or(SessionError::NotSignedIn)?;
            let token = session
                .sessions()
                .issue_link(defined(purpose), &row)
                .await?;
            Ok::<_, SessionError>((token, row))
        };
        let reply = self.request(device, Route::Post, handler).await?;
        reply.expect("a mail", &[self.signed_in(reply.opened)])?;
        let (Some(s), Some((token, row))) = (reply.opened, reply.value) else {
            return Ok(());
        };

        // A request that was held may have stored its link before the steps in between.
        let issued = self.model.now;
        let may_have_ended = Truth::from(self.resumed.is_some()).perhaps();
        let meanwhile = End::at(issued, "another step").only_if(may_have_ended);
        self.model.links.push(Link {
            token,
            purpose,
            row,
            issued,
            end: End::after(issued, LIFETIME, "its lifetime").or(meanwhile),
            is_spent: false,
            is_own: self.model.actor_of(s).is_none(),
        });
        Ok(())
    }

    pub(super) async fn end_links(&mut self, nth: usize) -> Checked {
        let Some(number) = pick(&Vec::from_iter(0..self.model.links.len()), nth) else {
            return Ok(());
        };
        let purpose = self.model.links[number].purpose;
        let user = self.model.links[number].row.user;
        narrate!(self, "the links of {user} are ended: {purpose:?}");

        let row = self.model.row(user);
        let handler = async move |session: SessionHandle, _| {
            session.sessions().end_links(defined(purpose), &row).await
        };
        let reply = self.request(BLANK, Route::Post, handler).await?;

        let happens = reply.expect("the end of links", &[])?;
        self.model.end_links(happens, "end_links", |link| {
            link.purpose == purpose && link.row.user == user && link.row.password == row.password
        });
        Ok(())
    }

    pub(super) async fn follow_link(&mut self, nth: usize, click: Click) -> Checked {
        let Some(number) = pick(&Vec::from_iter(0..self.model.links.len()), nth) else {
            return Ok(());
        };
        narrate!(self, "somebody follows link {}: {click:?}", number + 1);
        let link = self.model.links[number].clone();
        let before = self.model.row(link.row.user);
        let mut replies = Vec::new();
        if let Click::Twice(seed) = click {
            let send = |player: &mut Self, _| player.send_click(&link, click);
            for exchange in self.at_once(seed, send).await {
                replies.push(self.receive(exchange)?);
            }
        } else {
            let exchange = self.send_click(&link, click);
            let exchange = self.run(exchange).await?;
            replies.push(self.receive(exchange)?);
        }
        // The one that was refused came second.
        replies.sort_by_key(|reply| matches!(reply.outcome, Outcome::Refused(_)));
        replies
            .iter()
            .try_for_each(|reply| self.link_followed(number, click, before, reply))
    }

    fn send_click(&mut self, link: &Link, click: Click) -> InFlight<Exchange<Row>> {
        let (route, purpose) = match click {
            Click::Scan => (Route::Get, link.purpose),
            Click::Spend(purpose) => (Route::Post, purpose),
            Click::Twice(_) => (Route::Post, link.purpose),
        };
        let token = link.token.clone();
        self.send(BLANK, route, async move |session: SessionHandle, _| {
            if click == Click::Scan {
                session.check_link(defined(purpose), &token).await?;
            }
            session.spend_link(defined(purpose), &token).await
        })
    }

    /// A request that was held may have read the user's row as it was `before`.
    fn link_followed(
        &mut self,
        number: usize,
        click: Click,
        before: Row,
        reply: &Reply<Row>,
    ) -> Checked {
        let (link, now) = (self.model.links[number].clone(), self.model.now);
        ensure!(reply.cookie.is_none(), "a one-time link gives a session");
        if matches!(click, Click::Spend(purpose) if purpose != link.purpose) {
            let refusals = [("invalid-link", Truth::Yes)];
            return reply.expect("another purpose", &refusals).map(drop);
        }
        let fits = match link.fits(self.model.row(before.user)) {
            fits if fits == link.fits(before) => fits.into(),
            _ => Truth::Maybe,
        };
        let (works, is_scan) = (
            link.end.is_ahead(now).min(fits),
            Truth::from(click == Click::Scan),
        );
        let refusals = [
            ("invalid-link", !works),
            ("cross-origin", works.min(is_scan)),
        ];
        let happens = reply.expect("a one-time link", &refusals)?;
        let is_theirs = reply.value.is_none_or(|row| row.user == before.user);
        ensure!(is_theirs, "a one-time link is another user's");

        let is_noticed = (!fits).min(!happens);
        self.model.links[number]
            .end
            .advance(End::at(now, "a changed user"), is_noticed);
        self.model.spend_link(number, happens.min(!is_scan))
    }
}
