//! The chart that `benches/README.md` opens with: our layers beside their peers, as SVG.

use super::browser::Shape;
use super::svg::{BAR_HEIGHT, OURS, PEER, Svg};
use super::{SiteRow, TUNED};
use crate::statistics::{median, shown};

/// The label of each pair of bars, our site, and the peer with the same framework and store.
const PAIRS: [[&str; 3]; 5] = [
    [
        "axum, memory",
        "session-tower, memory",
        "tower-sessions memory",
    ],
    [
        "axum, Redis",
        "session-tower, Redis",
        "tower-sessions redis",
    ],
    [
        "axum, PostgreSQL",
        "session-tower, PostgreSQL",
        "tower-sessions postgres",
    ],
    [
        "axum, MariaDB",
        "session-tower, MariaDB",
        "tower-sessions mysql",
    ],
    [
        "actix-web, Redis",
        "session-actix, Redis",
        "actix-session redis",
    ],
];

/// The route of each panel, its title, and its left edge.
const PANELS: [(&str, &str, f64); 2] = [
    ("/read", "Read the session", 160.0),
    ("/count", "Read it and write it", 470.0),
];

const LONGEST_BAR: f64 = 250.0;
const PAIR_HEIGHT: f64 = 46.0;

/// Draws the chart. Returns `None` unless all of its sites were measured.
pub(crate) fn chart(rows: &[SiteRow]) -> Option<String> {
    let mut svg = Svg::default();
    svg.heading(
        16.0,
        14.0,
        "Thousand requests a second on loopback (longer is faster)",
    );
    svg.bar(16.0, 42.0, BAR_HEIGHT, OURS, "this project");
    svg.bar(
        160.0,
        42.0,
        BAR_HEIGHT,
        PEER,
        "tower-sessions with its faster pool on axum, actix-session on actix-web",
    );
    for (_, title, left) in PANELS {
        svg.heading(left, 78.0, title);
    }

    let mut bars = Vec::new();
    let mut top = 104.0;
    for [label, ours, peer] in PAIRS {
        svg.text(16.0, top + BAR_HEIGHT / 2.0, label);
        for (route, _, left) in PANELS {
            bars.push((left, top, OURS, rate(rows, ours, route)?));
            bars.push((left, top + BAR_HEIGHT + 1.0, PEER, rate(rows, peer, route)?));
        }
        top += PAIR_HEIGHT;
    }

    // Both panels have the same scale.
    let fastest = bars.iter().map(|(.., rate)| *rate).fold(0.0, f64::max);
    for (left, top, color, rate) in bars {
        svg.bar(
            left,
            top,
            LONGEST_BAR * rate / fastest,
            color,
            &shown(rate / 1e3),
        );
    }
    Some(svg.finish(780.0, top))
}

/// The rate of a site, or that of its tuned variant if that is higher.
fn rate(rows: &[SiteRow], site: &str, route: &str) -> Option<f64> {
    rows.iter()
        .filter(|row| !row.is_in_process() && row.shape == Shape::Http1)
        .filter(|row| row.site.trim_end_matches(TUNED) == site && row.route == route)
        .filter_map(|row| median(&row.rounds))
        .reduce(f64::max)
}
