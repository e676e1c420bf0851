//! Sorts the paths on the command line into those inside the scripts directory and those outside it.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Component, Path, PathBuf};

use splitbrain_core::base::ToolError;

use crate::case::ScriptCases;
use crate::outside::outside_case;
use crate::system_file::SystemFile;

/// The paths on the command line.
#[derive(Default)]
pub(super) struct NamedPaths {
    /// The paths in the scripts directory, as typed.
    pub(super) inside: Vec<PathBuf>,
    /// The paths of `inside`, relative to the scripts directory.
    pub(super) named: Vec<PathBuf>,
    /// The other scripts by their absolute paths, so that one that is named twice runs once.
    pub(super) outside: BTreeMap<PathBuf, ScriptCases>,
}

impl NamedPaths {
    pub(super) fn of(
        paths: &[PathBuf],
        scripts: &Path,
        snapshots: &Path,
        system: Option<&SystemFile>,
    ) -> Result<Self, ToolError> {
        let mut sorted = Self::default();
        for path in paths {
            if let Some(relative) = relative_path(path, scripts)? {
                sorted.inside.push(path.clone());
                sorted.named.push(relative);
            } else {
                let case = outside_case(path, scripts, snapshots)?.on(system);
                sorted.outside.insert(absolute(path), ScriptCases::of(case));
            }
        }
        Ok(sorted)
    }
}

/// Returns a path relative to the directory of scripts, or `None` if it is outside. Links are resolved only if the path
/// as typed is not below that directory.
fn relative_path(path: &Path, scripts: &Path) -> Result<Option<PathBuf>, ToolError> {
    if fs::symlink_metadata(path).is_err() {
        return Err(ToolError::usage(format!(
            "{}: no such file or directory; expected a script or directory under {}, or use --filter to select by name",
            path.display(),
            scripts.display()
        )));
    }
    if let Ok(relative) = absolute(path).strip_prefix(absolute(scripts)) {
        // With `..` in it, a path may lead out of the directory of scripts. Only resolving it tells.
        let may_leave = relative.components().any(|part| part == Component::ParentDir);
        if !may_leave {
            return Ok(Some(relative.to_owned()));
        }
    }
    // The directory of scripts need not exist, and then every path is outside it.
    let Ok(scripts) = fs::canonicalize(scripts) else { return Ok(None) };
    let Ok(path) = fs::canonicalize(path) else { return Ok(None) };
    Ok(path.strip_prefix(scripts).ok().map(Path::to_owned))
}

/// Returns the absolute path without `.` in it, and without resolving links.
fn absolute(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned())
}
