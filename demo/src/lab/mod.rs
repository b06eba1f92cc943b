//! The lab: three servers on this machine, and a page that explains sessions and tokens with them.
//! The page's text is in `assets/lab.html`, and `assets/lab.js` names the script of each step.

mod balancer;
mod farm;
mod http;
mod machines;
mod manual;
mod markdown;
mod measure;
mod page;
mod page_user;
mod process;
mod proxy;
mod server;
mod state;
mod status;
mod storage;
mod strategy;
mod trusted_cookie;
mod visitors;

use std::error::Error;
use std::io::{self, Write};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use clap::Args;
use tokio::net::TcpListener;

use self::farm::Farm;
use self::storage::Storage;
use crate::config::address;
use crate::connections;

pub use self::server::run_lab_server;

/// The port of the page, if it is free.
const PORT: u16 = 3000;

/// Starts three servers and 30 simulated visitors on this machine, with a page that uses them to
/// explain cookies, sessions and tokens.
#[derive(Clone, Debug, Args)]
pub struct Lab {
    /// The address and port of the page. Defaults to 127.0.0.1:3000, or to a free port if that one
    /// is taken. Anybody who can reach the page can kill the lab's servers.
    #[arg(long, value_name = "ADDRESS", conflicts_with = "measure", value_parser = address)]
    listen: Option<SocketAddr>,

    /// Prints a table of how many visitors stay signed in through each failure, then exits.
    #[arg(long)]
    measure: bool,

    /// The store for the shared-storage deployment, such as postgres://host/database. By default,
    /// the lab starts valkey-server or redis-server if one is installed; otherwise the servers
    /// share an SQLite file.
    #[arg(long, value_name = "URL")]
    storage: Option<String>,
}

impl Lab {
    /// Runs the lab until `shutdown` resolves. All its processes end with it, however it ends.
    ///
    /// # Errors
    ///
    /// If the address is taken, or a process cannot be started or does not become ready.
    pub async fn run(
        self,
        shutdown: impl Future<Output = ()>,
    ) -> Result<(), Box<dyn Error + Send + Sync>> {
        writeln!(io::stderr(), "Starting three servers and 30 visitors.")?;
        let farm = Arc::new(Farm::new(Storage::find(self.storage)?));
        let result = tokio::select! {
            result = run(&farm, self.measure, self.listen) => result,
            () = shutdown => Ok(()),
        };
        farm.end().await;
        result
    }
}

async fn run(
    farm: &Arc<Farm>,
    is_measured: bool,
    address: Option<SocketAddr>,
) -> Result<(), Box<dyn Error + Send + Sync>> {
    let mut machines = farm.machines().await?;
    if is_measured {
        let report = measure::measure(farm, &mut machines).await?;
        write!(io::stdout(), "{}", report.markdown)?;
        return Ok(());
    }

    let listener = listen(address).await?;
    farm.restore(&mut machines).await?;
    drop(machines);

    let address = listener.local_addr()?;
    writeln!(io::stdout(), "http://{address} — Ctrl-C stops it")?;

    let routes = page::routes(farm, address);
    tokio::select! {
        () = connections::serve(listener, routes, std::future::pending()) => {}
        () = farm.run_visitors() => {}
        () = farm.publish_snapshots() => {}
    }
    Ok(())
}

async fn listen(address: Option<SocketAddr>) -> Result<TcpListener, String> {
    let local = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    if address.is_none()
        && let Ok(listener) = TcpListener::bind(local(PORT)).await
    {
        return Ok(listener);
    }
    let address = address.unwrap_or_else(|| local(0));
    let listener = TcpListener::bind(address).await;
    listener.map_err(|error| format!("cannot listen on {address}: {error}"))
}
