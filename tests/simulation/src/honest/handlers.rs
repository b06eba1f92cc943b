//! The application's handlers, as people write them.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use session_core::{SessionError, SessionHandle, SignIn};
use session_http::Rejection;
use session_token::{TokenResponse, Tokens};
use tokio::time::sleep;

use super::{Action, Device};
use crate::moves::{Edit, Factor, User};
use crate::world::{Database, Row, SimulatedClock};

pub(super) const HASHING: Duration = Duration::from_millis(200);
const MAILING: Duration = Duration::from_millis(500);

/// A request to the application.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Page {
    /// The page of an action; the last one, if it has two.
    Of(Action),
    /// The first of `SignInWithCode`.
    Password,
    /// The first of `SignOutAndIn`.
    SignOut,
}

impl Page {
    pub(super) const fn needs_user(self) -> bool {
        matches!(self, Self::Of(action) if !action.is_open_to_visitors())
    }

    /// Returns `true` if it takes the password, or the code that follows it.
    pub(super) const fn is_part_of_sign_in(self) -> bool {
        match self {
            Self::Of(action) => action.needs_no_session(),
            Self::Password => true,
            Self::SignOut => false,
        }
    }

    pub(super) fn takes_password(self) -> bool {
        self.is_part_of_sign_in() && self != Self::Of(Action::SignInWithCode)
    }
}

/// The application's own record of a request, which it keeps even if the request is refused.
#[derive(Clone, Copy, Default)]
pub(super) struct Log {
    /// The time at which the handler asked for a sign-in, after it had hashed the password.
    pub(super) sign_in_began: Option<Duration>,
    /// Set once the handler has saved a new password, or signed its user out everywhere.
    pub(super) has_ended_sessions: bool,
    /// The time for which the handler waited for its connection, because the pool was slow.
    pub(super) pool_delay: Duration,
    /// Set if `Users::load` was called while the handler held a connection.
    pub(super) has_needed_two_connections: bool,
    /// The user for whom the handler has answered a query, or made a booking.
    pub(super) served: Option<Served>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Served {
    Visitor,
    User(User),
}

impl Served {
    fn of(subject: Option<&str>) -> Self {
        let is_named = |user: &User| Some(user.name()) == subject;
        let user = User::ALL.into_iter().find(is_named);
        user.map_or(Self::Visitor, Self::User)
    }
}

/// The body of a response.
#[derive(Default)]
pub(super) struct Body {
    pub(super) entries: Vec<String>,
    pub(super) tokens: Option<TokenResponse>,
}

/// Everything that a handler gets besides its session.
pub(super) struct Context {
    pub(super) device: Device,
    pub(super) database: Database,
    pub(super) clock: SimulatedClock,
    pub(super) log: Arc<Mutex<Log>>,
    pub(super) has_users: bool,
    pub(super) pool_delay: Duration,
    /// The name of the entry that a write adds.
    pub(super) entry: String,
    pub(super) refresh_token: String,
}

impl Context {
    pub(super) async fn handle(
        self,
        page: Page,
        session: SessionHandle,
        tokens: Tokens,
    ) -> Result<Body, Rejection> {
        let respond = self.respond(page, session, tokens);
        if !matches!(page, Page::Of(action) if action.uses_entries()) {
            return respond.await;
        }

        // A timer of no time would reorder tasks.
        if !self.pool_delay.is_zero() {
            sleep(self.pool_delay).await;
            self.log.lock().pool_delay = self.pool_delay;
        }

        // A page that shows or writes entries does so within a transaction.
        let (response, has_loaded_user) = self.database.transaction(Box::pin(respond)).await;
        self.log.lock().has_needed_two_connections = has_loaded_user;
        response
    }

    async fn respond(
        &self,
        page: Page,
        session: SessionHandle,
        tokens: Tokens,
    ) -> Result<Body, Rejection> {
        let mut body = Body::default();
        match page {
            Page::Of(action @ (Action::Read | Action::Poll)) => {
                if action == Action::Poll {
                    session.leave_idle();
                }
                self.signed_in(&session).await?;
                body.entries = session.names().await?;
            }
            Page::Of(Action::Query) => {
                session.allow_retry();
                let subject = session.subject().await?;
                self.log.lock().served = Some(Served::of(subject.as_deref()));
            }
            Page::Of(Action::ViewCart) => body.entries = session.names().await?,
            Page::Of(action @ (Action::SignIn | Action::Renew | Action::SignOutOthers))
                if self.device.has_tokens() =>
            {
                body.tokens = Some(Box::pin(self.new_tokens(action, &session, &tokens)).await?);
            }
            Page::Of(action) => Box::pin(self.form(action, &session)).await?,
            Page::Password => {
                let row = self.verify_password().await;
                let sign_in = session.sign_in_as(&row);
                Box::pin(sign_in.require_second_factor("/")).await?;
            }
            Page::SignOut => session.sign_out().await?,
        }
        Ok(body)
    }

