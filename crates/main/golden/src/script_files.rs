//! Lists the files below a directory that may be scripts, in the byte order of their paths.
//!
//! Hidden files, golden files and what an ignore file lists are left out. A link to a directory is followed, unless the
//! link is somewhere in that directory.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use splitbrain_core::base::{SystemError, ToolError};

use crate::case::{Case, SCRIPTS, SNAPSHOTS, ScriptCases, is_script, may_be_script};
use crate::directory::entries;
use crate::ignore_file::{IgnoredEntry, IgnoredPaths};
use crate::outside::is_golden_directory;

/// The result of searching a directory. Paths are relative to it.
#[derive(Default)]
pub(super) struct FoundFiles {
    pub(super) scripts: Vec<PathBuf>,
    pub(super) ignored: Vec<IgnoredEntry>,
}

/// Returns all scripts below a directory in byte order. The directory of golden files is left out.
pub(super) fn all_scripts(directory: &Path, snapshots: &Path) -> Result<FoundFiles, ToolError> {
    if !directory.exists() {
        return Err(ToolError::usage(format!(
            "{}: no such directory; set the scripts directory with --scripts",
            directory.display()
        )));
    }
    let mut found = FoundFiles::default();
    // The directory of golden files does not exist before the first `--accept`.
    let mut excluded: Vec<_> = fs::canonicalize(snapshots).into_iter().collect();
    collect_scripts(directory, Path::new(""), &mut excluded, &mut found)?;
    found.scripts.sort_by(|left, right| left.as_os_str().as_bytes().cmp(right.as_os_str().as_bytes()));
    Ok(found)
}

/// Returns the files below a directory that have the extension of a script, without the golden files of any project.
///
/// # Errors
/// A directory or an ignore file cannot be read.
pub fn scripts_below(directory: &Path) -> Result<Vec<PathBuf>, ToolError> {
    let has_golden_files = |path: &Path| path.ends_with(SNAPSHOTS) && path.with_file_name(SCRIPTS).is_dir();
    let found = all_scripts(directory, Path::new(SNAPSHOTS))?;
    let paths = found.scripts.into_iter().map(|script| directory.join(script));
    Ok(paths.filter(|path| is_script(path) && !path.ancestors().any(has_golden_files)).collect())
}

/// Returns the files that `master test` would run, although they are not meant as scripts. The paths are relative to
/// `scripts`.
///
/// # Errors
/// A directory or an ignore file cannot be read.
pub fn foreign_files(scripts: &Path, snapshots: &Path) -> Result<Vec<PathBuf>, ToolError> {
    let mut files = Vec::new();
    let mut included = BTreeSet::new();
    for file in all_scripts(scripts, snapshots)?.scripts {
        if !is_script(&file) {
            continue;
        }
        let cases = ScriptCases::of(Case::new(scripts, snapshots, &file));
        if !cases.is_meant_as_script() {
            files.push(file);
        }
        included.extend(cases.included);
    }
    // An included file need not look like a script.
    files.retain(|file| !fs::canonicalize(scripts.join(file)).is_ok_and(|path| included.contains(&path)));
    Ok(files)
}

/// Adds the scripts below `root/directory` to `found`. Directories in `excluded` are not entered; each directory is
/// added to them while it is read, because a link may lead back to it.
fn collect_scripts(
    root: &Path,
    directory: &Path,
    excluded: &mut Vec<PathBuf>,
    found: &mut FoundFiles,
) -> Result<(), ToolError> {
    let path = root.join(directory);
    let attempt = || format!("read the directory {}", path.display());
    let real = fs::canonicalize(&path).map_err(SystemError::while_trying(attempt))?;
    if excluded.contains(&real) {
        return Ok(());
    }
    let ignored = IgnoredPaths::in_directory(&real)?;
    excluded.push(real);
    for entry in entries(&path)? {
        let name = entry.file_name().unwrap_or_default();
        let relative = directory.join(name);
        if name.as_bytes().starts_with(b".") || is_golden_directory(&entry) || is_special_file(&entry) {
            continue;
        }
        if let Some(ignore_file) = ignored.file_that_lists(name) {
            found.ignored.push(IgnoredEntry { path: relative, ignore_file: ignore_file.clone() });
        } else if entry.is_dir() {
            collect_scripts(root, &relative, excluded, found)?;
        } else if is_script(&relative) || may_be_script(&relative) {
            check_printable(&relative, &entry)?;
            found.scripts.push(relative);
        }
    }
    excluded.pop();
    Ok(())
}

/// Refuses a script whose relative path reports cannot print. Control characters could forge lines of a report, or
/// control the terminal.
fn check_printable(relative: &Path, path: &Path) -> Result<(), ToolError> {
    let problem = match relative.to_str() {
        None => "is not valid UTF-8",
        Some(name) if name.contains(char::is_control) => "contains a control character",
        Some(_) => return Ok(()),
    };
    let path = path.display().to_string();
    Err(ToolError::usage(format!("{}: this path {problem}; rename it", path.escape_debug())))
}

/// Returns whether a path is a FIFO, a socket or a device. Reading one could block forever.
fn is_special_file(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|metadata| !metadata.is_file() && !metadata.is_dir())
}
