//! `master fmt`: writes a script in its canonical form, in lines or in YAML.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use rustix::fs::stat;
use splitbrain_core::base::{ShellCommand, ToolError, Verdict};
use splitbrain_host::whole_file::write_whole;
use splitbrain_script::{self as script, Source};
use splitbrain_sim::experiment::{TABLE, parse_checked};

use crate::arguments::FormatArguments;
use crate::common::{
    Extent, explain, is_standard_input, is_standard_output, print, print_for_reader, read_source, tell,
};

/// Formats or checks scripts. An error in one of them does not keep the others from being handled.
pub fn fmt(arguments: &FormatArguments) -> Result<Verdict, ToolError> {
    let paths = &arguments.scripts;
    if paths.len() <= 1 {
        return format_one(paths.first().map(PathBuf::as_path), arguments);
    }
    if !arguments.check && !arguments.write {
        return Err(ToolError::usage("several scripts need --check or --write"));
    }
    let (mut verdict, mut included, mut invalid) = (Verdict::Passed, BTreeSet::new(), Vec::new());
    for path in paths {
        match format_one(Some(path), arguments) {
            Ok(result) => {
                verdict = verdict.max(result);
                included.extend(included_by(path, arguments));
            }
            Err(ToolError::Invalid(text)) => invalid.push((path, text)),
            Err(ToolError::Environment(error)) => verdict = verdict.max(explain(error)),
        }
    }
    for (path, text) in invalid {
        // The canonical form of such a file depends on the nodes of the script that includes it.
        if path.canonicalize().is_ok_and(|path| included.contains(&path)) {
            tell(format_args!("notice: skipped {}, which is valid only where it is included", path.display()));
        } else {
            tell(text);
            verdict = verdict.max(Verdict::Mistake);
        }
    }
    Ok(verdict)
}

/// Returns the files that a script includes with any of its listed values.
fn included_by(path: &Path, arguments: &FormatArguments) -> BTreeSet<PathBuf> {
    let Ok(mut source) = Source::from_file(path) else { return BTreeSet::new() };
    source.notation = arguments.format.unwrap_or(source.notation);
    script::expand_each(&TABLE, &source, |_, _| {}).unwrap_or_default()
}

/// Checks a script, or writes it on standard output or in place.
fn format_one(path: Option<&Path>, arguments: &FormatArguments) -> Result<Verdict, ToolError> {
    let path = path.filter(|path| !is_standard_input(Some(path)));
    let (source, bytes) = read_source(path, arguments.format, Extent::Whole, &[])?;
    // `master fmt FILE > FILE`: the shell has truncated the script before this program started.
    if let Some(path) = path.filter(|path| bytes.is_empty() && stat(*path).is_ok_and(|file| is_standard_output(&file)))
    {
        let (write, path) = (ShellCommand::new("master fmt --write").path(path), path.display());
        return Err(ToolError::usage(format!(
            "{path} is empty: the shell's output redirection truncated it; use `{write}` to format a file in \
             place"
        )));
    }
    let script = parse_checked(&source, |_| Vec::new())?;
    for gap in script.warnings.gaps() {
        tell(gap.in_script(&script.source_name));
    }
    let to = arguments.to.unwrap_or(source.notation);
    let text =
        if script.is_expanded { script::format_source(&TABLE, &source, to)? } else { script::print(&script, to) };
    if arguments.check {
        if text.as_bytes() == bytes {
            return Ok(Verdict::Passed);
        }
        print_for_reader(format!("not formatted: {}\n", source.name))?;
        return Ok(Verdict::Failed);
    }
    let destination = if arguments.write { path } else { None };
    match destination {
        Some(path) if text.as_bytes() != bytes => write_whole(path, &text)?,
        Some(_) => {}
        None if arguments.write => {
            return Err(ToolError::usage("--write needs the path of a script"));
        }
        None => return print(text),
    }
    Ok(Verdict::Passed)
}
