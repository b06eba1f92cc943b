//! The ceremony that proves a passkey: for a sign-in, a confirmation or a second factor.

use axum::Json;
use session_tower::{Key, SessionHandle};
use webauthn_rs::prelude::{Credential, DiscoverableAuthentication, Passkey, PublicKeyCredential};
use webauthn_rs_proto::{AllowCredentials, CollectedClientData, PublicKeyCredentialRequestOptions};

use super::app::{App, Failure};
use super::challenge::{self, Answer, Challenge, Challenges};
use super::db::User;

/// These name no user, and hold no copy of a key: by the time of the answer, the passkey may have
/// been removed, or a pending sign-in may have become another user's.
const CHALLENGES: Challenges<DiscoverableAuthentication> = Key::new("passkey-challenges");

pub type Begun = Result<Json<Challenge<PublicKeyCredentialRequestOptions>>, Failure>;
pub type Assertion = Answer<PublicKeyCredential>;

/// With a `user`, the browser offers only that user's passkeys.
pub async fn begin(session: &SessionHandle, app: &App, user: Option<&User>) -> Begun {
    let (challenge, state) = app.webauthn.start_discoverable_authentication()?;
    let mut options = challenge.public_key;

    if let Some(user) = user {
        for saved in app.db.passkeys(user).await? {
            options.allow_credentials.push(AllowCredentials {
                type_: "public-key".into(),
                id: saved.passkey.cred_id().clone(),
                transports: None,
            });
        }
    }
    challenge::issue(session, CHALLENGES, state, options).await
}

/// Spends the challenge, and returns the user whose passkey has answered it.
pub async fn identify(
    session: &SessionHandle,
    app: &App,
    answer: &Assertion,
) -> Result<User, Failure> {
    let state = challenge::spend(session, CHALLENGES, answer.id).await?;

    let (id, _) = app
        .webauthn
        .identify_discoverable_authentication(&answer.credential)
        .map_err(Failure::wrong_passkey)?;
    let Some(user) = app.db.user(id).await? else {
        return Err(Failure::wrong_passkey("unknown user"));
    };

    check(session, app, &user, state, &answer.credential).await?;
    Ok(user)
}

/// Spends the challenge, and checks that a passkey of `user` has answered it.
pub async fn verify(
    session: &SessionHandle,
    app: &App,
    user: &User,
    answer: &Assertion,
) -> Result<(), Failure> {
    let state = challenge::spend(session, CHALLENGES, answer.id).await?;
    check(session, app, user, state, &answer.credential).await
}

/// `user` is loaded before the passkey. So if that is removed just after this check, `user` has an
/// old stamp, and the session refuses to sign them in.
async fn check(
    session: &SessionHandle,
    app: &App,
    user: &User,
    state: DiscoverableAuthentication,
    credential: &PublicKeyCredential,
) -> Result<(), Failure> {
    let id = credential.get_credential_id();
    let mut passkeys = app.db.passkeys(user).await?.into_iter();
    let Some(mut saved) = passkeys.find(|saved| saved.passkey.cred_id() == id) else {
        return Err(Failure::wrong_passkey("the user has no such passkey"));
    };

    saved.passkey = with_current_backup_flag(saved.passkey, credential);
    let result = app
        .webauthn
        .finish_discoverable_authentication_v2(credential, state, &saved.passkey)
        .map_err(Failure::wrong_passkey)?;

    // Two steps of WebAuthn, section 7.2, that webauthn-rs leaves out.
    let handle = credential.get_user_unique_id();
    if handle.is_some_and(|handle| handle != user.id.as_bytes()) {
        return Err(Failure::wrong_passkey(
            "the passkey belongs to another user",
        ));
    }
    let client: CollectedClientData = serde_json::from_slice(&credential.response.client_data_json)
        .map_err(Failure::wrong_passkey)?;
    if client.cross_origin == Some(true) {
        return Err(Failure::wrong_passkey(
            "the passkey was used in a cross-origin frame",
        ));
    }

    saved.passkey.update_credential(&result);
    let now = session.sessions().now();
    Ok(app.db.record_use(&saved, result.counter(), now).await?)
}

/// webauthn-rs refuses a passkey whose flag "backup eligible" has changed, which locks its owner
/// out when a provider begins to sync it. We have no policy on backups, so the signed flag counts.
fn with_current_backup_flag(passkey: Passkey, answer: &PublicKeyCredential) -> Passkey {
    const FLAGS_OFFSET: usize = 32;
    const BACKUP_ELIGIBLE: u8 = 0x08;

    let flags = answer.response.authenticator_data.get(FLAGS_OFFSET);
    let mut credential = Credential::from(passkey);
    credential.backup_eligible = flags.is_some_and(|flags| flags & BACKUP_ELIGIBLE != 0);
    credential.into()
}
