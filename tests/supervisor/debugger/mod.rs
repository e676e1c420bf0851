//! Tests `master debug` with the real gdb. Each session also checks that it has not changed the run.

mod backwards;
mod forwards;
mod tools;

use std::process::{Command, Output};

use test_series::runs_all_cases;

use crate::support::binary::{Run, master_in};
use crate::support::project::Project;

/// If the host has debug information for its C library, reading that takes half of a session.
const WITHOUT_SYSTEM_SYMBOLS: &str = "set debug-file-directory";

/// Returns a project with the script `s.txt` and the program `p`.
fn project_with(script: &str, compiler: &str, source: &str) -> Project {
    let project = Project::with_program("p", &format!("{compiler} tests/supervisor/debugger/{source}"));
    project.write("s.txt", script);
    project
}

/// `run` is what follows that word, and `lines` begin at line 3.
fn c_project(run: &str, lines: &str) -> Project {
    let script = format!("run {run} network=ip\ncluster servers=1\n{lines}\n");
    project_with(&script, "cc -g -w -pthread -Wl,-z,now", "subject.c")
}

fn master(project: &Project, words: &str) -> Command {
    let mut command = master_in(project.path());
    command.args(words.split_whitespace()).env("SHELL", "/bin/sh").env_remove("DEBUGINFOD_URLS");
    command
}

/// Returns standard output, followed by standard error.
fn debug(project: &Project, options: &str, arguments: &[&str]) -> String {
    let output = run(master(project, &format!("debug s.txt --trace-hash {options}")).args(arguments));
    assert!(output.contains("trace hash: ") && !output.contains("differs from"), "{output}");
    // `master` has compared the session with a run of its own, so only CI adds a plain run for every session.
    if runs_all_cases() {
        assert_same_as_plain_run(project, &output);
    }
    output
}

#[track_caller]
fn assert_same_as_plain_run(project: &Project, output: &str) {
    let plain = run(&mut master(project, "s.txt --trace-hash"));
    let hash = plain.lines().find(|line| line.starts_with("trace hash: ")).unwrap();
    assert!(output.contains(hash) && !output.contains("differs from"), "{output}\n{plain}");
}

fn gdb(project: &Project, options: &str, commands: &str) -> String {
    debug(project, &format!("{options} --"), &batch(commands))
}

/// Returns the arguments of gdb for commands that are separated by semicolons.
fn batch(commands: &str) -> Vec<&str> {
    let options = ["-nx", "-batch", "-iex", WITHOUT_SYSTEM_SYMBOLS];
    options.into_iter().chain(commands.split("; ").flat_map(|command| ["-ex", command])).collect()
}

fn run(command: &mut Command) -> String {
    text(&Run::begin(command, "").end())
}

fn text(Output { status, stdout, stderr }: &Output) -> String {
    format!("{}{}{status}", String::from_utf8_lossy(stdout), String::from_utf8_lossy(stderr))
}
