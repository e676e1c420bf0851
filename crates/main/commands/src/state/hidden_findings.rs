//! Counts the failures and undecided checks that follow the first failure of a run, and were not printed.

use std::collections::BTreeSet;

use splitbrain_core::base::{NodeName, counted, listed};
use splitbrain_orchestrator::RunError;

use crate::judge::ScriptFailure;
use crate::state::Experiment;
use crate::verbosity::Verbosity;

/// The most lines of the script that are named.
const MAX_LINES: usize = 6;

const RUN_HAS_FAILED: &str = "the run has failed as shown above, although some later checks hold";

impl Experiment {
    /// Returns whether the run has had a failure.
    pub(super) fn has_failure(&self) -> bool {
        !self.judge.failures().is_empty()
    }

    /// Prints that a check holds. Below a failure that could pass for the verdict, so a brief report ends with a note.
    pub fn print_pass(&mut self, text: &str) -> Result<(), RunError> {
        self.gap_output.has_pass_after_failure |= self.has_failure();
        self.print(text)
    }

    /// Prints the number of findings that were left out, at the end of a run.
    pub fn print_hidden_findings(&self) {
        let Some((err, _)) = self.error_output() else { return };
        let Some((first, later)) = self.judge.failures().split_first() else { return };
        if self.gap_output.verbosity == Verbosity::Full {
            return;
        }
        let (same, others): (Vec<_>, Vec<_>) = later.iter().partition(|failure| is_same_elsewhere(first, failure));
        let nodes: BTreeSet<_> = same.iter().filter_map(|failure| failure.details.node).collect();
        let nodes = self.describe(|| describe_nodes(&Vec::from_iter(nodes)));
        let rest = describe_rest(&others, &self.gap_output.hidden_undecided);
        // A server's exit is no consequence of a failed check, and may be the worse bug.
        let exit = others.iter().find(|failure| failure.program.is_some() && first.program.is_none());
        let exit = exit.map(|failure| format!("later, {}", failure.finding.message));
        let verdict = self.gap_output.has_pass_after_failure.then(|| RUN_HAS_FAILED.to_owned());
        for note in [nodes, exit, rest, verdict].into_iter().flatten() {
            // An error is ignored: if standard error is closed, nobody can be told.
            let _ = err.line(format_args!("note: {note}"));
        }
    }
}

/// Returns whether a failure is the first one again, at another node.
fn is_same_elsewhere(first: &ScriptFailure, failure: &ScriptFailure) -> bool {
    failure.details.node.is_some()
        && failure.details.node != first.details.node
        && failure.finding.code == first.finding.code
        && failure.finding.line == first.finding.line
        && failure.details.identity == first.details.identity
}

fn describe_nodes(nodes: &[NodeName]) -> Option<String> {
    (!nodes.is_empty()).then(|| format!("{} failed in the same way", listed(nodes)))
}

fn describe_rest(failures: &[&ScriptFailure], undecided_lines: &[Option<usize>]) -> Option<String> {
    let mut counts = Vec::new();
    if !failures.is_empty() {
        counts.push(counted(failures.len() as u64, "more failure"));
    }
    if !undecided_lines.is_empty() {
        counts.push(counted(undecided_lines.len() as u64, "undecided result"));
    }
    if counts.is_empty() {
        return None;
    }
    let lines = failures.iter().map(|failure| failure.finding.line).chain(undecided_lines.iter().copied());
    let lines: BTreeSet<_> = lines.flatten().filter(|line| *line > 0).collect();
    let mut named: Vec<_> = lines.iter().take(MAX_LINES).map(ToString::to_string).collect();
    if lines.len() > MAX_LINES {
        named.push("…".to_owned());
    }
    let places = match lines.len() {
        0 => String::new(),
        1 => format!(", at line {}", named[0]),
        _ => format!(", at lines {}", named.join(", ")),
    };
    Some(format!("{}{places}; -v shows all", counts.join(" and ")))
}
