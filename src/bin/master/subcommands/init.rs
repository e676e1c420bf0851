//! `master init`: writes a first test with its golden files or a suite of scenarios, and a workflow for GitHub Actions.
//!
//! No existing file is changed, and no file is written if an argument is refused. The golden files are embedded, so
//! nothing runs.

mod install_source;
mod new_files;
mod workflow;

use std::fs;
use std::path::{Path, PathBuf};

use splitbrain_core::base::{ShellCommand, ToolError, Verdict};
use splitbrain_golden::PROJECT_SYSTEM;
use splitbrain_golden::{IGNORE_FILE, SCRIPTS, SNAPSHOTS, TRANSCRIPT, foreign_files, ignore_file_text};

use crate::arguments::SuitePromise;
use crate::shared::output::{print, print_for_reader};
use install_source::InstallSource;
use new_files::create_all;
use workflow::Workflow;

const SCRIPT: &str = "failover.yaml";

const GIT_ATTRIBUTES: &str =
    "# Golden files are compared byte by byte, so git must not convert their line endings.\n* -text\n";

const COMMANDS: &str = "  master test                   # run the tests
  master test --review          # review and accept changes
  master fmt --check scripts    # check the layout of the scripts
";

const SUITE_COMMANDS: &str = "  master test --system built-in        # see the scenarios pass on the built-in servers
  $EDITOR my-store.txt                 # describe your store
  master doctor --system my-store.txt  # try each part of it once
  master test                          # run the scenarios on it
";

/// Writes the files that are missing in `directory`, or else in the working directory. `url` and `revision` say from
/// where the workflow installs splitbrain.
pub fn init(
    directory: Option<&Path>,
    suite: Option<SuitePromise>,
    url: Option<String>,
    revision: Option<String>,
) -> Result<Verdict, ToolError> {
    let source = InstallSource::new(url, revision)?;
    let project = directory.unwrap_or(Path::new(""));
    let workflow = Workflow::of(project, &source, suite)?;
    let is_kept = exists(&workflow.path);
    // An unreadable file is kept like any other that differs from the new workflow.
    let kept_text = fs::read_to_string(&workflow.path).unwrap_or_default();
    if is_kept && !source.url.is_empty() && kept_text != workflow.text {
        return Err(ToolError::usage(format!(
            "--source cannot be applied, because {} already exists; edit that file, or remove it and try again",
            workflow.path.display()
        )));
    }
    ignore_foreign_files(project)?;
    let commands = match suite {
        Some(promise) => write_suite(project, promise).map(|()| SUITE_COMMANDS)?,
        None => write_first_test(project).map(|()| COMMANDS)?,
    };
    let attributes = project.join(SNAPSHOTS).join(".gitattributes");
    if !exists(&attributes) {
        create(&attributes, GIT_ATTRIBUTES)?;
    }
    if is_kept {
        keep(&workflow.path)?;
    } else {
        create(&workflow.path, &workflow.text)?;
    }
    let enter = directory.map(|directory| format!("  {}\n", ShellCommand::new("cd").path(directory)));
    let advice = workflow.advice(if is_kept { &kept_text } else { &workflow.text }, &source);
    print(format!("\nNext:\n{}{commands}{}", enter.unwrap_or_default(), advice.unwrap_or_default()))
}

/// Lists files such as `scripts/requirements.txt` in an ignore file, because `master test` would run them.
fn ignore_foreign_files(project: &Path) -> Result<(), ToolError> {
    let scripts = project.join(SCRIPTS);
    let foreign = if scripts.is_dir() { foreign_files(&scripts, &project.join(SNAPSHOTS))? } else { Vec::new() };
    if foreign.is_empty() {
        return Ok(());
    }
    let ignore_file = scripts.join(IGNORE_FILE);
    let heading = if exists(&ignore_file) {
        keep(&ignore_file)?;
        "add these files to it, because they are not scripts:"
    } else {
        create(&ignore_file, &ignore_file_text(&foreign))?;
        "it lists these files, which are not scripts:"
    };
    let mut text = format!("        {heading}\n");
    for path in &foreign {
        text += &format!("          {}\n", path.display());
    }
    print_for_reader(text)
}

fn write_first_test(project: &Path) -> Result<(), ToolError> {
    let script = project.join(SCRIPTS).join(SCRIPT);
    let golden = project.join(SNAPSHOTS).join(SCRIPT).with_extension("");
    // A script and its golden files belong together, and scripts that differ only in their extension would share them.
    let scripts = ["yaml", "yml", "txt", "json"].map(|extension| script.with_extension(extension));
    if let Some(existing) = scripts.iter().chain([&golden]).find(|path| exists(path)) {
        return keep(existing);
    }
    create_together(&[
        (script, include_str!("init/failover.yaml")),
        (golden.join(TRANSCRIPT), include_str!("init/transcript.txt")),
        (golden.join("split.txt"), include_str!("init/split.txt")),
    ])
}

fn write_suite(project: &Path, promise: SuitePromise) -> Result<(), ToolError> {
    let scripts = project.join(SCRIPTS);
    let directory = scripts.join(promise.word());
    // The user may have deleted scenarios that do not apply, and these must not come back.
    if exists(&directory) {
        keep(&directory)?;
    } else {
        let scenarios: Vec<_> =
            promise.scenarios().into_iter().map(|(path, text)| (scripts.join(path), text)).collect();
        create_all(&scenarios)?;
        print_for_reader(format!("created {}, with {} files\n", directory.display(), scenarios.len()))?;
    }
    let system = project.join(PROJECT_SYSTEM);
    if exists(&system) {
        keep(&system)
    } else {
        create(&system, &include_str!("init/my-store.txt").replace("PROMISE", promise.word()))
    }
}

/// Returns whether a name is taken, if only by a dangling link.
fn exists(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok()
}

fn keep(path: &Path) -> Result<(), ToolError> {
    print_for_reader(format!("kept    {}, which already exists\n", path.display()))
}

fn create(path: &Path, text: &str) -> Result<(), ToolError> {
    create_together(&[(path.to_owned(), text)])
}

fn create_together(files: &[(PathBuf, &str)]) -> Result<(), ToolError> {
    create_all(files)?;
    for (path, _) in files {
        print_for_reader(format!("created {}\n", path.display()))?;
    }
    Ok(())
}
