//! The metrics that workloads report, as fixed-point numbers.

use splitbrain_core::base::{Span, decimal};

use crate::history::{Call, CallOutcome};
use crate::workload::Workload;

/// All metrics, with their descriptions.
pub static FIGURES: &[(&str, &str)] = &[
    ("ops", "total number of requests"),
    ("ok", "requests that succeeded"),
    ("fail", "requests that definitely had no effect"),
    ("info", "requests with an unknown outcome"),
    ("availability", "fraction of requests that succeeded"),
    ("msgs-per-op", "messages among servers and services, divided by the number of client requests"),
    ("elements", "elements that were acknowledged or read at least once"),
    (
        "lost",
        "elements or acknowledged writes missing from a final read; for kafka, messages that were skipped or missing from final polls",
    ),
    ("stale", "elements that a read did not return, although an earlier response had shown them to exist"),
    ("stable-latency-p0", "minimum stable latency, in ms"),
    ("stable-latency-p50", "median stable latency, in ms"),
    ("stable-latency-p95", "95th percentile of stable latency, in ms"),
    ("stable-latency-p99", "99th percentile of stable latency, in ms"),
    ("stable-latency-p100", "maximum stable latency, in ms"),
    ("unobserved", "acknowledged kafka messages that no poll returned, but that are not known to be lost"),
    ("acknowledged", "writes of the durable workload that succeeded"),
    ("unread", "writes of the durable workload whose keys could not be read from any server"),
];

/// A metric, in thousandths.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Figure(pub u64);

impl Figure {
    /// The number of decimal places.
    pub const PLACES: usize = 3;

    /// Returns a count as a metric.
    #[must_use]
    pub fn count(count: usize) -> Self {
        Self(count as u64 * 1000)
    }

    /// Returns `part` divided by `whole`; `None` if `whole` is 0.
    #[must_use]
    pub fn ratio(part: u64, whole: u64) -> Option<Self> {
        part.saturating_mul(1000).checked_div(whole).map(Self)
    }

    /// Returns a span in milliseconds. A span counts microseconds, which are thousandths of them.
    #[must_use]
    pub fn milliseconds(span: Span) -> Self {
        Self(span.0)
    }
}

impl std::fmt::Display for Figure {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&decimal(self.0, Self::PLACES))
    }
}

/// Returns the metrics that every workload has. `server_messages` is how many messages servers and services sent each
/// other.
#[must_use]
pub fn common_figures(workload: &dyn Workload, operations: &[Call], server_messages: u64) -> Vec<(String, Figure)> {
    let counted = || operations.iter().filter(|operation| !operation.is_last || workload.measures_the_end());
    let outcome = |call: &Call| match call.outcome {
        CallOutcome::Unknown if workload.changes_nothing(call.body()) => "fail",
        _ => call.outcome.name(),
    };
    let count = |name| counted().filter(|call| outcome(call) == name).count();
    let all = counted().count();
    let ok = count("ok");
    let counts = [("ops", all), ("ok", ok), ("fail", count("fail")), ("info", count("info"))];
    let mut figures = Vec::from(counts.map(|(name, count)| (name.to_owned(), Figure::count(count))));
    for (name, part) in [("availability", ok as u64), ("msgs-per-op", server_messages)] {
        if let Some(ratio) = Figure::ratio(part, all as u64) {
            figures.push((name.to_owned(), ratio));
        }
    }
    figures
}
