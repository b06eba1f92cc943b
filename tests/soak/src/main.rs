//! Runs stores through random faults under load: `cargo xtask soak`.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Parser, Subcommand, ValueEnum as _};
use session_core::{Clock as _, SystemClock};
use test_soak::{Plan, Target, cluster, servers};
use tokio::task::JoinSet;

/// Runs stores through random faults under load.
#[derive(Debug, Parser)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
    /// The stores: all but the cluster, at the same time, unless some are named
    #[arg(long, value_enum)]
    store: Vec<Target>,
    /// The time under load
    #[arg(long, default_value_t = 1800)]
    seconds: u64,
    /// The seed of all random choices
    #[arg(long)]
    seed: Option<u64>,
    /// Run the cluster for one guarantee alone
    #[arg(long, value_enum)]
    show: Option<cluster::Aim>,
    /// Play these incidents on clusters of their own, at the same time; all unless some are named
    #[arg(long, value_enum, num_args = 0.., conflicts_with_all = ["store", "show", "seed", "seconds"])]
    incidents: Option<Vec<cluster::Incident>>,
    /// The program of the nodes in incidents: this one, built with another store-cluster
    #[arg(long, requires = "incidents")]
    nodes: Option<PathBuf>,
    /// Stop when the input ends, as it does when its holder is gone
    #[arg(long)]
    attended: bool,
    /// Only say why the cluster cannot run here, if it cannot
    #[arg(long)]
    check: bool,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Runs one application server, as the input says
    #[command(hide = true)]
    Worker,
    /// Signs in many times at once, for each subject that the input names
    #[command(hide = true)]
    SignIn {
        #[arg(long)]
        url: String,
    },
    /// Runs one node of the cluster, as the input says
    #[command(hide = true)]
    Node(cluster::node::Options),
}

#[tokio::main]
async fn main() -> ExitCode {
    let cli = Cli::parse();
    let done = match &cli.command {
        Some(Command::Worker) => servers::work().await.map(|()| true),
        Some(Command::SignIn { url }) => servers::sign_in_on_request(url).await.map(|()| true),
        Some(Command::Node(options)) => {
            tracing_subscriber::fmt()
                .with_writer(std::io::stderr)
                .with_ansi(false)
                .with_max_level(tracing::Level::WARN)
                .init();
            cluster::node::serve(options).await.map(|()| true)
        }
        None if cli.check => {
            if let Some(why) = cluster::why_not().await {
                println!("{why}");
            }
            Ok(true)
        }
        None => tokio::select! {
            done = run(&cli) => done,
            () = input_ends(), if cli.attended => Err("the holder of the input is gone".to_owned()),
        },
    };
    match done {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(why) => {
            eprintln!("error: {why}");
            ExitCode::FAILURE
        }
    }
}

/// Not a task of the runtime, which would wait for the input when it ends.
async fn input_ends() {
    let (ended, has_ended) = tokio::sync::oneshot::channel::<()>();
    std::thread::spawn(move || {
        let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
        drop(ended);
    });
    let _ = has_ended.await;
}

async fn run(cli: &Cli) -> Result<bool, String> {
    let program = std::env::current_exe().map_err(|error| error.to_string())?;
    if let Some(named) = &cli.incidents {
        let incidents = match named.as_slice() {
            [] => cluster::Incident::value_variants(),
            some => some,
        };
        return Ok(cluster::play(incidents, cli.nodes.as_ref().unwrap_or(&program)).await);
    }

    let plan = Plan {
        length: Duration::from_secs(cli.seconds),
        seed: cli.seed.unwrap_or_else(|| SystemClock.now().as_millis()),
    };
    if let Some(aim) = cli.show {
        return cluster::soak(aim, plan, &program).await;
    }
    let targets = match cli.store.as_slice() {
        [] => &[
            Target::Memory,
            Target::Redis,
            Target::Postgres,
            Target::Draining,
        ],
        some => some,
    };
    let mut runs = JoinSet::new();
    for &target in targets {
        let program = program.clone();
        runs.spawn(async move { target.run(plan, &program).await });
    }
    let mut is_good = true;
    for done in runs.join_all().await {
        is_good &= done?;
    }
    Ok(is_good)
}
