//! Everything that can happen in a story.
//!
//! A move means something in every state, so that any move can be deleted from a story: a number
//! that picks one of several things counts modulo their number, and a move that does not apply does
//! nothing.

mod arguments;

use std::fmt;

use serde::{Deserialize, Serialize};

pub(crate) use self::arguments::{
    Claims, Click, Code, Device, Edit, Factor, FeedState, Former, Guess, Job, Login, Names,
    PeerCall, Purpose, Submitted, Token, User, Via,
};
use crate::setup::Procedure;

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Move {
    // Using a session: `play/pages.rs`.
    Read(Device),
    /// Loads a page from each server, which fills their caches.
    ReadEverywhere(Device),
    /// Loads a page every eight minutes, for longer than the idle timeout.
    KeepReading(Device),
    Write(Device),
    Remove(Device),
    Take(Device),
    /// Writes a text that resembles an encrypted value.
    WriteLookalike(Device),
    /// Here and below, a `u8` is the seed that decides which request overtakes which, and whether
    /// both reach the same server.
    TwoTabs(Device, u8),
    /// Two tabs write different entries at once.
    TwoWrites(Device, u8),
    /// Two tabs write on two servers, and their responses cross. With `true`, updates follow.
    CrossWrites(Device, bool),
    /// Two tabs add to one counter at once.
    TwoUpdates(Device, u8),
    /// Two tabs take one entry at once.
    TwoTakes(Device, u8),
    /// The same for one item of a list.
    TwoItemTakes(Device, u8),
    /// The browser disconnects after its handler has taken an entry, which then confirms a factor.
    TakeAndLeave(Device),
    /// Two tabs refresh a provider's token at once.
    TwoRefreshes(Device, u8),
    /// One request does so.
    RefreshEntry(Device),
    Renew(Device),
    OpenStream(Device),
    /// A stream that drops its call of `ended` at each message.
    OpenSocket(Device),
    /// A socket that asks for its user at each message, and does not wait for `ended`.
    OpenChat(Device),
    ListDevices(Device),
    LateResponse(usize),

    // Signing in: `play/sign_in.rs`.
    SignIn(Device, Login),
    Password(Device, Login),
    SecondFactor(usize),
    /// Signs in while the user is being signed out.
    SignInRace(Device, Login, u8),

    // Signing in with the `Users` hook: `play/sign_in_as.rs`.
    /// Here and below, an `Edit` comes between the verification of the row and `sign_in_as`.
    SignInAs(Device, Login, Option<Edit>),
    FirstFactor(Device, Login, Option<Edit>),
    EnterCode(usize, Code),

    // Forms that are sent twice: `play/resubmit.rs`.
    /// The response is lost, and the form is sent again.
    SendTwice(Device, Submitted),

    // Code for another library: `play/bridge.rs`.
    Bridged(Device, PeerCall),

    // Moving in: `play/adoption.rs`.
    /// A browser comes with nothing but a cookie of the former system. It makes no request yet.
    Return(Device, Former),
    /// The same, and it loads two pages at once.
    Arrive(Device, Former, u8),

    // Bound cookies: `play/binding.rs`.
    /// A browser accepts the offer of its last sign-in. From then on it proves its key in time.
    RegisterKey(Device),
    /// One of these browsers does so ahead of time.
    ProveKey(usize),
    /// A thief waits until the bound cookie that was copied has expired, and tries a cookie.
    StealBound(usize),

    // The application's users: `play/users.rs`.
    EditUser(User, Edit),
    ChangePassword(Device),
    Confirm(Device, Factor),
    /// With the password and a code, in one form.
    ConfirmBoth(Device),
    /// Requests a route that needs a recent sign-in.
    Checkout(Device),
    /// Requests a route that needs a recent one-time code.
    StepUp(Device),

    // One-time links: `play/mail.rs`.
    MailLink(User, Purpose),
    /// A device asks for a link for the user who is signed in there.
    AskForLink(Device, Purpose),
    /// Somebody follows one of all links that were ever mailed.
    FollowLink(usize, Click),
    /// The application ends all links with the user and the purpose of this one.
    EndLinks(usize),

    // Limits on attempts: `play/guesses.rs`.
    /// The `u8` is the client's address.
    TryPassword(User, u8, Guess),
    ClearAttempts(User),

    // Staff: `play/impersonation.rs`.
    Impersonate(Device, User),
    StopImpersonating(Device),

    // Signing out: `play/sign_out.rs`.
    SignOut(Device),
    /// The handler signs out without having read the session.
    SignOutUnread(Device),
    SignOutOthers(Device),
    SignOutEverywhere(Device),
    SignOutDevice(Device, usize),
    ProviderLogout(Claims),

    // Tokens: `play/tokens.rs`.
    PhoneSignIn(Device, Login),
    Refresh(Device),
    RefreshTwice(Device, u8),
    RevokeToken(Device, Token),
    /// `Tokens::renew`.
    RenewTokens(Device),
    TokensSignOutOthers(Device),
    TokensChangePassword(Device),
    PageToken(Device),
    /// A route responds with both tokens for the session of its request.
    PageTokens(Device),

    // Web views: `play/web_views.rs`.
    /// A phone asks for a link with its refresh token.
    WebViewLink(Device),
    /// A route responds with a link for the session of its request.
    PageLink(Device),
    /// A browser opens the newest link.
    OpenWebView(Device),
    /// A browser and a thief open it at once.
    OpenWebViewTwice(Device, u8),

    // A program without a framework: `play/program.rs`.
    Run(Job),

    // The thief: `play/thief.rs`.
    /// Tries one of all credentials that were ever issued.
    Steal(usize),
    /// Waits until one of those that work is about to expire, and tries it.
    StealBeforeExpiry(usize),
    /// Waits until it has just expired.
    StealAfterExpiry(usize),
    /// Tries a cookie or an access token that works on the route of `StepUp`.
    StealForStepUp(usize),
    /// Tries to finish a pending sign-in with each other credential of its session.
    StealSignIn(usize),
    /// The [`Device::Intruder`] takes a copy of a credential that works.
    Copy(usize),

    // The command `sessions`: `play/operator.rs`.
    List(Via),
    Export(Via, User),
    EndUser(Via, User),
    EndSession(Via, usize),
    EndAll {
        via: Via,
        spares_visitors: bool,
    },

    // Time and deployments: `play/deploy.rs`.
    /// A load balancer asks whether the server is ready.
    Probe,
    /// Lets so many seconds pass.
    Wait(u64),
    /// Sets a server's clock to be so many seconds ahead.
    SetClock(i64),
    /// Changes a server's feeds: those of the stores whose bits are set, or all back to working.
    SetFeeds(FeedState, u8),
    /// Takes one more server a step along the procedure under way, or else along this one.
    Deploy(Procedure),
    /// As `Deploy`, for all servers that have yet to take the step.
    DeployEverywhere(Procedure),
}

