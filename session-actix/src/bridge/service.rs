//! The service between the session middleware and code that was written for actix-session.
//!
//! Each `Session` of actix-session (a *peer*) is paired with a `Mirror` of session-core. The mirror
//! compares the entries before and after the handler, and makes the edits, sign-in or sign-out.

use std::rc::Rc;
use std::sync::Arc;

use actix_web::body::MessageBody;
use actix_web::dev::{Service, ServiceRequest, ServiceResponse, forward_ready};
use actix_web::{Error, FromRequest, HttpMessage};
use futures_util::future::LocalBoxFuture;
use session_core::adapter::bridge::{Ending, Entries, Mirror, Settings};
use session_core::{SessionError, SessionHandle};
use session_http::Problem;

use super::peer::{PeerSession, VERSIONS};
use crate::{Session, SessionRejection};

/// The service that a [`Bridge`](super::Bridge) puts around the inner one.
#[derive(Debug)]
pub struct BridgeService<S> {
    inner: Rc<S>,
    settings: Arc<Settings>,
    keeps_failed_edits: bool,
}

impl<S> BridgeService<S> {
    pub(super) fn new(inner: S, bridge: &super::Bridge) -> Self {
        Self {
            inner: Rc::new(inner),
            settings: Arc::clone(&bridge.settings),
            keeps_failed_edits: bridge.keeps_failed_edits,
        }
    }
}

impl<S, B> Service<ServiceRequest> for BridgeService<S>
where
    S: Service<ServiceRequest, Response = ServiceResponse<B>, Error = Error> + 'static,
    B: MessageBody + 'static,
{
    type Response = ServiceResponse;
    type Error = Error;
    type Future = LocalBoxFuture<'static, Result<Self::Response, Self::Error>>;

    forward_ready!(inner);

    fn call(&self, request: ServiceRequest) -> Self::Future {
        let inner = Rc::clone(&self.inner);
        let settings = Arc::clone(&self.settings);
        let keeps_failed_edits = self.keeps_failed_edits;

        Box::pin(async move {
            if let Err(rejection) = refuse_nesting(&request) {
                return Ok(request.error_response(rejection));
            }

            let Session(session) = Session::extract(request.request()).await?;
            let peers = match Peers::open(&session, &settings, &request).await {
                Ok(peers) => peers,
                Err(rejection) => return Ok(request.error_response(rejection)),
            };

            let response = match inner.call(request).await {
                Ok(response) => response,
                Err(error) => {
                    if !error.as_response_error().status_code().is_server_error() {
                        peers
                            .finish(only_removals)
                            .await
                            .map_err(SessionRejection::from)?;
                    }
                    return Err(error);
                }
            };

            let finished = if !response.status().is_server_error() {
                peers.finish(all_edits).await
            } else if keeps_failed_edits {
                // Save the edits now, because the commit drops them after a server error.
                match peers.finish(all_edits).await {
                    Ok(()) if session.is_modified() => session.save().await,
                    finished => finished,
                }
            } else {
                peers.abandon();
                Ok(())
            };

            Ok(match finished {
                Ok(()) => response.map_into_boxed_body(),
                Err(error) => response.error_response(SessionRejection::from(error)),
            })
        })
    }
}

/// actix-session has one `Session` for a request, and no way to replace it or to undo its `purge`.
/// Two bridges around one route would store each other's entries, and so undo a sign-out.
fn refuse_nesting(request: &ServiceRequest) -> Result<(), SessionRejection> {
    struct Bridged;

    if request.extensions_mut().insert(Bridged).is_some() {
        let detail = "one `Bridge` is nested inside another, but actix-session has only one \
                      `Session` for a request: wrap separate scopes in them";
        return Err(SessionError::Usage { detail }.into());
    }
    Ok(())
}

/// The `Session`s of one request, one for each version of actix-session. Dropping them settles a
/// `purge`, a logout or a `renew` of a handler that has failed, has panicked or was dropped.
struct Peers(Vec<(Box<dyn PeerSession>, Mirror)>);

impl Peers {
    async fn open(
        session: &SessionHandle,
        settings: &Arc<Settings>,
        request: &ServiceRequest,
    ) -> Result<Self, SessionRejection> {
        let mut peers = Vec::with_capacity(VERSIONS.len());
        for open in VERSIONS {
            let mirror = Mirror::open(session.clone(), Arc::clone(settings)).await?;
            let peer = open(request);
            for (name, text) in &*mirror.snapshot() {
                // An entry that is left out would be removed after the handler.
                if !serde_json::from_str(text).is_ok_and(|value| peer.fill(name, value)) {
                    tracing::error!(
                        entry = name,
                        "failed to pass a session entry to actix-session"
                    );
                    return Err(Problem::INTERNAL.into());
                }
            }
            peers.push((peer, mirror));
        }
        Ok(Self(peers))
    }

    /// Drops the handler's edits, with a warning if it has made any.
    fn abandon(self) {
        let has_edits = self.0.iter().any(|(peer, mirror)| {
            let before = mirror.snapshot();
            let after = peer.all();
            after.len() < before.len() || has_inserts(&before, &after)
        });

        if has_edits {
            tracing::warn!(
                "session changes were discarded because the response status is 5xx: to store them, \
                 set `Bridge::with_edits_after_server_error`"
            );
        }
    }

    /// Passes on what `select` keeps of the handler's changes. An error replaces its response.
    async fn finish(mut self, select: fn(Entries, &Mirror) -> Entries) -> Result<(), SessionError> {
        // Sign-outs first: they drop the edits before them, also those of another version.
        let mut peers = std::mem::take(&mut self.0);
        peers.sort_by_key(|(peer, _)| peer.ending() != Some(Ending::SignOut));

        for (peer, mirror) in &peers {
            // `write` gets no expiry, because a handler cannot set one through actix-session.
            let result = match peer.ending() {
                Some(Ending::SignOut) => mirror.sign_out().await,
                Some(Ending::Renew) => {
                    mirror.note(Ending::Renew);
                    mirror.write(select(peer.all(), mirror), None).await
                }
                None => mirror.write(select(peer.all(), mirror), None).await,
            };
            result.inspect_err(|_| mirror.discard())?;
        }
        Ok(())
    }
}

fn all_edits(after: Entries, _: &Mirror) -> Entries {
    after
}

/// actix-session stores nothing after the error of a middleware, but a removal may be a sign-out.
fn only_removals(after: Entries, mirror: &Mirror) -> Entries {
    let before = mirror.snapshot();
    if has_inserts(&before, &after) {
        tracing::warn!(
            "values inserted into the session were discarded because a middleware returned `Err`: \
             to store them, return an error response instead"
        );
    }

    let unchanged = |name: String| before.get(&name).cloned().map(|text| (name, text));
    after.into_keys().filter_map(unchanged).collect()
}

/// Returns `true` if an entry is new, or has another value. Its text alone does not tell, because
/// actix-session may reorder the keys of an object.
fn has_inserts(before: &Entries, after: &Entries) -> bool {
    let value = |text: &String| serde_json::from_str::<serde_json::Value>(text).ok();
    after
        .iter()
        .any(|(name, text)| before.get(name).map(value) != Some(value(text)))
}

impl Drop for Peers {
    fn drop(&mut self) {
        for (peer, mirror) in &self.0 {
            let logout = mirror.has_lost_user(&peer.all()).then_some(Ending::SignOut);
            if let Some(ending) = logout.or(peer.ending()) {
                mirror.note(ending);
                mirror.settle();
            }
        }
    }
}
