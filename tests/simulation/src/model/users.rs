//! Bans, passwords and factors. A ban or a new password ends no session by itself: a server with
//! the `Users` hook ends it when a request uses it.

use std::time::Duration;

use super::{CredentialNo, End, Form, Kind, Model, Moment, SessionNo, Truth};
use crate::moves::{Factor, User};
use crate::world::Row;

/// A user's row, with the times of its last changes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Account {
    pub(crate) row: Row,
    banned: End,
    password_changed: Moment,
}

impl Account {
    pub(super) fn new(user: User) -> Self {
        Self {
            row: Row::new(user),
            banned: End::NEVER,
            password_changed: Moment::default(),
        }
    }
}

/// The password to which a session is bound.
#[derive(Clone, Debug)]
pub(crate) struct Stamp {
    /// The passwords that it may be.
    passwords: Vec<u32>,
    /// The end of the time in which the session has no stamp.
    absent: End,
    /// E14: the end of the time for a change of the password that has failed.
    changing_until: Duration,
}

impl Stamp {
    pub(super) const NONE: Self = Self {
        passwords: Vec::new(),
        absent: End::NEVER,
        changing_until: Duration::ZERO,
    };

    pub(super) const fn may_be_absent(&mut self) {
        self.absent = self.absent.only_if(Truth::Maybe);
    }
}

/// A sign-in or a factor that a session has recorded.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Proof {
    pub(crate) factor: Option<Factor>,
    pub(crate) at: Moment,
    pub(crate) happened: Truth,
    /// The first credential that gains from it.
    pub(crate) since: CredentialNo,
}

impl Model<'_> {
    pub(crate) const fn row(&self, user: User) -> Row {
        self.accounts[user as usize].row
    }

    pub(crate) const fn set_row(&mut self, row: Row) {
        let account = &mut self.accounts[row.user as usize];
        if row.password != account.row.password {
            account.password_changed = self.now;
        }
        match (account.row.is_banned, row.is_banned) {
            (false, true) => account.banned = End::at(self.now, "a ban"),
            (_, false) => account.banned = End::NEVER,
            (true, true) => {}
        }
        account.row = row;
    }

    /// Whether the current server knows that a user is banned.
    pub(crate) const fn is_banned(&self, user: User) -> bool {
        self.server.has_users && self.row(user).is_banned
    }

    /// The time from which the current server refuses a session because of its owner's row.
    pub(crate) fn owner_end(&self, s: SessionNo) -> End {
        let owner = &self.sessions[self.device_of(s)];
        let Some(user) = owner.user.filter(|_| self.server.has_users) else {
            return End::NEVER;
        };
        let (account, stamp) = (self.accounts[user as usize], &owner.stamp);
        let is_old = |password: &u32| *password != account.row.password;
        let mut outdated = End::at(account.password_changed, "a new password");
        let absent = self.as_seen(stamp.absent, self.stale_entries).gone_from;
        outdated.gone_from = outdated.gone_from.max(absent).max(stamp.changing_until);
        let may_be = Truth::from(stamp.passwords.iter().any(is_old));
        let must_be = Truth::from(stamp.passwords.iter().all(is_old));
        let outdated = outdated.only_if(may_be.min(must_be.max(Truth::Maybe)));
        match account.row.is_banned {
            true => account.banned,
            false => outdated,
        }
    }

    /// The time from which the current server refuses an impersonation because of its customer.
    pub(crate) fn customer_end(&self, s: SessionNo) -> End {
        match (self.sessions[s].kind, self.sessions[s].user) {
            (Kind::Impersonation(_), Some(user)) if self.is_banned(user) => {
                self.accounts[user as usize].banned
            }
            _ => End::NEVER,
        }
    }

    /// Records that the current server has loaded a session's owner, if that `happens`. The session
    /// ends, or takes the stamp if it has none (E23).
    pub(crate) fn authenticate(&mut self, s: SessionNo, happens: Truth) {
        let owner = self.device_of(s);
        let Some(user) = self.sessions[owner].user.filter(|_| self.server.has_users) else {
            return;
        };
        let is_found = self.seen_end_of(s).is_ahead(self.now);
        let happens = happens.min(is_found).min(self.unless_troubled());
        let end = self.owner_end(s);
        self.sign_out(owner, happens.min(!end.is_ahead(self.now)), end.cause);
        if self.sessions[owner].stamp.absent.is_ahead(self.now) != Truth::No {
            // The write is conditional, and fails if it follows a stale copy.
            let is_fresh = Truth::from(!self.server.is_cached).max(Truth::Maybe);
            let is_valid = Truth::from(!self.is_banned(user));
            self.stamp(owner, happens.min(is_fresh).min(is_valid));
        }
    }

    /// Binds a session to its owner's current password. A held step may have read an earlier one.
    pub(crate) fn stamp(&mut self, s: SessionNo, happens: Truth) {
        let account = self.accounts[self.sessions[s].user.unwrap() as usize];
        let has_changed = self
            .held_since
            .is_some_and(|since| since < account.password_changed.latest);
        let password = account.row.password;
        self.stamp_with(s, password - u32::from(has_changed)..=password, happens);
    }

    pub(super) fn stamp_with(
        &mut self,
        s: SessionNo,
        passwords: impl IntoIterator<Item = u32>,
        happens: Truth,
    ) {
        let stamp = &mut self.sessions[s].stamp;
        stamp.absent.advance(End::at(self.now, ""), happens);
        if happens != Truth::No {
            stamp.passwords.extend(passwords);
        }
    }

    /// Records the outcome of `change_password` in a session, and the password that it has `saved`.
    pub(crate) fn change_password(&mut self, s: SessionNo, saved: Option<u32>, happens: Truth) {
        let happens = self.unless_overlapping(happens);
        let stamp = &mut self.sessions[s].stamp;
        match happens {
            Truth::Yes => (stamp.passwords, stamp.changing_until) = (Vec::new(), Duration::ZERO),
            Truth::Maybe => stamp.changing_until = self.now.latest + Duration::from_secs(31),
            Truth::No => {}
        }
        match saved {
            Some(_) => self.stamp_with(s, saved, happens),
            None => self.stamp(s, happens),
        }
    }

    /// E14: whether a session may be unable to tell its own new password from another one.
    pub(crate) fn is_changing_password(&self) -> bool {
        self.all().any(|s| {
            let is_recent = self.now.earliest < self.sessions[s].stamp.changing_until;
            is_recent && self.owner_end(s).is_ahead(self.now) != Truth::Yes
        })
    }

    /// Whether a credential has this factor, or with `None` any proof, from within `age`.
    pub(crate) fn has_proof(
        &self,
        c: CredentialNo,
        factor: Option<Factor>,
        age: Duration,
    ) -> Truth {
        let credential = &self.credentials[c];
        let proofs = &self.sessions[credential.session].proofs;
        let counts = |proof: &Proof| {
            let mut unknown = End::at(proof.at, "");
            if credential.form == Form::AccessToken && proof.since > 0 {
                unknown = self.as_seen(unknown, self.stale_entries);
            }
            let is_meant = c >= proof.since && factor.is_none_or(|_| factor == proof.factor);
            let is_recent = End::after(proof.at, age, "").is_ahead(self.now);
            let is_known = proof.happened.min(!unknown.is_ahead(self.now));
            is_known.min(is_recent).min(is_meant.into())
        };
        proofs.iter().map(counts).fold(Truth::No, Truth::max)
    }
}
