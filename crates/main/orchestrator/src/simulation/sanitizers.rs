//! Collects the reports of sanitizers from the logs of nodes and the output of commands.
//!
//! A report in the log of a server fails the run. Another failure may show its head first, since it is the likely
//! cause, and the report then gets no failure of its own. One from a command, a client or a dependency is a note.
//!
//! Deliberately missing: reports that go elsewhere, because of `log_path` or a redirection. Nor does a log say who has
//! written to it, so an adapter and what a command leaves in the background count as the server.

use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;

use splitbrain_core::base::{NodeName, without_values};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_logs::{SanitizerReport, is_shadow_legend, sanitizer_reports, scan_for_sanitizer_reports};

/// The most different reports that a run keeps. Fatal ones and failures count apart,
/// so that others cannot displace them.
const MAX_REPORTS: usize = 10;
/// The most reports below one failure.
const MAX_HEADS: usize = 2;
/// The most aborted processes that are remembered.
const MAX_ABORTS: usize = 64;

/// The reports of a run.
#[derive(Default)]
pub struct Sanitizers {
    /// The log of each node, which all its incarnations share.
    logs: BTreeMap<NodeName, WatchedLog>,
    reports: Vec<KnownReport>,
    /// The last line of each aborted process with the summary of its report, the latest first.
    aborts: VecDeque<(String, String)>,
}

struct WatchedLog {
    path: PathBuf,
    /// How far it has been searched.
    offset: u64,
    source: ReportSource,
}

struct KnownReport {
    report: SanitizerReport,
    node: NodeName,
    source: ReportSource,
    shown: Shown,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ReportSource {
    /// The log of a server under test.
    Server,
    /// The log of a client or a dependency.
    OtherNode,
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
    /// Begins to watch the log of a program that starts.
    pub(super) fn watch(&mut self, node: NodeName, path: PathBuf, is_under_test: bool) {
        let source = if is_under_test { ReportSource::Server } else { ReportSource::OtherNode };
        // What is in the log so far is from the program of an earlier `run` line.
        if self.logs.get(&node).is_some_and(|log| log.source != source) {
            self.scan_logs();
        }
        self.logs.entry(node).or_insert(WatchedLog { path, offset: 0, source }).source = source;
    }

    /// Searches the output of a command that has ended.
    pub fn scan_command(&mut self, node: NodeName, output: &str) {
        for report in sanitizer_reports(output.as_bytes()) {
            self.add(node, ReportSource::Command, report);
        }
    }

    /// Returns a finding for each report that the user has not heard of.
    pub fn take_findings(&mut self) -> Vec<Finding> {
        self.scan_logs();
        self.reports.iter_mut().filter(|known| known.shown == Shown::Nothing).map(KnownReport::show).collect()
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
        for (node, WatchedLog { path, offset, source }) in &mut logs {
            *offset = scan_for_sanitizer_reports(path, *offset, &mut |report| self.add(*node, *source, report));
        }
        self.logs = logs;
    }

    /// Keeps a report, unless one with the same summary is known or the limit is reached.
    fn add(&mut self, node: NodeName, source: ReportSource, report: SanitizerReport) {
        if let Some(line) = &report.abort_line {
            self.aborts.push_front((line.clone(), report.summary.clone()));
            self.aborts.truncate(MAX_ABORTS);
        }
        let is_failure = source == ReportSource::Server;
        let peers = self.reports.iter().filter(|known| (known.source == ReportSource::Server) == is_failure);
        let is_known = peers.clone().any(|known| known.report.summary == report.summary);
        let is_fatal = report.abort_line.is_some();
        let alike = peers.filter(|known| known.report.abort_line.is_some() == is_fatal);
        if !is_known && alike.count() < MAX_REPORTS {
            self.reports.push(KnownReport { report, node, source, shown: Shown::Nothing });
        }
    }
}

impl KnownReport {
    fn show(&mut self) -> Finding {
        let file = match self.source {
            ReportSource::Server => {
                self.shown = Shown::Head;
                // Addresses and values change while a script is shrunk.
                let bug = without_values(&self.report.summary);
                let mut finding = Finding::new(Code::SanitizerReport, self.headline()).about(self.node).about(bug);
                finding.evidence.clone_from(&self.report.head);
                return finding;
            }
            ReportSource::OtherNode => format!("nodes/{}/log", self.node.id()),
            ReportSource::Command => "trace.jsonl".to_owned(),
        };
        self.shown = Shown::Summary;
        let message = format!("{}; `master --out DIR SCRIPT` saves the report in DIR/{file}", self.headline());
        Finding::new(Code::ExcusedReport, message)
    }

    fn headline(&self) -> String {
        let Self { node, report, .. } = self;
        match self.source {
            ReportSource::Server | ReportSource::OtherNode => format!("{node} logged a report of {}", report.summary),
            ReportSource::Command => format!("a command on {node} printed a report of {}", report.summary),
        }
    }
}
