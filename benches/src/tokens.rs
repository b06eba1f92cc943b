//! The time to check an access token.

use std::hint::black_box;
use std::time::Duration;

use aws_lc_rs::signature::{
    ECDSA_P256_SHA256_FIXED, ED25519, ParsedPublicKey, RSA_PKCS1_2048_8192_SHA256,
};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rcgen::KeyPair;
use serde::{Deserialize, Serialize};
use session_core::adapter::Presented;
use session_core::{Sessions, SignIn};
use session_token::{Secret, SigningKey, Tokens};
use store_memory::MemoryStore;

use crate::group::Filter;
use crate::statistics::{median, turns};
use crate::stopwatch::{ProcessorTime, Stopwatch};
use crate::stores::Length;
use crate::subject::Role;

/// The name of this measurement in tables and filters.
pub(crate) const TOKENS: &str = "tokens";

/// The number of checks between two looks at the time.
const BURST: u32 = 64;

/// The metrics of an access token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum TokenMetric {
    /// A check of a token that a secret signed.
    Hs256,
    /// The same, and the claims of the application are decoded.
    Hs256Claims,
    /// A check with a public key: Ed25519.
    EdDsa,
    /// A check with a public key: P-256.
    Es256,
    /// A check with a public key: RSA with 2048 bits.
    Rs256,
}

impl TokenMetric {
    const ALL: [Self; 5] = [
        Self::Hs256,
        Self::Hs256Claims,
        Self::EdDsa,
        Self::Es256,
        Self::Rs256,
    ];

    /// The metric's line in the table.
    pub(crate) const fn words(self) -> &'static str {
        match self {
            Self::Hs256 => "HS256",
            Self::Hs256Claims => "HS256, with the application's claims",
            Self::EdDsa => "EdDSA",
            Self::Es256 => "ES256",
            Self::Rs256 => "RS256",
        }
    }

    /// Creates the private key that signs the token, if a secret does not.
    fn key(self) -> Option<KeyPair> {
        let algorithm = match self {
            Self::EdDsa => &rcgen::PKCS_ED25519,
            Self::Es256 => &rcgen::PKCS_ECDSA_P256_SHA256,
            Self::Rs256 => &rcgen::PKCS_RSA_SHA256,
            _ => return None,
        };
        Some(KeyPair::generate_for(algorithm).unwrap())
    }
}

/// The claims of the application in the measured tokens.
#[derive(Debug, Deserialize)]
pub struct ShopClaims {
    /// The user's role.
    pub role: String,
    /// The user's tenant.
    pub tenant: u64,
}

/// A signed access token, and everything that it takes to check it.
#[derive(Debug)]
pub struct IssuedToken {
    /// The token.
    pub token: String,
    /// The issuer and the audience of the token.
    pub issuer: &'static str,
    /// The secret, which signed the token if the metric is about HS256.
    pub secret: Vec<u8>,
    /// The public keys as a JSON Web Key Set, if a private key signed the token.
    pub key_set: String,
    public_key: Vec<u8>,
    tokens: Tokens,
}

impl IssuedToken {
    async fn new(metric: TokenMetric) -> Self {
        let sessions = Sessions::new(MemoryStore::new());
        let issuer = "https://api.example.com";
        let secret: Vec<u8> = (1..=32).collect();
        let digits: String = secret.iter().map(|byte| format!("{byte:02x}")).collect();
        let mut builder = Tokens::builder(sessions, issuer, Secret::parse(&digits).unwrap())
            .claim("role")
            .claim("tenant");
        let key = metric.key();
        if let Some(key) = &key {
            builder = builder.sign_with(SigningKey::from_pem(&key.serialize_pem()).unwrap());
        }
        let tokens = builder.build().unwrap();
        let session = tokens.sessions().open(Presented::nothing());
        let ticket = tokens.sessions().begin_sign_in("alice").await.unwrap();
        session.insert("role", &"editor").await.unwrap();
        session.insert("tenant", &7_001).await.unwrap();
        session.sign_in(SignIn::new(ticket)).await.unwrap();
        Self {
            token: tokens.access(&session).await.unwrap().access_token,
            issuer,
            secret,
            key_set: tokens.key_set().to_owned(),
            public_key: key.map_or_default(|key| key.public_key_raw().to_vec()),
            tokens,
        }
    }
}

