//! Connections with TLS.

use std::io;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use session_core::StoreError;
use session_core::store::pem::{decode, explain};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::redis::error::{config, unavailable};

/// Certificates, in PEM.
#[derive(Clone, Default)]
pub(crate) struct Certificates {
    /// The trusted authorities, instead of those of the operating system.
    pub(crate) roots: Option<Vec<u8>>,
    /// The client's certificate, as a chain, and its key.
    pub(crate) identity: Option<(Vec<u8>, Vec<u8>)>,
    /// The name in the servers' certificates, if it is not the host to which the store connects.
    pub(crate) server_name: Option<Box<str>>,
    pub(crate) is_unverified: bool,
}

impl Certificates {
    /// Returns whether a connection without TLS would skip a check that was asked for.
    pub(crate) const fn demand_tls(&self) -> bool {
        self.roots.is_some() || self.identity.is_some() || self.server_name.is_some()
    }
}

/// Opens TLS connections.
#[derive(Clone)]
pub(crate) struct Tls {
    connector: TlsConnector,
    server_name: Option<Box<str>>,
}

impl Tls {
    pub(crate) fn new(certificates: &Certificates) -> Result<Self, StoreError> {
        let roots = trusted_roots(certificates)?;
        let provider = crypto_provider()?;
        let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .map_err(config)?;

        // Some hosted servers have certificates that they signed themselves.
        let builder = if certificates.is_unverified {
            if certificates.roots.is_some() {
                tracing::warn!("`tls_unverified` overrides `tls_roots`");
            }
            let verifier = AnyCertificate(provider);
            builder
                .dangerous()
                .with_custom_certificate_verifier(Arc::new(verifier))
        } else {
            builder.with_root_certificates(roots)
        };

        let client = match &certificates.identity {
            Some((pem, key)) => {
                let key = PrivateKeyDer::from_pem_slice(&decode(key))
                    .map_err(|_| invalid_pem("the key"))?;
                builder
                    .with_client_auth_cert(chain(pem)?, key)
                    .map_err(|error| {
                        explain(&error.to_string()).map_or_else(|| config(error), config)
                    })?
            }
            None => builder.with_no_client_auth(),
        };

        Ok(Self {
            connector: TlsConnector::from(Arc::new(client)),
            server_name: certificates.server_name.clone(),
        })
    }

    pub(crate) async fn secure(
        &self,
        host: &str,
        stream: TcpStream,
    ) -> Result<TlsStream<TcpStream>, StoreError> {
        let name = self.server_name.as_deref().unwrap_or(host).to_owned();
        let name = ServerName::try_from(name).map_err(config)?;

        let connected = self.connector.connect(name, stream).await;
        connected.map_err(|error| match explain(&error.to_string()) {
            Some(why) => config(why),
            // rustls has refused the certificate.
            None if error.kind() == io::ErrorKind::InvalidData => config(error),
            None => unavailable(error),
        })
    }
}

fn trusted_roots(certificates: &Certificates) -> Result<RootCertStore, StoreError> {
    let mut roots = RootCertStore::empty();
    match &certificates.roots {
        Some(pem) => {
            for certificate in chain(pem)? {
                roots.add(certificate).map_err(config)?;
            }
        }
        None => {
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        }
    }
    Ok(roots)
}

/// The provider that the application has installed, or else that of the feature `tls`.
fn crypto_provider() -> Result<Arc<CryptoProvider>, StoreError> {
    let provider = CryptoProvider::get_default().cloned();
    #[cfg(feature = "tls")]
    let provider = provider.or_else(|| Some(rustls::crypto::aws_lc_rs::default_provider().into()));

    provider.ok_or_else(|| {
        config(
            "TLS requires a crypto provider: install one first, as in \
             `rustls::crypto::ring::default_provider().install_default()`, or enable the `tls` \
             feature of store-redis",
        )
    })
}

/// Accepts every certificate. Signatures are checked, so that the connection is encrypted for the
/// holder of the key.
#[derive(Debug)]
struct AnyCertificate(Arc<CryptoProvider>);

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.0.signature_verification_algorithms;
        verify_tls12_signature(message, certificate, signature, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.0.signature_verification_algorithms;
        verify_tls13_signature(message, certificate, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}

fn chain(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, StoreError> {
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&decode(pem)).collect();
    match chain {
        Ok(chain) if !chain.is_empty() => Ok(chain),
        Ok(_) => Err(config("no certificate found in the PEM data")),
        Err(_) => Err(invalid_pem("a certificate")),
    }
}

/// Leaves out the parser's error, which quotes the text.
fn invalid_pem(what: &str) -> StoreError {
    config(format!(
        "{what} is not valid PEM: check its line breaks and its encoding"
    ))
}
