//! Makes the golden files of a case match a run. `--accept` and `--review` differ only in whether they ask first.

use std::io;
use std::path::{Path, PathBuf};

use splitbrain_core::base::SystemError;
use splitbrain_os::children::ChildProcesses;

use crate::comparison::{accepted, check_is_golden};
use crate::directory::{LockedDirectory, read, remove};
use crate::golden_output::GoldenOutput;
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
        let name = name_of_golden(&path);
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

impl GoldenOutput {
    /// Writes the files that differ to `directory`, which is created if it is absent, and returns their paths. Lines
    /// with wildcards stay if they match. No file is removed, because other scripts may share the directory.
    ///
    /// # Errors
    /// If a golden file cannot be read or written, or only the user can correct it.
    pub fn accept(&self, directory: &Path) -> Result<Vec<PathBuf>, SystemError> {
        let paths: Vec<_> = self.mismatches(directory)?.into_iter().map(|mismatch| mismatch.path).collect();
        if paths.is_empty() {
            return Ok(paths);
        }
        // No runs are in progress, so there are no processes whose shutdown must be observed.
        let locked = LockedDirectory::acquire(directory, &ChildProcesses::default())?;
        for path in &paths {
            let refusal = |reason: String| SystemError {
                attempt: format!("accept {}", path.display()),
                source: io::Error::other(reason),
            };
            let name = name_of_golden(path);
            let output = text(&self.files[name]).map_err(|reason| refusal(reason.to_owned()))?;
            if let DifferenceKind::Fault(fault) = write_file(&locked, path, name, output)? {
                return Err(refusal(fault.to_string()));
            }
        }
        Ok(paths)
    }
}

fn name_of_golden(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).expect("a golden has a name")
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
