//! The instructions of a request in this process, counted by callgrind.
//!
//! This program starts itself under valgrind, which writes a profile after each call of
//! [`counted`].

use std::process::Command;

use serde::{Deserialize, Serialize};
use tokio::runtime::Runtime;

use super::app::WITH_UPDATE;
use super::browser::Shape;
use super::in_process::Visitor;
use super::{App, CONNECTIONS, HTTP, IGNORE, Site, SiteRow, SiteSetup, Tier};
use crate::payload::Payload;

/// The requests of each visitor.
const REQUESTS: u32 = 32;

/// The code that is not counted: valgrind hides the processor's instructions for SHA-256.
const HASH: &[&str] = &["sha2::sha256::"];

/// The code that differs between processors: the hash, and everything that is chosen at run time
/// for the processor's vector instructions.
const BY_PROCESSOR: &[&str] = &["sha2::sha256::", "memchr::", "libc.so"];

/// The input of the process under valgrind.
#[derive(Debug, Deserialize, Serialize)]
struct Job {
    redis: String,
    cases: Vec<Case>,
}

#[derive(Debug, Deserialize, Serialize)]
struct Case {
    site: String,
    route: String,
    shape: Shape,
    /// The number of visitors with a request in flight.
    visitors: u32,
}

/// Counts the instructions of the rows on axum that are in this process or on Redis. Those on Redis
/// have as many requests in flight as over the network.
pub(super) fn add_to(rows: &mut [SiteRow], setup: &SiteSetup) {
    eprintln!("{HTTP}: counting instructions");
    let is_counted = |row: &&mut SiteRow| row.is_in_process() || row.tier == Tier::Redis;
    // These requests never change their cookies, so `update` would miss its shortcut.
    let rows = rows.iter_mut().filter(|row| row.site != WITH_UPDATE);
    let rows: Vec<_> = rows.filter(is_counted).collect();
    let cases = rows.iter().map(|row| Case {
        site: row.site.to_owned(),
        route: row.route.to_owned(),
        shape: row.shape,
        visitors: match row.is_in_process() {
            true => 1,
            false => CONNECTIONS.try_into().unwrap(),
        },
    });
    let (redis, cases) = (setup.redis.clone(), cases.collect());
    for (row, count) in rows.into_iter().zip(count(&Job { redis, cases }, HASH)) {
        row.instructions = count;
    }
}

/// Returns a line for each request: its route, and the instructions that the layer
/// adds as a multiple of the bare router's.
pub(crate) fn ratios(sites: &[Site]) -> String {
    let routes = [IGNORE, "/read", "/count", "/user/read"];
    // The router without sessions comes first, then ours.
    let sites = || sites.iter().filter(|site| site.is_in_process).take(2);
    let cases = routes.iter().flat_map(|route| {
        sites().map(|site| Case {
            site: site.name.to_owned(),
            route: (*route).to_owned(),
            shape: Shape::Http1,
            visitors: 1,
        })
    });
    let (redis, cases) = (String::new(), cases.collect());
    let counts = count(&Job { redis, cases }, BY_PROCESSOR);
    let lines = routes.iter().zip(counts.chunks(2)).map(|(route, counts)| {
        let (bare, ours) = (counts[0].unwrap(), counts[1].unwrap());
        let ratio = (ours - bare) / bare;
        format!("{route} {ratio:.3} ({ours:.0} instructions, bare {bare:.0})\n")
    });
    lines.collect()
}

/// Returns the instructions of a request for each case; `None` if its site has no router.
fn count(job: &Job, left_out: &[&str]) -> Vec<Option<f64>> {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("profile").display().to_string();
    let function = format!("{}::counted", module_path!());
    let output = Command::new("valgrind")
        .args(["--tool=callgrind", "--quiet", "--compress-strings=no"])
        .arg(format!("--callgrind-out-file={file}"))
        .arg("--collect-atstart=no")
        .arg(format!("--toggle-collect={function}"))
        .arg(format!("--dump-after={function}"))
        .arg(std::env::current_exe().unwrap())
        .args(["--counted", &serde_json::to_string(job).unwrap()])
        .output()
        .expect("valgrind runs: install Debian's valgrind, or let cargo xtask do so");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    let has_routers: Vec<bool> = serde_json::from_slice(&output.stdout).unwrap();
    let mut profiles = (1..).map(|part| std::fs::read_to_string(format!("{file}.{part}")));
    let counts = job.cases.iter().zip(has_routers).map(|(case, has_router)| {
        let profile = has_router.then(|| profiles.next().unwrap().unwrap())?;
        Some(total(&profile, left_out) / f64::from(case.visitors * REQUESTS))
    });
    counts.collect()
}

