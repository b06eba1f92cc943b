//! The command line, and the output of a run.

use std::num::NonZeroUsize;
use std::path::PathBuf;

use clap::Parser;
use serde::Serialize;

use crate::cluster::{self, ClusterContender, ClusterLength, ClusterRow};
use crate::group::{Filter, Group};
use crate::growth::{self, GROWTH, GrowthRow};
use crate::http::overload::{self, OVERLOAD};
use crate::http::waiters::{self, WAITERS};
use crate::http::{self, HTTP, HttpLength, HttpOptions, Site, SiteRow};
use crate::stores::{self, Length, Row};
use crate::table;
use crate::tokens::{TokenRow, TokenSubject, measure_tokens};
use crate::weight::{self, Weight, WeightRow};

/// Everything that can be measured.
#[derive(Debug)]
pub struct Bench {
    /// Stores, in groups that are compared.
    pub groups: Vec<Group>,
    /// Web applications.
    pub sites: Vec<Site>,
    /// Stores that replicate sessions to every node.
    pub clusters: Vec<ClusterContender>,
    /// Stores in memory, whose memory is measured.
    pub weights: Vec<Weight>,
    /// Checks of access tokens.
    pub tokens: Vec<TokenSubject>,
}

/// Measures session stores
#[derive(Debug, Parser)]
#[command(name = "cargo xtask bench")]
struct Options {
    /// The part to measure, such as memory, redis/load, postgres/write/2KB/64, http,
    /// http/process, http/network/redis, http/sign-in, http/distance, cluster, cluster/writes,
    /// tokens, bytes, growth, waiters or http/overload; everything but the last three by default
    #[arg(default_value = "")]
    filter: String,
    /// Runs a short version, for a first impression. The benchmark `waiters` has no short form
    #[arg(long)]
    quick: bool,
    /// Counts the processor time of this process instead of the time on the clock, for stores on a
    /// machine that is busy with something else. The time of servers and disks is left out.
    #[arg(long)]
    processor_time: bool,
    /// The seed of the random order of sessions and subjects
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The number of sessions in each store, for store calls, bytes and growth
    #[arg(long)]
    sessions: Option<NonZeroUsize>,
    #[command(flatten)]
    http: HttpOptions,
    /// The folder for the tables (Markdown), the charts (SVG) and the results (JSON)
    #[arg(long)]
    results: Option<PathBuf>,
    /// Only counts the instructions that our layer adds to a request, as a ratio to the router's
    #[arg(long)]
    instructions: bool,
    /// Sends the requests of this job, for valgrind to count their instructions
    #[arg(long, hide = true)]
    counted: Option<String>,
    /// Only measures the memory of this store, in this process
    #[arg(long, hide = true)]
    weigh: Option<String>,
    /// Runs a node of a cluster with these settings, controlled by standard input
    #[arg(long, hide = true)]
    node: Option<String>,
}

impl Bench {
    /// Our stores and their floors.
    #[must_use]
    pub fn new() -> Self {
        Self {
            groups: Group::all(),
            sites: Site::all(),
            clusters: ClusterContender::all(),
            weights: Weight::all(),
            tokens: TokenSubject::all(),
        }
    }

    /// Runs the command line.
    ///
    /// # Panics
    ///
    /// If something that is measured fails.
    pub fn main(&self) {
        let options = Options::parse();
        if options.instructions {
            return print!("{}", http::instructions::ratios(&self.sites));
        }
        if let Some(job) = &options.counted {
            return http::instructions::run(&self.sites, job);
        }
        // The results are for two cores.
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()
            .unwrap();
        if let Some(name) = &options.weigh {
            let weight = self.weights.iter().find(|weight| weight.name == name);
            let weighing = weight.unwrap().weigh(options.sessions.unwrap().get());
            println!("{}", runtime.block_on(weighing));
            return;
        }
        if let Some(setup) = &options.node {
            runtime.block_on(cluster::serve(&self.clusters, setup));
            return;
        }
        let results = runtime.block_on(self.measure(&options));
        println!("{}", results.tables());
    }

