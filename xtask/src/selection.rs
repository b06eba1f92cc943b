//! Chooses what a run compiles, and so lints: its own test programs, and those that have changed.

use std::collections::BTreeSet;

use cargo_metadata::{Package, Target};

use crate::steps::Context;
use crate::tier::Tier;
use crate::{files, schedule};

/// The arguments for `cargo test --workspace`.
///
/// `--tests` would leave out the programs that run on request, and `--bins` would build each binary
/// twice, also those that have no tests.
///
/// # Errors
///
/// When a package declares its tiers wrongly.
pub(crate) fn arguments(context: &Context) -> Result<BTreeSet<String>, String> {
    let mut arguments = BTreeSet::from(["--lib".to_owned()]);
    for member in context.workspace.members() {
        // `--lib` would compile a helper a second time, as a program without tests.
        if matches!(member.targets.as_slice(), [only] if only.is_lib() && !only.test) {
            arguments.insert(format!("--exclude={}", member.name));
        }
    }

    for scheduled in schedule::all(&context.workspace)? {
        let target = scheduled.target;
        if scheduled.tier > context.tier && !has_changed(context, scheduled.package, target) {
            continue;
        }

        if target.is_test() {
            arguments.insert(format!("--test={}", target.name));
        } else if target.is_bench() {
            arguments.insert(format!("--bench={}", target.name));
        } else if target.is_bin() && target.test {
            arguments.insert(format!("--bin={}", target.name));
        } else if target.is_example() {
            arguments.insert(format!("--example={}", target.name));
        }
    }
    Ok(arguments)
}

/// The steps that have programs in this run, which includes the `ci` tests of changed packages.
pub(crate) fn steps(context: &Context) -> Result<BTreeSet<&'static str>, String> {
    let mut schedule = schedule::all(&context.workspace)?;
    schedule.retain(|scheduled| context.runs(&scheduled.package.name, scheduled.tier));
    Ok(schedule.iter().map(|scheduled| scheduled.step).collect())
}

/// Returns true if a program of a higher tier may have code that is not linted yet.
fn has_changed(context: &Context, package: &Package, program: &Target) -> bool {
    if context.changed.contains(package.name.as_str()) {
        return true;
    }
    if context.tier == Tier::Quick {
        return false;
    }

    // CI often runs on the main branch itself, so it also compares with the last release.
    let Some(unreleased) = &context.unreleased else {
        return true;
    };

    // Cargo builds a package's binaries only along with one of its test programs.
    let tests = package.targets.iter().filter(|target| target.is_test());
    let main_file = if tests.count() == 1 {
        &package.manifest_path
    } else {
        &program.src_path
    };
    let folder = main_file.with_file_name("");
    let sources = files::find(folder.as_std_path(), "rs");
    sources.iter().any(|file| unreleased.contains(file))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workspace::Workspace;

    fn context(tier: Tier) -> Context {
        Context::new(Workspace::load().expect("cargo metadata"), tier, 1)
    }

    fn has(context: &Context, argument: &str) -> bool {
        arguments(context).expect("valid").contains(argument)
    }

    #[test]
    fn a_quick_run_builds_its_own_programs_and_those_of_a_changed_package() {
        let mut quick = context(Tier::Quick);
        // With `servers`, cargo builds the program that starts the servers of every step.
        for argument in ["--test=layers", "--test=servers", "--test=simulation"] {
            assert!(has(&quick, argument), "{argument}");
        }

        quick.changed.insert("store-redis".to_owned());
        assert!(!has(&quick, "--test=mysql"));
        quick.changed.insert("store-mysql".to_owned());
        assert!(has(&quick, "--test=multi_primary"));
    }

    #[test]
    fn a_changed_package_gets_its_own_tests_of_ci_and_no_others() {
        let mut quick = context(Tier::Quick);
        quick.changed = ["store-redis", "browser-tests"].map(str::to_owned).into();

        let expected = ["integration", "suite", "system", "unit"];
        assert_eq!(steps(&quick), Ok(expected.into()));
        assert!(!quick.runs("store-redis", Tier::Release) && !quick.runs("demo", Tier::Ci));
    }

    #[test]
    fn ci_builds_a_program_of_the_release_tier_unless_git_says_that_it_is_unchanged() {
        let mut ci = context(Tier::Ci);
        assert!(has(&ci, "--test=histories"));

        for (file, expected) in [
            ("demo/src/lib.rs", false),
            ("demo/tests/operations/main.rs", true),
            ("tests/histories/src/lib.rs", true),
            ("tests/histories/Cargo.toml", false),
        ] {
            ci.unreleased = Some(vec![ci.workspace.root.join(file)]);
            let is_built = has(&ci, "--test=operations") || has(&ci, "--test=histories");
            assert_eq!(is_built, expected, "{file}");
            assert!(has(&ci, "--test=mysql") && has(&ci, "--bin=xtask"));
        }
    }
}
