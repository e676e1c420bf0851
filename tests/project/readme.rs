//! Runs the commands of the README and of the tutorial on a system, and compares the README's figures with
//! `docs/reference/performance.md`.

use std::path::Path;
use std::process::Command;

use test_needs::needs;
use test_series::one_of;

use crate::support::binary::{golden, path_with_programs};
use crate::support::manual::{Page, read_page};
use crate::support::project::Project;

const README: &str = "README.md";
/// The scripts of the repository that the README shows.
const SCRIPTS: [&str; 3] = ["examples/input.txt", "examples/minority.txt", "scripts/failover.yaml"];
const SYSTEM: &str = "examples/systems/etcd.txt";

/// A command, and the lines below it.
type Session = (&'static str, &'static str);

/// Returns the commands of a page's `console` blocks.
fn sessions(page: &str) -> Vec<Session> {
    let blocks = read_page(page).split("```console").skip(1).map(|rest| rest.split("```").next().unwrap());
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

/// Runs a command, and compares its output with the lines below it.
fn assert_prints((command, expected): Session, directory: &Path) {
    let printed = run(command, directory);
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

/// Returns a directory with the files of a fresh clone that the README uses.
fn clone() -> Project {
    let project = Project::new();
    for path in SCRIPTS.into_iter().chain([SYSTEM]) {
        project.write(path, read_page(path));
    }
    project
}

fn needs_etcd((command, _): &Session) -> bool {
    command.contains("--system")
}

#[test]
fn the_scripts_pass_the_workflow_of_init_under_any_seed() {
    let project = Project::new();
    for name in SCRIPTS {
        project.write(Path::new("scripts").join(Path::new(name).file_name().unwrap()), read_page(name));
    }
    let seeds = format!("1..{}", 40 / one_of(10));
    for options in [&["--accept"][..], &["--seeds", &seeds, "--deny-warnings"]] {
        let output = project.run(&[&["test"], options].concat(), "");
        assert!(output.status.success(), "{}", golden(&output));
    }
}

#[needs(sed)]
#[test]
fn the_commands_print_what_the_readme_shows() {
    let clone = clone();
    let empty = Project::new();
    let mut directory = clone.path();
    for session in sessions(README).into_iter().filter(|session| !needs_etcd(session)) {
        // Each command has its own shell, which would forget a change of directory.
        match session.0 {
            "cd \"$(mktemp -d)\"" => directory = empty.path(),
            "cd -" => directory = clone.path(),
            _ => assert_prints(session, directory),
        }
    }
}

#[needs(etcd, ptrace)]
#[test]
fn the_command_for_etcd_prints_what_the_readme_shows() {
    let session = sessions(README).into_iter().find(needs_etcd).unwrap();
    assert_prints(session, clone().path());
}

#[needs(etcd, sed, ptrace)]
#[test]
#[ignore = "slow"]
fn the_tutorial_on_a_system_prints_what_it_shows() {
    let path = "docs/start/first-system.md";
    let page = Page::read(path);
    let project = Project::new();
    project.write("my-store.txt", page.block("text", "gateway=etcd"));
    project.write("scripts/split.txt", page.block("text", "snapshot"));
    project.write("search.txt", page.block("text", "workload"));
    for session in sessions(path) {
        assert_prints(session, project.path());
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
