//! An application under test, and its browsers.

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
        let ticket = self
            .sessions
            .begin_sign_in(subject.to_string())
            .await
            .expect("the subject should be valid, and the store should work");
        // Without its time, a sign-in from any origin would not count as recent.
        let sign_in = SignIn::new(ticket).authenticated_at(self.sessions.now());
        let sign_in = settings(sign_in).from_any_origin();

        let client = self.client();
        let setup = Setup::new(move |session| {
            let sign_in = sign_in.clone();
            async move { session.sign_in(sign_in).await }
        });
        client.set_up(setup).await;
        client
    }
}
