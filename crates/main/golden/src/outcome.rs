//! The outcome of a case.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;

use splitbrain_commands::{ScriptOutcome, UnansweredOperations};
use splitbrain_core::base::input_text::TextFault;
use splitbrain_core::base::{Verdict, counted};
use splitbrain_core::finding::{Code, Finding, VerdictPolicy, decide};
use splitbrain_diagram::visible;

use crate::basis::Basis;
use crate::case::{Case, TRANSCRIPT};
use crate::difference::TextDiff;
use crate::evidence::RunEvidence;
use crate::header::{GoldenKind, WILDCARDS_HEADER};
use crate::wall_time::WallTime;
use crate::wildcards::WildcardError;

/// The status of a case.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CaseStatus {
    /// The output of the run matches its golden files.
    Passed(Pass),
    /// Golden files were written.
    Accepted(Pass),
    /// The script asks not to be run. The case has neither passed nor failed.
    Skipped,
    /// The system lacks what an optional scenario tests. The case has neither passed nor failed.
    NotOffered,
    /// The script has failed, as a comment says that it does.
    KnownFailure,
    /// The script has no golden files yet.
    New,
    /// The output of the run differs from its golden files.
    Differs,
    /// Two runs of the script differ.
    NotDeterministic,
    /// An expectation or a check failed.
    Failed,
    /// A node exited by itself, or broke the protocol.
    NodeFault,
    /// A check or a golden file rests on a gap, or a limit was reached.
    Undecided,
    /// The script has an error.
    Mistake,
    /// A file or process of the machine failed, or the run left no valid report.
    Environment,
}

/// Proof that no finding forbids the pass of a case. Only [`CaseStatus::decided`] creates it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pass(());

impl CaseStatus {
    /// Returns the status that stands for the verdict of [`decide`].
    pub(super) fn decided<'f>(
        findings: impl IntoIterator<Item = &'f Finding>,
        stop: Option<Verdict>,
        policy: VerdictPolicy,
    ) -> Self {
        match decide(findings, stop, policy) {
            Verdict::Passed => Self::Passed(Pass(())),
            Verdict::Failed => Self::Failed,
            Verdict::NodeFault => Self::NodeFault,
            Verdict::Undecided => Self::Undecided,
            Verdict::Mistake => Self::Mistake,
            Verdict::Environment | Verdict::Interrupted => Self::Environment,
        }
    }

    /// Returns the name of the status in JSON and JUnit reports.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Passed(_) => "passed",
            Self::Accepted(_) => "accepted",
            Self::Skipped => "skipped",
            Self::NotOffered => "not-offered",
            Self::KnownFailure => "known-failure",
            Self::New => "new",
            Self::Differs => "differs",
            Self::NotDeterministic => "not-deterministic",
            Self::Failed => "failed",
            Self::NodeFault => "node-fault",
            Self::Undecided => "undecided",
            Self::Mistake => "mistake",
            Self::Environment => "environment",
        }
    }

    /// Returns the name of the status in reports for people.
    #[must_use]
    pub fn words(self) -> String {
        match self {
            Self::Mistake => "invalid".to_owned(),
            Self::Environment => "system error".to_owned(),
            _ => self.name().replace('-', " "),
        }
    }

    /// Says that `count` cases have this status: `2 have script errors`.
    pub(super) fn of_cases(self, count: usize) -> String {
        let (of_one, of_several) = match self {
            Self::Differs => ("differs from its golden files", "differ from their golden files"),
            Self::NotDeterministic => ("is not deterministic", "are not deterministic"),
            Self::NotOffered => ("not offered", "not offered"),
            Self::KnownFailure => ("known failure", "known failures"),
            Self::NodeFault => ("had a node fault", "had node faults"),
            Self::Mistake => ("has a script error", "have script errors"),
            Self::Environment => ("had a system error", "had system errors"),
            Self::Passed(_) | Self::Accepted(_) | Self::Skipped | Self::New | Self::Failed | Self::Undecided => {
                (self.name(), self.name())
            }
        };
        format!("{count} {}", if count == 1 { of_one } else { of_several })
    }

    /// Returns the verdict that decides the exit code.
    #[must_use]
    pub fn verdict(self) -> Verdict {
        match self {
            Self::Passed(_) | Self::Accepted(_) | Self::Skipped | Self::NotOffered | Self::KnownFailure => {
                Verdict::Passed
            }
            Self::New | Self::Differs | Self::NotDeterministic | Self::Failed => Verdict::Failed,
            Self::NodeFault => Verdict::NodeFault,
            Self::Undecided => Verdict::Undecided,
            Self::Mistake => Verdict::Mistake,
            Self::Environment => Verdict::Environment,
        }
    }

    /// Returns whether the case counts as passed.
    #[must_use]
    pub fn is_passed(self) -> bool {
        matches!(self, Self::Passed(_) | Self::Accepted(_))
    }

    /// Returns whether the case keeps the suite from passing.
    pub(super) fn is_failure(self) -> bool {
        self.verdict() != Verdict::Passed
    }

    /// Returns whether the record of the run explains more than its output.
    pub(super) fn needs_evidence(self) -> bool {
        self.is_failure() && !matches!(self, Self::New | Self::Mistake)
    }
}

