//! Makes the golden files of a case match a run. `--accept` and `--review` differ only in whether they ask first.

use std::path::Path;

use splitbrain_core::base::SystemError;
use splitbrain_os::children::ChildProcesses;

use crate::comparison::{accepted, check_is_golden};
use crate::directory::{LockedDirectory, read, remove};
use crate::outcome::{CaseOutcome, CaseStatus, DifferenceKind, GoldenDifference, Proposal, text};
use crate::system_owner::claim_directory;

/// Writes and removes golden files until they match the proposal. Replaces the differences of the outcome by what was
/// done. The case still differs if only the user can correct one of its files.
pub(super) fn accept(
    outcome: &mut CaseOutcome,
    proposal: &Proposal,
    processes: &ChildProcesses,
) -> Result<(), SystemError> {
    let differences = std::mem::take(&mut outcome.differences);
    outcome.accept = None;
    let directory = LockedDirectory::acquire(&outcome.case.golden, processes)?;
    if let Some(system) = &outcome.case.system {
        claim_directory(&directory, system)?;
    }
    for difference in differences {
        let path = difference.path.clone();
        let name = path.file_name().and_then(|name| name.to_str()).expect("a golden has a name");
        let what = match proposal.files.get(name) {
            Some(content) => write_file(&directory, &path, name, text(content).expect("it was compared"))?,
            None => remove_stale_snapshot(&path, name)?,
        };
        // The user has to edit such a file, and needs to see how it differs.
        let is_refused = proposal.files.contains_key(name) && matches!(what, DifferenceKind::Fault(_));
        if is_refused && !matches!(difference.what, DifferenceKind::Fault(_)) {
            outcome.differences.push(difference);
        }
        outcome.differences.push(GoldenDifference { path, what });
    }
    let is_complete = outcome.differences.iter().all(|difference| difference.what.is_change());
    outcome.status = if is_complete { CaseStatus::Accepted(proposal.pass) } else { CaseStatus::Differs };
    Ok(())
}

/// Makes a golden file match `output`, unless only the user can correct it.
fn write_file(
    directory: &LockedDirectory<'_>,
    path: &Path,
    name: &str,
    output: &str,
) -> Result<DifferenceKind, SystemError> {
    let golden = read(path)?;
    match accepted(name, golden.as_deref(), output) {
        Ok(text) => {
            directory.write(name, &text)?;
            Ok(DifferenceKind::Written)
        }
        Err(fault) => Ok(DifferenceKind::Fault(fault)),
    }
}

/// Removes the golden file of a snapshot that the script no longer takes, unless the user has put another file there.
fn remove_stale_snapshot(path: &Path, name: &str) -> Result<DifferenceKind, SystemError> {
    let content = read(path)?.unwrap_or_default();
    if let Err(fault) = check_is_golden(name, &content) {
        return Ok(DifferenceKind::Fault(fault));
    }
    remove(path)?;
    Ok(DifferenceKind::Removed)
}
