//! `master explore merge`: merges the results of all shards of a search.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Deserializer;
use serde_json::value::RawValue;
use splitbrain_core::base::{SystemError, ToolError, Verdict};
use splitbrain_explore::merge;

use crate::arguments::MergeArguments;
use crate::shared::findings::{check_out, print_report, verdict_of};

/// The extension of files with results.
const EXTENSION: &str = "json";

/// Merges the results in a directory. Also saves the found scripts, because another machine may have saved them on its
/// own disk.
pub fn merge_results(arguments: &MergeArguments) -> Result<Verdict, ToolError> {
    check_out(&arguments.out)?;
    let directory = &arguments.results;
    let files = read_results(directory)?;
    let name = directory.display();
    let invalid = |error| ToolError::Invalid(format!("error: cannot merge the results in `{name}`: {error}"));
    let mut report = merge(&files).map_err(invalid)?;
    for found in report.found.iter_mut().chain(&mut report.found_later) {
        let name = found.saved.as_ref().and_then(|path| path.file_name().map(PathBuf::from));
        if let Some(name) = name {
            found.save(&arguments.out, &name)?;
        }
    }
    print_report(&report, arguments.output)?;
    Ok(verdict_of(&report, arguments.warnings))
}

/// Returns the results in a file. If it has several, each name gets a number.
fn results_of(name: &str, text: &str) -> Vec<(String, String)> {
    let results: Result<Vec<Box<RawValue>>, _> = Deserializer::from_str(text).into_iter().collect();
    match results {
        Ok(several) if several.len() > 1 => {
            (1..).zip(several).map(|(number, one)| (format!("{name}, result {number}"), one.get().to_owned())).collect()
        }
        Ok(_) | Err(_) => vec![(name.to_owned(), text.to_owned())],
    }
}

/// Returns the names and texts of all results in a directory, in the order of their names.
fn read_results(directory: &Path) -> Result<Vec<(String, String)>, ToolError> {
    if !directory.is_dir() {
        let text = format!(
            "error: `{}` is not a directory; expected the directory that contains the results of all shards",
            directory.display()
        );
        return Err(ToolError::Invalid(text));
    }
    let unreadable = |path: &Path, source| SystemError { attempt: format!("read {}", path.display()), source };
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).map_err(|error| unreadable(directory, error))? {
        let path = entry.map_err(|error| unreadable(directory, error))?.path();
        if path.extension().is_some_and(|extension| extension == EXTENSION) {
            let text = fs::read(&path).map_err(|error| unreadable(&path, error))?;
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            files.extend(results_of(&name, &String::from_utf8_lossy(&text)));
        }
    }
    files.sort();
    Ok(files)
}
