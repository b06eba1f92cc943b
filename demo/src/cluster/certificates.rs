//! Creating certificates for trying out a cluster.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};

const AUTHORITY: &str = "ca.pem";
const CHAIN: &str = "node.pem";
const KEY: &str = "node.key";
const FILES: [&str; 3] = [AUTHORITY, CHAIN, KEY];

/// Creates a certificate authority for a cluster, and one certificate for all of its nodes.
///
/// For trying out a cluster on one machine only: the CA key is discarded, and the certificates
/// never expire.
#[derive(Clone, Debug, Args)]
pub struct Certificates {
    /// The name of the cluster: the NAME in its cluster:// URL.
    #[arg(value_name = "CLUSTER", default_value = "demo")]
    cluster: String,

    /// The directory for the certificates. Defaults to demo-certs/CLUSTER.
    #[arg(long)]
    dir: Option<PathBuf>,
}

impl Certificates {
    pub(super) const fn new(cluster: String, dir: Option<PathBuf>) -> Self {
        Self { cluster, dir }
    }

    pub(super) fn dir(&self) -> PathBuf {
        let default = || Path::new("demo-certs").join(&self.cluster);
        self.dir.clone().unwrap_or_else(default)
    }

    /// Creates the certificates if there are none, and returns a message for the user. Existing
    /// files are never changed. Processes that do this at the same time all end up with the same
    /// certificates.
    ///
    /// # Errors
    ///
    /// A message that names the file or directory that is in the way.
    pub fn make(&self) -> Result<String, String> {
        self.check_name()?;
        let dir = self.dir();
        let cannot = |error: io::Error| format!("cannot write {}: {error}", dir.display());
        if !is_empty(&dir).map_err(cannot)? {
            return self.found(&dir);
        }

        let parent = dir
            .parent()
            .filter(|parent| !parent.as_os_str().is_empty())
            .unwrap_or(Path::new("."));
        fs::create_dir_all(parent).map_err(cannot)?;

        // The directory gets its final name only when it is complete, so that other processes see
        // all files or none.
        let new = private_dir(parent).map_err(cannot)?;
        let texts = issue(&self.cluster).map_err(|error| {
            format!(
                "cannot create a certificate for {:?}: {error}",
                self.cluster
            )
        })?;
        for (file, text) in FILES.iter().zip(&texts) {
            write(&new.path().join(file), text).map_err(cannot)?;
        }

        // Windows does not replace a directory, even an empty one.
        if cfg!(windows) {
            let _ = fs::remove_dir(&dir);
        }
        match fs::rename(new.path(), &dir) {
            Ok(()) => {
                // The directory was renamed, so the temporary one must not be removed.
                let _ = new.keep();
                Ok(format!(
                    "created {}, {CHAIN} and {KEY}: keep the key secret, because anyone who has \
                     it can join the cluster {:?} and read every session",
                    dir.join(AUTHORITY).display(),
                    self.cluster
                ))
            }
            // Another process may have got there first. All nodes need the same authority, so its
            // files win.
            Err(error) => match is_empty(&dir) {
                Ok(false) => self.found(&dir),
                _ => Err(cannot(error)),
            },
        }
    }

    /// Checks that a node can start with these certificates.
    ///
    /// # Errors
    ///
    /// A message that names the missing file and the command that creates it.
    pub(super) fn check(&self) -> Result<(), String> {
        let dir = self.dir();
        let missing = FILES.iter().find(|file| !dir.join(file).exists());
        match missing {
            // As cert-manager names them.
            _ if dir.join("tls.crt").exists() => Ok(()),
            None => Ok(()),
            Some(file) => Err(format!(
                "{} does not exist: create the certificates once for all nodes, with `cargo run -p demo -- \
                 certs {} --dir {}`",
                dir.join(file).display(),
                self.cluster,
                dir.display()
            )),
        }
    }

    /// Checks the cluster's name, which becomes part of a certificate and of a path.
    fn check_name(&self) -> Result<(), String> {
        let is_fit = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'.';
        let name = &self.cluster;
        if name.len() > 64 || name.split('.').any(str::is_empty) || !name.bytes().all(is_fit) {
            return Err(format!(
                "{name:?} is not a valid cluster name: use a DNS host name of at most 64 characters"
            ));
        }
        Ok(())
    }

    /// Checks the existing directory `dir`, and returns a message that nothing was changed.
    fn found(&self, dir: &Path) -> Result<String, String> {
        match FILES.iter().find(|file| !dir.join(file).exists()) {
            None => Ok(format!(
                "{} already contains certificates: nothing was changed",
                dir.display()
            )),
            Some(file) => Err(format!(
                "{} exists, but {file} is missing: nothing was changed",
                dir.display()
            )),
        }
    }
}