/// The most warnings of one case in a report for people.
pub(super) const WARNINGS_SHOWN: usize = 10;

/// The prefix of the line on standard error that counts the operations which were unexpectedly not answered.
pub const UNANSWERED: &str = "unanswered: ";

/// Why a case or a suite without any other failure does not pass.
pub(super) const DENIED_WARNINGS: &str = "there are warnings, and --deny-warnings is set";

/// What reports say about orphaned golden files.
pub(super) const UNREFERENCED: &str = "golden files that no script produces";

/// What reports say about a case that passed by its checks and snapshots alone.
pub(super) const NO_TRANSCRIPT: &str = "no transcript was compared";

/// The outcome of a case.
#[derive(Clone)]
pub struct CaseOutcome {
    /// The case: the script and its protocol.
    pub case: Case,
    /// Whether the case passed, or what is wrong with it.
    pub status: CaseStatus,
    /// How the first run ended. `None` if it did not run to an end.
    pub end: Option<ExitStatus>,
    /// How long all runs of the case took together.
    pub wall: WallTime,
    /// What part of the run was compared.
    pub golden: GoldenKind,
    /// The checks of the runs with all seeds, and the golden files that were compared.
    pub basis: Basis,
    /// With how many seeds of `--seeds` the script was run.
    pub extra_seeds: u64,
    /// The differences from golden files, in the order in which the files were compared.
    pub differences: Vec<GoldenDifference>,
    /// The standard error of the run. Empty if the run passed.
    pub stderr: String,
    /// What explains a run that did not pass, or that differs.
    pub evidence: RunEvidence,
    /// The verdict and the failed checks of the first run. `None` if the script was not executed.
    pub run: Option<ScriptOutcome>,
    /// What the runs and the comparison could not test, and their warnings.
    pub gaps: Vec<Finding>,
    /// The first line of the error that kept the script from being executed.
    pub error: Option<String>,
    /// One line about a case whose nodes have moved the user's files, or whose repeated runs differ in what is not
    /// compared.
    pub notice: Option<String>,
    /// The command that accepts the output as golden files, if that is possible.
    pub accept: Option<String>,
    /// The command that repeats the run.
    pub repeat: String,
    /// The command that debugs the failure, if that is possible.
    pub debug: Option<String>,
    /// Why the case has neither passed nor failed: it was skipped, is not offered, or is a known failure.
    pub reason: Option<String>,
    /// What accepting the case would write. Only set if golden files may be written.
    pub(super) proposal: Option<Proposal>,
}

