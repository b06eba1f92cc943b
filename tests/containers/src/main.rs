//! Starts servers for tests in containers: `cargo run -p test-containers redis postgres` prints
//! their URLs, one a line, and removes them when its input ends or it is interrupted.
//!
//! `test-servers` runs this program where a test is to use a Docker engine. It is a package of its
//! own because `testcontainers` takes long to compile.

mod container;
mod servers;
#[cfg_attr(windows, path = "watchdog_windows.rs")]
mod watchdog;

use std::process::ExitCode;

fn main() -> ExitCode {
    let mut running = Vec::new();
    for kind in std::env::args().skip(1) {
        match servers::start(&kind) {
            Ok((url, containers)) => {
                running.extend(containers);
                println!("{url}");
            }
            Err(why) => {
                eprintln!("{kind}: {why}");
                return ExitCode::FAILURE;
            }
        }
    }
    let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
    ExitCode::SUCCESS
}
