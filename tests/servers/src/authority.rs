//! Certificates for servers and nodes.

use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, PublicKeyData as _,
};

/// A certificate authority that exists only in this process.
#[derive(Debug)]
pub struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Default for Authority {
    fn default() -> Self {
        Self::new()
    }
}

impl Authority {
    /// Makes one.
    ///
    /// # Panics
    ///
    /// If this machine has no randomness.
    #[must_use]
    pub fn new() -> Self {
        let mut params = CertificateParams::default();
        // Or it would have the name of those that it certifies.
        let name = &mut params.distinguished_name;
        name.push(DnType::CommonName, "authority");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Self(CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap())
    }

    /// Its own certificate, in PEM.
    #[must_use]
    pub fn pem(&self) -> String {
        self.0.pem()
    }

    /// Issues a certificate for a DNS name or an IP address, and returns it with its key, in PEM.
    #[must_use]
    pub fn issue(&self, name: &str) -> (String, String) {
        self.issue_until(name, 2099)
    }

    /// The digest by which Chromium can be told to trust the certificate with this key.
    ///
    /// # Panics
    ///
    /// If it is no key in PEM.
    #[must_use]
    pub fn pin(key: &str) -> String {
        let public = KeyPair::from_pem(key).unwrap().subject_public_key_info();
        STANDARD.encode(digest(&SHA256, &public))
    }

    /// As [`Authority::issue`], valid until the start of a year.
    ///
    /// # Panics
    ///
    /// If no certificate can have this name.
    #[must_use]
    pub fn issue_until(&self, name: &str, year: i32) -> (String, String) {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new([name.to_owned()]).unwrap();
        params.not_after = rcgen::date_time_ymd(year, 1, 1);
        let chain = params.signed_by(&key, &self.0).unwrap();
        (chain.pem(), key.serialize_pem())
    }
}