/// Output that may become the golden files of a case.
#[derive(Clone)]
pub(super) struct Proposal {
    pub(super) files: GoldenFiles,
    /// The case passes once the files are written.
    pub(super) pass: Pass,
}

impl CaseOutcome {
    /// Creates an outcome that has only a status, and the command that repeats the run.
    pub(super) fn new(case: &Case, status: CaseStatus, repeat: String) -> Self {
        Self {
            case: case.clone(),
            status,
            end: None,
            wall: WallTime::default(),
            golden: GoldenKind::default(),
            basis: Basis::default(),
            extra_seeds: 0,
            differences: Vec::new(),
            stderr: String::new(),
            evidence: RunEvidence::default(),
            run: None,
            gaps: Vec::new(),
            error: None,
            notice: None,
            accept: None,
            repeat,
            debug: None,
            reason: None,
            proposal: None,
        }
    }

    /// Returns whether the case passed, although neither its transcript nor its printed lines were compared. A
    /// scenario is meant to do without them.
    pub(super) fn passed_without_transcript(&self) -> bool {
        let lacks_transcript = self.golden == GoldenKind::Expectations && self.case.marks.scenario.is_none();
        matches!(self.status, CaseStatus::Passed(_)) && lacks_transcript
    }

    /// Returns [`Self::reason`] for a report that lists all such cases as skipped.
    pub(super) fn reason_with_status(&self) -> Option<String> {
        let reason = self.reason.as_ref()?;
        Some(if self.status == CaseStatus::Skipped {
            reason.clone()
        } else {
            format!("{}: {reason}", self.status.words())
        })
    }

    /// Returns the differences in the order for people: changed snapshots say what went wrong, and the transcript how.
    pub(super) fn differences_snapshots_first(&self) -> Vec<&GoldenDifference> {
        let mut differences: Vec<_> = self.differences.iter().collect();
        differences.sort_by_key(|one| one.is_difference() && one.path.ends_with(TRANSCRIPT));
        differences
    }

    /// Returns a line for each of the first gaps. There are none if the run did not pass, because reports then show its
    /// standard error.
    pub(super) fn warnings(&self) -> Vec<String> {
        let gaps = if self.stderr.is_empty() { &self.gaps[..] } else { &[] };
        let line = |gap: &Finding| visible(&gap.in_script(self.case.script.display()));
        let mut lines: Vec<_> = gaps.iter().take(WARNINGS_SHOWN).map(line).collect();
        if gaps.len() > lines.len() {
            lines.push(format!("… and {}", counted((gaps.len() - lines.len()) as u64, "more warning")));
        }
        lines
    }

    /// Returns the operations that were unexpectedly not answered, if there are any.
    #[must_use]
    pub fn unanswered(&self) -> Option<&UnansweredOperations> {
        self.run.as_ref()?.unanswered.as_ref()
    }
}

/// The content of golden files by file name. `None` if a file is too long to be kept.
pub(super) type GoldenFiles = BTreeMap<String, Option<String>>;

/// Returns the output as text, or the reason why it cannot be a golden file.
pub(super) fn text(content: &Option<String>) -> Result<&str, &'static str> {
    content.as_deref().ok_or("the output of the run exceeds the 64 MiB limit for a golden file")
}

/// A difference from a golden file, what `--accept` did about it, or what prevented the comparison.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GoldenDifference {
    /// The golden file, or the script.
    pub path: PathBuf,
    /// How it differs.
    pub what: DifferenceKind,
}

impl GoldenDifference {
    pub(super) fn problem(path: &Path, words: impl Display) -> Self {
        Self { path: path.to_owned(), what: DifferenceKind::Problem(words.to_string()) }
    }

    /// Describes the first line that differs, or else says what is wrong with the file.
    #[must_use]
    pub fn in_one_line(&self) -> String {
        self.what.diff().and_then(TextDiff::first_difference).unwrap_or_else(|| self.what.sentence())
    }

