//! More requests than the store's server can serve. `benches/RESULTS.md` has the method.

mod chart;
mod crowd;
mod scenario;
mod server;
mod traffic;

use std::sync::Arc;

use self::crowd::Crowd;
use self::scenario::{Run, Scenario};
use self::server::{Program, Server};
use super::{App, HTTP, Site, SiteSetup};
use crate::group::Filter;
use crate::payload::Payload;
use crate::statistics::{median, shown};
use crate::table::table;

/// The name of this measurement in filters, below `http`.
pub(crate) const OVERLOAD: &str = "overload";

struct Store {
    label: &'static str,
    /// The names of our site and the peer's.
    sites: [&'static str; 2],
    program: Program,
    /// The server's processor quota.
    cores: f64,
    cores_for_sign_ins: f64,
}

const STORES: [Store; 3] = [
    Store {
        label: "Redis",
        sites: ["session-tower, Redis", "tower-sessions redis"],
        program: server::REDIS,
        cores: 0.01,
        cores_for_sign_ins: 0.02,
    },
    Store {
        label: "PostgreSQL",
        sites: ["session-tower, PostgreSQL", "tower-sessions postgres"],
        program: server::POSTGRES,
        cores: 0.05,
        cores_for_sign_ins: 0.2,
    },
    Store {
        label: "MariaDB",
        sites: ["session-tower, MariaDB", "tower-sessions mysql"],
        program: server::MARIADB,
        cores: 0.05,
        cores_for_sign_ins: 0.05,
    },
];

/// The runs of a site in one scenario.
struct Row {
    site: &'static str,
    scenario: Scenario,
    runs: Vec<Run>,
}

/// Runs what a filter such as `http/overload/redis/ours/2x` selects. Returns the tables, and the
/// chart if all of its sites were measured.
pub(crate) async fn measure(
    sites: &[Site],
    filter: &Filter,
    runs: usize,
) -> (String, Option<String>) {
    // One site at a time: a few spikes at once would saturate this process instead of the servers.
    let mut rows = Vec::new();
    for store in &STORES {
        for site in sites.iter().filter(|site| store.sites.contains(&site.name)) {
            rows.extend(measure_site(store, site, filter, runs).await);
        }
    }

    (tables(&rows), chart::chart(&rows))
}

async fn measure_site(store: &Store, site: &Site, filter: &Filter, count: usize) -> Vec<Row> {
    let tier = format!("{:?}", site.tier);
    let role = format!("{:?}", site.role);
    let mut scenarios = Scenario::ALL.to_vec();
    scenarios.retain(|(name, _)| filter.chooses(&[HTTP, OVERLOAD, &tier, &role, name]));
    if scenarios.is_empty() {
        return Vec::new();
    }

    let server = Server::start(&store.program).await;
    let setup = SiteSetup {
        redis: server.url.clone(),
        postgres: server.url.clone(),
        mysql: server.url.clone(),
        is_distant: false,
        payload: Payload::of(200),
        workers: 0,
    };
    let App::Router(router) = (site.open)(setup).await else {
        panic!("{} has no router", site.name);
    };
    let crowd = Arc::new(Crowd::new(router, site.role).await);

    let mut rows = Vec::new();
    for (name, scenario) in scenarios {
        let mut runs = Vec::new();
        for _ in 0..count {
            let run = scenario.run(store, &server, &crowd).await;
            eprintln!("{}, {name}: {:.1?} {:?}", site.name, run.figures, run.harm);
            runs.push(run);
        }
        rows.push(Row {
            site: site.name,
            scenario,
            runs,
        });
    }
    rows
}

/// A table for each scenario, with a line for each site.
fn tables(rows: &[Row]) -> String {
    let mut text = String::new();
    for (name, scenario) in Scenario::ALL {
        let rows: Vec<&Row> = rows.iter().filter(|row| row.scenario == scenario).collect();
        let Some(first) = rows.first() else { continue };

        let figures = &first.runs[0].figures;
        let headings: Vec<&str> = figures.iter().map(|(heading, _)| *heading).collect();
        let head = format!("{name} | {} | signed out | lost", headings.join(" | "));
        text += &table(&head, &String::from_iter(rows.into_iter().map(Row::line)));
    }
    text
}

impl Row {
    fn line(&self) -> String {
        let medians: Vec<String> = (0..self.runs[0].figures.len())
            .map(|column| shown(self.median(|run| run.figures[column].1)))
            .collect();
        let medians = medians.join(" | ");

        // A median would hide the harm of a single run.
        let signed_out: u32 = self.runs.iter().map(|run| run.harm.signed_out).sum();
        let lost: u32 = self.runs.iter().map(|run| run.harm.lost).sum();
        format!("| {} | {medians} | {signed_out} | {lost} |\n", self.site)
    }

    fn median(&self, figure: impl Fn(&Run) -> f64) -> f64 {
        median(&Vec::from_iter(self.runs.iter().map(figure))).unwrap()
    }
}
