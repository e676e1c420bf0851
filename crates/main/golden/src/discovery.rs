//! Finds all scripts, and selects the cases to run.
//!
//! Every regular file with the extension of a script is a script, unless it is hidden or an ignore file lists it.
//! A file with another extension that `master` runs (`A.TXT`, `b.json`) counts as a script only if it is named on the
//! command line or has a golden file. Otherwise it is reported as left out. Cases are in the byte order of the scripts'
//! paths. A link to a directory is followed, unless the link is somewhere in that directory.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Component, Path, PathBuf};

use splitbrain_core::base::{Shard, SystemError, ToolError};
use splitbrain_core::gap::{Gap, GapKind};
use splitbrain_protocols::Protocol;
use splitbrain_script::Assignment;

use crate::case::{Case, SCRIPTS, SNAPSHOTS, ScriptCases, is_script, may_be_script};
use crate::difference::visible;
use crate::directory::entries;
use crate::ignore_file::{IgnoredEntry, IgnoredPaths};
use crate::matrix::narrow;
use crate::outside::{is_golden_directory, outside_case};
use crate::skipping::SkipComment;

/// Which scripts to run.
pub struct ScriptSelection {
    /// The directory that contains all scripts.
    pub scripts: PathBuf,
    /// The directory that contains all golden files.
    pub snapshots: PathBuf,
    /// Whether the user has named `snapshots`, and so expects golden files in it.
    pub is_snapshots_named: bool,
    /// The scripts and directories of scripts that were named. If empty, all scripts are selected.
    pub paths: Vec<PathBuf>,
    /// Selects only scripts whose path contains one of these texts. If empty, all paths match.
    pub filters: Vec<String>,
    /// Selects only the cases of this protocol.
    pub protocol: Option<&'static Protocol>,
    /// Selects only the cases with these values of parameters.
    pub assignments: Vec<Assignment>,
    /// Selects only the cases of this shard.
    pub shard: Option<Shard>,
}

impl ScriptSelection {
    /// Returns whether the user has named a directory of golden files that does not exist.
    pub(super) fn lacks_named_snapshots(&self) -> bool {
        self.is_snapshots_named && !self.snapshots.exists()
    }
}

/// The selected scripts.
pub(super) struct FoundScripts {
    /// The selected cases, in the byte order of the scripts' paths. Cases of one script are in the order of the
    /// protocols that the script lists. Scripts outside the scripts directory come last.
    pub(super) cases: Vec<Case>,
    /// The directories of the golden files of all scripts. `None` if only some scripts are selected, and in every shard
    /// but the first.
    pub(super) goldens: Option<BTreeSet<PathBuf>>,
    /// Scripts that are not run, because of their extensions.
    pub(super) left_out: Vec<PathBuf>,
    /// The scripts, selected or not, that have a transcript for at least one of their cases.
    pub(super) accepted_scripts: BTreeSet<PathBuf>,
    /// How many files would be selected as scripts, if no ignore file listed them.
    pub(super) ignored_files: usize,
    /// Warnings about ignored tests, and about parts of the selection that select nothing.
    pub(super) gaps: Vec<Gap>,
}

