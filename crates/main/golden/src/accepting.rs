//! Makes the golden files of a case match a run. `--accept` and `--review` differ only in whether they ask first.

use splitbrain_core::base::SystemError;
use splitbrain_os::children::ChildProcesses;

use crate::comparison::{accepted, expect_own};
use crate::folder::{LockedGolden, read, remove};
use crate::outcome::{CaseOutcome, CaseStatus, DifferenceKind, GoldenDifference, Proposal, text};

/// Writes and removes golden files until they match the proposal. Replaces the findings of the outcome by what was
/// done. The case still differs if only the user can correct one of its files.
pub(super) fn accept(
    outcome: &mut CaseOutcome,
    proposal: &Proposal,
    processes: &ChildProcesses,
) -> Result<(), SystemError> {
    let findings = std::mem::take(&mut outcome.findings);
    outcome.accept = None;
    let folder = LockedGolden::acquire(&outcome.case.golden, processes)?;
    for finding in findings {
        let path = finding.path.clone();
        let name = path.file_name().and_then(|name| name.to_str()).expect("a golden has a name");
        let what = match proposal.files.get(name) {
            // The script no longer makes this snapshot.
            None => match expect_own(name, &read(&path)?.unwrap_or_default()) {
                Ok(()) => {
                    remove(&path)?;
                    DifferenceKind::Removed
                }
                Err(fault) => DifferenceKind::Fault(fault),
            },
            Some(content) => match accepted(name, read(&path)?.as_deref(), text(content).expect("it was compared")) {
                Ok(text) => {
                    folder.write(name, &text)?;
                    DifferenceKind::Written
                }
                Err(fault) => {
                    // The fault is reported below, so that only a difference must be added here.
                    if !matches!(finding.what, DifferenceKind::Fault(_)) {
                        outcome.findings.push(finding);
                    }
                    DifferenceKind::Fault(fault)
                }
            },
        };
        outcome.findings.push(GoldenDifference { path, what });
    }
    let is_complete = outcome.findings.iter().all(|finding| finding.what.is_change());
    outcome.status = if is_complete { CaseStatus::Accepted(proposal.pass) } else { CaseStatus::Differs };
    Ok(())
}
