//! An application under test, and its clients.

use std::sync::{Arc, OnceLock};

use session_core::store::SessionStore;
use session_core::{Sessions, SignIn};

use super::{Framework, Serve, Setup, TestClient};

/// An application under test.
#[derive(Debug)]
pub struct TestApp<F> {
    app: F,
    sessions: Sessions,
}

impl<F: Framework> TestApp<F> {
    /// The application that `app` makes, with its sessions in `store`.
    pub fn new<App>(store: impl SessionStore, app: impl FnOnce(Sessions) -> App) -> Self
    where
        F: Serve<App>,
    {
        Self::with_sessions(Sessions::new(store), app)
    }

    /// The application that `app` makes, with sessions that have options of their own.
    pub fn with_sessions<App>(sessions: Sessions, app: impl FnOnce(Sessions) -> App) -> Self
    where
        F: Serve<App>,
    {
        Self {
            app: F::serve(app(sessions.clone())),
            sessions,
        }
    }

    /// The application's sessions.
    #[must_use]
    pub const fn sessions(&self) -> &Sessions {
        &self.sessions
    }

    /// A browser that has never been here.
    #[must_use]
    pub fn client(&self) -> TestClient<F> {
        TestClient::new(self.app.clone(), self.sessions.clone())
    }

    /// A browser in which `subject` is signed in, without a password and whatever the sign-in page
    /// asks for.
    ///
    /// # Panics
    ///
    /// If the application lacks the session's middleware, or the store refuses.
    pub async fn signed_in(&self, subject: impl std::fmt::Display) -> TestClient<F> {
        self.signed_in_with(subject, |sign_in| sign_in).await
    }

    /// As [`signed_in`](Self::signed_in), with settings: `|sign_in| sign_in.factor("otp")`.
    ///
    /// # Panics
    ///
    /// As [`signed_in`](Self::signed_in).
    pub async fn signed_in_with(
        &self,
        subject: impl std::fmt::Display,
        settings: impl FnOnce(SignIn) -> SignIn,
    ) -> TestClient<F> {
        let sign_in = self.sign_in(subject.to_string(), settings).await;
        let setup = Setup::new(move |session, _| {
            let sign_in = sign_in.clone();
            async move { session.sign_in(sign_in).await }
        });

        let client = self.client();
        client.set_up(setup).await;
        client
    }

    /// A mobile app in which `subject` is signed in. It sends an access token with each request,
    /// and keeps no cookies. It does not [refresh](TestClient::refresh_token) the token.
    ///
    /// # Panics
    ///
    /// As [`signed_in`](Self::signed_in), and if the middleware lacks `with_tokens`.
    #[doc(alias = "access_token", alias = "jwt")]
    pub async fn bearer(&self, subject: impl std::fmt::Display) -> TestClient<F> {
        self.bearer_with(subject, |sign_in| sign_in).await
    }

    /// As [`bearer`](Self::bearer), with settings: `|sign_in| sign_in.factor("otp")`.
    ///
    /// # Panics
    ///
    /// As [`bearer`](Self::bearer).
    pub async fn bearer_with(
        &self,
        subject: impl std::fmt::Display,
        settings: impl FnOnce(SignIn) -> SignIn,
    ) -> TestClient<F> {
        let sign_in = self.sign_in(subject.to_string(), settings).await;

        // The application has built its `Tokens`, so only its middleware can hand them over.
        let found = Arc::new(OnceLock::new());
        let slot = Arc::clone(&found);
        let setup = Setup::new(move |_, tokens| {
            slot.get_or_init(|| tokens);
            async { Ok(()) }
        });
        self.client().set_up(setup).await;
        let tokens = found.get().and_then(Option::as_ref);
        let tokens = tokens.expect("the session's middleware should have `with_tokens`");

        let phone = tokens.new_session();
        phone
            .sign_in(sign_in)
            .await
            .expect("the store should work, and `Users::load` should find the user");
        let issued = tokens.issue(&phone).await;
        self.client()
            .with_tokens(issued.expect("the store should work, and the claims should fit"))
    }

    async fn sign_in(&self, subject: String, settings: impl FnOnce(SignIn) -> SignIn) -> SignIn {
        let ticket = self
            .sessions
            .begin_sign_in(subject)
            .await
            .expect("the subject should be valid, and the store should work");

        // Without its time, a sign-in from any origin would not count as recent.
        let sign_in = SignIn::new(ticket).authenticated_at(self.sessions.now());
        settings(sign_in).from_any_origin()
    }
}
