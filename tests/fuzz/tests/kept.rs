//! Runs each fuzz target on its corpus. `cargo xtask fuzz` builds this program with libFuzzer,
//! which generates more inputs.

#![cfg_attr(fuzzing, no_main)]
#![allow(
    unexpected_cfgs,
    reason = "`cargo xtask fuzz` sets `fuzzing`, which cargo does not know"
)]
#![cfg(test)]

use peak_alloc::PeakAlloc;
use test_fuzz::Target;

#[global_allocator]
static MEMORY: PeakAlloc = PeakAlloc;

/// The most memory that an input may take, which has a few kilobytes itself.
const MAX_MEMORY: usize = 4 << 20;

fn run(target: Target, input: &[u8]) {
    MEMORY.reset_peak_usage();
    let before = MEMORY.current_usage();
    target(input);
    let taken = MEMORY.peak_usage().saturating_sub(before);
    assert!(taken <= MAX_MEMORY, "it takes {taken} bytes of memory");
}

#[cfg(not(fuzzing))]
#[test]
fn no_kept_input_breaks_anything() {
    for (name, target) in test_fuzz::targets() {
        let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("kept")
            .join(name);
        let mut count = 0;
        for file in std::fs::read_dir(&folder).unwrap() {
            let path = file.unwrap().path();
            println!("{}", path.display());
            run(target, &std::fs::read(path).unwrap());
            count += 1;
        }
        assert!(count > 0, "{name} has no kept input");
    }
}

#[cfg(fuzzing)]
libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    static TARGET: std::sync::LazyLock<Target> = std::sync::LazyLock::new(|| {
        let name = std::env::var("SESSION_TEST_FUZZ").unwrap();
        let mut targets = test_fuzz::targets();
        targets.find(|(other, _)| *other == name).unwrap().1
    });
    run(*TARGET, input);
});
