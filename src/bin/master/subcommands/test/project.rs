//! Finds the project of `master test` if the working directory is below it.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::{env, fs};

use splitbrain_core::base::SystemError;
use splitbrain_golden::{BUILT_IN, SCRIPTS, SNAPSHOTS, is_scenario, scripts_below};

use crate::arguments::TestArguments;
use crate::shared::output::tell;

/// Changes to the directory of the project, if that is above the working directory. The paths among the arguments keep
/// their meaning.
pub fn enter_project(arguments: &mut TestArguments) -> Result<(), SystemError> {
    let has_default_directories = arguments.scripts == Path::new(SCRIPTS) && arguments.snapshots.is_none();
    if !has_default_directories || Path::new(SCRIPTS).exists() {
        return Ok(());
    }
    let Ok(current) = env::current_dir() else { return Ok(()) };
    let Some(project) = project_above(&current) else { return Ok(()) };
    let from_project = |path: &Path| {
        let whole = current.join(path);
        let whole = whole.canonicalize().unwrap_or(whole);
        whole.strip_prefix(project).map_or_else(|_| whole.clone(), Path::to_owned)
    };
    // Any other script runs here, where its commands may expect their files.
    let is_of_project = |path: &Path| has_golden_files(project, path) || has_scenarios(project, path);
    if !arguments.paths.iter().all(|path| is_of_project(&from_project(path))) {
        return Ok(());
    }
    let TestArguments { paths, system, junit, html, summary, .. } = arguments;
    let system = system.iter_mut().filter(|path| *path != Path::new(BUILT_IN));
    for path in paths.iter_mut().chain(system).chain([junit, html, summary].into_iter().flatten()) {
        *path = from_project(path);
    }
    env::set_current_dir(project).map_err(SystemError::while_trying(|| format!("enter {}", project.display())))?;
    tell(format_args!("note: testing the project in {}; the paths below start there", project.display()));
    Ok(())
}

/// Returns the nearest directory with scripts and golden files, within the repository. Scripts run commands, so those
/// of another user do not count.
fn project_above(current: &Path) -> Option<&Path> {
    let owner = fs::metadata(current).ok()?.uid();
    for directory in current.ancestors() {
        let is_own =
            |name| fs::metadata(directory.join(name)).is_ok_and(|found| found.is_dir() && found.uid() == owner);
        if is_own(SCRIPTS) && is_own(SNAPSHOTS) {
            return Some(directory);
        }
        if directory.join(".git").exists() {
            break;
        }
    }
    None
}

/// Returns whether the project has golden files for a script, or for a directory of scripts.
fn has_golden_files(project: &Path, path: &Path) -> bool {
    let Ok(name) = path.strip_prefix(SCRIPTS) else { return false };
    let golden: PathBuf = project.join(SNAPSHOTS).join(name);
    golden.is_dir() || golden.with_extension("").is_dir()
}

/// Returns whether a path is a scenario of the project, or a directory with one.
fn has_scenarios(project: &Path, path: &Path) -> bool {
    if !path.starts_with(SCRIPTS) {
        return false;
    }
    let path = project.join(path);
    is_scenario(&path) || scripts_below(&path).is_ok_and(|scripts| scripts.iter().any(|script| is_scenario(script)))
}
