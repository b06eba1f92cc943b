//! Certificates, by which the nodes of a cluster authenticate each other.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;
use rustls::client::{Resumption, verify_server_name};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, ParsedCertificate, WebPkiClientVerifier};
use rustls::{CertificateError, ClientConfig, RootCertStore, ServerConfig};
use session_core::Timestamp;
use session_core::store::pem::{decode, reissue_advice};
use session_core::store::redact_pem;

use crate::error::config;

/// The interval at which certificate files are checked for changes.
pub(crate) const RELOAD: Duration = Duration::from_secs(5);
/// The maximum size of a file in bytes, more than any certificate chain needs.
const MAX_PEM: u64 = 1 << 20;

/// The certificates of a node, in PEM.
///
/// Every node presents a certificate of one private authority, issued for the cluster's name as a
/// DNS name, and valid for servers and clients. Whoever has such a certificate and its key is a
/// member of the cluster, and can read every session.
///
/// ```
/// use store_cluster::Credentials;
///
/// let credentials = Credentials::files("ca.pem", "node.pem", "node.key");
/// assert!(format!("{credentials:?}").contains("node.key"));
/// ```
#[derive(Clone)]
pub struct Credentials(Source);

#[derive(Clone)]
enum Source {
    Files(Bundle<PathBuf>),
    Pem(Bundle<Arc<[u8]>>),
}

#[derive(Clone, PartialEq, Eq)]
struct Bundle<T> {
    authority: T,
    chain: T,
    key: T,
}

impl Credentials {
    /// Reads the authority's certificate, this node's certificate chain, and its key from files.
    ///
    /// Changed files are loaded within seconds, so renewing a certificate needs no restart. If they
    /// are invalid, the node logs an error and keeps the previous certificate.
    pub fn files(
        authority: impl Into<PathBuf>,
        chain: impl Into<PathBuf>,
        key: impl Into<PathBuf>,
    ) -> Self {
        Self(Source::Files(Bundle {
            authority: authority.into(),
            chain: chain.into(),
            key: key.into(),
        }))
    }

    /// Takes the authority's certificate, this node's certificate chain, and its key from memory.
    #[must_use]
    pub fn pem(authority: &[u8], chain: &[u8], key: &[u8]) -> Self {
        Self(Source::Pem(Bundle {
            authority: authority.into(),
            chain: chain.into(),
            key: key.into(),
        }))
    }

    async fn read(&self) -> Result<Bundle<Arc<[u8]>>, Unusable> {
        match &self.0 {
            Source::Pem(bundle) => Ok(bundle.clone()),
            Source::Files(paths) => Ok(Bundle {
                authority: read_file(&paths.authority).await?,
                chain: read_file(&paths.chain).await?,
                key: read_file(&paths.key).await?,
            }),
        }
    }
}

async fn read_file(path: &Path) -> Result<Arc<[u8]>, Unusable> {
    let read = async {
        if tokio::fs::metadata(path).await?.len() > MAX_PEM {
            return Err(std::io::ErrorKind::FileTooLarge.into());
        }
        tokio::fs::read(path).await
    };
    read.await.map(Into::into).map_err(|source| Unusable::File {
        path: redacted(path),
        source,
    })
}

fn redacted(path: &Path) -> PathBuf {
    redact_pem(&path.to_string_lossy()).into()
}

/// Shows the paths, never a key.
impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = f.debug_struct("Credentials");
        if let Source::Files(paths) = &self.0 {
            shown
                .field("authority", &redacted(&paths.authority))
                .field("chain", &redacted(&paths.chain))
                .field("key", &redacted(&paths.key));
        }
        shown.finish_non_exhaustive()
    }
}

