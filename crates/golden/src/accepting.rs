//! Makes the golden files of a case match a run, for `--accept` and `--review`.

use splitbrain_core::base::SystemError;
use splitbrain_host::children::ChildProcesses;

use crate::comparison::{accepted, expect_own};
use crate::folder::{LockedGolden, read, remove};
use crate::outcome::{CaseOutcome, CaseStatus, Finding, FindingKind, GoldenFiles, text};

/// Writes and removes golden files until they match `files`, the output in which `findings` were made.
pub(super) fn write_goldens(
    outcome: &mut CaseOutcome,
    findings: &[Finding],
    files: &GoldenFiles,
    processes: &ChildProcesses,
) -> Result<(), SystemError> {
    let folder = LockedGolden::acquire(&outcome.case.golden, processes)?;
    outcome.status = CaseStatus::Accepted;
    for Finding { path, what } in findings {
        let name = path.file_name().and_then(|name| name.to_str()).expect("a golden has a name");
        let what = match files.get(name) {
            // The script no longer makes this snapshot.
            None => match expect_own(name, &read(path)?.unwrap_or_default()) {
                Ok(()) => {
                    remove(path)?;
                    FindingKind::Removed
                }
                Err(fault) => {
                    outcome.status = CaseStatus::Differs;
                    FindingKind::Fault(fault)
                }
            },
            Some(bytes) => match accepted(name, read(path)?.as_deref(), text(bytes).expect("it was compared")) {
                Ok(text) => {
                    folder.write(name, &text)?;
                    FindingKind::Written
                }
                Err(fault) => {
                    outcome.status = CaseStatus::Differs;
                    // The fault is reported below, so that only a difference must be added here.
                    if !matches!(what, FindingKind::Fault(_)) {
                        outcome.findings.push(Finding { path: path.clone(), what: what.clone() });
                    }
                    FindingKind::Fault(fault)
                }
            },
        };
        outcome.findings.push(Finding { path: path.clone(), what });
    }
    Ok(())
}
