//! The recorder of all metrics, for Prometheus.

use std::sync::OnceLock;
use std::thread;
use std::time::Duration;

use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use metrics_util::MetricKindMask;

/// The bounds of the buckets for the time of a call, in seconds.
const BUCKETS: [f64; 10] = [
    0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.1, 0.25, 1.0, 3.0,
];

/// The time after which a gauge that is no longer set disappears, such as those of a cluster node
/// that was forgotten.
const GAUGE_IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// The time between two renderings that nobody reads. Only a rendering frees old gauges and the
/// samples of histograms, so a server that nobody scrapes would grow without bound.
const DRAIN_EVERY: Duration = Duration::from_mins(1);

/// Returns the recorder of this process, and installs it the first time.
pub(crate) fn install() -> &'static PrometheusHandle {
    static RECORDER: OnceLock<PrometheusHandle> = OnceLock::new();
    RECORDER.get_or_init(|| {
        let builder =
            PrometheusBuilder::new().idle_timeout(MetricKindMask::GAUGE, Some(GAUGE_IDLE_TIMEOUT));
        // Fails only without a bucket.
        let recorder = builder
            .set_buckets(&BUCKETS)
            .unwrap_or_default()
            .build_recorder();
        let handle = recorder.handle();
        // Fails only if the program that embeds the application has installed another recorder.
        let _ = metrics::set_global_recorder(recorder);

        let unread = handle.clone();
        thread::spawn(move || {
            loop {
                thread::sleep(DRAIN_EVERY);
                unread.render();
            }
        });
        handle
    })
}
