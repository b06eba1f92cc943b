//! The ceremony that creates a passkey, for a sign-up or for an existing account.

use axum::http::StatusCode;
use serde::Deserialize;
use webauthn_rs::prelude::{Passkey, PasskeyRegistration, RegisterPublicKeyCredential};
use webauthn_rs_proto::{PublicKeyCredentialCreationOptions, ResidentKeyRequirement};

use super::app::{App, Failure};
use super::db::User;

pub const MAX_NAME: usize = 64;

/// The limit of WebAuthn, section 7.1, which webauthn-rs does not check.
const MAX_CREDENTIAL_ID: usize = 1023;

pub type Options = PublicKeyCredentialCreationOptions;
pub type Credential = RegisterPublicKeyCredential;

/// The form with the name of an account or of a passkey. A name is only a label: two can look
/// alike, so identify users by their ids.
#[derive(Deserialize)]
pub struct NameForm {
    name: String,
}

impl NameForm {
    pub fn name(&self) -> Result<String, Failure> {
        let name = self.name.trim();
        if !(1..=MAX_NAME).contains(&name.chars().count()) || name.contains(char::is_control) {
            let text = "Enter a name of at most 64 characters, on one line.";
            return Err(Failure::Refused(StatusCode::UNPROCESSABLE_ENTITY, text));
        }
        Ok(name.to_owned())
    }
}

pub async fn begin(app: &App, user: &User) -> Result<(Options, PasskeyRegistration), Failure> {
    // An authenticator that has one of these declines. Otherwise it would overwrite that passkey.
    let saved = app.db.passkeys(user).await?;
    let excluded = saved.iter().map(|saved| saved.passkey.cred_id().clone());
    let (challenge, state) = app.webauthn.start_passkey_registration(
        user.id,
        &user.name,
        &user.name,
        Some(excluded.collect()),
    )?;

    // A sign-in without a name needs a discoverable credential, which webauthn-rs discourages.
    let mut options = challenge.public_key;
    let selection = options.authenticator_selection.get_or_insert_default();
    selection.resident_key = Some(ResidentKeyRequirement::Required);
    selection.require_resident_key = true;

    Ok((options, state))
}

pub fn verify(
    app: &App,
    state: &PasskeyRegistration,
    credential: &Credential,
) -> Result<Passkey, Failure> {
    let passkey = app
        .webauthn
        .finish_passkey_registration(credential, state)
        .map_err(Failure::wrong_passkey)?;

    if !(1..=MAX_CREDENTIAL_ID).contains(&passkey.cred_id().len()) {
        return Err(Failure::wrong_passkey(
            "the credential id is empty or too long",
        ));
    }
    Ok(passkey)
}
