//! Runs the commands of the README, and compares its figures with `docs/reference/performance.md`.

use std::fs;
use std::path::Path;
use std::process::Command;

use test_needs::needs;
use test_series::one_of;

use crate::support::binary::{golden, path_with_programs};
use crate::support::manual::read_page;
use crate::support::project::Project;

const README: &str = "README.md";
/// The file of the repository that the commands read.
const SCRIPT: &str = "scripts/failover.yaml";

/// Returns each command of the `console` blocks, with the lines below it.
fn sessions() -> Vec<(&'static str, &'static str)> {
    let blocks = read_page(README).split("```console").skip(1).map(|rest| rest.split("```").next().unwrap());
    let sessions = blocks.flat_map(|block| block.split("\n$ ").skip(1));
    sessions.map(|session| session.split_once('\n').unwrap_or((session, ""))).collect()
}

/// Returns the standard output of a command.
fn run(command: &str, directory: &Path) -> String {
    let path = path_with_programs();
    let mut shell = Command::new("sh");
    shell.args(["-c", command]).current_dir(directory).env("PATH", path).env("TMPDIR", directory);
    // In CI, `master test` refuses to write golden files.
    shell.env_remove("CI").env_remove("TF_BUILD");
    String::from_utf8(shell.output().unwrap().stdout).unwrap()
}

/// Returns the script that the README prints with `cat`.
fn shown_script(name: &str) -> &'static str {
    sessions().into_iter().find(|(command, _)| *command == format!("cat {name}")).unwrap().1
}

#[test]
fn the_scripts_pass_the_workflow_of_init_under_any_seed() {
    let project = Project::new();
    for name in ["input.txt", "minority.txt", SCRIPT] {
        project.write(Path::new("scripts").join(Path::new(name).file_name().unwrap()), shown_script(name));
    }
    let seeds = format!("1..{}", 40 / one_of(10));
    for options in [&["--accept"][..], &["--seeds", &seeds, "--deny-warnings", "--no-earlier-rules"]] {
        let output = project.run(&[&["test"], options].concat(), "");
        assert!(output.status.success(), "{}", golden(&output));
    }
}

#[needs(sed)]
#[test]
fn the_commands_print_what_the_readme_shows() {
    let directory = Project::new();
    for name in ["input.txt", "minority.txt"] {
        directory.write(name, shown_script(name));
    }
    fs::create_dir(directory.join("scripts")).unwrap();
    fs::copy(Path::new(env!("CARGO_MANIFEST_DIR")).join(SCRIPT), directory.join(SCRIPT)).unwrap();
    for (command, expected) in sessions() {
        let printed = run(command, directory.path());
        let mut rest = printed.as_str();
        // A line `...` stands for omitted lines.
        let parts: Vec<_> = expected.split("...").map(|part| part.trim_matches('\n')).collect();
        for (index, part) in parts.iter().enumerate() {
            let start = rest.find(part).filter(|start| index > 0 || *start == 0);
            let start = start.unwrap_or_else(|| panic!("`{command}` does not print:\n{part}\nbut:\n{printed}"));
            rest = &rest[start + part.len()..];
        }
        assert!(parts.len() > 1 || rest.trim().is_empty(), "`{command}` also prints:\n{rest}");
    }
}

#[test]
fn the_metrics_are_those_of_the_performance_page() {
    let numbers = |text: &'static str| {
        let words = text.split(|letter: char| !letter.is_ascii_digit() && letter != ',');
        words.map(|word| word.trim_matches(',')).filter(|word| !word.is_empty()).collect::<Vec<_>>()
    };
    let section = read_page(README).split("\n## ").find(|section| section.starts_with("Performance")).unwrap();
    let (claimed, measured) = (numbers(section), numbers(read_page("docs/reference/performance.md")));
    assert!(!claimed.is_empty());
    for figure in claimed {
        assert!(measured.contains(&figure), "{figure} is not in docs/reference/performance.md");
    }
}