/// Something that checks access tokens.
#[derive(Debug)]
pub struct TokenSubject {
    /// Its name in tables.
    pub name: &'static str,
    /// The subject's role in the comparison.
    pub role: Role,
    /// Reads the keys and returns the check of this token. `None` if the subject has no such
    /// metric.
    pub open: fn(TokenMetric, &IssuedToken) -> Option<Checks>,
}

/// Makes a check this many times.
pub type Checks = Box<dyn Fn(u32) + Send + Sync>;

/// Repeats a check.
pub fn checks(check: impl Fn() + Send + Sync + 'static) -> Checks {
    Box::new(move |times| (0..times).for_each(|_| check()))
}

impl TokenSubject {
    /// `session-token`, and the check of a signature alone.
    #[must_use]
    pub fn all() -> Vec<Self> {
        vec![
            Self {
                name: "session-token",
                role: Role::Ours,
                open: |metric, issued| Some(ours(metric, issued)),
            },
            Self {
                name: "the signature alone, aws-lc-rs",
                role: Role::Floor,
                open: signature_alone,
            },
        ]
    }
}

fn ours(metric: TokenMetric, issued: &IssuedToken) -> Checks {
    let (tokens, token) = (issued.tokens.clone(), issued.token.clone());
    match metric {
        TokenMetric::Hs256Claims => checks(move || {
            let token = tokens.verify(&token).unwrap();
            black_box(token.claims::<ShopClaims>().unwrap());
            black_box(token);
        }),
        _ => checks(move || {
            black_box(tokens.verify(&token).unwrap());
        }),
    }
}

/// A check of the signature with a key that has been read, without decoding or claims.
fn signature_alone(metric: TokenMetric, issued: &IssuedToken) -> Option<Checks> {
    let key = match metric {
        TokenMetric::EdDsa => ParsedPublicKey::new(&ED25519, &issued.public_key),
        TokenMetric::Es256 => ParsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, &issued.public_key),
        TokenMetric::Rs256 => ParsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, &issued.public_key),
        _ => return None,
    };
    let key = key.unwrap();
    let (message, signature) = issued.token.rsplit_once('.').unwrap();
    let message = message.as_bytes().to_vec();
    let signature = URL_SAFE_NO_PAD.decode(signature).unwrap();
    Some(checks(move || {
        black_box(&key).verify_sig(&message, &signature).unwrap();
    }))
}

/// The result of a subject.
#[derive(Clone, Debug, Serialize)]
pub struct TokenRow {
    /// The metric.
    pub metric: TokenMetric,
    /// The subject.
    pub subject: &'static str,
    /// The subject's role in the comparison.
    pub role: Role,
    /// Microseconds of processor time for one check: the median of the rounds.
    pub micros: f64,
}

/// Measures all subjects in turns, on one thread.
///
/// # Panics
///
/// If a token is refused.
pub async fn measure_tokens(
    subjects: &[TokenSubject],
    filter: &Filter,
    length: Length,
    seed: u64,
) -> Vec<TokenRow> {
    let mut rows = Vec::new();
    if !filter.chooses(&[TOKENS]) {
        return rows;
    }
    eprintln!("{TOKENS}");
    let mut opened = Vec::new();
    for metric in TokenMetric::ALL {
        // All subjects check the same token, so that their times are comparable.
        let issued = IssuedToken::new(metric).await;
        for subject in subjects {
            let checks = (subject.open)(metric, &issued);
            opened.extend(checks.map(|checks| (metric, subject, checks)));
        }
    }
    let mut times = vec![Vec::new(); opened.len()];
    for at in turns(opened.len(), 1 + length.rounds, seed) {
        times[at].push(micros(&opened[at].2, length.turn));
    }
    for ((metric, subject, _), times) in opened.iter().zip(&times) {
        rows.push(TokenRow {
            metric: *metric,
            subject: subject.name,
            role: subject.role,
            // The first round warms up.
            micros: median(&times[1..]).unwrap_or_default(),
        });
    }
    rows
}

/// The microseconds of processor time for one check.
fn micros(checks: &Checks, turn: Duration) -> f64 {
    let (watch, processor) = (Stopwatch::start(), ProcessorTime::start());
    let mut bursts = 0_u32;
    loop {
        checks(BURST);
        bursts += 1;
        if watch.seconds() >= turn.as_secs_f64() {
            return processor.seconds() * 1e6 / f64::from(bursts) / f64::from(BURST);
        }
    }
}
