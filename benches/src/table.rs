//! The results as Markdown tables.

use std::fmt::{Display, Write as _};

use crate::cluster::ClusterRow;
use crate::statistics::{ratio, shown};
use crate::stores::{IN_FLIGHT, Row, SIZES};
use crate::subject::{Operation, Role};
use crate::tokens::TokenRow;
use crate::weight::WeightRow;

/// All tables of the stores.
#[must_use]
pub(crate) fn stores(rows: &[Row]) -> String {
    let mut text = String::new();
    for group in distinct(rows.iter().map(|row| row.group)) {
        for operation in Operation::ALL {
            let rows: Vec<&Row> = rows
                .iter()
                .filter(|row| row.group == group && row.operation == operation)
                .collect();
            if !rows.is_empty() {
                operation_table(&mut text, group, operation, &rows);
            }
        }
    }
    text
}

fn operation_table(text: &mut String, group: &str, operation: Operation, rows: &[&Row]) {
    let subjects = distinct(rows.iter().map(|row| (row.subject, row.role)));
    let title = format!("{group}, {}", operation.name());
    let _ = writeln!(
        text,
        "| {title} | 1 in flight | p50 µs | p99 µs | 16 | 64 |\n|---|---|---|---|---|---|"
    );
    let by_size = |cell: &dyn Fn(usize) -> Option<String>| {
        let cells: Vec<String> = SIZES.iter().filter_map(|bytes| cell(*bytes)).collect();
        cells.join(" / ")
    };
    for (subject, _) in &subjects {
        let find = |bytes, in_flight| {
            rows.iter()
                .find(|row| (row.subject, row.bytes, row.in_flight) == (*subject, bytes, in_flight))
        };
        let rate =
            |in_flight| by_size(&|bytes| find(bytes, in_flight).map(|row| shown(row.rate / 1e3)));
        let p50 = by_size(&|bytes| Some(shown(find(bytes, 1)?.p50? * 1e6)));
        let p99 = by_size(&|bytes| Some(shown(find(bytes, 1)?.p99? * 1e6)));
        let [one, some, many] = IN_FLIGHT.map(rate);
        let _ = writeln!(
            text,
            "| {subject} | {one} | {p50} | {p99} | {some} | {many} |"
        );
    }
    for (ours, _) in subjects.iter().filter(|(_, role)| *role == Role::Ours) {
        for (other, _) in subjects.iter().filter(|(_, role)| *role != Role::Ours) {
            let cells = IN_FLIGHT
                .map(|in_flight| by_size(&|bytes| times(rows, ours, other, bytes, in_flight)));
            let [one, some, many] = cells;
            let _ = writeln!(
                text,
                "| **{ours} : {other}** | {one} | | | {some} | {many} |"
            );
        }
    }
    text.push('\n');
}

fn times(rows: &[&Row], ours: &str, other: &str, bytes: usize, in_flight: usize) -> Option<String> {
    let rate = |subject: &str| {
        let row = rows
            .iter()
            .find(|row| (row.subject, row.bytes, row.in_flight) == (subject, bytes, in_flight))?;
        Some(row.rate)
    };
    Some(format!("×{}", shown(ratio(rate(ours)?, rate(other)?)?)))
}

/// The table of clusters: a line for each metric, a column for each subject.
#[must_use]
pub(crate) fn clusters(rows: &[ClusterRow]) -> String {
    let rows = rows.iter().map(|row| {
        let (words, unit) = row.metric.words();
        (words, unit, row.subject, row.values.as_slice())
    });
    by_metric("cluster", &rows.collect::<Vec<_>>())
}

/// The table of tokens: a line for each metric, a column for each subject.
#[must_use]
pub(crate) fn tokens(rows: &[TokenRow]) -> String {
    let rows = rows.iter().map(|row| {
        let micros = std::slice::from_ref(&row.micros);
        (row.metric.words(), "µs", row.subject, micros)
    });
    by_metric("a check of an access token", &rows.collect::<Vec<_>>())
}

/// A table of metrics, each with its unit, subject and values.
fn by_metric<W: PartialEq + Display>(title: &str, rows: &[(W, &str, &str, &[f64])]) -> String {
    let subjects = distinct(rows.iter().map(|(_, _, subject, _)| *subject));
    let mut text = String::new();
    for (words, unit) in distinct(rows.iter().map(|(words, unit, ..)| (words, unit))) {
        let cells: Vec<String> = subjects
            .iter()
            .map(|wanted| {
                let row = rows
                    .iter()
                    .find(|(metric, _, subject, _)| metric == words && subject == wanted);
                let values = row.map_or(&[][..], |(.., values)| values);
                let values: Vec<String> = values.iter().map(|value| shown(*value)).collect();
                values.join(" / ")
            })
            .collect();
        let _ = writeln!(text, "| {words} | {unit} | {} |", cells.join(" | "));
    }
    table(&format!("{title} | unit | {}", subjects.join(" | ")), &text)
}

/// The table of memory.
#[must_use]
pub(crate) fn bytes(rows: &[WeightRow]) -> String {
    let line = |row: &WeightRow| format!("| {} | {} |\n", row.store, row.bytes);
    let head = "in memory | bytes of a 200-byte session, everything counted";
    table(head, &rows.iter().map(line).collect::<String>())
}

/// A table with these lines, or nothing if there are none.
pub(crate) fn table(head: &str, lines: &str) -> String {
    if lines.is_empty() {
        return String::new();
    }
    let rule = "---|".repeat(head.split('|').count());
    format!("| {head} |\n|{rule}\n{lines}\n")
}

/// The items without repetitions, in their order.
fn distinct<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut distinct = Vec::new();
    for item in items {
        if !distinct.contains(&item) {
            distinct.push(item);
        }
    }
    distinct
}
