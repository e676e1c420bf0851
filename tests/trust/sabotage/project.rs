//! The temporary directory of a variant, and the programs that run in it.
//!
//! `master` runs in `work/`, which has only the program and its configuration, so it can also be a submission.

use std::path::PathBuf;
use std::process::Output;
use std::sync::LazyLock;
use std::time::Duration;
use std::{env, fs};

use super::subjects::Subject;
use crate::support::binary::launcher_in;
use crate::support::compiler::compiled;
use crate::support::project::Project;

/// Names another `master` to test, such as that of a release.
const MASTER_VARIABLE: &str = "SPLITBRAIN_SABOTAGE_MASTER";
/// A run that takes longer hangs.
const MAX_RUN_TIME: Duration = Duration::from_secs(300);

static MASTER: LazyLock<PathBuf> = LazyLock::new(|| {
    let path = env::var_os(MASTER_VARIABLE).unwrap_or_else(|| env!("CARGO_BIN_EXE_master").into());
    fs::canonicalize(&path).unwrap_or_else(|error| panic!("{MASTER_VARIABLE}: {}: {error}", path.display()))
});

pub fn create_project(subject: &Subject) -> Project {
    let project = Project::new_in(env!("CARGO_TARGET_TMPDIR"));
    for directory in ["work", "scripts", "snapshots"] {
        fs::create_dir(project.join(directory)).unwrap();
    }
    if !subject.is_planted() {
        let twin = compiled("rustc --edition=2024 -Cstrip=symbols tests/trust/sabotage/twin/main.rs");
        project.install("work/twin", &twin);
    }
    project
}

/// Resolves a path as `master` does.
pub fn resolve(project: &Project, relative: &str) -> PathBuf {
    project.join("work").join(relative)
}

/// Gives the program a bug, or `none`, and forgets what earlier runs showed.
pub fn select_bug(project: &Project, bug: &str) {
    fs::write(witness(project), "").unwrap();
    project.write(resolve(project, "sabotage.conf"), format!("{bug}\n{}\n", witness(project).display()));
}

pub fn has_bug_shown(project: &Project) -> bool {
    fs::read_to_string(witness(project)).unwrap().lines().any(|line| line == "shown")
}

/// Lets the program of a script write to the witness file.
pub fn with_shared_witness(project: &Project, script: &str) -> String {
    let option = format!(" share=\"'{}'\"", witness(project).display());
    let line = |line: &str| [line, if line.starts_with("run \"./twin") { &option } else { "" }, "\n"].concat();
    script.lines().map(line).collect()
}

fn witness(project: &Project) -> PathBuf {
    project.join("witness")
}

/// Runs `master` with arguments that are separated by spaces.
pub fn master(project: &Project, arguments: &str) -> Output {
    let mut command = launcher_in(&*MASTER, &resolve(project, "."));
    command.args(arguments.split_whitespace());
    command.env("TMPDIR", project.temporary()).env("SPLITBRAIN_KEEP_MB", "0");
    assert_cmd::Command::from_std(command).timeout(MAX_RUN_TIME).output().expect("master starts")
}