    async fn form(&self, action: Action, session: &SessionHandle) -> Result<(), SessionError> {
        match action {
            Action::Write => {
                self.signed_in(session).await?;
                session.insert(self.entry.as_str(), &true).await
            }
            Action::FillCart => session.insert(self.entry.as_str(), &true).await,
            Action::Book => self.book(session).await,
            Action::ListDevices => session.devices().await.map(drop),
            Action::SignIn | Action::SignOutAndIn => {
                let row = self.verify_password().await;
                self.sign_in(session, row).await
            }
            Action::SignInAgain => {
                session.subject().await?;
                let row = self.verify_password().await;
                self.sign_in(session, row).await
            }
            Action::SignInWithCode => {
                let tried = session.try_second_factor::<Row>().await?;
                self.log.lock().sign_in_began = Some(self.clock.elapsed());
                tried.finish(Factor::Otp.name()).await.map(drop)
            }
            Action::SwitchTeam => {
                let row = self.signed_in(session).await?;
                self.sign_in(session, row).await
            }
            Action::Renew => session.renew().await,
            Action::Confirm => {
                let row: Row = session.user_to_confirm().await?;
                sleep(HASHING).await;
                session.confirm(&row, Factor::Password.name()).await
            }
            Action::SignOutOthers => session.sign_out_others().await.map(drop),
            Action::SignOutEverywhereAndIn => {
                let row = self.signed_in(session).await?;
                sleep(HASHING).await;
                session.sessions().sign_out_user(row.user).await?;
                self.log.lock().has_ended_sessions = true;
                self.sign_in(session, row).await
            }
            Action::ChangePassword => {
                self.signed_in(session).await?;
                sleep(HASHING).await;
                let save = async { Ok::<_, Infallible>(self.save_password()) };
                session.change_password(save).await
            }
            Action::SavePasswordAndSignIn => {
                self.signed_in(session).await?;
                sleep(HASHING).await;
                let row = self.save_password();
                sleep(MAILING).await;
                self.sign_in(session, row).await
            }
            Action::Read | Action::ViewCart | Action::Poll | Action::Query | Action::Refresh => {
                unreachable!("{action:?} is no form")
            }
        }
    }

    /// It is careless: if `Users` fails, it books for a visitor.
    async fn book(&self, session: &SessionHandle) -> Result<(), SessionError> {
        let subject = match session.subject().await {
            Err(SessionError::Users(_)) => None,
            subject => Some(subject?.ok_or(SessionError::NotSignedIn)?),
        };

        let insert = async { self.log.lock().served = Some(Served::of(subject.as_deref())) };
        self.database.transaction(insert).await;
        Ok(())
    }

    async fn new_tokens(
        &self,
        action: Action,
        session: &SessionHandle,
        tokens: &Tokens,
    ) -> Result<TokenResponse, Rejection> {
        Ok(match action {
            Action::Renew => tokens.renew(session, &self.refresh_token).await?,
            Action::SignOutOthers => tokens.sign_out_others(session, &self.refresh_token).await?,
            _ => {
                let session = tokens.new_session();
                self.sign_in(&session, self.verify_password().await).await?;
                tokens.issue(&session).await?
            }
        })
    }

    /// The row of the user who is signed in.
    async fn signed_in(&self, session: &SessionHandle) -> Result<Row, SessionError> {
        let row = if self.has_users {
            session.user().await?
        } else {
            let subject = session.subject().await?;
            subject.map(|_| self.database.row(self.device.user()))
        };
        row.ok_or(SessionError::NotSignedIn)
    }

    async fn verify_password(&self) -> Row {
        let row = self.database.row(self.device.user());
        sleep(HASHING).await;
        row
    }

    fn save_password(&self) -> Row {
        self.log.lock().has_ended_sessions = true;
        self.database.edit(self.device.user(), Edit::Password)
    }

    async fn sign_in(&self, session: &SessionHandle, row: Row) -> Result<(), SessionError> {
        self.log.lock().sign_in_began = Some(self.clock.elapsed());
        if self.has_users {
            return session.sign_in_as(&row).await;
        }

        let ticket = session.sessions().begin_sign_in(row.user).await?;
        Box::pin(session.sign_in(SignIn::new(ticket))).await
    }
}
