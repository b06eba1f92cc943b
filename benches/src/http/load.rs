//! Load from `wrk`, which takes less CPU time than a client in this process.

use std::net::SocketAddr;
use std::process::Stdio;
use std::time::Duration;

use tokio::io::AsyncReadExt as _;
use tokio::process::Command;

/// The script for `wrk`. All connections use the sessions in turn. Its last line of output is read
/// by this program.
const SCRIPT: &str = r#"
local requests, at = {}, 0
function init(arguments)
  for request in io.open(arguments[1]):read("*a"):gmatch(".-\r\n\r\n") do
    requests[#requests + 1] = request
  end
  io.write("ready\n")
  io.flush()
end
function request()
  at = at % #requests + 1
  return requests[at]
end
function done(summary, latency)
  local errors = summary.errors
  io.write(string.format("bench %d %d %d %f %f\n", summary.requests, summary.duration,
    errors.connect + errors.read + errors.write + errors.status + errors.timeout,
    latency:percentile(50), latency:percentile(99)))
end
"#;

/// A site, and its requests.
#[derive(Debug)]
pub(super) struct Load {
    address: SocketAddr,
    folder: tempfile::TempDir,
}

/// The results of a load.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct LoadMetrics {
    /// The requests per second.
    pub(super) rate: f64,
    /// Seconds.
    pub(super) p50: f64,
    /// Seconds.
    pub(super) p99: f64,
}

impl Load {
    pub(super) fn new(address: SocketAddr, requests: &[String]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("requests"), requests.concat()).unwrap();
        std::fs::write(folder.path().join("script.lua"), SCRIPT).unwrap();
        Self { address, folder }
    }

    pub(super) async fn run(&self, connections: usize, time: Duration) -> LoadMetrics {
        let mut wrk = Command::new("wrk")
            .args(["--threads", "1", "--timeout", "10s"])
            .args(["--connections", &connections.to_string()])
            .args(["--duration", "10s"])
            .arg("--script")
            .arg(self.folder.path().join("script.lua"))
            .arg(format!("http://{}", self.address))
            .arg("--")
            .arg(self.folder.path().join("requests"))
            .kill_on_drop(true)
            .stdout(Stdio::piped())
            .spawn()
            .expect("wrk runs: install Debian's wrk, or let cargo xtask bench do so");
        // Its own duration is in whole seconds, but it also reports when it is interrupted.
        wrk.stdout.as_mut().unwrap().read_u8().await.unwrap();
        tokio::time::sleep(time).await;
        let mut interrupt = Command::new("kill");
        interrupt.args(["-INT", &wrk.id().unwrap().to_string()]);
        interrupt.status().await.unwrap();
        let output = wrk.wait_with_output().await.unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        let metrics = LoadMetrics::read(&text);
        metrics.unwrap_or_else(|| panic!("not every request was answered as it should: {text}"))
    }
}

impl LoadMetrics {
    /// Reads the script's last line. Returns `None` if a request failed.
    fn read(text: &str) -> Option<Self> {
        let line = text.lines().find_map(|line| line.strip_prefix("bench "))?;
        let metrics: Vec<f64> = line.split(' ').flat_map(str::parse).collect();
        let [requests, micros, errors, p50, p99] = metrics.try_into().ok()?;
        (requests > 0.0 && errors == 0.0).then(|| Self {
            rate: requests / micros * 1e6,
            p50: p50 / 1e6,
            p99: p99 / 1e6,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_load_in_which_a_request_failed_has_no_result() {
        let good = "Running 1s test\nbench 120 2000000 0 500.0 900.0\n";
        let loaded = LoadMetrics::read(good).unwrap();
        assert_eq!((loaded.rate, loaded.p50, loaded.p99), (60.0, 5e-4, 9e-4));
        assert_eq!(LoadMetrics::read("bench 120 2000000 1 500.0 900.0"), None);
        assert_eq!(LoadMetrics::read("bench 0 2000000 0 0 0"), None);
        assert_eq!(LoadMetrics::read("unable to connect"), None);
    }
}