    /// Returns the failure that the difference is. Its evidence is the diff. `None` for a change by `--accept`.
    #[must_use]
    pub fn finding(&self) -> Option<Finding> {
        let name = self.path.file_name().unwrap_or_default().display();
        let message = format!("{}: {}", self.path.display(), self.what.sentence());
        let mut finding = Finding::new(self.what.code()?, message).about(name);
        finding.evidence = self.what.diff().iter().flat_map(|diff| lines_of(&diff.to_string())).collect();
        Some(finding)
    }

    /// Returns whether the golden file exists, and has other content than the output.
    pub(super) fn is_difference(&self) -> bool {
        matches!(self.what, DifferenceKind::Differs(_))
    }

    /// Returns whether only the user can correct the file.
    pub(super) fn must_be_edited(&self) -> bool {
        matches!(&self.what, DifferenceKind::Fault(fault) if fault.must_be_edited())
    }
}

fn lines_of(text: &str) -> Vec<String> {
    text.lines().map(str::to_owned).collect()
}

/// How a golden file and the output of a run differ.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DifferenceKind {
    /// The golden file is missing.
    Missing {
        /// How many lines the golden file would have.
        lines: usize,
    },
    /// The golden file and the output of the run differ.
    Differs(TextDiff),
    /// There is a golden file for a snapshot that the script no longer makes.
    StaleSnapshot,
    /// The golden file cannot be compared.
    Fault(GoldenFault),
    /// The golden file was written.
    Written,
    /// The golden file was removed.
    Removed,
    /// A repeated run differs from the first.
    Varies {
        /// The number of the repeated run. The first run has the number 1.
        run: u32,
        /// How the two runs differ.
        how: RunVariation,
    },
    /// Any other problem, in words.
    Problem(String),
}

/// The reason why a golden file cannot be compared.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GoldenFault {
    /// The file has conflict markers of version control.
    #[error("golden file has conflict markers at line {line}; resolve them{}", or_accept(*has_comments))]
    ConflictMarkers {
        /// The number of the first line with a marker.
        line: usize,
        /// Whether lines begin with `#`.
        has_comments: bool,
    },
    /// The file cannot be decoded.
    #[error("line {line} of the golden file {fault}; fix the file{}", or_accept(*has_comments))]
    Unreadable {
        /// What is wrong.
        fault: TextFault,
        /// The number of the first line with that fault.
        line: usize,
        /// Whether lines begin with `#`.
        has_comments: bool,
    },
    /// The file has CRLF line ends, and equals the output otherwise.
    #[error(
        "golden file differs only by its CRLF line endings; rerun with --accept, and add `* -text` to \
         snapshots/.gitattributes so that git does not convert them"
    )]
    LineEnds,
    /// The first line is a comment, but only golden files with wildcards have comments.
    #[error(
        "golden file begins with a comment, but comments are allowed only after the header `{WILDCARDS_HEADER}`; make \
         that the first line, or remove the file"
    )]
    Comment,
    /// A header line is misspelled.
    #[error("golden file has a misspelled directive at line {line}; expected exactly `{meant}`")]
    MisspelledHeader {
        /// The number of the misspelled line.
        line: usize,
        /// The correct line.
        meant: &'static str,
    },
    /// The golden file says that only the script's expectations decide, but the script has none.
    #[error(
        "`# expectations only` checks nothing here, because the script has no expectations; add an `expect`, or \
         remove this header to compare the output"
    )]
    ChecksNothing,
    /// The golden file holds only printed lines, but the script neither prints nor expects anything.
    #[error(
        "`# printed lines only` checks nothing here, because the script prints nothing and expects nothing; add an `expect` or a \
         command that prints"
    )]
    PrintsNothing,
    /// The file in the place of a golden file is not one, and belongs to the user.
    #[error("this file is not a golden file and was left unchanged; move it to another directory")]
    Foreign,
    /// The wildcards of the golden file are malformed.
    #[error("golden file with wildcards, {0}")]
    Wildcards(#[from] WildcardError),
}

