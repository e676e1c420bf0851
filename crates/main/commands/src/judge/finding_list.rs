//! The gaps and notes of a run, each once and in the order of their reports, and what relies on them.

use std::collections::BTreeSet;

use splitbrain_core::finding::{Finding, Reliance};

/// The most findings that a run lists. After that it only lists the first of each code and severity.
const MAX_FINDINGS: usize = 1_000;

#[derive(Debug, Default)]
pub(super) struct FindingList {
    listed: Vec<Finding>,
    known: BTreeSet<Finding>,
    /// The lines that run before a check, or are one.
    checked_lines: BTreeSet<usize>,
    /// The lines that are planned to run after the last check.
    unchecked_lines: BTreeSet<usize>,
    /// Whether a check continues alongside later lines, so that all lines come before it.
    has_lasting_check: bool,
    /// How many findings were listed when a command last printed something.
    listed_before_output: usize,
    pub has_golden_files: bool,
}

/// What a line of a script checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LineRole {
    NoCheck,
    Check,
    /// A check that continues alongside later lines, such as a workload.
    LastingCheck,
}

impl FindingList {
    pub fn listed(&self) -> &[Finding] {
        &self.listed
    }

    /// Notes the next line that will run.
    pub fn plan(&mut self, line: usize, role: LineRole) {
        self.unchecked_lines.insert(line);
        if role != LineRole::NoCheck {
            self.checked_lines.extend(std::mem::take(&mut self.unchecked_lines));
        }
        self.has_lasting_check |= role == LineRole::LastingCheck;
    }

    pub fn note_output(&mut self) {
        self.listed_before_output = self.listed.len();
    }

    /// Returns a finding with the severity that follows from all that is known to rely on it.
    pub fn weigh(&self, finding: Finding) -> Finding {
        let reliance = self.reliance(&finding);
        finding.weighed(reliance)
    }

    fn reliance(&self, finding: &Finding) -> Reliance {
        let precedes_check = match finding.line {
            Some(line) => self.checked_lines.contains(&line),
            None => !self.checked_lines.is_empty(),
        };
        Reliance {
            has_later_check: precedes_check || self.has_lasting_check,
            has_later_output: false,
            has_golden_files: self.has_golden_files,
        }
    }

    /// Lists a weighed finding, unless it is known or there are too many. Returns whether it did.
    pub fn add(&mut self, finding: &Finding) -> bool {
        let is_alike = |other: &Finding| other.code == finding.code && other.severity == finding.severity;
        if self.listed.len() >= MAX_FINDINGS && self.listed.iter().any(is_alike) {
            return false;
        }
        let is_new = self.known.insert(finding.clone());
        if is_new {
            self.listed.push(finding.clone());
        }
        is_new
    }

    /// Weighs all findings again, and returns the warnings on which something has come to rely since their report.
    pub fn weigh_again(&mut self) -> Vec<Finding> {
        let mut raised = Vec::new();
        for index in 0..self.listed.len() {
            let old = &self.listed[index];
            let reliance = Reliance { has_later_output: index < self.listed_before_output, ..self.reliance(old) };
            let new = old.clone().weighed(reliance);
            if new.severity > old.severity {
                self.known.insert(new.clone());
                raised.push(new.clone());
                self.listed[index] = new;
            }
        }
        raised
    }

    /// Forgets all findings but the first `count`.
    pub fn truncate(&mut self, count: usize) {
        for finding in self.listed.drain(count..) {
            self.known.remove(&finding);
        }
    }
}
