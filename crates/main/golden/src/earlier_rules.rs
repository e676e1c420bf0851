//! Decides whether golden files pass because an earlier release wrote them, for `master test`, `master grade` and
//! `--snapshots`.

use std::fmt::Display;

use splitbrain_commands::{ScriptFinding, ScriptOutcome, TABLE};
use splitbrain_core::base::{SystemError, Verdict};
use splitbrain_core::wire::control::Revision;

/// Whether golden files may match under the protocol rules of an earlier release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EarlierRules {
    /// Such files pass with a notice.
    Allowed,
    /// Only the current rules count.
    Refused,
}

/// A run under the current rules, after the comparison with its golden files.
#[derive(Clone, Copy, Debug)]
pub struct ComparedRun<'a> {
    /// The result of the script.
    pub outcome: &'a ScriptOutcome,
    /// The verdict of the run without its golden files. `--strict` can make it worse than that of `outcome`.
    pub verdict: Verdict,
    /// Whether a golden file differs. If the run did not pass, missing output does not count: it may have ended early.
    pub differs: bool,
    /// Whether a golden file is compared with the whole transcript.
    pub compares_transcript: bool,
    /// Whether `--accept` has recorded the revision of the golden files, so that no earlier release has written them.
    pub has_revision: bool,
    /// Whether the script runs a user's program.
    pub runs_program: bool,
}

impl EarlierRules {
    /// Returns the choice of the option `--no-earlier-rules`.
    #[must_use]
    pub fn unless(is_refused: bool) -> Self {
        if is_refused { Self::Refused } else { Self::Allowed }
    }

    /// Calls `retry` with each earlier revision that could explain the difference, and returns its first result.
    /// `retry` returns one if the script passes under that revision, and all golden files match.
    ///
    /// # Errors
    /// If `retry` fails.
    pub fn find_match<T>(
        self,
        run: ComparedRun<'_>,
        mut retry: impl FnMut(Revision) -> Result<Option<T>, SystemError>,
    ) -> Result<Option<T>, SystemError> {
        if self == Self::Refused || run.has_revision || !run.may_be_retried() || run.may_hide_failure() {
            return Ok(None);
        }
        for revision in Revision::EARLIER {
            if run.may_differ_under(revision)
                && let Some(result) = retry(revision)?
            {
                return Ok(Some(result));
            }
        }
        Ok(None)
    }
}

impl ComparedRun<'_> {
    /// Returns whether a revision could give another run than all later ones.
    fn may_differ_under(self, revision: Revision) -> bool {
        if revision == Revision::Second { self.outcome.has_awaited_election } else { self.outcome.depends_on_revision }
    }

    /// Returns whether a rerun could match only because it omits a fault. No earlier revision waits for the first
    /// election, so an early `crash leader` crashes no server under any of them.
    fn may_hide_failure(self) -> bool {
        // A transcript matches such a rerun only if it has recorded the warning that the role named no server.
        if !self.outcome.has_awaited_election || self.compares_transcript {
            return false;
        }
        // With a user's program, the difference from the golden file may itself be the failure.
        self.verdict != Verdict::Passed || self.runs_program
    }

    fn may_be_retried(self) -> bool {
        let findings = &self.outcome.findings;
        // An expectation may rely on who led under the earlier rules. A violation that `verify` or a workload finds is
        // named after its check, and an impossible result under `--strict` is no finding. Both always fail.
        let is_expectation = |finding: &ScriptFinding| finding.check == "!" || TABLE.find(&finding.check).is_some();
        let may_depend_on_rules = match self.verdict {
            Verdict::Passed | Verdict::Undecided => true,
            Verdict::Failed => !findings.is_empty(),
            Verdict::NodeFault | Verdict::Mistake | Verdict::Environment | Verdict::Interrupted => false,
        };
        // Only a file that differs now and matches then shows that an earlier release accepted the script.
        self.differs && may_depend_on_rules && findings.iter().all(is_expectation)
    }

    /// Returns the notice for a match under earlier rules. `update` says how to update the golden files.
    #[must_use]
    pub fn notice(self, update: impl Display) -> String {
        const MATCH: &str = "the golden files match only under the protocol rules of an earlier release";
        const EDIT: &str = "edit the script, because --accept cannot update a run that does not pass";
        let cause = if self.outcome.has_awaited_election { ", in which roles did not wait for a leader" } else { "" };
        match (self.verdict, self.outcome.findings.first()) {
            (Verdict::Passed, _) => format!("{MATCH}{cause}; {update}"),
            (_, Some(ScriptFinding { line, .. })) => {
                format!("{MATCH}{cause}; the expectation on line {line} no longer holds: {EDIT}")
            }
            (_, None) => format!("{MATCH}{cause}; the run is now undecided: {EDIT}"),
        }
    }
}
