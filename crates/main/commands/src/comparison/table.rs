//! Writes a comparison as a table in plain ASCII: names at the left, numbers aligned at the right of their columns.

use std::collections::BTreeSet;

use splitbrain_core::base::{Span, Time};

use crate::comparison::ProtocolResult;
use crate::statistics::{Figures, Latencies, Traffic};

/// The percentiles that are shown. The 100th is the maximum.
const PERCENTILES: [(&str, u64); 4] = [("p50", 50), ("p90", 90), ("p99", 99), ("max", 100)];

/// Returns the comparison as a table.
pub(super) fn render(results: &[ProtocolResult]) -> String {
    let mut table = Table { results, rows: Vec::new() };
    table.add("protocol", &|result| Some(result.system.name().to_owned()));
    table.add("verdict", &|result| Some(result.verdict.name().to_owned()));
    table.add("operations answered", &|result| Some(result.figures.answered.to_string()));
    table.add("operations unknown", &|result| Some(result.figures.unknown.to_string()));
    if results.iter().any(|result| result.figures.without_server > 0) {
        table.add("operations without a server", &|result| Some(result.figures.without_server.to_string()));
    }
    table.add("time without a leader", &|result| {
        result.has_leaders().then(|| seconds(result.figures.time_without_leader))
    });
    table.add("leader changes", &|result| result.has_leaders().then(|| result.figures.leader_changes.to_string()));
    table.add_latencies("latency", |figures| &figures.latencies);
    table.add_latencies("latency of gets", |figures| &figures.get_latencies);
    table.add_traffic("messages", |sent| sent.messages);
    table.add_traffic("bytes", |sent| sent.bytes);
    table.aligned()
}

/// The rows so far. Each has a name, and a cell for each protocol.
struct Table<'c> {
    results: &'c [ProtocolResult],
    rows: Vec<(String, Vec<String>)>,
}

impl Table<'_> {
    /// Adds a row, with `-` for protocols that have no such metric.
    fn add(&mut self, name: &str, cell: &dyn Fn(&ProtocolResult) -> Option<String>) {
        let cells = self.results.iter().map(|result| cell(result).unwrap_or_else(|| "-".to_owned()));
        self.rows.push((name.to_owned(), cells.collect()));
    }

    /// Adds a row for each percentile, unless no protocol answered an operation of this kind.
    fn add_latencies(&mut self, name: &str, of: fn(&Figures) -> &Latencies) {
        if self.results.iter().any(|result| !of(&result.figures).is_empty()) {
            for (word, percent) in PERCENTILES {
                self.add(&format!("{name} {word}"), &|result| of(&result.figures).percentile(percent).map(seconds));
            }
        }
    }

    /// Adds a row for the total, and one for each type of messages that was sent under any protocol.
    fn add_traffic(&mut self, name: &str, amount: fn(Traffic) -> u64) {
        self.add(&format!("{name} total"), &|result| Some(amount(result.figures.total_traffic()).to_string()));
        let kinds: BTreeSet<_> = self.results.iter().flat_map(|result| result.figures.traffic.keys()).collect();
        for kind in kinds {
            self.add(&format!("{name} {kind}"), &|result| {
                // A protocol that has this type and sent none of it shows 0, and any other protocol `-`.
                let sent = match result.figures.traffic.get(kind) {
                    Some(sent) => *sent,
                    None if result.system.has_message_type(kind) => Traffic::default(),
                    None => return None,
                };
                Some(amount(sent).to_string())
            });
        }
    }

    /// Returns the rows as text, with two spaces between columns.
    fn aligned(&self) -> String {
        let name_width = self.rows.iter().map(|(name, _)| name.len()).max().unwrap_or_default();
        let width_of = |index: usize| self.rows.iter().map(|(_, cells)| cells[index].len()).max().unwrap_or_default();
        let widths: Vec<_> = (0..self.results.len()).map(width_of).collect();
        let mut text = String::new();
        for (name, cells) in &self.rows {
            text += &format!("{name:name_width$}");
            for (cell, width) in cells.iter().zip(&widths) {
                text += &format!("  {cell:>width$}");
            }
            text.push('\n');
        }
        text
    }
}

/// Returns a span in seconds with six decimals, as in transcripts.
fn seconds(span: Span) -> String {
    (Time(0) + span).to_string()
}