/// Finds the selected scripts.
///
/// # Errors
/// A path is absent or not a script; two scripts share a directory of golden files;
/// or a directory cannot be read.
pub(super) fn discover(selection: &ScriptSelection) -> Result<FoundScripts, ToolError> {
    let ScriptSelection { scripts, snapshots, paths, filters, protocol, assignments, shard, .. } = selection;
    let NamedPaths { inside, named, outside } = NamedPaths::of(paths, scripts, snapshots)?;
    // The scripts directory need not exist then.
    let is_all_outside = named.is_empty() && !outside.is_empty();
    let found = if is_all_outside { FoundFiles::default() } else { all_scripts(scripts, snapshots)? };
    let case = |script: &PathBuf| Case::new(scripts, snapshots, script);
    let (all, left_out) = with_usual_names(found.scripts, &named, case);
    let no_script = |path: &Path, relative: &Path| no_script_error(path, relative, &found.ignored, &left_out);
    if all.is_empty() && !is_all_outside {
        return Err(no_script(scripts, Path::new("")));
    }
    for (path, relative) in inside.iter().zip(&named) {
        if !all.iter().any(|script| script.starts_with(relative)) {
            return Err(no_script(path, relative));
        }
    }
    let is_named = |script: &Path| named.is_empty() || named.iter().any(|path| script.starts_with(path));
    // Paths that were named may cover all scripts, so this does not depend on whether any were named.
    let is_everything =
        all.iter().all(|script| is_named(script)) && filters.is_empty() && protocol.is_none() && assignments.is_empty();
    // Every shard sees all scripts. Only the first one reports files that belong to no case, so they are named once.
    let reports_strays = is_everything && !is_all_outside && shard.is_none_or(|shard| shard.index() == 1);
    let script_cases: Vec<_> = all.iter().map(|script| ScriptCases::of(case(script))).collect();
    let mut selected = Vec::new();
    for (script, cases) in all.iter().zip(&script_cases) {
        if is_named(script) && matches_filters(&cases.base, filters) {
            selected.push(cases);
        }
    }
    selected.extend(outside.values().filter(|script| matches_filters(&script.base, filters)));
    if selected.is_empty() {
        let filters: Vec<_> = filters.iter().map(|filter| format!("`{filter}`")).collect();
        return Err(ToolError::usage(format!("no script has {} in its path", filters.join(" or "))));
    }
    // Scripts that are not selected matter here too: accepting a selected one would replace their golden files.
    refuse_shared_goldens(&selected, &script_cases)?;
    let mut cases: Vec<_> = selected.iter().flat_map(|script| script.cases(*protocol)).collect();
    if let Some(protocol) = protocol
        && cases.is_empty()
    {
        return Err(ToolError::usage(format!("none of the selected scripts lists the protocol `{}`", protocol.name)));
    }
    let mut gaps = unmatched_filters(filters, &selected);
    let ignored = ignored_cases(selection, &found.ignored, is_named);
    gaps.extend(ignored.iter().filter_map(|(case, entry)| ignored_test_warning(case, entry)));
    narrow(&mut cases, script_cases.iter().chain(selected), assignments)?;
    // A shard may have only skipped cases, so it cannot tell from its own that the suite tests nothing.
    if shard.is_some() && cases.iter().all(|case| matches!(SkipComment::of(&case.script), SkipComment::Reason(_))) {
        gaps.push(Gap::warning(GapKind::NoEvidence, "the cases of all shards are skipped, so nothing is tested"));
    }
    if let Some(shard) = shard {
        cases = cases_of_shard(cases, *shard);
    }
    let goldens = reports_strays.then(|| script_cases.iter().flat_map(ScriptCases::goldens).collect());
    let left_out = if reports_strays { left_out } else { Vec::new() };
    let accepted = script_cases.iter().filter(|script| script.has_golden());
    let accepted_scripts = accepted.map(|script| script.base.script.clone()).collect();
    Ok(FoundScripts { cases, goldens, left_out, accepted_scripts, ignored_files: ignored.len(), gaps })
}

/// Returns the cases that a shard runs, which their positions decide.
fn cases_of_shard(cases: Vec<Case>, shard: Shard) -> Vec<Case> {
    let mut kept = Vec::new();
    for (position, case) in (0..).zip(cases) {
        if shard.holds(position) {
            kept.push(case);
        }
    }
    kept
}

/// Returns the error that `path` has no script. `relative` is the same path below the directory of scripts.
fn no_script_error(path: &Path, relative: &Path, ignored: &[IgnoredEntry], left_out: &[PathBuf]) -> ToolError {
    let path = path.display();
    let overlaps = |entry: &&IgnoredEntry| relative.starts_with(&entry.path) || entry.path.starts_with(relative);
    if let Some(entry) = ignored.iter().find(overlaps) {
        return ToolError::usage(visible(&format!(
            "{path}: no scripts found; {} excludes {}; to run it, remove its line from that file",
            entry.shown_ignore_file(),
            entry.path.display()
        )));
    }
    let rule = "script names must end in .txt, .yaml or .yml, and hidden files are skipped";
    let other = left_out.first().map(|other| format!("; to run {}, name it on the command line", other.display()));
    ToolError::usage(format!("{path}: no scripts found; {rule}{}", other.unwrap_or_default()))
}

/// Returns the ignored files that the paths and filters select, each with the entry that excludes it.
fn ignored_cases<'e>(
    selection: &ScriptSelection,
    ignored: &'e [IgnoredEntry],
    is_named: impl Fn(&Path) -> bool,
) -> Vec<(Case, &'e IgnoredEntry)> {
    let mut cases = Vec::new();
    for entry in ignored {
        for file in entry.files(&selection.scripts) {
            let case = Case::new(&selection.scripts, &selection.snapshots, &file);
            if is_named(&file) && matches_filters(&case, &selection.filters) {
                cases.push((case, entry));
            }
        }
    }
    cases
}

/// Returns a warning if an ignored file is a complete test.
fn ignored_test_warning(case: &Case, entry: &IgnoredEntry) -> Option<Gap> {
    let script = ScriptCases::of(case.clone());
    if !script.is_valid() || !script.is_complete_test() {
        return None;
    }
    let message = format!(
        "{} is a complete test, but {} excludes it; remove its line from that file, and if the test should not run, \
         start it with `# master test: skip REASON`",
        case.script.display(),
        entry.shown_ignore_file()
    );
    Some(Gap::warning(GapKind::NoEvidence, visible(&message)))
}

