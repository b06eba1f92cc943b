//! A browser's WebAuthn client and an authenticator with one ES256 passkey, in software.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use p256::ecdsa::signature::Signer;
use p256::ecdsa::{DerSignature, SigningKey};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use webauthn_rs::prelude::Uuid;

use crate::fixture::{HOST, ORIGIN};

pub const USER_PRESENT: u8 = 0x01;
pub const USER_VERIFIED: u8 = 0x04;
pub const BACKUP_ELIGIBLE: u8 = 0x08;
pub const BACKED_UP: u8 = 0x10;
const HAS_CREDENTIAL: u8 = 0x40;

/// A test can change any field, to get a wrong answer that is properly signed.
#[derive(Clone)]
pub struct Authenticator {
    pub key: SigningKey,
    pub id: Vec<u8>,
    pub user_handle: Value,
    pub rp_id: &'static str,
    pub flags: u8,
    /// Synced passkeys always send 0, so that only the challenge stops a replay.
    pub counter: u32,
    /// Fields that replace those of the client data.
    pub client_data: Value,
}

impl Authenticator {
    pub fn new() -> Self {
        Self {
            key: SigningKey::from_slice(&Sha256::digest(Uuid::new_v4())).unwrap(),
            id: Uuid::new_v4().into(),
            user_handle: Value::Null,
            rp_id: HOST,
            flags: USER_PRESENT | USER_VERIFIED,
            counter: 0,
            client_data: json!({}),
        }
    }

    /// Answers the challenge of a registration.
    pub fn create(&mut self, challenge: &Value) -> Value {
        self.user_handle = challenge["options"]["user"]["id"].clone();

        let point = self.key.verifying_key().to_sec1_point(false);
        let (x, y) = point.as_bytes()[1..].split_at(32);
        let data = [
            &self.authenticator_data(HAS_CREDENTIAL)[..],
            &[0; 16], // no AAGUID
            &length(&self.id),
            &self.id,
            // In CBOR: {kty: EC2, alg: ES256, crv: P-256, x: …, y: …}
            b"\xa5\x01\x02\x03\x26\x20\x01\x21\x58\x20",
            x,
            b"\x22\x58\x20",
            y,
        ]
        .concat();

        // In CBOR: {fmt: "none", attStmt: {}, authData: …}
        let head = b"\xa3\x63fmt\x64none\x67attStmt\xa0\x68authData\x59";
        let attestation = [&head[..], &length(&data), &data].concat();
        let response = json!({
            "clientDataJSON": encode(self.client_data("webauthn.create", challenge)),
            "attestationObject": encode(attestation),
        });
        self.answer(challenge, response)
    }

    /// Answers the challenge of an assertion.
    pub fn get(&self, challenge: &Value) -> Value {
        let data = self.authenticator_data(0);
        let client_data = self.client_data("webauthn.get", challenge);
        let signed = [&data[..], &Sha256::digest(&client_data)[..]].concat();
        let signature: DerSignature = self.key.sign(&signed);

        let response = json!({
            "clientDataJSON": encode(client_data),
            "authenticatorData": encode(data),
            "signature": encode(signature.as_bytes()),
            "userHandle": self.user_handle,
        });
        self.answer(challenge, response)
    }

    fn authenticator_data(&self, flags: u8) -> Vec<u8> {
        let rp_id = Sha256::digest(self.rp_id);
        [
            &rp_id[..],
            &[self.flags | flags],
            &self.counter.to_be_bytes(),
        ]
        .concat()
    }

    fn client_data(&self, kind: &str, challenge: &Value) -> String {
        let challenge = &challenge["options"]["challenge"];
        let mut data = json!({ "type": kind, "challenge": challenge, "origin": ORIGIN });
        for (name, value) in self.client_data.as_object().unwrap() {
            data[name] = value.clone();
        }
        data.to_string()
    }

    fn answer(&self, challenge: &Value, response: Value) -> Value {
        let id = encode(&self.id);
        let credential =
            json!({ "id": id, "rawId": id, "type": "public-key", "response": response });
        json!({ "id": challenge["id"], "credential": credential })
    }
}

pub fn encode(bytes: impl AsRef<[u8]>) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(bytes)
}

fn length(bytes: &[u8]) -> [u8; 2] {
    u16::try_from(bytes.len()).unwrap().to_be_bytes()
}