/// Sums a profile, without the libraries whose files begin with one of `left_out`, and without the
/// calls of functions whose names do.
fn total(profile: &str, left_out: &[&str]) -> f64 {
    let is_left_out = |name: &str| left_out.iter().any(|start| name.starts_with(start));
    let cost = |line: &str| line.split(' ').nth(1).map_or(0.0, |it| it.parse().unwrap());
    let (mut library, mut caller, mut callee, mut sum) = (false, false, false, 0.0);
    let mut lines = profile.lines();
    while let Some(line) = lines.next() {
        match line.split_once('=') {
            Some(("ob", path)) => library = is_left_out(path.rsplit('/').next().unwrap()),
            Some(("fn", name)) => caller = is_left_out(name),
            Some(("cfn", name)) => callee = is_left_out(name),
            // The next line has the whole cost of the call, which is also in the callees' lines.
            Some(("calls", _)) if callee && !caller => sum -= cost(lines.next().unwrap()),
            Some(("calls", _)) => drop(lines.next()),
            None if !library && line.starts_with(|it| "0123456789+-*".contains(it)) => {
                sum += cost(line);
            }
            _ => {}
        }
    }
    sum
}

/// Sends the requests of a job. This is the process under valgrind.
pub(crate) fn run(sites: &[Site], job: &str) {
    let job: Job = serde_json::from_str(job).unwrap();
    let setup = SiteSetup {
        redis: job.redis,
        postgres: String::new(),
        mysql: String::new(),
        is_distant: false,
        payload: Payload::of(200),
        workers: 1,
    };
    let has_routers = job.cases.iter().map(|case| {
        // A runtime of its own, so that no task of an earlier case is counted.
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_all().build().unwrap();
        let site = sites.iter().find(|site| site.name == case.site).unwrap();
        let App::Router(router) = runtime.block_on((site.open)(setup.clone())) else {
            return false;
        };
        let visitor =
            |_| runtime.block_on(Visitor::new(&router, site.tier, &case.route, case.shape));
        let visitors: Vec<Visitor> = (0..case.visitors).map(visitor).collect();
        // Warms up, and lets the tasks that a site starts with finish their first round.
        runtime.block_on(repeat(&visitors, 4));
        counted(&runtime, &visitors);
        true
    });
    println!("{:?}", has_routers.collect::<Vec<_>>());
}

#[inline(never)]
fn counted(runtime: &Runtime, visitors: &[Visitor]) {
    runtime.block_on(repeat(visitors, REQUESTS));
}

async fn repeat(visitors: &[Visitor], times: u32) {
    let tasks = visitors
        .iter()
        .cloned()
        .map(|visitor| tokio::spawn(async move { visitor.repeat(times).await }));
    for task in tasks.collect::<Vec<_>>() {
        task.await.unwrap();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_instruction_counts_once_unless_its_code_is_left_out() {
        let profile = "events: Ir\nsummary: 1111\nob=/benches\nfn=main\n0 1\n\
                       cfn=sha2::sha256::compress\ncalls=1 0\n0 100\n+1 10\n\
                       fn=sha2::sha256::compress\n0 60\ncfn=rotate\ncalls=9 0\n0 40\nfn=rotate\n0 40\n\
                       ob=/lib/libc.so.6\nfn=memcpy\n0 1000\ntotals: 1111\n";
        let totals = [&[], HASH, BY_PROCESSOR].map(|left_out| total(profile, left_out));
        assert_eq!(totals, [1111.0, 1011.0, 11.0]);
    }
}
