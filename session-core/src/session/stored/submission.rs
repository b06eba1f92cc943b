//! The entry by which a session recognises a form that is sent twice.

use serde::{Deserialize, Serialize};

use super::reserved::{self, SUBMISSION};
use crate::name::Subject;
use crate::store::record::Record;
use crate::token::SecretHash;

/// A form that proves a factor, and revokes the cookie with which it was sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Form {
    /// A confirmation of this factor.
    Confirmation(String),
    /// The first step of this user's sign-in.
    FirstFactor(Subject),
}

/// A form, with the fingerprints of the secret that it has revoked and the one that it has issued.
#[derive(Serialize, Deserialize)]
pub(crate) struct Submission {
    pub(crate) form: Form,
    revoked: u64,
    issued: u64,
}

impl Submission {
    pub(crate) fn new(form: Form, revoked: &SecretHash, issued: &SecretHash) -> Self {
        Self {
            form,
            revoked: fingerprint(revoked),
            issued: fingerprint(issued),
        }
    }

    /// Returns the submission that has revoked `secret`, unless another revocation has followed.
    pub(crate) fn that_revoked(secret: &SecretHash, record: &Record) -> Option<Self> {
        let submission: Self = reserved::read(record, SUBMISSION)?;
        let issued = record
            .slots()
            .find(|slot| fingerprint(&slot.hash) == submission.issued)?;
        (submission.revoked == fingerprint(secret) && !record.was_cut(&issued.hash))
            .then_some(submission)
    }
}

/// Tells the few secrets of one record apart.
fn fingerprint(secret: &SecretHash) -> u64 {
    u64::from_be_bytes(secret.as_bytes().first_chunk().copied().unwrap_or_default())
}
