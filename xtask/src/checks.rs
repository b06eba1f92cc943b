//! The steps that are one call to a program.

use std::process::Command;

use cargo_metadata::Package;

use crate::comments;
use crate::links;
use crate::process;
use crate::reference;
use crate::steps::{Context, Report};
use crate::tools::ACTIONLINT;
use crate::workspace::Workspace;

/// Builds the documentation of the public crates.
pub(crate) fn documentation(workspace: &Workspace) -> Command {
    let mut command = workspace.cargo(&["doc", "--no-deps", "--lib", "--all-features", "--quiet"]);
    for member in workspace.public() {
        command.args(["--package", &member.name]);
    }
    command
}

pub(crate) fn formatting(context: &Context) -> Report {
    let workspace = &context.workspace;
    let mut members = workspace.cargo(&["fmt", "--all", "--check"]);
    let mut recipes = workspace.cargo(&["fmt", "--check"]);
    recipes.current_dir(workspace.root.join("tests/recipes"));

    Report::check(run(&mut members).and_then(|()| run(&mut recipes)))
        .and(comments::check(&workspace.root))
}

pub(crate) fn build(context: &Context) -> Report {
    Report::check(context.build().map(drop))
}

pub(crate) fn lints(context: &Context) -> Report {
    match context.build() {
        Ok(build) => Report::findings(build.warnings.clone()),
        Err(why) => Report::check(Err(why)),
    }
}

/// Packs all public crates, and compiles each from its package, in the order in which a release
/// uploads them.
pub(crate) fn packages(context: &Context) -> Report {
    let mut command = context.workspace.cargo(&["publish", "--dry-run"]);
    command.args(["--workspace", "--allow-dirty"]);
    // One folder for all packages, so that they share their dependencies; but not that of the
    // tests, whose programs they would replace.
    command.env(
        "CARGO_TARGET_DIR",
        context.workspace.target.join("packages"),
    );
    // A package does not have the workspace's profile.
    command.env("CARGO_PROFILE_DEV_DEBUG", "false");
    Report::check(run(&mut command))
}

pub(crate) fn features(context: &Context) -> Report {
    let mut command = context
        .workspace
        .cargo(&["hack", "check", "--each-feature"]);
    // A crate without features is compiled alone by `packages`.
    let has_features = |member: &&Package| member.features.keys().any(|it| it != "default");
    for member in context.workspace.public().filter(has_features) {
        command.args(["--package", &member.name]);
    }
    Report::check(run(&mut command))
}

pub(crate) fn docs(context: &Context) -> Report {
    let mut command = documentation(&context.workspace);
    // Only rustdoc reads them: nothing is compiled anew.
    let built = run(command.env("RUSTDOCFLAGS", "-Dwarnings"));

    let target = &context.workspace.target;
    let checked = built
        .and_then(|()| links::in_guides(target))
        .and_then(|()| reference::check(target));
    Report::check(checked)
}

pub(crate) fn workflow(context: &Context) -> Report {
    let workspace = &context.workspace;
    let lint = |program| run(Command::new(program).current_dir(&workspace.root));
    Report::check(ACTIONLINT.ensure(workspace).and_then(lint))
}

fn run(command: &mut Command) -> Result<(), String> {
    process::show(command).map_err(|why| format!("{}: {why}", process::shown(command)))
}