impl Move {
    pub(crate) const fn ends_sessions(self) -> bool {
        matches!(
            self,
            Self::SignOut(_)
                | Self::SignOutUnread(_)
                | Self::Bridged(
                    _,
                    PeerCall::SignIn(_) | PeerCall::RemoveUser | PeerCall::Flush
                )
                | Self::SignOutOthers(_)
                | Self::ChangePassword(_)
                | Self::TokensChangePassword(_)
                | Self::RenewTokens(_)
                | Self::TokensSignOutOthers(_)
                | Self::SignOutEverywhere(_)
                | Self::SignOutDevice(..)
                | Self::StopImpersonating(_)
                | Self::ProviderLogout(_)
                | Self::RevokeToken(..)
                | Self::Run(Job::SignOut)
                | Self::EndUser(..)
                | Self::EndSession(..)
                | Self::EndAll { .. }
        )
    }

    /// Whether it changes only the environment of the servers, so that no
    /// [`Trouble`](crate::story::Trouble) applies.
    pub(crate) const fn is_environment(self) -> bool {
        self.lets_time_pass()
            || matches!(
                self,
                Self::LateResponse(_)
                    | Self::Return(..)
                    | Self::Copy(_)
                    | Self::SetClock(_)
                    | Self::EditUser(..)
                    | Self::SetFeeds(..)
            )
    }

    /// Whether only a server with the `Users` hook has a handler for it.
    pub(crate) const fn needs_users(self) -> bool {
        matches!(
            self,
            Self::SignInAs(..)
                | Self::FirstFactor(..)
                | Self::EnterCode(..)
                | Self::ChangePassword(_)
                | Self::TokensChangePassword(_)
                | Self::Confirm(..)
                | Self::ConfirmBoth(_)
                | Self::MailLink(..)
                | Self::AskForLink(..)
                | Self::FollowLink(..)
                | Self::EndLinks(_)
                | Self::SendTwice(..)
        )
    }

    /// Whether it is one operation, which [`Held`](crate::story::Trouble::Held) can stop.
    pub(crate) const fn can_be_held(self) -> bool {
        !self.is_environment()
            && !matches!(
                self,
                Self::ReadEverywhere(_)
                    | Self::TwoTabs(..)
                    | Self::TwoWrites(..)
                    | Self::CrossWrites(..)
                    | Self::TwoUpdates(..)
                    | Self::TwoTakes(..)
                    | Self::TwoItemTakes(..)
                    | Self::TakeAndLeave(_)
                    | Self::TwoRefreshes(..)
                    | Self::SignInRace(..)
                    | Self::EnterCode(_, Code::Wrong(2..))
                    | Self::SendTwice(..)
                    | Self::Arrive(..)
                    | Self::RefreshTwice(..)
                    | Self::OpenWebViewTwice(..)
                    | Self::FollowLink(_, Click::Twice(_))
                    | Self::TryPassword(.., Guess::WrongTwice(_))
                    | Self::StealSignIn(_)
                    | Self::Run(_)
                    | Self::Probe
            )
    }

    /// The device that must be able to take a new session's cookie, which it cannot with a token.
    pub(crate) const fn cookie_taker(self) -> Option<Device> {
        match self {
            Self::SignInAs(Device::Phone(_), ..) => None,
            Self::SignIn(device, _)
            | Self::Password(device, _)
            | Self::SignInRace(device, ..)
            | Self::SignInAs(device, ..)
            | Self::FirstFactor(device, ..)
            | Self::Bridged(device, _)
            | Self::OpenWebView(device)
            | Self::OpenWebViewTwice(device, _) => Some(device),
            _ => None,
        }
    }

    pub(crate) const fn lets_time_pass(self) -> bool {
        matches!(
            self,
            Self::Wait(_)
                | Self::KeepReading(_)
                | Self::StealBeforeExpiry(_)
                | Self::StealAfterExpiry(_)
                | Self::StealBound(_)
                | Self::Deploy(_)
                | Self::DeployEverywhere(_)
        )
    }
}

/// Returns the name of an enum's variant.
pub(crate) fn name(variant: &dyn fmt::Debug) -> String {
    let mut name = format!("{variant:?}");
    name.truncate(name.find(['(', ' ']).unwrap_or(name.len()));
    name
}