/// The reason why credentials cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Unusable {
    #[error("cannot read {}", path.display())]
    File {
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("the {0} contains no certificate")]
    Empty(&'static str),
    /// Without the parser's error, which quotes the file.
    #[error("the {0} is not valid PEM: check its line breaks and its encoding")]
    Pem(&'static str),
    #[error("invalid TLS certificate or key")]
    Tls(#[source] rustls::Error),
    #[error("invalid TLS certificate or key: {0}: {1}")]
    NeedsReissue(rustls::Error, &'static str),
    #[error("invalid CA certificate")]
    Authority(#[from] rustls::server::VerifierBuilderError),
}

impl From<rustls::Error> for Unusable {
    fn from(error: rustls::Error) -> Self {
        match reissue_advice(&error.to_string()) {
            Some(advice) => Self::NeedsReissue(error, advice),
            None => Self::Tls(error),
        }
    }
}

/// The configuration of TLS 1.3 with certificates on both sides. There is no session resumption:
/// every connection checks the certificate.
#[derive(Clone)]
pub(crate) struct Tls {
    pub(crate) server: Arc<ServerConfig>,
    pub(crate) client: Arc<ClientConfig>,
    /// The time from which other nodes refuse the certificate.
    pub(crate) expires_at: Timestamp,
    /// The name for which the certificates of the cluster are issued.
    pub(crate) name: ServerName<'static>,
}

impl Tls {
    fn new(bundle: &Bundle<Arc<[u8]>>, name: &ServerName<'static>) -> Result<Self, Unusable> {
        let mut roots = RootCertStore::empty();
        for certificate in certificates("CA certificate", &bundle.authority)? {
            roots.add(certificate)?;
        }
        let roots = Arc::new(roots);

        let chain = certificates("node certificate chain", &bundle.chain)?;
        // Other nodes would refuse a certificate for another name. Fail here instead, where the
        // operator sees the reason.
        if let Some(certificate) = chain.first() {
            verify_server_name(&ParsedCertificate::try_from(certificate)?, name)?;
        }
        let key = PrivateKeyDer::from_pem_slice(&decode(&bundle.key))
            .map_err(|_| Unusable::Pem("node key"))?;

        // Use the provider of the process if the application has installed one.
        let provider = CryptoProvider::get_default()
            .cloned()
            .unwrap_or_else(|| Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
        let versions = &[&rustls::version::TLS13];
        let verifier =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider))
                .build()?;
        let expires_at = expiry(&*verifier, &chain)?;

        let mut server = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(versions)?
            .with_client_cert_verifier(verifier)
            .with_single_cert(chain.clone(), key.clone_key())?;
        // Without resumption, a peer cannot connect with a TLS ticket that it got before the
        // certificates were replaced.
        server.send_tls13_tickets = 0;
        server.session_storage = Arc::new(NoServerSessionStorage {});

        let mut client = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(versions)?
            .with_root_certificates(roots)
            .with_client_auth_cert(chain, key)?;
        client.resumption = Resumption::disabled();

        Ok(Self {
            server: Arc::new(server),
            client: Arc::new(client),
            expires_at,
            name: name.clone(),
        })
    }

    /// Returns true if a client's certificate is issued for the cluster's name. rustls has checked
    /// its authority already, but checks the name only for servers.
    pub(crate) fn admit(&self, chain: Option<&[CertificateDer<'_>]>) -> bool {
        let certificate = chain.and_then(|chain| chain.first());
        certificate.is_some_and(|certificate| {
            ParsedCertificate::try_from(certificate)
                .and_then(|parsed| verify_server_name(&parsed, &self.name))
                .is_ok()
        })
    }
}

fn certificates(what: &'static str, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, Unusable> {
    let certificates = CertificateDer::pem_slice_iter(&decode(pem))
        .collect::<Result<Vec<_>, _>>()
        .map_err(|_| Unusable::Pem(what))?;
    if certificates.is_empty() {
        return Err(Unusable::Empty(what));
    }
    Ok(certificates)
}

/// The last second of the year 9999, after which no certificate is valid.
const LAST_SECOND: u64 = 253_402_300_799;

/// Returns the time from which other nodes refuse a chain, using the same check as they do.
fn expiry(
    verifier: &dyn ClientCertVerifier,
    chain: &[CertificateDer<'_>],
) -> Result<Timestamp, Unusable> {
    let Some((own, others)) = chain.split_first() else {
        return Err(Unusable::Empty("node certificate chain"));
    };

    // Verify in the far future, then go back to each reported expiry until the chain is valid.
    let mut at = LAST_SECOND;
    loop {
        let time = UnixTime::since_unix_epoch(Duration::from_secs(at));
        match verifier.verify_client_cert(own, others, time) {
            // The check reports only one expired certificate at a time.
            Err(rustls::Error::InvalidCertificate(CertificateError::ExpiredContext {
                not_after,
                ..
            })) if not_after.as_secs() < at => at = not_after.as_secs(),
            Err(error) => return Err(error.into()),
            Ok(_) => return Ok(Timestamp::from_millis(at.saturating_mul(1_000))),
        }
    }
}

/// The security of connections.
pub(crate) enum Security {
    Tls(Box<Reloading>),
    Plaintext,
}

/// Credentials that are reloaded while the node runs.
pub(crate) struct Reloading {
    credentials: Credentials,
    present: RwLock<Present>,
}

/// The credentials in use. Their PEM is kept, so that a reload can tell whether it has changed.
struct Present {
    bundle: Bundle<Arc<[u8]>>,
    tls: Tls,
}

impl Reloading {
    pub(crate) async fn new(
        credentials: Credentials,
        name: ServerName<'static>,
    ) -> Result<Self, Unusable> {
        let bundle = credentials.read().await?;
        let tls = Tls::new(&bundle, &name)?;
        Ok(Self {
            credentials,
            present: RwLock::new(Present { bundle, tls }),
        })
    }

    pub(crate) fn present(&self) -> Tls {
        self.present.read().tls.clone()
    }

    /// Loads the credentials again, and returns true if they have changed. Invalid ones change
    /// nothing.
    pub(crate) async fn reload(&self) -> Result<bool, Unusable> {
        let bundle = self.credentials.read().await?;
        if bundle == self.present.read().bundle {
            return Ok(false);
        }

        let tls = Tls::new(&bundle, &self.present().name)?;
        *self.present.write() = Present { bundle, tls };
        Ok(true)
    }

    /// Reloads the credentials periodically for as long as the node runs.
    pub(crate) async fn keep_reloading(&self) {
        if matches!(self.credentials.0, Source::Pem(_)) {
            return;
        }

        // Logs an error once, not at every attempt.
        let mut logged = None;
        loop {
            tokio::time::sleep(RELOAD).await;
            match self.reload().await {
                Ok(has_changed) if has_changed => tracing::info!("loaded new certificates"),
                Ok(_) => logged = None,
                Err(error) => {
                    // The words of a failed start, which include the causes.
                    let error = config(error).in_words();
                    if logged.as_ref() != Some(&error) {
                        tracing::error!(
                            %error,
                            "failed to load the new certificates; keeping the previous ones"
                        );
                        logged = Some(error);
                    }
                }
            }
        }
    }
}