/// Returns `true` if a directory is empty or does not exist.
fn is_empty(dir: &Path) -> io::Result<bool> {
    match fs::read_dir(dir) {
        Ok(mut entries) => Ok(entries.next().is_none()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(true),
        Err(error) => Err(error),
    }
}

/// Issues certificates: returns the authority's certificate, the node's certificate, and the node's
/// key.
fn issue(cluster: &str) -> Result<[String; 3], rcgen::Error> {
    let mut params = CertificateParams::default();
    let name = format!("test CA for the cluster {cluster}");
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    let key = KeyPair::generate()?;
    let authority = params.self_signed(&key)?.pem();
    let issuer = Issuer::new(params, key);

    let mut params = CertificateParams::new([cluster.to_owned()])?;
    params.distinguished_name.push(DnType::CommonName, cluster);
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    let key = KeyPair::generate()?;
    let chain = params.signed_by(&key, &issuer)?.pem();
    Ok([authority, chain, key.serialize_pem()])
}

/// Creates a directory with an unused name that only its owner can access.
fn private_dir(parent: &Path) -> io::Result<tempfile::TempDir> {
    let mut builder = tempfile::Builder::new();
    builder.prefix(".certs-");
    #[cfg(unix)]
    builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700));
    builder.tempdir_in(parent)
}

/// Writes a file that only its owner can read.
fn write(path: &Path, text: &str) -> io::Result<()> {
    let mut options = OpenOptions::new();
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options.open(path)?.write_all(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::thread;

    use super::*;

    fn certificates(dir: &Path) -> Certificates {
        Certificates::new("shop".to_owned(), Some(dir.to_owned()))
    }

    fn text(dir: &Path, file: &str) -> String {
        fs::read_to_string(dir.join(file)).unwrap()
    }

    #[test]
    fn certificates_are_created_once_and_never_overwritten() {
        let place = tempfile::tempdir().unwrap();
        let dir = place.path().join("new/certs");
        assert!(certificates(&dir).check().is_err());
        let told = certificates(&dir).make().unwrap();
        assert!(told.starts_with("created "), "{told}");
        let key = text(&dir, KEY);
        let told = certificates(&dir).make().unwrap();
        assert!(told.contains("nothing was changed"), "{told}");
        assert_eq!(text(&dir, KEY), key);
        certificates(&dir).check().unwrap();
        assert!(text(&dir, AUTHORITY).starts_with("-----BEGIN CERTIFICATE-----"));
        assert_eq!(fs::read_dir(dir.parent().unwrap()).unwrap().count(), 1);
    }

    #[cfg(unix)]
    #[test]
    fn only_the_owner_reads_them() {
        use std::os::unix::fs::PermissionsExt;
        let place = tempfile::tempdir().unwrap();
        let dir = place.path().join("certs");
        certificates(&dir).make().unwrap();
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!(mode(&dir), 0o700);
        assert_eq!(mode(&dir.join(KEY)), 0o600);
    }

    #[test]
    fn concurrent_processes_get_the_same_certificates() {
        let place = tempfile::tempdir().unwrap();
        let dir = place.path().join("certs");
        let made = thread::scope(|scope| {
            let make = || {
                certificates(&dir).make().unwrap();
                text(&dir, KEY)
            };
            let all: Vec<_> = (0..8).map(|_| scope.spawn(make)).collect();
            all.into_iter()
                .map(|thread| thread.join().unwrap())
                .collect::<BTreeSet<_>>()
        });
        assert_eq!(made.len(), 1);
        assert_eq!(fs::read_dir(place.path()).unwrap().count(), 1);
    }

    #[test]
    fn an_incomplete_directory_is_reported_and_left_alone() {
        let place = tempfile::tempdir().unwrap();
        fs::write(place.path().join(AUTHORITY), "mine").unwrap();
        let told = certificates(place.path()).make().unwrap_err();
        assert!(told.contains(CHAIN), "{told}");
        assert_eq!(text(place.path(), AUTHORITY), "mine");
        let told = certificates(place.path()).check().unwrap_err();
        assert!(told.contains("demo -- certs shop"), "{told}");
    }

    #[test]
    fn a_name_that_is_no_host_is_refused() {
        for name in ["", "..", "../shop", "a/b", "a b", &"a".repeat(65)] {
            let certificates = Certificates::new(name.to_owned(), None);
            assert!(certificates.make().is_err(), "{name:?}");
        }
    }
}
