//! `master fmt`: gives scripts the standard layout, or converts them between lines and YAML.
//!
//! No result is written or printed unless it has the same commands as the original, also in each of the other scripts
//! that includes it. An error in one file does not keep the others from being handled.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use rustix::fs::stat;
use splitbrain_commands::{TABLE, parse_checked};
use splitbrain_core::base::{ShellCommand, ToolError, Verdict};
use splitbrain_golden::{has_only_comments, scripts_below};
use splitbrain_os::whole_file::write_whole;
use splitbrain_script::{self as script, Notation, Source};

use crate::arguments::FormatArguments;
use crate::arguments::ParameterOptions;
use crate::shared::input::{Extent, is_standard_input, read_source};
use crate::shared::output::{is_standard_output, print, print_for_reader, tell};
use crate::shared::verdicts::report_error;

/// Formats, converts or checks scripts.
pub fn fmt(arguments: &FormatArguments) -> Result<Verdict, ToolError> {
    let mut verdict = Verdict::Passed;
    let mut files = Vec::new();
    for path in selected_paths(arguments)? {
        match ScriptFile::read(path, arguments) {
            Ok(file) => files.push(file),
            Err(error) => verdict = verdict.max(report_error(error)),
        }
    }
    for file in &files {
        let includers: Vec<_> = files.iter().filter(|other| other.includes(file)).collect();
        if includers.is_empty() && file.may_be_data(arguments) {
            continue;
        }
        verdict = verdict.max(format_file(file, &includers, arguments).unwrap_or_else(report_error));
    }
    Ok(verdict)
}

/// Returns the named files, and the scripts in the named directories. `None` stands for standard input.
fn selected_paths(arguments: &FormatArguments) -> Result<Vec<Option<PathBuf>>, ToolError> {
    let named = &arguments.scripts;
    if named.is_empty() {
        return Ok(vec![None]);
    }
    if !arguments.check && !arguments.write {
        if named.len() > 1 {
            return Err(ToolError::usage("several scripts need --check or --write"));
        }
        if named[0].is_dir() {
            let path = named[0].display();
            return Err(ToolError::usage(format!("`{path}` is a directory, not a script; add --check or --write")));
        }
    }
    let mut paths = Vec::new();
    for path in named {
        if is_standard_input(Some(path)) {
            paths.push(None);
        } else if path.is_dir() {
            paths.extend(scripts_in(path)?.into_iter().map(Some));
        } else {
            paths.push(Some(path.clone()));
        }
    }
    Ok(paths)
}

fn scripts_in(directory: &Path) -> Result<Vec<PathBuf>, ToolError> {
    let scripts = scripts_below(directory)?;
    if scripts.is_empty() {
        let rule = "script names must end in .txt, .yaml or .yml, and hidden, ignored and golden files are skipped";
        return Err(ToolError::usage(format!("{}: no scripts found; {rule}", directory.display())));
    }
    Ok(scripts)
}

/// A script as it was before any file was changed.
struct ScriptFile {
    /// `None` for standard input.
    path: Option<PathBuf>,
    canonical_path: Option<PathBuf>,
    source: Source,
    bytes: Vec<u8>,
    /// The errors that the file has when it runs alone.
    errors: Option<String>,
    /// The canonical paths of the files that it includes, with any of its listed values. Empty if it has errors.
    included: BTreeSet<PathBuf>,
}

impl ScriptFile {
    fn read(path: Option<PathBuf>, arguments: &FormatArguments) -> Result<Self, ToolError> {
        if path.is_none() && arguments.write {
            return Err(ToolError::usage("--write needs the path of a script"));
        }
        let (source, bytes) = read_source(
            path.as_deref(),
            arguments.format,
            Extent::Whole,
            &ParameterOptions::default().for_built_in(true),
        )?;
        match &path {
            Some(path) if bytes.is_empty() => refuse_truncated(path)?,
            None if arguments.check && bytes.trim_ascii().is_empty() => {
                let advice = "name scripts or a directory, as in `master fmt --check scripts`";
                return Err(ToolError::usage(format!("nothing to check: standard input is empty; {advice}")));
            }
            None if arguments.scripts.is_empty() && bytes.trim_ascii().is_empty() => {
                tell("note: standard input is empty; to format files, name them, as in `master fmt --write scripts`");
            }
            Some(_) | None => {}
        }
        let errors = match validate(&source) {
            Ok(()) => None,
            Err(ToolError::Invalid(text)) => Some(text),
            Err(error @ ToolError::Environment(_)) => return Err(error),
        };
        let included = if errors.is_none() { script::expand_each(&TABLE, &source, |_, _| {}) } else { None };
        // A pipe has no canonical path, and no script includes it.
        let canonical_path = path.as_ref().and_then(|path| path.canonicalize().ok());
        Ok(Self { path, canonical_path, source, bytes, errors, included: included.unwrap_or_default() })
    }

    fn includes(&self, other: &Self) -> bool {
        other.canonical_path.as_ref().is_some_and(|path| self.included.contains(path))
    }

