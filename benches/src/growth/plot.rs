//! The results of growing stores, as a table and as a drawing.

use std::fmt::Write as _;

use crate::growth::{COUNTS, GrowthRow, float};
use crate::statistics::shown;

/// The results as a Markdown table.
pub(crate) fn table(rows: &[GrowthRow]) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let mut text = "| thousand a second | sessions | loads | writes | sign-ins | listed | counted | expired, removed | bytes of each |\n\
                    |---|---|---|---|---|---|---|---|---|\n"
        .to_owned();
    for (store, _, _) in STORES {
        for row in rows.iter().filter(|row| row.store == store) {
            let expired = row.expired.map_or_else(|| "–".to_owned(), shown);
            let speeds = [row.loads, row.writes, row.sign_ins, row.walked, row.counted].map(shown);
            let (speeds, bytes) = (speeds.join(" | "), shown(row.bytes));
            let sessions = row.sessions;
            let _ = writeln!(
                text,
                "| {store} | {sessions} | {speeds} | {expired} | {bytes} |"
            );
        }
    }
    text + "\n"
}

const WIDTH: usize = 250;
const HEIGHT: usize = 150;
/// The stores with their colors, and the distance of a label from its point.
const STORES: [(&str, &str, f64); 3] = [
    ("store-memory", "#c2410c", -6.0),
    ("store-redis", "#15803d", -6.0),
    ("store-postgres", "#1d4ed8", 16.0),
];

type Metric = fn(&GrowthRow) -> f64;

/// Draws the results as SVG: one panel for each metric, with a line for each store.
pub(crate) fn drawing(rows: &[GrowthRow]) -> String {
    let panels: [(&str, Metric); 2] = [
        ("thousand loads a second, by sessions", |row| row.loads),
        ("thousand writes a second, by sessions", |row| row.writes),
    ];
    let (width, height) = (panels.len() * (WIDTH + 70) + 20, HEIGHT + 90);
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {width} {height}\" font-family=\"sans-serif\" \
         font-size=\"11\">\n<rect width=\"100%\" height=\"100%\" fill=\"white\"/>\n"
    );
    for (at, (store, color, _)) in STORES.iter().enumerate() {
        let (x, y) = (30 + at * 130, height - 10);
        let _ = writeln!(
            svg,
            "<text x=\"{x}\" y=\"{y}\" fill=\"{color}\">● {store}</text>"
        );
    }
    for (at, (title, metric)) in panels.into_iter().enumerate() {
        let left = 30 + at * (WIDTH + 70);
        let _ = writeln!(svg, "<g transform=\"translate({left} 30)\">");
        panel(&mut svg, rows, title, metric);
        svg.push_str("</g>\n");
    }
    svg.push_str("</svg>\n");
    svg
}

/// Both axes are logarithmic: the stores differ by much more than one of them changes.
fn panel(svg: &mut String, rows: &[GrowthRow], title: &str, metric: Metric) {
    // Values below 1 have a negative logarithm, and would be drawn below the axis.
    let log = |value: f64| value.max(1.0).log10();
    let top = rows
        .iter()
        .map(|row| log(metric(row)))
        .fold(1.0, f64::max)
        .ceil();
    // The axis spans four powers of ten, from a thousand sessions to ten million.
    let x = |sessions: usize| (log(float(sessions)) - 3.0) / 4.0 * float(WIDTH);
    let y = |value: f64| (1.0 - log(value) / top) * float(HEIGHT);
    let _ = writeln!(svg, "<text y=\"-12\" font-weight=\"bold\">{title}</text>");
    let _ = writeln!(
        svg,
        "<path d=\"M0 0V{HEIGHT}H{WIDTH}\" fill=\"none\" stroke=\"#999\"/>"
    );
    for (sessions, label) in COUNTS.iter().zip(["1,000", "100,000", "10 million"]) {
        let (x, y) = (x(*sessions), HEIGHT + 16);
        let _ = writeln!(
            svg,
            "<text x=\"{x:.0}\" y=\"{y}\" text-anchor=\"middle\">{label}</text>"
        );
    }
    for (store, color, distance) in STORES {
        let points = rows.iter().filter(|row| row.store == store);
        let points = points.map(|row| (x(row.sessions), y(metric(row)), metric(row)));
        let points: Vec<_> = points.collect();
        let line: Vec<_> = points
            .iter()
            .map(|(x, y, _)| format!("{x:.0},{y:.0}"))
            .collect();
        let line = line.join(" ");
        let _ = writeln!(
            svg,
            "<polyline points=\"{line}\" fill=\"none\" stroke=\"{color}\"/>"
        );
        // The vertical axis has no scale, so each point is labelled with its value.
        for (x, y, value) in points {
            let (beside, value) = (y + distance, shown(value));
            let _ = writeln!(
                svg,
                "<circle cx=\"{x:.0}\" cy=\"{y:.0}\" r=\"3\" fill=\"{color}\"/>\
                 <text x=\"{x:.0}\" y=\"{beside:.0}\" fill=\"{color}\" text-anchor=\"middle\">{value}</text>"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_result_is_in_the_plot() {
        let row = |sessions, loads| GrowthRow {
            store: "store-memory",
            sessions,
            loads,
            writes: 23.0,
            sign_ins: 7.0,
            walked: 80.0,
            counted: 900.0,
            expired: None,
            bytes: 450.0,
        };
        let svg = drawing(&[row(1_000, 5_600.0), row(10_000_000, 3_100.0)]);
        for metric in [">5600<", ">3100<", ">23.0<"] {
            assert!(svg.contains(metric), "{metric} is missing in {svg}");
        }
    }
}
