//! The results of the sites as Markdown tables. A ratio is taken in each round, and shown as the
//! median with the quartiles.

use std::fmt::Write as _;

use super::browser::Shape;
use super::{ROUTES, SiteRow, Tier, sign_in};
use crate::statistics::{median, percentile, shown};
use crate::subject::Role;
use crate::table::table;

pub(crate) fn tables(title: &str, rows: &[SiteRow]) -> String {
    let (in_process, network): (Vec<_>, Vec<_>) = rows.iter().partition(|row| row.is_in_process());
    let mut text = in_process_table(&in_process);
    for route in ROUTES.into_iter().chain(sign_in::ROUTES) {
        let rows = network.iter().copied().filter(|row| row.route == route);
        text += &network_table(&format!("{title}, `{route}`"), &rows.collect::<Vec<_>>());
    }
    text
}

/// Returns `true` for our sites, and for the floors that have sessions.
fn is_compared(row: &SiteRow) -> bool {
    row.role != Role::Peer && row.tier != Tier::None
}

/// The cost that our layers and the peer's add to the bare router.
fn in_process_table(rows: &[&SiteRow]) -> String {
    let mut lines = String::new();
    for ours in rows.iter().filter(|row| is_compared(row)) {
        let is_alike = |row: &&SiteRow| (row.route, row.shape) == (ours.route, ours.shape);
        let alike = || rows.iter().copied().filter(is_alike);
        let bare = alike().find(|row| row.tier == Tier::None).unwrap();
        let added = |row: &SiteRow| pairwise(&row.rounds, &bare.rounds, |own, bare| own - bare);
        let instructions = |row: &SiteRow| row.instructions.unwrap() - bare.instructions.unwrap();
        let cost = |row: &SiteRow| {
            let micros = median(&added(row)).unwrap() * 1e6;
            format!("{} | {:.0}", shown(micros), instructions(row))
        };
        let peer =
            alike()
                .find(|row| row.role == Role::Peer)
                .map_or("| | | |".to_owned(), |peer| {
                    let (time, count) = (
                        ratios(&added(ours), &added(peer)),
                        instructions(ours) / instructions(peer),
                    );
                    format!("{} | {time} | {}", cost(peer), shown(count))
                });
        let (site, route, shape) = (ours.site, ours.route, ours.shape.name());
        let _ = writeln!(
            lines,
            "| {site}: `{route}`, {shape} | {} | {peer} |",
            cost(ours)
        );
    }
    let head = "in process, over the bare router | µs | instructions | tower-sessions: µs | \
                instructions | time, to tower-sessions | quartiles | instructions, to tower-sessions";
    table(head, &lines)
}

/// All sites on one route, and ours beside each peer on the same store.
fn network_table(title: &str, rows: &[&SiteRow]) -> String {
    let mut rates = String::new();
    let mut comparisons = String::new();
    for row in rows {
        let site = match row.shape {
            Shape::Http1 => row.site.to_owned(),
            shape => format!("{}, {}", row.site, shape.name()),
        };

        let rate = shown(median(&row.rounds).unwrap() / 1e3);
        let [p50, p99] = row.latency.unwrap().map(|seconds| shown(seconds * 1e6));
        let instructions = row.instructions.map_or_default(shown);
        let _ = writeln!(
            rates,
            "| {site} | {rate} | {p50} | {p99} | {instructions} |"
        );

        for peer in rows {
            if is_compared(row) && peer.role == Role::Peer && peer.group() == row.group() {
                let ratios = ratios(&row.rounds, &peer.rounds);
                let _ = writeln!(comparisons, "| {site} | {} | {ratios} |", peer.site);
            }
        }
    }

    let head = format!("{title} | thousand a second | p50 µs | p99 µs | instructions in process");
    table(&head, &rates) + &table(&format!("{title} | peer | ratio | quartiles"), &comparisons)
}

fn pairwise(own: &[f64], other: &[f64], combine: fn(f64, f64) -> f64) -> Vec<f64> {
    let pairs = own.iter().zip(other);
    pairs.map(|(own, other)| combine(*own, *other)).collect()
}

/// Formats the ratios of the rounds as two cells, the median and the quartiles.
fn ratios(own: &[f64], other: &[f64]) -> String {
    let ratios = pairwise(own, other, |own, other| own / other);
    let [low, middle, high] = [25, 50, 75].map(|at| shown(percentile(&ratios, at).unwrap()));
    format!("{middle} | {low}–{high}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ratio_is_taken_within_each_round() {
        let (own, other) = ([2.0, 30.0, 100.0, 8.0], [1.0, 10.0, 100.0, 2.0]);
        assert_eq!(ratios(&own, &other), "2.00 | 1.00–3.00");
    }
}
