//! The things that a test makes in the Docker engine: an image, certificates, a network, and
//! containers in it.

use std::fs;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Mutex;

use test_servers::images::{OWN_REDIS, first_there};
use test_servers::until;

/// The folder with the files that are tested.
pub(crate) const FILES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/containers");

/// Waits for the end of its input, which the system closes when the test's process is gone, and
/// then removes everything.
const WATCH: &str = r#"
cat
docker ps --all --quiet --filter "network=$1" | xargs --no-run-if-empty docker rm --force --volumes
docker network rm "$1"
docker image rm --force "$2"
"#;

/// An image of the demo, and certificates for three servers of it.
pub(crate) struct Place {
    /// The name of the image, and the first part of all other names.
    pub(crate) name: String,
    /// The network that is removed with the containers in it.
    pub(crate) network: String,
    folder: tempfile::TempDir,
    watchdog: Child,
}

impl Place {
    /// Makes the image, and certificates for the name `cluster`.
    pub(crate) fn new(test: &str, cluster: &str) -> Self {
        let name = format!("session-test-{test}-{}", std::process::id());
        let network = format!("{name}_default");
        let watchdog = Command::new("sh")
            .args(["-c", WATCH, "watchdog", &network, &name])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            // What ends a terminal's whole process group does not reach it.
            .process_group(0)
            .spawn()
            .unwrap();
        let place = Self {
            folder: tempfile::tempdir().unwrap(),
            name,
            network,
            watchdog,
        };
        place.build();
        let work = format!("{}:/work", place.folder.path().display());
        let user = own_user();
        // As the manual says it.
        let own = ["--volume", &work, "--workdir", "/work", "--user", &user];
        let certs = ["certs", cluster, "--dir", "certs"];
        docker(&[&["run", "--rm"], &own[..], &[&place.name], &certs].concat());
        place
    }

    /// Builds the image from a folder that has nothing but the programs.
    fn build(&self) {
        /// All tests build the same one, and only the first has to wait for it.
        static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
        let _one = ONE_AT_A_TIME.lock();
        let context = self.folder.path().join("image");
        fs::create_dir(&context).unwrap();
        for program in ["demo", "sessions"] {
            let built = Path::new(env!("CARGO_BIN_EXE_demo")).with_file_name(program);
            fs::copy(built, context.join(program)).expect("`cargo build --workspace` makes it");
        }
        // No image can be fetched everywhere. This one has the libraries that the program needs.
        let base = first_there(&[OWN_REDIS]).expect("an image: `cargo xtask images` makes one");
        docker(&[
            "build",
            "--file",
            &format!("{FILES}/Dockerfile"),
            "--build-arg",
            &format!("BASE={base}"),
            "--tag",
            &self.name,
            context.to_str().unwrap(),
        ]);
    }

    /// The folder with the certificates.
    pub(crate) fn certificates(&self) -> PathBuf {
        self.folder.path().join("certs")
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.watchdog.stdin = None;
        until(|| !matches!(self.watchdog.try_wait(), Ok(None)));
    }
}

/// The number of the user who runs the tests, and who owns the certificates.
pub(crate) fn own_user() -> String {
    use std::os::unix::fs::MetadataExt as _;
    let own = fs::metadata(Path::new("/proc/self")).unwrap();
    own.uid().to_string()
}

/// Runs a program, and returns whether it succeeds.
pub(crate) fn is_there(program: &str, arguments: &[&str]) -> bool {
    let output = Command::new(program).args(arguments).output();
    output.is_ok_and(|output| output.status.success())
}

pub(crate) fn docker(arguments: &[&str]) {
    succeeds(Command::new("docker").args(arguments));
}

pub(crate) fn succeeds(command: &mut Command) {
    let output = command.output().unwrap();
    let told = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {told}");
}
