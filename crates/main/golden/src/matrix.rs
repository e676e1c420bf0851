//! Selects cases by the directives of their scripts: the values of `param`, and the files that `include` names.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use splitbrain_core::base::ToolError;
use splitbrain_script::Assignment;

use crate::case::{Case, ScriptCases};

/// Removes the cases of the incomplete files that `scripts` include, and those that lack one of the `wanted` values.
pub(super) fn narrow<'s>(
    cases: &mut Vec<Case>,
    scripts: impl Iterator<Item = &'s ScriptCases>,
    wanted: &[Assignment],
) -> Result<(), ToolError> {
    let scripts: Vec<_> = scripts.collect();
    refuse_shared_directory(cases, &scripts)?;
    remove_fragments(cases, &scripts)?;
    for assignment in wanted {
        cases.retain(|case| case.assignments.contains(assignment));
        if cases.is_empty() {
            let Assignment { name, value } = assignment;
            return Err(ToolError::usage(format!(
                "no selected case has {assignment}; list the value, as in `param {name} = DEFAULT | {value}`, or run \
                 the script without golden files: `master --set NAME=VALUE SCRIPT`"
            )));
        }
    }
    Ok(())
}

/// Removes the cases of fragments: files that a script includes, and that are no complete tests.
fn remove_fragments(cases: &mut Vec<Case>, scripts: &[&ScriptCases]) -> Result<(), ToolError> {
    let included = scripts.iter().flat_map(|script| script.included.clone()).collect();
    // Files that only include each other must run, or nobody would see their error.
    let roots = scripts.iter().filter(|script| !is_among(script, &included));
    let included_by_roots = roots.flat_map(|script| script.included.clone()).collect();
    for script in scripts {
        if !is_among(script, &included_by_roots) || script.is_complete_test() {
            continue;
        }
        cases.retain(|case| case.script != script.base.script);
        if cases.is_empty() {
            let path = script.base.script.display();
            return Err(ToolError::usage(format!("{path} is included by another script; test that one")));
        }
    }
    Ok(())
}

fn is_among(script: &ScriptCases, canonical_paths: &BTreeSet<PathBuf>) -> bool {
    // Most suites include nothing, and then no path has to be resolved.
    !canonical_paths.is_empty() && script.base.script.canonicalize().is_ok_and(|path| canonical_paths.contains(&path))
}

/// Fails if the case `n=3` of a script `a.txt` meets a script `a/n=3.txt`.
fn refuse_shared_directory(cases: &[Case], scripts: &[&ScriptCases]) -> Result<(), ToolError> {
    let selected: BTreeMap<_, _> = cases.iter().map(|case| (&case.golden, case)).collect();
    let directories = cases.iter().map(|case| case.golden.as_path()).collect();
    let overlapping = scripts.iter().filter(|script| script.overlaps(&directories));
    for other in overlapping.flat_map(|script| script.cases(None)) {
        if let Some(case) = selected.get(&other.golden).filter(|case| case.assignments != other.assignments) {
            let one = case.shown();
            let other = other.shown();
            let golden = case.golden.display();
            return Err(ToolError::usage(format!(
                "{one} and {other} would share the golden directory {golden}; rename one of them"
            )));
        }
    }
    Ok(())
}
