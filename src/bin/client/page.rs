//! `client bench --html`: the page of a load, with its metrics and its timeline.
//!
//! A file that is no page of splitbrain is never replaced.

use std::fs;
use std::path::Path;

use splitbrain_core::base::{SystemError, counted, decimal};
use splitbrain_diagram::{document, escaped};
use splitbrain_standalone::arguments::refuse_foreign;
use splitbrain_standalone::load::{LatencyPercentiles, Load, LoadFigures};

const STYLE: &str = include_str!("load.css");

/// Returns the page of a load. `setting` describes the load.
pub fn load_page(figures: &LoadFigures, setting: &str) -> String {
    // A load that never began has no time to draw.
    let chart = if figures.timeline_end.0 == 0 { String::new() } else { figures.timeline.chart(figures.timeline_end) };
    let verdict = verdict(figures);
    let table = table(figures);
    let body = format!(
        "<header>\n<h1>client bench</h1>\n<p class=\"faint\">{}</p>\n{verdict}\n{table}</header>\n{chart}",
        escaped(setting)
    );
    document(&format!("client bench: {setting}"), STYLE, &body)
}

/// Describes a load: `raft, 3 servers, 16 clients, 0 % reads, values of 64 bytes`.
pub fn setting(load: &Load) -> String {
    format!(
        "{}, {}, {}, {} % reads, values of {}",
        load.options.protocol.name,
        counted(load.options.cluster.servers().count() as u64, "server"),
        counted(load.clients.into(), "client"),
        load.reads_percent,
        counted(load.value_bytes as u64, "byte")
    )
}

fn verdict(figures: &LoadFigures) -> String {
    let LoadFigures { errors, unanswered, was_interrupted, .. } = *figures;
    let counts = format!("{}, {unanswered} unanswered", counted(errors, "error"));
    let (class, text) = match (was_interrupted, errors, unanswered) {
        (true, 0, _) => ("", format!("interrupted: {counts}")),
        (true, _, _) => ("loss", format!("✗ interrupted: {counts}")),
        (false, 0, 0) => ("good", "✓ all operations completed without errors".to_owned()),
        (false, _, _) => ("loss", format!("✗ {counts}")),
    };
    format!("<p class=\"verdict {class}\">{text}</p>")
}

fn table(figures: &LoadFigures) -> String {
    if figures.operations == 0 {
        return "<p>No operation got a response.</p>\n".to_owned();
    }
    let LatencyPercentiles { p50, p90, p99, p999, max } = figures.latency_us;
    let totals = [
        ("operations/s", figures.operations_per_second.to_string()),
        ("operations", figures.operations.to_string()),
        ("time", format!("{} s", decimal(figures.elapsed_us / 1000, 3))),
    ];
    let latencies = [("median", p50), ("p90", p90), ("p99", p99), ("p99.9", p999), ("max", max)];
    let latencies = latencies.map(|(name, microseconds)| (name, format!("{} ms", decimal(microseconds, 3))));
    let cells =
        totals.iter().chain(&latencies).map(|(name, value)| format!("<div><dt>{name}</dt><dd>{value}</dd></div>"));
    format!("<dl>{}</dl>\n", cells.collect::<String>())
}

/// Writes a page.
pub fn write(file: &Path, page: &str) -> Result<(), SystemError> {
    // Another program may have made the file during the load.
    let written = refuse_foreign(file).and_then(|()| fs::write(file, page));
    written.map_err(SystemError::while_trying(|| format!("write {}", file.display())))
}
