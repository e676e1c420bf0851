//! Runs the commands of the README, and compares its figures with `docs/reference/performance.md`.

use std::fs;
use std::path::Path;
use std::process::Command;

use test_needs::needs;

use crate::support::python::search_path;

const README: &str = include_str!("../../README.md");
/// The files of the repository that the commands read.
const FILES: [&str; 3] = ["scripts/failover.yaml", "examples/etcd.yaml", "examples/disks/early-rename.txt"];

/// Runs each command of the `console` blocks that is selected, and compares its output with the lines below it.
fn check_commands(is_selected: impl Fn(&str) -> bool) {
    let blocks = README.split("```console").skip(1).map(|rest| rest.split("```").next().unwrap());
    let sessions = blocks.flat_map(|block| block.split("\n$ ").skip(1));
    let sessions = sessions.map(|session| session.split_once('\n').unwrap());
    let selected: Vec<_> = sessions.filter(|(command, _)| is_selected(command)).collect();
    assert!(!selected.is_empty());
    for (command, expected) in selected {
        let printed = run(&command.replace("cargo run --", "master"));
        // `...` stands for omitted lines, and a line may end with a duration in real time.
        let mut rest = printed.as_str();
        for (index, part) in expected.split("...\n").enumerate() {
            let part = part.trim_end().strip_suffix(" s)").map_or(part, |part| &part[..part.rfind('(').unwrap()]);
            let start = rest.find(part).filter(|start| index > 0 || *start == 0);
            let start = start.unwrap_or_else(|| panic!("`{command}` does not print:\n{part}\nbut:\n{printed}"));
            rest = &rest[start + part.len()..];
        }
        assert!(expected.contains("...\n") || rest.trim().is_empty(), "`{command}` also prints:\n{rest}");
    }
}

/// Returns the standard output of a command. It runs in a temporary directory, because `explore` saves a script.
fn run(command: &str) -> String {
    let (root, directory) = (Path::new(env!("CARGO_MANIFEST_DIR")), tempfile::tempdir().unwrap());
    for file in FILES {
        let copy = directory.path().join(file);
        fs::create_dir_all(copy.parent().unwrap()).unwrap();
        fs::copy(root.join(file), copy).unwrap();
    }
    let input = README.split_once("$ cat input.txt\n").unwrap().1.split_once("$ ").unwrap().0;
    fs::write(directory.path().join("input.txt"), input).unwrap();
    let programs = Path::new(env!("CARGO_BIN_EXE_master")).parent().unwrap();
    let path = format!("{}:{}", programs.display(), search_path());
    let mut shell = Command::new("sh");
    shell.args(["-c", command]).current_dir(&directory).env("PATH", path).env("TMPDIR", directory.path());
    String::from_utf8(shell.output().unwrap().stdout).unwrap()
}

#[test]
fn the_commands_print_what_the_readme_shows() {
    check_commands(|command| !command.contains("etcd") && !command.contains("crashes"));
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn the_crash_example_prints_what_the_readme_shows() {
    check_commands(|command| command.contains("crashes"));
}

#[needs(etcd, ptrace)]
#[test]
#[ignore = "slow"]
fn the_etcd_example_prints_what_the_readme_shows() {
    check_commands(|command| command.contains("etcd"));
}

#[test]
fn the_figures_are_those_of_the_performance_page() {
    let numbers = |text: &'static str| {
        let words = text.split(|letter: char| !letter.is_ascii_digit() && letter != ',');
        words.map(|word| word.trim_matches(',')).filter(|word| !word.is_empty()).collect::<Vec<_>>()
    };
    let section = README.split("\n## ").find(|section| section.starts_with("Performance")).unwrap();
    let (claimed, measured) = (numbers(section), numbers(include_str!("../../docs/reference/performance.md")));
    assert!(!claimed.is_empty());
    for figure in claimed {
        assert!(measured.contains(&figure), "{figure} is not in docs/reference/performance.md");
    }
}
