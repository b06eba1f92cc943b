//! Starts servers for tests in containers: `cargo run -p test-containers redis postgres` prints
//! their URLs, one a line, and removes them when its input ends or it is interrupted.
//!
//! `test-servers` runs this program where a test is to use a Docker engine. It is a package of its
//! own because `testcontainers` takes long to compile.

mod container;
mod servers;
#[cfg_attr(windows, path = "watchdog_windows.rs")]
mod watchdog;

use std::process::{Command, ExitCode};
use std::{env, io};

fn main() -> Result<ExitCode, String> {
    // testcontainers ignores `docker context use`, and safe Rust cannot set a variable of its own.
    let engine = test_servers::images::engine()?;
    if env::var("DOCKER_HOST").as_ref() != Ok(&engine) {
        return restart_on(&engine).map_err(|error| error.to_string());
    }

    let mut running = Vec::new();
    for kind in env::args().skip(1) {
        let (url, containers) = servers::start(&kind).map_err(|why| format!("{kind}: {why}"))?;
        running.extend(containers);
        println!("{url}");
    }

    let _ = io::copy(&mut io::stdin(), &mut io::sink());
    Ok(ExitCode::SUCCESS)
}

fn restart_on(engine: &str) -> io::Result<ExitCode> {
    let mut command = Command::new(env::current_exe()?);
    command.args(env::args().skip(1)).env("DOCKER_HOST", engine);

    // It stays one process, so that killing it still removes the containers.
    #[cfg(unix)]
    return Err(std::os::unix::process::CommandExt::exec(&mut command));

    #[cfg(windows)]
    return Ok(u8::from(!command.status()?.success()).into());
}
