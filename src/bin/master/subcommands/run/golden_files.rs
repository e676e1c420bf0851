//! `master run --snapshots DIR`: compares the snapshots of a run with golden files, or writes them.

use std::path::Path;

use splitbrain_commands::{Script, snapshot_names};
use splitbrain_core::base::{SystemError, Verdict};
use splitbrain_core::finding::{Code, Finding, VerdictPolicy, decide};
use splitbrain_core::trace::TakenSnapshots;
use splitbrain_golden::{ComparedFiles, GoldenComparison, GoldenDifference, GoldenOutput, Mode, SystemFile, file_name};

use super::RunEnd;
use crate::arguments::RunArguments;
use crate::shared::input::name_of;
use crate::shared::output::tell;

/// A run that has ended.
pub struct FinishedRun<'a> {
    pub arguments: &'a RunArguments,
    pub system: Option<&'a SystemFile>,
    /// `None` at the prompt.
    pub script: Option<&'a Script>,
    pub snapshots: &'a TakenSnapshots,
    pub policy: VerdictPolicy,
}

impl FinishedRun<'_> {
    /// Compares the snapshots with their golden files, and adds the findings to those of the run. Or accepts the
    /// snapshots, if the run has passed.
    pub(super) fn conclude_snapshots(&self, mode: Mode, end: &mut RunEnd) -> Result<(), SystemError> {
        let Some(named) = &self.arguments.snapshots else { return Ok(()) };
        let directory = &self.system.map_or_else(|| named.clone(), |system| system.golden_directory(named));
        let output = GoldenOutput::of_snapshots(&self.snapshots.texts());
        let of_run = decide(&end.findings, end.stop, self.policy);
        if let Mode::Accept(_) = mode {
            return self.accept(&output, directory, of_run);
        }
        for finding in self.compare(&output, directory, of_run)? {
            tell(finding.in_script(name_of(self.arguments.script.as_deref())));
            end.findings.push(finding);
        }
        Ok(())
    }

    fn accept(&self, output: &GoldenOutput, directory: &Path, of_run: Verdict) -> Result<(), SystemError> {
        if of_run != Verdict::Passed {
            tell("accepted: no golden files were written, because the run did not pass");
        } else if self.snapshots.in_order().is_empty() {
            tell("accepted: no golden files were written, because the run took no snapshot");
        } else {
            if let Some(system) = self.system {
                splitbrain_golden::claim_for_system(directory, system)?;
            }
            for path in output.accept(directory)? {
                tell(format_args!("accepted: {}", path.display()));
            }
        }
        Ok(())
    }

    fn compare(&self, output: &GoldenOutput, directory: &Path, of_run: Verdict) -> Result<Vec<Finding>, SystemError> {
        // The snapshots depend on what has not happened, so a difference would prove nothing.
        if of_run == Verdict::Undecided {
            return Ok(Vec::new());
        }
        let named = self.script.map(|script| snapshot_names(&script.statements)).unwrap_or_default();
        let GoldenComparison { differences, warning, .. } =
            output.compare(directory, ComparedFiles::Snapshots(&named))?;
        let mut findings: Vec<_> = differences.iter().filter_map(|difference| self.placed(difference)).collect();
        findings.sort_by_key(|finding| finding.line);
        if of_run != Verdict::Passed {
            // The run may have stopped before its other snapshots, and has a better explanation.
            findings.retain(|finding| finding.code != Code::GoldenFileUnused);
            return Ok(findings);
        }
        if findings.is_empty() && self.snapshots.in_order().is_empty() {
            let text = format!(
                "nothing was compared with the golden files in `{}`, because the run took no snapshot; add \
                 `snapshot NAME` to the script, or omit --snapshots",
                directory.display()
            );
            findings.push(Finding::new(Code::NoSnapshot, text));
        }
        Ok(warning.into_iter().chain(findings).collect())
    }

    /// Returns the finding of a difference, at the line that has taken its snapshot.
    fn placed(&self, difference: &GoldenDifference) -> Option<Finding> {
        let taken = self.snapshots.in_order();
        let snapshot = taken.iter().find(|snapshot| difference.path.ends_with(file_name(&snapshot.name)));
        let finding = difference.finding()?.at(snapshot.map_or(0, |snapshot| snapshot.line));
        let remedy = if finding.code == Code::GoldenFileMissing { "use --accept to create it" } else { "" };
        Some(finding.with_details(remedy))
    }
}
