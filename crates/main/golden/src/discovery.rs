//! Selects the cases to run among the files that `script_files.rs` finds.
//!
//! Every regular file with the extension of a script is a script, unless it is hidden or an ignore file lists it.
//! A file with another extension that `master` runs (`A.TXT`, `b.json`) counts as a script only if it is named on the
//! command line or has a golden file. Otherwise it is reported as left out. Cases are in the byte order of the scripts'
//! paths, but searches come last, the shortest first.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use splitbrain_core::base::{Shard, ToolError};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_protocols::Protocol;
use splitbrain_script::Assignment;

use crate::case::{Case, ScriptCases, is_script};
use crate::difference::visible;
use crate::ignore_file::IgnoredEntry;
use crate::marks::ScenarioKind;
use crate::matrix::narrow;
use crate::named_paths::NamedPaths;
use crate::script_files::{FoundFiles, all_scripts};
use crate::skipping::SkipComment;
use crate::system_file::SystemFile;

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
    /// The system on which the scripts run.
    pub system: Option<SystemFile>,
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
    /// The prerequisites in the scripts directory that run on a system, whether they are selected or not.
    pub(super) prerequisites: Vec<Case>,
    /// The directories of the golden files of all scripts. `None` if only some scripts are selected, and in every shard
    /// but the first.
    pub(super) goldens: Option<BTreeSet<PathBuf>>,
    /// Scripts that are not run, because of their extensions.
    pub(super) left_out: Vec<PathBuf>,
    /// The selected scripts in the scripts directory that have a transcript for at least one of their cases.
    pub(super) accepted_scripts: BTreeSet<PathBuf>,
    /// Whether any script in that directory has a transcript, even if it is not selected.
    pub(super) has_transcripts: bool,
    /// How many files would be selected as scripts, if no ignore file listed them.
    pub(super) ignored_files: usize,
    /// Warnings about ignored tests, and about parts of the selection that select nothing.
    pub(super) gaps: Vec<Finding>,
}

/// Finds the selected scripts.
///
/// # Errors
/// A path is absent or not a script; two scripts share a directory of golden files;
/// or a directory cannot be read.
pub(super) fn discover(selection: &ScriptSelection) -> Result<FoundScripts, ToolError> {
    let ScriptSelection { scripts, snapshots, paths, filters, protocol, assignments, system, shard, .. } = selection;
    let NamedPaths { inside, named, outside } = NamedPaths::of(paths, scripts, snapshots, system.as_ref())?;
    // The scripts directory need not exist then.
    let is_all_outside = named.is_empty() && !outside.is_empty();
    let found = if is_all_outside { FoundFiles::default() } else { all_scripts(scripts, snapshots)? };
    let case = |script: &PathBuf| Case::new(scripts, snapshots, script).on(system.as_ref());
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
        if is_named(script)
            && matches_filters(&cases.base, filters)
            && (named.contains(script) || !cases.is_system_file())
        {
            selected.push(cases);
        }
    }
    let accepted = selected.iter().filter(|script| script.has_golden());
    let accepted_scripts = accepted.map(|script| script.base.script.clone()).collect();
    selected.extend(outside.values().filter(|script| matches_filters(&script.base, filters)));
    if selected.is_empty() && filters.is_empty() {
        return Err(ToolError::usage(format!("{}: no scripts found; it has only system files", scripts.display())));
    }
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
    // A search takes long, and a named scenario explains a failure better. An optional search runs only if the user has
    // asked for it, so it does not wait for the others.
    cases
        .sort_by_key(|case| case.marks.search.as_ref().map(|search| (case.marks.optional.is_none(), search.schedules)));
    narrow(&mut cases, script_cases.iter().chain(selected), assignments)?;
    // A shard may have only skipped cases, so it cannot tell from its own that the suite tests nothing.
    if shard.is_some() && cases.iter().all(|case| matches!(SkipComment::of_case(case), SkipComment::Reason(_))) {
        gaps.push(Finding::new(Code::NothingTested, "the cases of all shards are skipped, so nothing is tested"));
    }
    if let Some(shard) = shard {
        cases = cases_of_shard(cases, *shard);
    }
    let goldens = reports_strays.then(|| script_cases.iter().flat_map(ScriptCases::goldens).collect());
    let left_out = if reports_strays { left_out } else { Vec::new() };
    let has_transcripts = script_cases.iter().any(ScriptCases::has_golden);
    let is_prerequisite =
        |case: &&Case| case.marks.scenario == Some(ScenarioKind::Prerequisite) && case.system.is_some();
    let prerequisites = script_cases.iter().map(|script| &script.base).filter(is_prerequisite).cloned().collect();
    Ok(FoundScripts {
        cases,
        prerequisites,
        goldens,
        left_out,
        accepted_scripts,
        has_transcripts,
        ignored_files: ignored.len(),
        gaps,
    })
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
fn ignored_test_warning(case: &Case, entry: &IgnoredEntry) -> Option<Finding> {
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
    Some(Finding::new(Code::IgnoredTest, visible(&message)))
}

/// Returns a warning for each filter that matches none of the selected scripts.
fn unmatched_filters(filters: &[String], selected: &[&ScriptCases]) -> Vec<Finding> {
    let mut gaps = Vec::new();
    for filter in filters {
        if !selected.iter().any(|script| matches_filters(&script.base, std::slice::from_ref(filter))) {
            let message = format!("--filter: no script has `{}` in its path; correct or remove it", visible(filter));
            gaps.push(Finding::new(Code::UnusedSelection, message));
        }
    }
    gaps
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

/// Fails if a selected script and another script would have their golden files in the same directory.
fn refuse_shared_goldens(selected: &[&ScriptCases], all: &[ScriptCases]) -> Result<(), ToolError> {
    let directories = selected.iter().map(|script| script.base.golden.as_path()).collect();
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
    let overlapping = all.iter().filter(|script| script.overlaps(&directories));
    let cases: Vec<_> = overlapping.flat_map(|script| script.cases(None)).collect();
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
