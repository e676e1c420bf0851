//! No check passes, or blames a program, without evidence.

mod early_exits;
mod excuses;
mod expectations;
mod expected_violations;
mod faults;
mod gaps;
mod grading;
mod hints;
mod misses;
mod replays;
mod results;
mod roles;
mod searches;
mod table;
mod unchecked;
mod verify_all;

use crate::support::binary::golden;
use crate::support::project::Project;

/// Returns a project with the script `s.txt` and the server `idle.py`.
fn project_with(script: &str) -> Project {
    Project::with_files(&[("s.txt", script), ("idle.py", include_str!("programs/idle.py"))])
}

/// Runs `master` with arguments that are separated by spaces. Returns its exit code and all its output.
fn master(project: &Project, arguments: &str) -> String {
    golden(&project.run_line(arguments))
}

#[track_caller]
fn assert_says(output: &str, code: i32, part: &str) {
    let is_right = output.starts_with(&format!("exit code: {code}\n")) && output.contains(part);
    assert!(is_right, "expected exit code {code} and `{part}`:\n{output}");
}
