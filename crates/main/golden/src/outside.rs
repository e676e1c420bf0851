//! Scripts outside the scripts directory, which run only if they are named: `master test input.txt`.
//!
//! Their golden files are next to them, in `input.txt.snapshots/`. There they cannot collide with those of another
//! script, are never taken for orphans, and do not depend on the working directory.

use std::fs;
use std::path::{Path, PathBuf};

use splitbrain_core::base::{ShellCommand, ToolError};

use crate::case::{Case, SCRIPTS, SNAPSHOTS};

/// Returns the case of a path that is not below `scripts`.
///
/// # Errors
/// The path is no file, or its golden files are probably meant to be elsewhere.
pub(super) fn outside_case(path: &Path, scripts: &Path, snapshots: &Path) -> Result<Case, ToolError> {
    let with_scripts = |directory: &Path| ShellCommand::new("master test").option("--scripts", directory);
    let advice = if path.to_str().is_none_or(|name| name.contains(char::is_control)) {
        "reports cannot print its path, so rename it".to_owned()
    } else if let Some(project) = project_of(path) {
        let command = with_scripts(&project.join(SCRIPTS)).option("--snapshots", project.join(SNAPSHOTS));
        format!("it belongs to another one, so run `{}`", command.path(path))
    } else if path.is_dir() {
        format!("name scripts in it, or run `{}`", with_scripts(path))
    } else if !path.is_file() {
        "only a regular file can be tested there".to_owned()
    } else if snapshots != Path::new(SNAPSHOTS) {
        "omit --snapshots to keep its golden files next to it, or name its directory with --scripts".to_owned()
    } else {
        return Ok(Case { golden: golden_directory(path), ..Case::new(Path::new(""), snapshots, path) });
    };
    let path = path.display().to_string();
    let scripts = scripts.display();
    Err(ToolError::usage(format!("{} is outside the scripts directory ({scripts}); {advice}", path.escape_debug())))
}

/// Returns whether the script of a case is outside the scripts directory.
pub(super) fn is_outside(case: &Case) -> bool {
    case.golden.starts_with(golden_directory(&case.script))
}

/// Returns whether a directory has the golden files of a script next to it.
pub(super) fn is_golden_directory(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == SNAPSHOTS) && path.with_extension("").is_file()
}

fn golden_directory(script: &Path) -> PathBuf {
    format!("{}.{SNAPSHOTS}", script.display()).into()
}

/// Returns the directory whose `scripts/` contains this path, if it also has `snapshots/`.
fn project_of(path: &Path) -> Option<PathBuf> {
    let path = fs::canonicalize(path).ok()?;
    let scripts =
        path.ancestors().find(|above| above.ends_with(SCRIPTS) && above.with_file_name(SNAPSHOTS).is_dir())?;
    scripts.parent().map(Path::to_owned)
}
