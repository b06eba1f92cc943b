//! Moves that take a value which must work once.

use futures_util::future::{Either, select};
use session_core::{SessionError, SessionHandle};
use tokio::sync::oneshot;
use tokio::task::yield_now;

use super::Player;
use super::request::{NOTE, Route};
use crate::model::{Checked, Truth, ensure};
use crate::moves::Device;

const VOUCHERS: [u32; 3] = [1, 2, 3];

/// The part of [`VOUCHERS`] that two tabs want.
#[derive(Clone, Copy, Debug)]
pub(super) enum Part {
    Entry,
    Item,
}

impl Part {
    async fn take(
        self,
        session: &SessionHandle,
        key: &str,
    ) -> Result<Option<Vec<u32>>, SessionError> {
        match self {
            Self::Entry => session.take(key).await,
            Self::Item => {
                let item = session.take_item(key, |item: &u32| *item == 2).await?;
                Ok(item.map(|item| vec![item]))
            }
        }
    }

    const fn expected(self) -> &'static [u32] {
        match self {
            Self::Entry => &VOUCHERS,
            Self::Item => &[2],
        }
    }
}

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

    pub(super) async fn take_and_leave(&mut self, browser: Device) -> Checked {
        let name = self.new_note("cart ");
        narrate!(self, "{browser} orders {name:?}, and disconnects meanwhile");

        // The model learns nothing from a request without a response. So two requests come first,
        // which leave it no renewal to make, and no new cookie to present.
        for _ in 0..2 {
            let key = name.clone();
            let fill = async move |session: SessionHandle, _| session.insert(&*key, &true).await;
            let filled = self.request(browser, Route::Post, fill).await?;
            if self.expect_page("a write", &filled)? != Truth::Yes || self.trouble.is_some() {
                return Ok(());
            }
        }

        let (leave, left) = oneshot::channel();
        let (order, ordered) = oneshot::channel();
        let check_out = async move |session: SessionHandle, _| {
            if session.take::<bool>(&*name).await?.is_some() {
                leave.send(()).unwrap();
                yield_now().await;
                order.send(()).unwrap();
            }
            Ok::<_, SessionError>(())
        };

        let exchange = match select(left, self.send(browser, Route::Post, check_out)).await {
            Either::Left((Ok(()), request)) => {
                drop(request);
                ensure!(ordered.await.is_ok(), "a cart is gone without an order");
                return Ok(());
            }
            Either::Left((Err(_), request)) => request.await,
            Either::Right((exchange, _)) => exchange,
        };
        let reply = self.receive(exchange)?;
        self.expect_page("a take", &reply).map(drop)
    }

    pub(super) async fn two_takes(&mut self, browser: Device, seed: u8, part: Part) -> Checked {
        let name = self.new_note("voucher ");
        narrate!(
            self,
            "{browser} takes {name:?} ({part:?}), in two tabs at once"
        );
        let key = name.clone();
        let insert = async move |session: SessionHandle, _| session.insert(&*key, &VOUCHERS).await;
        let stored = self.request(browser, Route::Post, insert).await?;
        let is_stored = self.expect_page("a write", &stored)? == Truth::Yes;
        let holder = stored.opened.or(stored.created).filter(|_| is_stored);

        let send = |player: &mut Self, _| {
            let key = name.clone();
            let take = async move |session: SessionHandle, _| part.take(&session, &key).await;
            player.send(browser, Route::Post, take)
        };
        let mut results = Vec::new();
        for exchange in self.at_once(seed, send).await {
            let tab = self.receive(exchange)?;
            self.expect_page("a take", &tab)?;
            results.push((tab.opened, tab.value));
        }

        let mut taken = results.iter().filter_map(|(_, value)| value.clone()?);
        let is_expected = taken.next().is_none_or(|value| value == part.expected());
        ensure!(is_expected, "a take returns the wrong value");
        ensure!(taken.next().is_none(), "a value is taken twice");

        let found_nothing = |result: &_| *result == (holder, Some(None));
        ensure!(
            holder.is_none() || !results.iter().all(found_nothing),
            "a value is lost without an error"
        );
        Ok(())
    }
}
