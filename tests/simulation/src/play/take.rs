//! Moves that take a value which must work once.

use futures_util::future::{Either, select};
use session_core::{SessionError, SessionHandle};
use tokio::sync::oneshot;
use tokio::task::yield_now;
use tokio::time::sleep;

use super::pages::no_op;
use super::request::{InFlight, NOTE, Route};
use super::{PAUSE, Player};
use crate::model::{Checked, Truth, ensure};
use crate::moves::{Device, Factor};
use crate::world::{Deferred, Response, Row};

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

/// A client that leaves when its handler says so.
pub(super) struct Disconnect {
    left: oneshot::Receiver<()>,
    /// Closed once the handler has returned, or is cancelled.
    finished: oneshot::Receiver<()>,
}

impl Disconnect {
    /// Drops the request if its client leaves. The model then gets a response without cookies.
    pub(super) async fn interrupt(self, request: InFlight<Response>, work: Deferred) -> Response {
        match select(self.left, request).await {
            Either::Left((Ok(()), request)) => drop(request),
            Either::Left((Err(_), request)) => return request.await,
            Either::Right((response, _)) => return response,
        }

        // The commit follows the handler.
        let _ = self.finished.await;
        sleep(PAUSE).await;
        work.run().await;
        Response {
            status: 200,
            cache_control: Some("no-store".to_owned()),
            ..Response::default()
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

        let (leave, left) = oneshot::channel();
        let (running, finished) = oneshot::channel();
        self.disconnect = Some(Disconnect { left, finished });

        // Returns `true` if it has placed the order.
        let check_out = async move |session: SessionHandle, _| {
            let _running = running;
            // The model would never learn of a new session.
            if session.id().await?.is_none() {
                return Ok(false);
            }
            session.insert(&*name, &true).await?;
            if session.take::<bool>(&*name).await?.is_none() {
                return Ok(false);
            }

            leave.send(()).unwrap();
            yield_now().await;

            // The entry may as well be the challenge of a passkey.
            if let Ok(Some(row)) = session.user::<Row>().await {
                let _ = session.confirm(&row, Factor::Otp.name()).await;
            }
            Ok::<_, SessionError>(true)
        };

        let exchange = self.send(browser, Route::Post, check_out).await;
        let reply = self.receive(exchange)?;
        let is_lost = self.expect_page("a take", &reply)? == Truth::Yes && reply.value.is_none();
        ensure!(!is_lost, "a cart is gone without an order");
        let (Some(s), Some(true)) = (reply.opened, reply.value) else {
            return Ok(());
        };

        // The response may have had a renewed cookie. The browser's own must still work.
        self.model.add_secret(s, reply.presented);
        let next = self.request(browser, Route::Get, no_op).await?;
        self.expect_page("a page", &next).map(drop)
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
