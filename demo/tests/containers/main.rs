//! The files of `docs/containers` as they stand: the image, and three servers of it as Compose and
//! as Kubernetes start them.

#![cfg(test)]

mod compose;
mod kubernetes;
mod manifest;
mod place;
#[path = "../support/mod.rs"]
mod support;
mod visits;

use std::process::ExitCode;

use libtest_mimic::{Arguments, Completion, Trial};

fn main() -> ExitCode {
    let trials = [
        trial("nobody_is_signed_out_when_compose_replaces_servers", || {
            run(compose::replaces_servers());
        }),
        trial("nobody_is_signed_out_when_kubernetes_replaces_pods", || {
            run(kubernetes::replaces_pods());
        }),
        trial(
            "carts_that_fill_the_memory_of_all_pods_sign_nobody_out",
            || run(kubernetes::fills_the_memory()),
        ),
    ];
    libtest_mimic::run(&Arguments::from_args(), trials.into()).exit_code()
}

fn trial(name: &str, test: fn()) -> Trial {
    Trial::ignorable_test(name, move || {
        if !place::is_there("docker", &["version"]) {
            return Ok(Completion::ignored_with("no Docker engine answers"));
        }
        test();
        Ok(Completion::Completed)
    })
}

fn run(test: impl Future<Output = ()>) {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(test);
}
