//! Records under which protocol rules golden files were accepted, so that earlier rules are not tried on them.
//!
//! The record is a hidden file beside the golden files, which earlier releases ignore. Each line has a revision and the
//! name of a file, because several scripts may share a directory.

use std::collections::BTreeMap;
use std::path::Path;

use splitbrain_core::base::SystemError;
use splitbrain_core::wire::control::Revision;
use splitbrain_os::children::ChildProcesses;

use crate::directory::{LockedDirectory, read};

pub(super) const REVISIONS_FILE: &str = ".revisions";

/// Returns whether any of the golden files in `directory` that `is_meant` is known not to be of an earlier revision.
///
/// # Errors
/// If the record exists and cannot be read.
pub fn has_revision(directory: &Path, is_meant: impl Fn(&str) -> bool) -> Result<bool, SystemError> {
    let is_earlier = |revision: &str| Revision::EARLIER.iter().any(|earlier| earlier.name() == revision);
    Ok(read_revisions(directory)?.iter().any(|(name, revision)| is_meant(name) && !is_earlier(revision)))
}

/// Records the revision of golden files that match a run as they are, unless it is known.
pub(super) fn record_missing_revision(
    directory: &Path,
    names: Vec<String>,
    processes: &ChildProcesses,
) -> Result<(), SystemError> {
    if names.is_empty() || has_revision(directory, |name| names.iter().any(|own| own == name))? {
        return Ok(());
    }
    record_revision(&LockedDirectory::acquire(directory, processes)?, names)
}

/// Records that these files match a run under the current rules.
pub(super) fn record_revision(
    locked: &LockedDirectory<'_>,
    names: impl IntoIterator<Item = String>,
) -> Result<(), SystemError> {
    let mut revisions = read_revisions(locked.path())?;
    revisions.extend(names.into_iter().map(|name| (name, Revision::Latest.name().to_owned())));
    revisions.retain(|name, _| locked.path().join(name).exists());
    let lines: Vec<_> = revisions.iter().map(|(name, revision)| format!("{revision} {name}\n")).collect();
    locked.write(REVISIONS_FILE, &lines.concat())
}

/// Returns the revision of each file, by its name.
fn read_revisions(directory: &Path) -> Result<BTreeMap<String, String>, SystemError> {
    let bytes = read(&directory.join(REVISIONS_FILE))?.unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let entries = text.lines().filter_map(|line| line.split_once(' '));
    Ok(entries.map(|(revision, name)| (name.to_owned(), revision.to_owned())).collect())
}
