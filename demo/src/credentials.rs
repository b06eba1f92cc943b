//! Signing in with a name and a password, for the sign-in page and the API.

use session_core::{SessionError, SessionHandle, SignIn};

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

/// A user name, a password, and the device.
pub(crate) struct Credentials<'a> {
    pub(crate) user: &'a str,
    pub(crate) password: &'a str,
    pub(crate) device: Device,
}

/// Signs the user in: creates a new session with all entries of the previous one.
pub(crate) async fn sign_in(
    app: &App,
    session: &SessionHandle,
    credentials: &Credentials<'_>,
) -> Result<(), Problem> {
    let wrong = || {
        Problem::new(
            Kind::WrongCredentials,
            "the sign-in page lists the users and their passwords",
        )
    };
    // The ticket must come before the password check: if the user is signed out everywhere in
    // between, the old password no longer signs anybody in. A ticket is requested for unknown
    // users, too, so that the response time does not reveal which users exist. The typed name can
    // be the subject only because these users have no other id, and their names are compared byte
    // for byte: with a database, pass the user's id.
    let ticket = match app.sessions().begin_sign_in(credentials.user).await {
        Ok(ticket) => ticket,
        Err(SessionError::Name(_)) => return Err(wrong()),
        Err(error) => return Err(error.into()),
    };
    if !users::is_password(credentials.user, credentials.password) {
        return Err(wrong());
    }
    let sign_in = labelled(SignIn::new(ticket), session);
    let remembered = |sign_in: SignIn| {
        sign_in
            .remember(Config::REMEMBERED)
            .timeouts(app.config().remembered())
    };
    let sign_in = match credentials.device {
        Device::Browser { remember: false } => sign_in,
        Device::Browser { remember: true } => remembered(sign_in),
        Device::Phone => remembered(sign_in).label("kind", "phone"),
    };
    Ok(session.sign_in(sign_in).await?)
}

/// Labels a sign-in, so that its user recognises it in the list of devices.
pub(crate) fn labelled(sign_in: SignIn, session: &SessionHandle) -> SignIn {
    let client = session.sessions().client();
    let sign_in = sign_in.label("browser", client.device());
    match client.address {
        Some(address) => sign_in.label("address", address.to_string()),
        None => sign_in,
    }
}
