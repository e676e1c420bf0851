//! Writes a comparison as one JSON object. `docs/reference/formats.md` describes its fields.

use std::collections::BTreeMap;

use serde::Serialize;
use splitbrain_core::base::Span;
use splitbrain_core::finding::Finding;

use crate::comparison::ProtocolResult;
use crate::statistics::{Latencies, Traffic};

/// The version of the format. It grows when a field is removed or changes its meaning, not when one is added.
const VERSION: u32 = 1;

#[derive(Serialize)]
struct Object<'a> {
    format: &'static str,
    version: u32,
    protocols: Vec<ProtocolObject<'a>>,
}

#[derive(Serialize)]
struct ProtocolObject<'a> {
    protocol: &'a str,
    verdict: &'static str,
    exit_code: u8,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    gaps: &'a [Finding],
    operations: OperationsObject,
    /// `None` for protocols without a leader, and so is `leader_changes`.
    time_without_leader_us: Option<Span>,
    leader_changes: Option<u64>,
    /// `None` if no operation was answered. `get_latency_us` is `None` if no `get` was.
    latency_us: Option<LatencyObject>,
    get_latency_us: Option<LatencyObject>,
    messages: AmountObject<'a>,
    bytes: AmountObject<'a>,
}

#[derive(Serialize)]
struct OperationsObject {
    answered: u64,
    unknown: u64,
    without_server: u64,
}

#[derive(Serialize)]
struct LatencyObject {
    p50: Span,
    p90: Span,
    p99: Span,
    max: Span,
}

#[derive(Serialize)]
struct AmountObject<'a> {
    total: u64,
    types: BTreeMap<&'a str, u64>,
}

/// Returns the comparison as a JSON object on one line.
pub(super) fn render(results: &[ProtocolResult]) -> String {
    let protocols = results.iter().map(protocol).collect();
    let object = Object { format: "splitbrain comparison", version: VERSION, protocols };
    serde_json::to_string(&object).expect("texts and numbers become JSON")
}

fn protocol(result: &ProtocolResult) -> ProtocolObject<'_> {
    let ProtocolResult { system, verdict, gaps, figures } = result;
    let has_leaders = result.has_leaders();
    ProtocolObject {
        protocol: system.name(),
        verdict: verdict.name(),
        exit_code: verdict.exit_code(),
        gaps,
        operations: OperationsObject {
            answered: figures.answered,
            unknown: figures.unknown,
            without_server: figures.without_server,
        },
        time_without_leader_us: has_leaders.then_some(figures.time_without_leader),
        leader_changes: has_leaders.then_some(figures.leader_changes),
        latency_us: latency(&figures.latencies),
        get_latency_us: latency(&figures.get_latencies),
        messages: amount(result, |traffic| traffic.messages),
        bytes: amount(result, |traffic| traffic.bytes),
    }
}

fn latency(latencies: &Latencies) -> Option<LatencyObject> {
    let percentile = |percent| latencies.percentile(percent);
    Some(LatencyObject { p50: percentile(50)?, p90: percentile(90)?, p99: percentile(99)?, max: percentile(100)? })
}

fn amount(result: &ProtocolResult, of: fn(Traffic) -> u64) -> AmountObject<'_> {
    let figures = &result.figures;
    let types = figures.traffic.iter().map(|(kind, traffic)| (kind.as_str(), of(*traffic))).collect();
    AmountObject { total: of(figures.total_traffic()), types }
}
