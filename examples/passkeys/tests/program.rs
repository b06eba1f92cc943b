//! The program and its settings.

use std::iter;
use std::process::Command;

use tempfile::TempDir;
use test_servers::Application;

/// Starts the program and stops it again. Returns its address, or its complaint.
fn start(folder: &TempDir, settings: &[(&str, &str)]) -> Result<String, String> {
    let mut program = Application::start(
        Command::new(env!("CARGO_BIN_EXE_passkeys"))
            .current_dir(folder)
            .env_clear()
            .env("LISTEN", "127.0.0.1:0")
            .envs(settings.iter().copied()),
    );

    let address = iter::from_fn(|| program.next_line()).find(|line| line.starts_with("http"));
    address.ok_or_else(|| program.log())
}

#[test]
fn it_starts_on_localhost_at_the_port_that_it_listens_on() {
    let folder = TempDir::new().unwrap();
    let port = test_servers::free_port();
    let address = start(&folder, &[("LISTEN", &format!("127.0.0.1:{port}"))]);
    assert_eq!(address.unwrap(), format!("http://localhost:{port}/"));
    assert!(start(&folder, &[]).is_ok());

    for file in ["passkeys.db", "passkeys-sessions.db"] {
        assert!(folder.path().join(file).exists(), "{file}");
    }
}

#[test]
fn it_refuses_an_address_at_which_it_would_not_work() {
    let folder = TempDir::new().unwrap();
    for address in ["http://127.0.0.1:3000", "https://app.test/shop"] {
        let error = start(&folder, &[("SITE_URL", address)]).unwrap_err();
        assert!(error.contains("SITE_URL must be a domain"), "{error}");
    }

    let plain_http = [
        ("SITE_URL", "http://nas.local"),
        ("SITE_ALLOW_HTTP", "true"),
    ];
    let error = start(&folder, &plain_http).unwrap_err();
    assert!(error.contains("SITE_URL needs https://"), "{error}");
}
