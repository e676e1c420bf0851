//! What a run could not test, as typed values.
//!
//! A gap is neither a failure of the tested system nor an error in the script. It weakens what a pass means: a fault
//! hit nothing, or a check saw nothing. Every report shows gaps, and one on which a check rests makes the run undecided.
//!
//! Report a gap with `Experiment::report_gap` of splitbrain-commands. A new kind of gap needs a row in
//! `tests/trust/vacuous_checks/gaps.rs`, and one in `docs/writing/verdicts.md`.
//!
//! Deliberately missing: frozen texts. Gaps are in no transcript and no trace hash, so they may depend on the host.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::base::Verdict;

/// The beginning of a warning that real time has influenced a run. The saved trace keeps such a warning.
pub const MAY_NOT_REPEAT: &str = "this run may not repeat";

/// The remedy for an inconclusive check, which has too many causes for one line.
pub const REMEDIES: &str = "for remedies, see `master help manual verdicts`";

/// Returns the verdict of a run, a search or a sweep whose checks alone give `verdict`. This is the only place where
/// gaps change a verdict. They never hide a failure.
pub fn verdict_with<'g>(verdict: Verdict, gaps: impl IntoIterator<Item = &'g Gap>, policy: WarningPolicy) -> Verdict {
    if verdict != Verdict::Passed {
        return verdict;
    }
    let worst_impact = gaps.into_iter().map(|gap| gap.impact).max();
    match worst_impact {
        Some(Impact::Undecided) => Verdict::Undecided,
        Some(_) if policy == WarningPolicy::Deny => Verdict::Failed,
        Some(_) | None => Verdict::Passed,
    }
}

/// Whether a run with warnings can pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WarningPolicy {
    /// Warnings do not change the verdict.
    Allow,
    /// Any warning fails the run.
    Deny,
}

/// Something that a run could not test.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Gap {
    /// What was not tested.
    pub kind: GapKind,
    /// What follows for the verdict.
    pub impact: Impact,
    /// The line of the script, or `None` if the gap concerns the whole run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<usize>,
    /// The cause and, after a semicolon, the remedy.
    pub message: String,
}

/// The kinds of gaps. Their names appear in JSON reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum GapKind {
    /// A sanitizer or race detector reported a bug, or could not look for leaks.
    Sanitizer,
    /// A fault, or another command or option, had no effect.
    NoEffect,
    /// A check had nothing to examine, or too little.
    NoEvidence,
    /// A check could neither confirm nor rule out a violation.
    Inconclusive,
    /// Output was cut off at a limit.
    TruncatedOutput,
    /// A program reported an assertion that could not be read.
    UnreadableAssertion,
    /// The disk model reached a limit, so a crash kept unsynced data.
    DiskModelLimit,
    /// A server wrote outside its data directory, where a crash loses nothing.
    DataOutsideDisk,
    /// No thread reached the place of a `stall`.
    StaleStall,
    /// The host lacks a feature, so the run used a weaker substitute.
    HostFallback,
    /// A random role stood for other servers than a reader of the script would expect.
    MisleadingRole,
    /// A run of a search changed files that the next run finds.
    InheritedFiles,
    /// Any other warning, such as one about a failed write or an exception in a log.
    #[serde(other)]
    Other,
}

/// What a gap means for the verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Impact {
    /// No check rests on the gap.
    Warning,
    /// Any later check would rest on the gap. It is a warning until one runs.
    LaterChecks,
    /// A check rests on the gap, so the run cannot pass.
    Undecided,
}

impl Gap {
    /// Creates a gap without a line. A run adds the line of the current command.
    pub fn new(kind: GapKind, impact: Impact, message: impl Into<String>) -> Self {
        Self { kind, impact, line: None, message: message.into() }
    }

    /// Creates a gap on which no check rests.
    pub fn warning(kind: GapKind, message: impl Into<String>) -> Self {
        Self::new(kind, Impact::Warning, message)
    }

    /// Sets the line. 0 stands for the whole run.
    #[must_use]
    pub fn at(self, line: usize) -> Self {
        Self { line: (line > 0).then_some(line), ..self }
    }

    /// Returns whether a check rests on the gap.
    #[must_use]
    pub fn is_undecided(&self) -> bool {
        self.impact == Impact::Undecided
    }

    /// Returns whether this is a warning that an injected fault can cause in a sound test: a command finds its server
    /// dead, or a write fails.
    #[must_use]
    pub fn may_follow_from_faults(&self) -> bool {
        !self.is_undecided() && matches!(self.kind, GapKind::NoEffect | GapKind::NoEvidence | GapKind::Other)
    }

    /// Returns `undecided` or `warning`.
    #[must_use]
    pub fn label(&self) -> &'static str {
        if self.is_undecided() { "undecided" } else { "warning" }
    }

    /// Returns the gap as a line of a report: `warning: a.txt:2: …`.
    pub fn in_script(&self, script: impl fmt::Display) -> String {
        format!("{}: {}", self.label(), self.located(script))
    }

    /// Returns the message after its location: `a.txt:2: …`.
    pub fn located(&self, script: impl fmt::Display) -> String {
        match self.line {
            Some(line) => format!("{script}:{line}: {self}"),
            None => format!("{script}: {self}"),
        }
    }
}

impl fmt::Display for Gap {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.message)
    }
}
