//! Chooses the path of the workflow that `master init` writes, and fills in its template.
//!
//! GitHub reads workflows only at the root of a repository, so each project in a repository has a file of its own
//! there. Values reach the shell through the environment, and are never part of a command.

use std::path::{Component, Path, PathBuf};
use std::{env, fs};

use splitbrain_core::base::{SystemError, ToolError};
use splitbrain_golden::PROJECT_SYSTEM;
use splitbrain_golden::SCRIPTS;

use super::install_source::InstallSource;
use crate::arguments::SuitePromise;

const TEMPLATE: &str = include_str!("workflow.yml");
const TEST: &str = "master test";
const WORKFLOWS: &str = ".github/workflows";
/// The name of the file and of the job, for a project at the root of its repository.
const NAME: &str = "splitbrain";
/// The most characters of a project's path in such a name. GitHub limits the name of a job to 100.
const MAX_PATH_IN_NAME: usize = 60;

const SOURCE_KEY: &str = "SPLITBRAIN_SOURCE";
const REVISION_KEY: &str = "SPLITBRAIN_REV";
const DIRECTORY_KEY: &str = "working-directory";

/// The workflow of a project.
pub struct Workflow {
    /// The path of the file, which may exist already.
    pub path: PathBuf,
    /// The text of a new file.
    pub text: String,
}

impl Workflow {
    /// Returns the workflow of a project, whose directory need not exist. Outside a repository, that directory counts
    /// as the root.
    pub fn of(project: &Path, source: &InstallSource, suite: Option<SuitePromise>) -> Result<Self, ToolError> {
        let current = env::current_dir().map_err(SystemError::while_trying(|| "find the working directory".into()))?;
        let project = resolved(&current.join(project));
        // In a worktree or a submodule, `.git` is a file.
        let root = project.ancestors().find(|directory| directory.join(".git").exists()).unwrap_or(&project);
        let directory = working_directory(project.strip_prefix(root).expect("the root is an ancestor"))?;
        let workflows = root.join(WORKFLOWS);
        let name = name_for(directory, &workflows);
        let test = match suite {
            Some(promise) => format!("{TEST} --system {PROJECT_SYSTEM} {SCRIPTS}/{}", promise.word()),
            None => TEST.to_owned(),
        };
        let text = TEMPLATE
            .replacen(TEST, &test, 1)
            .replace(&format!("\n  {NAME}:\n"), &format!("\n  {name}:\n"))
            .replace(&format!("/{NAME}.yml"), &format!("/{name}.yml"))
            .replacen(&entry(REVISION_KEY, ""), &entry(REVISION_KEY, &source.revision), 1)
            .replacen(&entry(SOURCE_KEY, ""), &entry(SOURCE_KEY, &source.url), 1)
            .replacen(&entry(DIRECTORY_KEY, "."), &entry(DIRECTORY_KEY, directory), 1);
        let path = workflows.join(format!("{name}.yml"));
        Ok(Self { path: path.strip_prefix(&current).unwrap_or(&path).to_owned(), text })
    }

    /// Returns a paragraph on the line that the user has yet to fill in, given the text of the file.
    pub fn advice(&self, text: &str, source: &InstallSource) -> Option<String> {
        let path = self.path.display();
        let empty_line = |key| text.lines().position(|line| line.trim() == entry(key, "")).map(|index| index + 1);
        if let Some(line) = empty_line(SOURCE_KEY) {
            return Some(format!(
                "\nThe workflow fails until you fill in line {line} of {path}.\nSet {SOURCE_KEY} there to the URL of a \
                 git repository or release archive of splitbrain.\nSee `master help manual ci`.\n"
            ));
        }
        let line = empty_line(REVISION_KEY).filter(|_| text == self.text && source.is_unpinned())?;
        Some(format!(
            "\nThis program does not know its commit, so the workflow builds the default branch.\nTo pin a commit, set \
             {REVISION_KEY} in line {line} of {path}.\n"
        ))
    }
}

/// Resolves the links and `..` in an absolute path, whose last directories need not exist.
fn resolved(path: &Path) -> PathBuf {
    let mut resolved = PathBuf::new();
    for part in path.components() {
        if part == Component::ParentDir {
            resolved.pop();
        } else {
            resolved.push(part);
            resolved = resolved.canonicalize().unwrap_or(resolved);
        }
    }
    resolved
}

/// Returns the path of a project in its repository, as a workflow has it.
fn working_directory(relative: &Path) -> Result<&str, ToolError> {
    match relative.to_str() {
        Some("") => Ok("."),
        Some(path) if !path.contains(char::is_control) && !path.contains("${{") => Ok(path),
        Some(_) | None => Err(ToolError::usage(format!(
            "a workflow cannot name the directory `{}`; choose a UTF-8 name without control characters and `${{{{`",
            relative.to_string_lossy().escape_debug()
        ))),
    }
}

/// Returns the name of a project's workflow. It has a number if another project has the name: `a/b` and `a-b`.
fn name_for(directory: &str, workflows: &Path) -> String {
    if directory == "." {
        return NAME.to_owned();
    }
    let simplified = |c: char| if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { '-' };
    let first = format!("{NAME}-{}", directory.chars().take(MAX_PATH_IN_NAME).map(simplified).collect::<String>());
    let own_line = entry(DIRECTORY_KEY, directory);
    let is_taken = |name: &str| {
        let path = workflows.join(format!("{name}.yml"));
        let is_own = fs::read_to_string(&path).is_ok_and(|text| text.lines().any(|line| line.trim() == own_line));
        fs::symlink_metadata(&path).is_ok() && !is_own
    };
    let mut name = first.clone();
    let mut number = 1;
    while is_taken(&name) {
        number += 1;
        name = format!("{first}-{number}");
    }
    name
}

/// Returns `KEY: 'VALUE'`. In single quotes, YAML gives a meaning only to the quote itself.
fn entry(key: &str, value: &str) -> String {
    format!("{key}: '{}'", value.replace('\'', "''"))
}
