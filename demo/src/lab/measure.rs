//! Measures how many visitors stay signed in through each failure.

use std::fmt::Write as _;
use std::time::Duration;

use serde::Serialize;

use super::farm::Farm;
use super::machines::Machines;
use super::status::NAMES;
use super::strategy::{ByStrategy, Strategy};
use super::visitors::COUNT;

/// The time over which the visitors ask.
const ROUND: Duration = Duration::from_millis(150);

/// The numbers of visitors who are signed in after each failure.
#[derive(Debug, Default, Serialize)]
pub(super) struct Report {
    rows: Vec<Row>,
    /// The same as a table in Markdown.
    pub(super) markdown: String,
}

#[derive(Debug, Serialize)]
struct Row {
    name: &'static str,
    #[serde(flatten)]
    signed_in: ByStrategy<u32>,
}

/// Causes each failure in turn, and counts the visitors who are still signed in.
///
/// # Errors
///
/// A message that says what did not start again.
pub(super) async fn measure(farm: &Farm, machines: &mut Machines) -> Result<Report, String> {
    let mut report = Report::default();

    farm.restore(machines).await?;
    machines.kill("b").await;
    report.count("one server killed", farm).await;

    farm.restore(machines).await?;
    for name in NAMES {
        machines.stop(name).await;
        machines.start(name).await?;
    }
    report
        .count("all servers restarted, one by one", farm)
        .await;

    farm.restore(machines).await?;
    for name in NAMES {
        machines.kill(name).await;
    }
    machines.start_all().await?;
    report
        .count("all servers killed at once, and started", farm)
        .await;

    if farm.storage.1.is_none() {
        farm.restore(machines).await?;
        machines.kill_storage().await;
        report.count("the storage killed", farm).await;
        machines.start_storage().await?;
        report.count("the storage started again", farm).await;
    }
    farm.restore(machines).await?;
    report.write();
    Ok(report)
}

impl Report {
    async fn count(&mut self, name: &'static str, farm: &Farm) {
        let signed_in = farm.visitors.visit(ROUND).await;
        self.rows.push(Row { name, signed_in });
    }

    fn write(&mut self) {
        let mut text = format!(
            "| signed in, of {COUNT} | sticky session | session clustering | session storage |\n|---|---|---|---|\n"
        );
        for Row { name, signed_in } in &self.rows {
            let [sticky, cluster, storage] = Strategy::ALL.map(|strategy| signed_in.get(strategy));
            // Writing to a `String` cannot fail.
            let _ = writeln!(text, "| {name} | {sticky} | {cluster} | {storage} |");
        }
        self.markdown = text;
    }
}
