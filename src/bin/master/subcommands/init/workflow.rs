//! Chooses the path of the workflow that `master init` writes, and fills in its template.
//!
//! GitHub reads workflows only at the root of a repository, so each project in a repository has a file of its own
//! there. Values reach the shell through the environment, and are never part of a command.

use std::path::{Component, Path, PathBuf};
use std::{env, fs};

use splitbrain_core::base::{SystemError, ToolError};

use super::install_source::InstallSource;

const TEMPLATE: &str = include_str!("workflow.yml");
const WORKFLOWS: &str = ".github/workflows";
/// The name of the file and of the job, for a project at the root of its repository.
const NAME: &str = "splitbrain";
/// The most characters of a project's path in such a name. GitHub limits the name of a job to 100.
const MAX_PATH_IN_NAME: usize = 60;

const SOURCE_KEY: &str = "SPLITBRAIN_SOURCE";
const REVISION_KEY: &str = "SPLITBRAIN_REV";
const DIRECTORY_KEY: &str = "working-directory";
/// Marks the step that installs the user's system.
const EDIT_MARK: &str = "EDIT THIS STEP";

/// The workflow of a project.
pub struct Workflow {
    /// The path of the file, which may exist already.
    pub path: PathBuf,
    /// The name of the job, and of the file.
    name: String,
    /// The path of the project in its repository.
    directory: String,
}

impl Workflow {
    /// Returns the workflow of a project, whose directory need not exist. Outside a repository, that directory counts
    /// as the root.
    pub fn of(project: &Path) -> Result<Self, ToolError> {
        let current = env::current_dir().map_err(SystemError::while_trying(|| "find the working directory".into()))?;
        let project = resolved(&current.join(project));
        // In a worktree or a submodule, `.git` is a file.
        let root = project.ancestors().find(|directory| directory.join(".git").exists()).unwrap_or(&project);
        let directory = working_directory(project.strip_prefix(root).expect("the root is an ancestor"))?;
        let workflows = root.join(WORKFLOWS);
        let name = name_for(directory, &workflows);
        let path = workflows.join(format!("{name}.yml"));
        Ok(Self {
            path: path.strip_prefix(&current).unwrap_or(&path).to_owned(),
            name,
            directory: directory.to_owned(),
        })
    }

    /// Returns the text of a new file.
    pub fn text(&self, source: &InstallSource) -> String {
        TEMPLATE
            .replacen(&format!("\n  {NAME}:\n"), &format!("\n  {}:\n", self.name), 1)
            .replacen(&entry(REVISION_KEY, ""), &entry(REVISION_KEY, &source.revision), 1)
            .replacen(&entry(SOURCE_KEY, ""), &entry(SOURCE_KEY, &source.url), 1)
            .replacen(&entry(DIRECTORY_KEY, "."), &entry(DIRECTORY_KEY, &self.directory), 1)
    }

    /// Returns what the user may have to change in a new file, each with its line.
    pub fn advice(&self, source: &InstallSource) -> String {
        let place = |text: &str| {
            let index = TEMPLATE.lines().position(|line| line.contains(text)).expect("the template has this text");
            format!("{}:{}", self.path.display(), index + 1)
        };
        let mut advice = format!("If your tests start your own programs, install them at {}.\n", place(EDIT_MARK));
        if let Some(requirement) = source.requirement() {
            advice += &format!(
                "GitHub's runners lack {requirement}. Use a runner of your own, or a public URL at {}.\n",
                place(&entry(SOURCE_KEY, ""))
            );
        }
        if source.is_unpinned() {
            advice += &format!(
                "This program does not know its commit, so the workflow builds the default branch. Pin a commit at {}.\n",
                place(&entry(REVISION_KEY, ""))
            );
        }
        advice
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
