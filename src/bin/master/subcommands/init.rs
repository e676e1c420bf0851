//! `master init`: writes a first test with its golden files or a suite of scenarios. Given a source from which to
//! install splitbrain, it also writes a workflow for GitHub Actions.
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
use crate::shared::output::{print, print_for_reader, prose};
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
    let source = url.map(|url| InstallSource::new(url, revision)).transpose()?;
    let project = directory.unwrap_or(Path::new(""));
    let workflow = Workflow::of(project)?;
    if let Some(source) = &source {
        refuse_other_workflow(&workflow, source)?;
    }
    // A project that asks only for its workflow must not get a test that it has deleted, or that its system would fail.
    let has_tests = exists(&project.join(SCRIPTS)) && exists(&project.join(SNAPSHOTS));
    let is_only_workflow = source.is_some() && suite.is_none() && has_tests;
    let mut paragraphs = Vec::new();
    if !is_only_workflow {
        let commands = write_tests(project, suite)?;
        let enter = directory.map(|directory| format!("  {}\n", ShellCommand::new("cd").path(directory)));
        paragraphs.push(format!("Next:\n{}{commands}", enter.unwrap_or_default()));
    }
    if exists(&workflow.path) {
        keep(&workflow.path)?;
    } else if let Some(source) = &source {
        create(&workflow.path, &workflow.text(source))?;
        paragraphs.push(prose(&workflow.advice(source)));
    } else {
        paragraphs.push(advice_without_source(directory));
    }
    print(paragraphs.iter().map(|paragraph| format!("\n{paragraph}")).collect::<String>())
}

/// Returns an error if an existing workflow would leave `--source` without an effect.
fn refuse_other_workflow(workflow: &Workflow, source: &InstallSource) -> Result<(), ToolError> {
    let is_same = fs::read_to_string(&workflow.path).is_ok_and(|text| text == workflow.text(source));
    if is_same || !exists(&workflow.path) {
        return Ok(());
    }
    Err(ToolError::usage(format!(
        "--source cannot be applied, because {} already exists; edit that file, or remove it and try again",
        workflow.path.display()
    )))
}

fn advice_without_source(directory: Option<&Path>) -> String {
    let mut command = ShellCommand::new("master init");
    if let Some(directory) = directory {
        command = command.path(directory);
    }
    format!(
        "A workflow for GitHub Actions needs the URL of a git repository or a release\n\
         archive of splitbrain (see `master help manual ci`). To add one, run here:\n  \
         {command} --source URL\n"
    )
}

/// Writes the first test or a suite. Returns the commands to try next.
fn write_tests(project: &Path, suite: Option<SuitePromise>) -> Result<&'static str, ToolError> {
    ignore_foreign_files(project)?;
    let commands = match suite {
        Some(promise) => write_suite(project, promise).map(|()| SUITE_COMMANDS)?,
        None => write_first_test(project).map(|()| COMMANDS)?,
    };
    let attributes = project.join(SNAPSHOTS).join(".gitattributes");
    if !exists(&attributes) {
        create(&attributes, GIT_ATTRIBUTES)?;
    }
    Ok(commands)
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
