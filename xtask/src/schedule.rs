//! The step and the tier of each test program, from `[package.metadata.tests]` in its manifest.
//! CONTRIBUTING.md describes that table.

use std::collections::BTreeMap;

use cargo_metadata::{Package, Target};
use serde::Deserialize;

use crate::steps::{BUILD, Run, STEPS};
use crate::tier::Tier;
use crate::workspace::Workspace;

/// A target, with the step that owns its tests.
#[derive(Debug)]
pub(crate) struct Scheduled<'a> {
    pub(crate) package: &'a Package,
    pub(crate) target: &'a Target,
    pub(crate) step: &'static str,
    pub(crate) tier: Tier,
}

/// A line of the table.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    step: String,
    tier: Option<String>,
    #[serde(rename = "on-request")]
    _reason: Option<String>,
}

/// Schedules all targets. Fails if a table is wrong, or no step owns a test or a benchmark.
pub(crate) fn all(workspace: &Workspace) -> Result<Vec<Scheduled<'_>>, String> {
    let mut all = Vec::new();
    for package in workspace.members() {
        let describe = |why| format!("{}: [package.metadata.tests]: {why}", package.name);
        all.extend(of_package(package, workspace.is_default(package)).map_err(describe)?);
    }
    Ok(all)
}

fn of_package(package: &Package, is_default: bool) -> Result<Vec<Scheduled<'_>>, String> {
    let mut table: BTreeMap<String, Entry> = match package.metadata.get("tests") {
        Some(table) => BTreeMap::deserialize(table).map_err(|error| error.to_string())?,
        None => BTreeMap::new(),
    };

    let mut scheduled = Vec::new();
    for target in &package.targets {
        let is_program = target.is_test() || target.is_bench();
        let name = if target.is_lib() { "lib" } else { &target.name };
        let entry = (is_program || target.is_lib()).then(|| table.remove(name));

        let (step, tier) = match entry.flatten() {
            Some(entry) => entry.resolve(target)?,
            None if target.is_test() && target.test && is_default => ("integration", Tier::Quick),
            None if is_program => return Err(format!("no step owns {name}")),
            None if is_default => ("unit", Tier::Quick),
            None => ("unit", Tier::Ci),
        };
        scheduled.push(Scheduled {
            package,
            target,
            step,
            tier,
        });
    }

    match table.keys().next() {
        Some(name) => Err(format!("there is no test program {name}")),
        None => Ok(scheduled),
    }
}

impl Entry {
    fn resolve(&self, target: &Target) -> Result<(&'static str, Tier), String> {
        let step = STEPS
            .iter()
            .find(|step| step.name == self.step)
            .filter(|step| match step.run {
                Run::Programs(_) => !target.is_bench(),
                Run::Other(_) => target.is_bench() && step.name == BUILD,
            })
            .ok_or_else(|| format!("{} is no step for {}", self.step, target.name))?;

        let name = self.tier.as_deref().unwrap_or(step.tier.name());
        match Tier::named(name) {
            Some(tier) if tier >= step.tier => Ok((step.name, tier)),
            _ => Err(format!("the step {} is in no tier {name}", step.name)),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::workspace::tests::package;

    #[test]
    fn a_program_that_would_never_run_is_refused() {
        let mut package = package("app", "0.1.0");
        assert!(of_package(&package, true).is_ok());
        assert!(of_package(&package, false).is_err());

        for wrong in [
            json!({ "htpp": { "step": "system" } }),
            json!({ "http": { "step": "docs" } }),
            json!({ "http": { "step": "soak", "tier": "ci" } }),
        ] {
            package.metadata = json!({ "tests": wrong });
            assert!(of_package(&package, true).is_err(), "{wrong}");
        }
    }
}
