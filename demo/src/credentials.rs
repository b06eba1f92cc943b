//! Signing in with a name and a password, for the sign-in page and the API.

use session_core::{AttemptLimit, SessionHandle, SignIn};

use crate::app::App;
use crate::config::Config;
use crate::problem::{Kind, Problem};
use crate::users;

/// The device on which a user signs in.
pub(crate) enum Device {
    Browser {
        remember: bool,
    },
    /// A phone keeps tokens instead of a cookie, and is often unused for longer than a browser's
    /// session lasts.
    Phone,
}

/// Signs in a user who was [verified](verify): creates a new session with all entries of the
/// previous one.
pub(crate) async fn sign_in(
    app: &App,
    session: &SessionHandle,
    user: &users::User,
    device: Device,
) -> Result<(), Problem> {
    let sign_in = labelled(session.sign_in_as(user).factor("pwd"), session);
    let remembered = |sign_in: SignIn<_>| {
        sign_in
            .remember(Config::REMEMBERED)
            .timeouts(app.config().remembered())
    };
    let sign_in = match device {
        Device::Browser { remember: false } => sign_in,
        Device::Browser { remember: true } => remembered(sign_in),
        Device::Phone => remembered(sign_in).label("kind", "phone"),
    };
    Ok(sign_in.await?)
}

/// Labels a sign-in, so that its user recognises it in the list of devices.
pub(crate) fn labelled<P>(sign_in: SignIn<P>, session: &SessionHandle) -> SignIn<P> {
    let client = session.sessions().client();
    // `sign_in_as` stores the same as `device`, but clients of /api/devices read this label.
    let sign_in = sign_in.label("browser", client.device());
    match client.address {
        Some(address) => sign_in.label("address", address.to_string()),
        None => sign_in,
    }
}

/// Returns the user with this name and password. Wrong passwords are limited by the client of
/// `request`.
pub(crate) async fn verify(
    request: &SessionHandle,
    name: &str,
    password: &str,
) -> Result<&'static users::User, Problem> {
    let attempt = request.count_attempt(AttemptLimit::PASSWORDS, name).await?;
    let Some(user) = users::verify(name, password) else {
        let detail = "the sign-in page lists the users and their passwords";
        return Err(Problem::new(Kind::WrongCredentials, detail));
    };

    attempt.succeeded().await;
    Ok(user)
}
