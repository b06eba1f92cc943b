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
            for bytes in SIZES {
                let rows: Vec<&Row> = rows
                    .iter()
                    .filter(|row| row.group == group && row.operation == operation)
                    .filter(|row| row.bytes == bytes)
                    .collect();
                let head = format!(
                    "{group}, {} of {bytes} B: thousand a second | 1 in flight | 16 | 64 | \
                     p50 µs | p99 µs",
                    operation.name()
                );
                text += &table(&head, &operation_lines(&rows));
            }
        }
    }
    text
}

/// A line for each subject, and then one for each ratio of ours to another.
fn operation_lines(rows: &[&Row]) -> String {
    let subjects = distinct(rows.iter().map(|row| (row.subject, row.role)));
    let find = |subject: &str, in_flight| {
        rows.iter()
            .find(|row| row.subject == subject && row.in_flight == in_flight)
    };
    let cell = |number: Option<f64>| number.map_or_default(shown);

    let mut lines = String::new();
    for (subject, _) in &subjects {
        let rates = IN_FLIGHT
            .map(|in_flight| Some(find(subject, in_flight)?.rate / 1e3))
            .map(cell)
            .join(" | ");
        let p50 = cell(find(subject, 1).and_then(|row| Some(row.p50? * 1e6)));
        let p99 = cell(find(subject, 1).and_then(|row| Some(row.p99? * 1e6)));
        let _ = writeln!(lines, "| {subject} | {rates} | {p50} | {p99} |");
    }

    for (ours, _) in subjects.iter().filter(|(_, role)| *role == Role::Ours) {
        for (other, _) in subjects.iter().filter(|(_, role)| *role != Role::Ours) {
            let ratios = IN_FLIGHT
                .map(|in_flight| ratio(find(ours, in_flight)?.rate, find(other, in_flight)?.rate))
                .map(cell)
                .join(" | ");
            let _ = writeln!(lines, "| **{ours} : {other}** | {ratios} | | |");
        }
    }
    lines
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
