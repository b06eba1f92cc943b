//! The calls that are played against each other.

use std::fmt::Debug;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use session_core::{Keep, SessionError, SessionHandle};
use test_example::User;
use tokio::time::{sleep, timeout};

use super::scene::Request;

/// The value of a call as text, or its error.
pub(super) type Returned = Result<String, String>;

#[derive(Clone, Copy)]
pub(super) struct Call {
    pub(super) name: &'static str,
    pub(super) begin: fn(Request) -> BoxFuture<'static, Returned>,
}

macro_rules! calls {
    (|$session:ident, $request:ident| $($name:literal => $body:expr,)*) => {
        [$(Call {
            name: $name,
            begin: |$request| {
                let call = async move {
                    let $session = &$request.session;
                    Ok($body)
                };
                call.map(returned).boxed()
            },
        }),*]
    };
}

fn returned(result: Result<impl Debug, SessionError>) -> Returned {
    match result {
        Ok(value) => Ok(format!("{value:?}")),
        Err(error) => Err(format!("{error:?}")),
    }
}

pub(super) const COMMIT: Call = Call {
    name: "commit",
    begin: |request| async move { Ok(request.commit().await) }.boxed(),
};

pub(super) const NOTHING: Call = Call {
    name: "nothing",
    begin: |_| async { Ok(String::new()) }.boxed(),
};

pub(super) const CALLS: &[Call] = &calls! { |session, request|
    "get" => session.get::<u32>("n").await?,
    "names" => session.names().await?.len(),
    "insert" => session.insert("n", &100).await?,
    "remove" => session.remove::<u32>("n").await?,
    "take" => session.take::<u32>("n").await?,
    "clear" => session.clear().await?,
    "save" => session.save().await?,
    "update" => session.update("n", |n| n.unwrap_or(0) + 1).await?,
    "update_async" => session.update_async("n", |n| slowly(n.unwrap_or(0) + 1)).await?,
    "refresh_once" => {
        let refresh = |_| slowly(Ok::<u32, SessionError>(2));
        session.refresh_once("grant", |grant| *grant == 1, refresh).await?
    },
    "flash" => session.flash("Sent.").await?,
    "flash_messages" => session.flash_messages().await?,
    "csrf_token" => request.render_form(session.csrf_token().await?),
    "expire_within" => session.expire_within(Duration::from_mins(10)).await?,
    "touch" => session.touch().await?,
    // Its result depends on what happens later, so only its effect on the other call is judged.
    "ended" => drop(timeout(Duration::from_millis(50), session.ended()).await),
    "renew" => session.renew().await?,
    "user" => session.user::<User>().await?.map(|user| user.name),
    "devices" => drop(session.devices().await?),
    "sign_in_as(alice)" => session.sign_in_as(&User::new("alice")).await?,
    "sign_in_as(bob)" => session.sign_in_as(&User::new("bob")).await?,
    "require_second_factor" => {
        session.sign_in_as(&User::new("bob")).require_second_factor("/").await?;
    },
    "cancel_sign_in" => session.cancel_sign_in().await?,
    "confirm" => session.confirm(&User::new("alice"), "otp").await?,
    "change_password" => {
        let save = request.db.set_password_hash("alice", "new");
        as_alice(session).await?.change_password(save.then(slowly)).await?;
    },
    "act_as" => as_alice(session).await?.act_as("carol").await?,
    "stop_acting" => session.stop_acting().await?,
    "web_view_code" => request.send_code(as_alice(session).await?.web_view_code().await?),
    "sign_out" => session.sign_out().await?,
    "sign_out_keeping" => session.sign_out_keeping(Keep::All).await?,
    "sign_out_device" => _ = as_alice(session).await?.sign_out_device(request.laptop).await?,
    "sign_out_others" => _ = as_alice(session).await?.sign_out_others().await?,
    "sign_out_everywhere" => _ = as_alice(session).await?.sign_out_everywhere().await?,
};

/// Authorizes a call as a handler does. It must then not be executed for anybody else.
async fn as_alice(session: &SessionHandle) -> Result<&SessionHandle, SessionError> {
    match session.subject().await?.as_deref() {
        Some("alice") => Ok(session),
        _ => Err(SessionError::NotSignedIn),
    }
}

pub(super) async fn slowly<T>(value: T) -> T {
    sleep(Duration::from_millis(3)).await;
    value
}
