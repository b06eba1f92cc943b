//! Notices at the top of a page about the last action. A notice is passed as a flash message, or
//! in the URL as one of a fixed set of words: `redirect.rs` chooses.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A notice about the last action.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Notice {
    SignedIn,
    SignedOut,
    SignedOutHere,
    SignedOutOthers,
    SignedOutEverywhere,
    DeviceSignedOut,
    DeviceGone,
    Ordered,
    NothingToOrder,
    CartChanged,
    SignInFirst,
    SessionEnded,
    SignInAgain,
    Confirmed,
    InPersonOnly,
    Back,
    WebView,
    #[serde(other)]
    Nothing,
}

/// The query parameters of a page.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct Query {
    #[serde(default)]
    notice: Option<Notice>,
}

impl Query {
    pub(crate) fn notice(&self) -> Option<Notice> {
        self.notice.filter(|notice| *notice != Notice::Nothing)
    }
}

/// What the user was about to do when they had to sign in, or to confirm their password.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Next {
    Devices,
    /// The checkout, which a password confirmation completes. A sign-in leads to the shop.
    CheckOut,
    #[default]
    #[serde(other)]
    Shop,
}

impl Next {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Shop => "shop",
            Self::Devices => "devices",
            Self::CheckOut => "check-out",
        }
    }

    pub(crate) const fn return_to(self) -> &'static str {
        match self {
            Self::CheckOut => "/?check-out",
            Self::Shop | Self::Devices => self.path(),
        }
    }

    pub(crate) fn from_return_to(return_to: &str) -> Self {
        [Self::Devices, Self::CheckOut]
            .into_iter()
            .find(|next| next.return_to() == return_to)
            .unwrap_or_default()
    }

    pub(crate) const fn path(self) -> &'static str {
        match self {
            Self::Shop | Self::CheckOut => "/",
            Self::Devices => "/devices",
        }
    }
}

impl Notice {
    pub(crate) const fn text(self) -> &'static str {
        match self {
            Self::SignedIn => "You are signed in, with a new session, a new id and a new cookie.",
            Self::SignedOut => "You are signed out.",
            Self::SignedOutHere => {
                "This browser is signed out. The server could not end the session just now, and keeps trying for a day."
            }
            Self::SignedOutOthers => "All your other devices are signed out.",
            Self::SignedOutEverywhere => "You are signed out everywhere.",
            Self::DeviceSignedOut => "That device is signed out.",
            Self::DeviceGone => "That device was signed out already.",
            Self::Ordered => "Thank you! Your order is on its way to nowhere.",
            Self::NothingToOrder => {
                "Your cart is empty. If you clicked twice, the first click placed your order."
            }
            Self::CartChanged => "Your cart has changed, so nothing was ordered. Please check it.",
            Self::SignInFirst => "Sign in first.",
            Self::SessionEnded => {
                "Your session has expired, or was ended on another device. Please sign in."
            }
            Self::SignInAgain => "You signed in a while ago: please enter your password again.",
            Self::Confirmed => "Your password is confirmed. You can go ahead.",
            Self::InPersonOnly => "Refused: only the customer can do this, not support staff.",
            Self::Back => "The impersonation has ended.",
            Self::WebView => "This web view stays signed in for as long as the phone does.",
            Self::Nothing => "",
        }
    }
}

/// The word for the notice in a URL.
impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}
