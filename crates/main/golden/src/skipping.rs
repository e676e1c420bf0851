//! Reads the comment that makes `master test` skip a script: `# master test: skip REASON`, before the first command.
//!
//! The comment names the subcommand for two reasons: all others run the script, and an ordinary comment such as
//! `# skip the election` must not turn a test off.

use std::path::Path;

use splitbrain_commands::{ScriptOutcome, find_unmet_need, too_few_servers};
use splitbrain_core::base::Verdict;
use splitbrain_core::finding::Code;
use splitbrain_script::Source;

use crate::case::{Case, conflicts_with_system, source, statements};
use crate::difference::visible;
use crate::marks::{ScenarioKind, comment_in};

const DIRECTIVE: &str = "master test: skip";

/// What the comments of a script say about skipping it.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum SkipComment {
    Absent,
    /// The script is skipped for this reason.
    Reason(String),
    /// A comment looks like an attempt to skip. The script runs, with this notice.
    NearMiss(String),
}

impl SkipComment {
    /// Returns whether a case is skipped: by a comment, because its script has its own servers despite `--system`, or
    /// because it is a scenario that the system cannot run.
    pub(super) fn of_case(case: &Case) -> Self {
        if conflicts_with_system(case) {
            return Self::Reason("it has its own `run` line, so --system does not apply".to_owned());
        }
        match Self::of(&case.script) {
            reason @ Self::Reason(_) => reason,
            other => describe_unmet_need(case).map_or(other, Self::Reason),
        }
    }

    /// Reads a script. One that cannot be read is not skipped, so that its run reports the error.
    fn of(script: &Path) -> Self {
        Source::from_file(script).map_or(Self::Absent, |source| Self::in_source(&source))
    }

    fn in_source(source: &Source) -> Self {
        let mut found = Self::Absent;
        let mut is_before_commands = true;
        for (number, line) in source.lines().map(|line| (line.number, line.text.trim())) {
            let Some(comment) = comment_in(line) else {
                is_before_commands &= line.is_empty() || line == "---";
                continue;
            };
            let reason = comment.strip_prefix(DIRECTIVE).and_then(|rest| rest.strip_prefix(' '));
            if is_before_commands && let Some(reason) = reason {
                return Self::Reason(visible(reason.trim()));
            }
            let comment = comment.to_lowercase();
            if comment.starts_with(DIRECTIVE) || (is_before_commands && comment.split(':').next() == Some("skip")) {
                found = Self::NearMiss(format!(
                    "line {number} does not skip this script; to skip it, begin it with `# {DIRECTIVE} REASON`"
                ));
            }
        }
        found
    }
}

/// Returns what the system lacks for a scenario, and how to add it.
fn describe_unmet_need(case: &Case) -> Option<String> {
    if case.marks.scenario? == ScenarioKind::Prerequisite {
        return None;
    }
    too_few_servers(&source(case)?).or_else(|| find_unmet_need(&statements(case)?)).map(|need| visible(&need))
}

/// Returns what the system lacks for a scenario, if only its run could show that. A run that has seen a bug is never
/// skipped.
pub(super) fn unmet_need_of_run(run: &ScriptOutcome) -> Option<String> {
    // What a script expects after a fault need not hold without the fault.
    let is_expectation =
        |code| matches!(code, Code::Unexpected | Code::UnmetRequirement | Code::DidNotSucceed | Code::DidNotFail);
    if run.stop.is_some() || !run.failures.iter().all(|failure| is_expectation(failure.finding.code)) {
        return None;
    }
    if run.lacks_roles {
        let reason = "no server has reported a role; add `role` to `done` (see `master help manual node-protocol`)";
        return Some(reason.to_owned());
    }
    let clock = run.gaps.iter().find(|gap| gap.code == Code::ClockInRealTime && gap.is_undecided());
    let reason = "`clock` needs servers that run in virtual time (see `master help manual virtual-time`)";
    (clock.is_some() && run.verdict == Verdict::Undecided).then(|| reason.to_owned())
}