    async fn measure(&self, options: &Options) -> Results {
        let filter = Filter::new(&options.filter);
        let (length, http_length, cluster_length, sessions) = if options.quick {
            let cluster = ClusterLength::QUICK;
            (Length::QUICK, HttpLength::QUICK, cluster, 100_000)
        } else {
            let cluster = ClusterLength::WHOLE;
            (Length::WHOLE, HttpLength::WHOLE, cluster, 1_000_000)
        };
        let count = options.sessions.map(NonZeroUsize::get);
        let length = Length {
            sessions: count.unwrap_or(length.sessions),
            processor_time: options.processor_time,
            ..length
        };
        let mut results = Results {
            seed: options.seed,
            ..Results::default()
        };
        if filter.names(GROWTH) {
            results.growth = growth::measure(&self.weights, &filter, count, options.seed).await;
            results.write(options);
            return results;
        }
        if filter.names(WAITERS) {
            results.waiters = waiters::measure(options.seed).await;
            results.write(options);
            return results;
        }
        if filter.names(OVERLOAD) {
            let runs = if options.quick { 1 } else { 3 };
            (results.overload, results.overload_chart) =
                overload::measure(&self.sites, &filter, runs).await;
            results.write(options);
            return results;
        }
        // What was measured is written after each part, because a whole run takes long, and the
        // next part may fail.
        results.bytes = weight::measure(&self.weights, &filter, count.unwrap_or(sessions));
        results.tokens = measure_tokens(&self.tokens, &filter, length, options.seed).await;
        results.write(options);
        results.stores = stores::measure(&self.groups, &filter, length, options.seed).await;
        results.write(options);
        (results.http, results.at_a_distance) = http::measure(
            &self.sites,
            &filter,
            http_length,
            &options.http,
            options.seed,
        )
        .await;
        results.write(options);
        results.clusters = cluster::measure_clusters(
            &self.clusters,
            &std::env::current_exe().unwrap(),
            &filter,
            cluster_length,
            options.seed,
        )
        .await;
        results.write(options);
        results
    }
}

impl Default for Bench {
    fn default() -> Self {
        Self::new()
    }
}

/// The results of a run.
#[derive(Debug, Default, Serialize)]
struct Results {
    seed: u64,
    stores: Vec<Row>,
    http: Vec<SiteRow>,
    at_a_distance: String,
    clusters: Vec<ClusterRow>,
    bytes: Vec<WeightRow>,
    tokens: Vec<TokenRow>,
    growth: Vec<GrowthRow>,
    waiters: String,
    overload: String,
    #[serde(skip)]
    overload_chart: Option<String>,
}

impl Results {
    /// Writes the results and tables to the folder of the command line.
    fn write(&self, options: &Options) {
        let tables = self.tables();
        if let Some(folder) = &options.results {
            std::fs::create_dir_all(folder).unwrap();
            let metrics = serde_json::to_string_pretty(self).unwrap();
            std::fs::write(folder.join("results.json"), metrics).unwrap();
            std::fs::write(folder.join("results.md"), &tables).unwrap();
            if let Some(chart) = http::chart(&self.http) {
                std::fs::write(folder.join("chart.svg"), chart).unwrap();
            }
            if let Some(chart) = &self.overload_chart {
                std::fs::write(folder.join("overload.svg"), chart).unwrap();
            }
        }
    }

    fn tables(&self) -> String {
        [
            table::stores(&self.stores),
            http::tables(HTTP, &self.http),
            self.at_a_distance.clone(),
            table::clusters(&self.clusters),
            table::bytes(&self.bytes),
            table::tokens(&self.tokens),
            growth::table(&self.growth),
            self.waiters.clone(),
            self.overload.clone(),
        ]
        .concat()
    }
}
