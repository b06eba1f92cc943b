//! The chart of successful responses in a spike: a panel for each store, ours beside the peer's.

use super::scenario::{RECOVERED, SPIKE, Scenario};
use super::{Row, STORES};
use crate::http::svg::{BAR_HEIGHT, OURS, PEER, Svg};

const SHADE: &str = "#fff1e5";
const GRID: &str = "#eaeef2";

const PANEL_WIDTH: f64 = 210.0;
const TOP: f64 = 104.0;
const BOTTOM: f64 = 284.0;

/// Draws the chart. Returns `None` unless all of its sites were measured.
pub(super) fn chart(rows: &[Row]) -> Option<String> {
    let mut panels = Vec::new();
    for store in &STORES {
        let [ours, peer] = store.sites.map(|site| curve(rows, site));
        panels.push((store.label, [(PEER, peer?), (OURS, ours?)]));
    }

    // All panels have the same scale.
    let curves = panels.iter().flat_map(|(_, curves)| curves);
    let percents = curves.flat_map(|(_, curve)| curve).copied();
    let highest = percents.fold(100.0, f64::max);
    let y = |percent: f64| BOTTOM - (BOTTOM - TOP) * percent / highest;

    let mut svg = Svg::default();
    let title = "Successful responses a second, as % of each library's capacity (higher is better)";
    svg.heading(16.0, 14.0, title);
    svg.bar(16.0, 42.0, BAR_HEIGHT, OURS, "this project");
    svg.bar(160.0, 42.0, BAR_HEIGHT, PEER, "tower-sessions");
    let spike = "the load rises from 70 % to 200 %";
    svg.bar(320.0, 42.0, BAR_HEIGHT, SHADE, spike);

    let levels = [0.0, 50.0, 100.0];
    for percent in levels {
        svg.text(16.0, y(percent) - 8.0, &format!("{percent} %"));
    }

    for ((label, curves), left) in panels.into_iter().zip([66.0, 306.0, 546.0]) {
        let x = |second: f64| left + PANEL_WIDTH * second / RECOVERED.end;
        svg.heading(left, 78.0, label);

        let width = x(SPIKE.end) - x(SPIKE.start);
        svg.rectangle(x(SPIKE.start), TOP, width, BOTTOM - TOP, SHADE);
        for percent in levels {
            svg.rectangle(left, y(percent).round(), PANEL_WIDTH, 1.0, GRID);
        }
        for second in [0.0, 20.0, 40.0] {
            let label = format!("{second} s");
            svg.text(x(SPIKE.start + second) - 8.0, BOTTOM + 6.0, &label);
        }

        for (color, curve) in curves {
            let middles = (0..).map(|second| x(f64::from(second) + 0.5));
            svg.line(middles.zip(curve.into_iter().map(y)), color);
        }
    }
    Some(svg.finish(780.0, BOTTOM + 34.0))
}

/// The median of each second.
fn curve(rows: &[Row], site: &str) -> Option<Vec<f64>> {
    let row = rows
        .iter()
        .find(|row| row.site == site && row.scenario == Scenario::Spike(2.0))?;
    let median = |second: usize| row.median(|run| run.curve[second]);
    Some((0..row.runs[0].curve.len()).map(median).collect())
}
