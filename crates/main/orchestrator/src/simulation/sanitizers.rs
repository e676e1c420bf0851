//! Collects the reports of sanitizers from the logs of nodes and the output of commands.
//!
//! The next failure shows the head of a report. A report that no failure shows becomes a gap, so the trace and the
//! transcript of a passing run do not depend on it.
//!
//! Deliberately missing: reports that go elsewhere, because of `log_path` or a redirection.

use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;

use splitbrain_core::base::NodeName;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_logs::{SanitizerReport, is_shadow_legend, sanitizer_reports, scan_for_sanitizer_reports};

/// The most different reports that a run keeps. Fatal ones count apart, so that others cannot displace them.
const MAX_REPORTS: usize = 10;
/// The most reports below one failure.
const MAX_HEADS: usize = 2;
/// The most aborted processes that are remembered.
const MAX_ABORTS: usize = 64;

/// The reports of a run.
#[derive(Default)]
pub struct Sanitizers {
    /// The log of each node, which all its incarnations share, and how far it has been searched.
    logs: BTreeMap<NodeName, (PathBuf, u64)>,
    reports: Vec<KnownReport>,
    /// The last line of each aborted process with the summary of its report, the latest first.
    aborts: VecDeque<(String, String)>,
}

struct KnownReport {
    report: SanitizerReport,
    node: NodeName,
    source: ReportSource,
    shown: Shown,
}

#[derive(Clone, Copy)]
enum ReportSource {
    Log,
    Command,
}

/// How much of a report the user has seen.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shown {
    Nothing,
    Summary,
    Head,
}

impl Sanitizers {
    pub(super) fn watch(&mut self, node: NodeName, log: PathBuf) {
        self.logs.entry(node).or_insert((log, 0));
    }

    /// Searches the output of a command that has ended.
    pub fn scan_command(&mut self, node: NodeName, output: &str) {
        for report in sanitizer_reports(output.as_bytes()) {
            self.add(node, ReportSource::Command, report);
        }
    }

    /// Returns a warning for each report that the user has not heard of.
    pub fn take_gaps(&mut self) -> Vec<Finding> {
        self.scan_logs();
        let mut gaps = Vec::new();
        for known in self.reports.iter_mut().filter(|known| known.shown == Shown::Nothing) {
            known.shown = Shown::Summary;
            let file = match known.source {
                ReportSource::Log => format!("nodes/{}/log", known.node.id()),
                ReportSource::Command => "trace.jsonl".to_owned(),
            };
            let message = format!("{}; `master --out DIR SCRIPT` saves the report in DIR/{file}", known.headline());
            gaps.push(Finding::new(Code::SanitizerReport, message));
        }
        gaps
    }

    /// Returns the text of a failure, followed by the reports that no failure has shown.
    pub fn explain(&mut self, failure: &str) -> String {
        self.scan_logs();
        let mut lines = self.without_legend(failure.split('\n'));
        let mut new: Vec<_> = self.reports.iter_mut().filter(|known| known.shown != Shown::Head).collect();
        // Fatal reports come first, since they are the likely cause.
        new.sort_by_key(|known| known.report.abort_line.is_none());
        for known in new.into_iter().take(MAX_HEADS) {
            known.shown = Shown::Head;
            lines.push(format!("  {}", known.headline()));
            // The failure may quote the output that has the report.
            if !known.report.head.iter().all(|line| failure.contains(line.trim())) {
                lines.extend(known.report.head.iter().map(|line| format!("    {line}")));
            }
        }
        lines.join("\n")
    }

    /// Replaces the quoted end of a fatal report, which is the same for every bug, with its summary.
    pub fn without_legend<'l>(&self, quoted: impl Iterator<Item = &'l str>) -> Vec<String> {
        let mut lines: Vec<String> = Vec::new();
        for line in quoted {
            let Some((abort_line, summary)) = self.aborts.iter().find(|(last, _)| line.contains(last)) else {
                lines.push(line.to_owned());
                continue;
            };
            while lines.last().is_some_and(|line| is_shadow_legend(line)) {
                lines.pop();
            }
            lines.push(line.replace(abort_line, summary));
        }
        lines
    }

    fn scan_logs(&mut self) {
        let mut logs = std::mem::take(&mut self.logs);
        for (node, (log, offset)) in &mut logs {
            *offset = scan_for_sanitizer_reports(log, *offset, &mut |it| self.add(*node, ReportSource::Log, it));
        }
        self.logs = logs;
    }

    /// Keeps a report, unless one with the same summary is known or the limit is reached.
    fn add(&mut self, node: NodeName, source: ReportSource, report: SanitizerReport) {
        if let Some(line) = &report.abort_line {
            self.aborts.push_front((line.clone(), report.summary.clone()));
            self.aborts.truncate(MAX_ABORTS);
        }
        let is_known = self.reports.iter().any(|known| known.report.summary == report.summary);
        let is_fatal = report.abort_line.is_some();
        let alike = self.reports.iter().filter(|known| known.report.abort_line.is_some() == is_fatal);
        if !is_known && alike.count() < MAX_REPORTS {
            self.reports.push(KnownReport { report, node, source, shown: Shown::Nothing });
        }
    }
}

impl KnownReport {
    fn headline(&self) -> String {
        let Self { node, report, .. } = self;
        match self.source {
            ReportSource::Log => format!("{node} logged a report of {}", report.summary),
            ReportSource::Command => format!("a command on {node} printed a report of {}", report.summary),
        }
    }
}