/// Returns a warning for each filter that matches none of the selected scripts.
fn unmatched_filters(filters: &[String], selected: &[&ScriptCases]) -> Vec<Gap> {
    let mut gaps = Vec::new();
    for filter in filters {
        if !selected.iter().any(|script| matches_filters(&script.base, std::slice::from_ref(filter))) {
            let message = format!("--filter: no script has `{}` in its path; correct or remove it", visible(filter));
            gaps.push(Gap::warning(GapKind::NoEffect, message));
        }
    }
    gaps
}

/// The paths on the command line.
#[derive(Default)]
struct NamedPaths {
    /// The paths in the scripts directory, as typed.
    inside: Vec<PathBuf>,
    /// The paths of `inside`, relative to the scripts directory.
    named: Vec<PathBuf>,
    /// The other scripts by their absolute paths, so that one that is named twice runs once.
    outside: BTreeMap<PathBuf, ScriptCases>,
}

impl NamedPaths {
    fn of(paths: &[PathBuf], scripts: &Path, snapshots: &Path) -> Result<Self, ToolError> {
        let mut sorted = Self::default();
        for path in paths {
            if let Some(relative) = relative_path(path, scripts)? {
                sorted.inside.push(path.clone());
                sorted.named.push(relative);
            } else {
                sorted.outside.insert(absolute(path), ScriptCases::of(outside_case(path, scripts, snapshots)?));
            }
        }
        Ok(sorted)
    }
}

/// Divides the files that were found into scripts, and files that are left out. A file is left out if it has an unusual
/// extension, was not named, and has no golden file of its own. The second list contains only files that can be parsed
/// as scripts.
fn with_usual_names(
    found: Vec<PathBuf>,
    named: &[PathBuf],
    case: impl Fn(&PathBuf) -> Case,
) -> (Vec<PathBuf>, Vec<PathBuf>) {
    let usual: BTreeSet<_> = found.iter().filter(|path| is_script(path)).map(|path| path.with_extension("")).collect();
    let mut left_out = Vec::new();
    let mut scripts = Vec::new();
    for script in found {
        if is_script(&script) || named.contains(&script) {
            scripts.push(script);
            continue;
        }
        let cases = ScriptCases::of(case(&script));
        // The golden file of `a` belongs to `a.txt` if that exists, and not to `a.json`.
        if !usual.contains(&script.with_extension("")) && cases.has_golden() {
            scripts.push(script);
        } else if cases.is_valid() {
            // A file that cannot be parsed is probably no script, and is not worth a remark.
            left_out.push(cases.base.script);
        }
    }
    (scripts, left_out)
}

fn matches_filters(case: &Case, filters: &[String]) -> bool {
    let path = case.script.display().to_string();
    filters.is_empty() || filters.iter().any(|filter| path.contains(filter))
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

/// Fails if a selected script and another script would have their golden files in the same directory.
fn refuse_shared_goldens(selected: &[&ScriptCases], all: &[ScriptCases]) -> Result<(), ToolError> {
    let selected: BTreeSet<_> = selected.iter().map(|script| &script.base.script).collect();
    let is_selected = |one: &Case, other: &Case| selected.contains(&one.script) || selected.contains(&other.script);
    let mut by_golden: BTreeMap<&Path, &Case> = BTreeMap::new();
    for ScriptCases { base, .. } in all {
        if let Some(other) = by_golden.insert(&base.golden, base).filter(|other| is_selected(base, other)) {
            return Err(ToolError::usage(format!(
                "{} and {} differ only in their extension, so they would share the golden directory {}; rename \
                 one of them",
                other.script.display(),
                base.script.display(),
                base.golden.display()
            )));
        }
    }
    // A script `a.txt` for several protocols has the directory `a/raft`, and so has a script `a/raft.txt`.
    let cases: Vec<_> = all.iter().flat_map(|script| script.cases(None)).collect();
    let without_protocol = cases.iter().filter(|case| case.protocol.is_none());
    let without_protocol: BTreeMap<&Path, &Case> = without_protocol.map(|case| (case.golden.as_path(), case)).collect();
    for case in &cases {
        let other = without_protocol.get(case.golden.as_path()).filter(|other| is_selected(case, other));
        if let (Some(protocol), Some(other)) = (case.protocol, other) {
            return Err(ToolError::usage(format!(
                "{} lists several protocols, and its {} case would share the golden directory {} with {}; rename \
                 one of them",
                case.script.display(),
                protocol.name,
                case.golden.display(),
                other.script.display()
            )));
        }
    }
    Ok(())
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

/// The result of searching a directory. Paths are relative to it.
#[derive(Default)]
struct FoundFiles {
    scripts: Vec<PathBuf>,
    ignored: Vec<IgnoredEntry>,
}

/// Returns all scripts below a directory in byte order. The directory of golden files is left out.
fn all_scripts(directory: &Path, snapshots: &Path) -> Result<FoundFiles, ToolError> {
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