    /// Returns whether the file was found in a directory, and has no command that shows it to be a script.
    fn may_be_data(&self, arguments: &FormatArguments) -> bool {
        self.path.is_some() && !self.is_named_in(arguments) && has_only_comments(self.source.text())
    }

    fn is_named_in(&self, arguments: &FormatArguments) -> bool {
        self.path.as_ref().is_some_and(|path| arguments.scripts.contains(path))
    }
}

/// Refuses `master fmt FILE > FILE`, for which the shell has emptied the script before this program started.
fn refuse_truncated(path: &Path) -> Result<(), ToolError> {
    if !stat(path).is_ok_and(|file| is_standard_output(&file)) {
        return Ok(());
    }
    let write = ShellCommand::new("master fmt --write").path(path);
    Err(ToolError::usage(format!(
        "{} is empty: the shell's output redirection truncated it; use `{write}` to format a file in place",
        path.display()
    )))
}

/// Parses a script with each combination of its parameters, and prints the warnings of the first.
fn validate(source: &Source) -> Result<(), ToolError> {
    let script = parse_checked(source, |_| Vec::new())?;
    for gap in script.warnings.gaps() {
        tell(gap.in_script(&script.source_name));
    }
    for assignments in script::matrix(&TABLE, source).into_iter().skip(1) {
        let mut source = source.clone();
        source.assignments = assignments;
        parse_checked(&source, |_| Vec::new())?;
    }
    Ok(())
}

/// Checks a script, or writes it on standard output or in place.
fn format_file(
    file: &ScriptFile,
    includers: &[&ScriptFile],
    arguments: &FormatArguments,
) -> Result<Verdict, ToolError> {
    let name = &file.source.name;
    let conversion = arguments.to.filter(|to| *to != file.source.notation || is_json(&file.source));
    if let Some(errors) = &file.errors {
        if includers.is_empty() {
            tell(errors);
            if file.is_named_in(arguments) && conversion.is_none() {
                tell("note: to format a file that is valid only where it is included, name the including script too");
            }
            return Ok(Verdict::Mistake);
        }
        if conversion.is_some() {
            tell(format_args!("notice: did not convert {name}, which is valid only where it is included"));
            return Ok(Verdict::Passed);
        }
    }
    let result = match conversion {
        Some(to) => script::convert(&TABLE, &file.source, to)?,
        None => script::reformat(&TABLE, &file.source),
    };
    let is_changed = result.text().as_bytes() != file.bytes;
    if is_changed {
        check_meaning(file, &result, includers)?;
    }
    if !arguments.check && !arguments.write {
        return print(result.text());
    }
    if !is_changed {
        return Ok(Verdict::Passed);
    }
    if arguments.write
        && let Some(path) = &file.path
    {
        check_detection(path, &file.source, &result)?;
        write_whole(path, result.text())?;
        return Ok(Verdict::Passed);
    }
    print_for_reader(format!("not formatted: {name}\n"))?;
    Ok(Verdict::Failed)
}

/// Returns whether a script is one pair of braces. Such a script counts as YAML, but `--to yaml` converts it.
fn is_json(source: &Source) -> bool {
    let first = source.text().lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with('#'));
    source.notation == Notation::Yaml && first.is_some_and(|line| line.starts_with('{'))
}

/// Fails unless the result has the same commands as the file, both alone and in the scripts that include it.
fn check_meaning(file: &ScriptFile, result: &Source, includers: &[&ScriptFile]) -> Result<(), ToolError> {
    let changed = if file.errors.is_none() && !script::have_same_plan(&TABLE, &file.source, result) {
        Some(file)
    } else {
        includers.iter().copied().find(|includer| !script::keeps_plan_with(&TABLE, &includer.source, result))
    };
    let Some(changed) = changed else { return Ok(()) };
    Err(ToolError::usage(format!(
        "{} is left as it is, because the result would change the meaning of {}; edit the file manually, or start it \
         with the comment `# master fmt: skip` to keep its layout",
        file.source.name, changed.source.name
    )))
}

/// Fails if `master` would read the rewritten file in the wrong format, since the file keeps its name.
fn check_detection(path: &Path, original: &Source, result: &Source) -> Result<(), ToolError> {
    let detected = Notation::of_file(&result.name, result.text());
    // Such a file needed --format before, and still does.
    let is_as_before =
        original.notation == result.notation && detected == Notation::of_file(&original.name, original.text());
    if detected == result.notation || is_as_before {
        return Ok(());
    }
    let extension = match result.notation {
        Notation::Lines => "txt",
        Notation::Yaml => "yaml",
    };
    let convert = ShellCommand::new("master fmt").option("--to", result.notation.to_string()).path(path);
    let target = ShellCommand::new(">").path(path.with_extension(extension));
    Err(ToolError::usage(format!(
        "{} is left as it is, because `master` would still read it as {detected}; write a new file with `{convert} \
         {target}`, and remove the old one",
        path.display()
    )))
}
