//! The rule of all verdicts: exit code 0 means that nothing wrong was seen, and that the test took place.

use serde::{Deserialize, Serialize};

use super::{Code, Finding};
use crate::base::Verdict;

/// Returns the verdict of a run, a test, a search or a sweep. `stop` is the verdict of the error that has ended it early.
pub fn decide<'f>(
    findings: impl IntoIterator<Item = &'f Finding>,
    stop: Option<Verdict>,
    policy: VerdictPolicy,
) -> Verdict {
    let mut verdict = stop.unwrap_or(Verdict::Passed);
    let mut has_warning = false;
    for finding in findings {
        match finding.severity {
            Severity::Failure => verdict = verdict.max(Verdict::Failed),
            Severity::Undecided => verdict = verdict.max(Verdict::Undecided),
            Severity::Warning => has_warning = true,
            Severity::Note if policy.is_strict && finding.code == Code::Unanswered => {
                verdict = verdict.max(Verdict::Undecided);
            }
            Severity::Note => {}
        }
    }
    if verdict == Verdict::Passed && has_warning && policy.denies_warnings { Verdict::Failed } else { verdict }
}

/// What the user demands beyond the default rule.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct VerdictPolicy {
    /// Whether a warning fails a run that would pass (`--deny-warnings`).
    pub denies_warnings: bool,
    /// Whether every operation must get a response, even under a fault (`--strict`).
    pub is_strict: bool,
}

/// What a finding means for the verdict.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Severity {
    /// Nothing: it is a result, or advice.
    #[default]
    Note,
    /// The script or a program probably has a mistake. No check and no golden file depends on it.
    Warning,
    /// A check or a golden file depends on something that did not happen, or could not be confirmed.
    Undecided,
    /// The run has seen something that the system's promise or the script forbids.
    Failure,
}

/// How the severity of a code depends on the rest of the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FindingClass {
    /// Always a note.
    Note,
    /// Always a warning.
    Warning,
    /// Output is missing. Only a golden file depends on that, because a check knows what it has read.
    LostOutput,
    /// Something that the script asks for has not happened. Later checks and golden files depend on it.
    Miss,
    /// The simulation has been kinder than reality. Whatever the run prints later depends on that too.
    Distortion,
    /// Always undecided.
    Undecided,
    /// Always a failure.
    Failure,
}

/// The parts of a run that follow a finding.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reliance {
    /// Whether a check comes at or after its line.
    pub has_later_check: bool,
    /// Whether a command has printed something afterwards.
    pub has_later_output: bool,
    /// Whether the output of the run is compared with golden files.
    pub has_golden_files: bool,
}

impl FindingClass {
    /// Returns the severity of a finding of this class.
    #[must_use]
    pub fn severity(self, reliance: Reliance) -> Severity {
        let Reliance { has_later_check, has_later_output, has_golden_files } = reliance;
        let is_relied_on = match self {
            Self::Note => return Severity::Note,
            Self::Failure => return Severity::Failure,
            Self::Warning => false,
            Self::LostOutput => has_golden_files,
            Self::Miss => has_golden_files || has_later_check,
            Self::Distortion => has_golden_files || has_later_check || has_later_output,
            Self::Undecided => true,
        };
        if is_relied_on { Severity::Undecided } else { Severity::Warning }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEFAULT: VerdictPolicy = VerdictPolicy { denies_warnings: false, is_strict: false };
    const DENYING: VerdictPolicy = VerdictPolicy { denies_warnings: true, ..DEFAULT };
    const STRICT: VerdictPolicy = VerdictPolicy { is_strict: true, ..DEFAULT };

    #[test]
    fn the_worst_finding_decides() {
        use Code::{AlreadyDead, Linearizable, MisleadingRole, NoEvidence, Unanswered};
        use Verdict::{Failed, NodeFault, Passed, Undecided};
        let table: [(&[Code], _, _, _); 11] = [
            (&[], None, DEFAULT, Passed),
            (&[AlreadyDead], None, DENYING, Passed),
            (&[MisleadingRole], None, DEFAULT, Passed),
            (&[MisleadingRole], None, DENYING, Failed),
            (&[MisleadingRole, NoEvidence], None, DENYING, Undecided),
            (&[Unanswered], None, DENYING, Passed),
            (&[Unanswered], None, STRICT, Undecided),
            (&[NoEvidence, Linearizable], None, DEFAULT, Failed),
            (&[], Some(Undecided), DEFAULT, Undecided),
            (&[Linearizable], Some(Undecided), DEFAULT, Failed),
            (&[Linearizable], Some(NodeFault), DEFAULT, NodeFault),
        ];
        for (codes, stop, policy, verdict) in table {
            let findings: Vec<_> = codes.iter().map(|code| Finding::new(*code, "")).collect();
            assert_eq!(decide(&findings, stop, policy), verdict, "{codes:?}, {stop:?}, {policy:?}");
        }
    }

    #[test]
    fn a_gap_is_undecided_once_something_relies_on_it() {
        let nothing = Reliance::default();
        let reliances = [
            nothing,
            Reliance { has_later_output: true, ..nothing },
            Reliance { has_later_check: true, ..nothing },
            Reliance { has_golden_files: true, ..nothing },
        ];
        for (class, expected) in [
            (FindingClass::Warning, [false, false, false, false]),
            (FindingClass::LostOutput, [false, false, false, true]),
            (FindingClass::Miss, [false, false, true, true]),
            (FindingClass::Distortion, [false, true, true, true]),
        ] {
            assert_eq!(reliances.map(|it| class.severity(it) == Severity::Undecided), expected, "{class:?}");
        }
    }
}