impl GoldenFault {
    /// Returns the number of the wrong line, or 1 if the whole file is wrong.
    #[must_use]
    pub fn line(&self) -> usize {
        match self {
            Self::ConflictMarkers { line, .. }
            | Self::Unreadable { line, .. }
            | Self::MisspelledHeader { line, .. }
            | Self::Wildcards(WildcardError { line, .. }) => *line,
            Self::LineEnds | Self::Comment | Self::ChecksNothing | Self::PrintsNothing | Self::Foreign => 1,
        }
    }

    /// Returns whether only the user can correct the file. `--accept` does not replace it then.
    #[must_use]
    pub(super) fn must_be_edited(&self) -> bool {
        match self {
            Self::Comment
            | Self::MisspelledHeader { .. }
            | Self::ChecksNothing
            | Self::PrintsNothing
            | Self::Foreign
            | Self::Wildcards(_) => true,
            Self::ConflictMarkers { has_comments, .. } | Self::Unreadable { has_comments, .. } => *has_comments,
            Self::LineEnds => false,
        }
    }
}

/// Returns the end of the advice for a golden file that cannot be read.
fn or_accept(has_comments: bool) -> &'static str {
    if has_comments {
        " manually, because --accept would discard its wildcards and `#` lines"
    } else {
        ", or rerun with --accept"
    }
}

/// How two runs differ.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RunVariation {
    /// The output differs.
    Text(TextDiff),
    /// Only one run has made the file, or the runs have ended in different ways.
    Words(String),
}

impl DifferenceKind {
    /// Returns the code of the failure, or `None` for a change by `--accept`.
    #[must_use]
    pub fn code(&self) -> Option<Code> {
        match self {
            Self::Missing { .. } => Some(Code::GoldenFileMissing),
            Self::Differs(_) => Some(Code::GoldenFileDiffers),
            Self::StaleSnapshot => Some(Code::GoldenFileUnused),
            Self::Fault(_) | Self::Problem(_) => Some(Code::GoldenFileInvalid),
            Self::Varies { .. } => Some(Code::NotDeterministic),
            Self::Written | Self::Removed => None,
        }
    }

    /// Returns the difference as a sentence.
    #[must_use]
    pub fn sentence(&self) -> String {
        match self {
            Self::Missing { lines } => {
                format!("there is no golden file yet; it would have {}", counted(*lines as u64, "line"))
            }
            Self::Differs(_) => "golden file (-) and actual output (+) differ".to_owned(),
            Self::StaleSnapshot => "the script no longer takes this snapshot".to_owned(),
            Self::Fault(fault) => fault.to_string(),
            Self::Written => "written".to_owned(),
            Self::Removed => "removed".to_owned(),
            Self::Varies { run, how: RunVariation::Text(_) } => format!("run 1 (-) and run {run} (+) differ"),
            Self::Varies { run, how: RunVariation::Words(words) } => format!("run 1 and run {run} differ: {words}"),
            Self::Problem(words) => words.clone(),
        }
    }

    /// Returns the diff, if the difference has one.
    #[must_use]
    pub fn diff(&self) -> Option<&TextDiff> {
        match self {
            Self::Differs(difference) | Self::Varies { how: RunVariation::Text(difference), .. } => Some(difference),
            _ => None,
        }
    }

    /// Returns the number of the line that the difference is about, if there is one.
    #[must_use]
    pub fn line(&self) -> Option<usize> {
        match self {
            Self::Differs(difference) => Some(difference.first_line()),
            Self::Fault(fault) => Some(fault.line()),
            _ => None,
        }
    }

    /// Returns whether the difference reports a change by `--accept`.
    pub(super) fn is_change(&self) -> bool {
        matches!(self, Self::Written | Self::Removed)
    }
}
