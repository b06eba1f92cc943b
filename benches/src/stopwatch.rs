//! Elapsed time.

use std::time::{Duration, Instant, SystemTime};

/// Measures the time since its start.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stopwatch(Instant);

impl Stopwatch {
    /// Starts a stopwatch.
    #[must_use]
    #[allow(clippy::disallowed_methods, reason = "benchmarks measure real time")]
    pub(crate) fn start() -> Self {
        Self(Instant::now())
    }

    /// Seconds since the start.
    #[must_use]
    pub(crate) fn seconds(&self) -> f64 {
        self.0.elapsed().as_secs_f64()
    }
}

/// Measures the processor time of this process, on all cores. Other load on the machine does not
/// count.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ProcessorTime(Duration);

impl ProcessorTime {
    /// Starts a measurement.
    #[must_use]
    pub(crate) fn start() -> Self {
        Self(Self::so_far())
    }

    /// Seconds of processor time since the start.
    #[must_use]
    pub(crate) fn seconds(&self) -> f64 {
        Self::so_far().saturating_sub(self.0).as_secs_f64()
    }

    #[cfg(unix)]
    fn so_far() -> Duration {
        use rustix::time::{ClockId, clock_gettime};

        clock_gettime(ClockId::ProcessCPUTime).try_into().unwrap()
    }

    #[cfg(not(unix))]
    fn so_far() -> Duration {
        panic!("the benchmarks need Linux")
    }
}

/// The time in microseconds by the wall clock, which all processes of this machine share.
#[must_use]
#[allow(
    clippy::disallowed_methods,
    reason = "benchmarks measure real time, here in several processes"
)]
pub(crate) fn wall_micros() -> u64 {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    u64::try_from(since.unwrap_or_default().as_micros()).unwrap_or(u64::MAX)
}
