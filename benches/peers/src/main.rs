//! The benchmarks with the session stores of other projects. `cargo xtask bench` runs this program.

#![forbid(unsafe_code)]

mod actix;
mod axum_session;
mod jwt;
mod pools;
mod reconcile;
mod sqlx_sqlite;
mod tower;

use benches::{Bench, Contender};

use crate::pools::Settings;

fn main() {
    let mut bench = Bench::new();
    for group in &mut bench.groups {
        group.contenders.extend(contenders(group.name));
    }

    bench.sites.push(tower::memory_site());
    bench.sites.push(tower::moka_site());
    for settings in Settings::ALL {
        bench.sites.extend(tower::sites(settings));
    }
    bench.sites.extend(axum_session::sites());
    bench.sites.extend(actix::sites());

    bench.weights.push(tower::memory_weight());
    bench.weights.push(tower::moka_weight());
    bench.weights.push(reconcile::weight());
    bench.clusters.push(reconcile::nodes());
    bench.tokens.push(jwt::tokens());
    bench.main();
}

/// The other projects' stores in a group.
fn contenders(group: &str) -> Vec<Contender> {
    let mut contenders = match group {
        "memory" => vec![tower::memory(), tower::moka()],
        "redis" => vec![actix::redis(), axum_session::redis()],
        "valkey" => vec![actix::redis()],
        "sqlite" => vec![sqlx_sqlite::floor(false)],
        "sqlite full" => vec![sqlx_sqlite::floor(true)],
        _ => Vec::new(),
    };

    let with_pool: fn(Settings) -> Contender = match group {
        "redis" | "valkey" => tower::redis,
        "postgres" => tower::postgres,
        "mysql" => tower::mysql,
        "sqlite" => |settings| tower::sqlite(false, settings),
        "sqlite full" => |settings| tower::sqlite(true, settings),
        _ => return contenders,
    };
    contenders.extend(Settings::ALL.map(with_pool));
    contenders
}
