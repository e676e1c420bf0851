//! `master test --review`, on a pseudo-terminal.

use std::path::Path;
use std::process::Command;

use super::folder::{Folder, SMALL};
use crate::support::manual::Page;
use crate::support::pseudo_terminal::seen::Seen;
use crate::support::python::search_path;

const QUESTION_END: &str = "[q]uit: ";

fn on_a_terminal(folder: &Folder, line: &str) -> Seen {
    let programs = Path::new(env!("CARGO_BIN_EXE_master")).parent().unwrap();
    // A shell that starts the tests in the background lets them inherit an ignored SIGINT.
    let mut shell = Command::new("env");
    shell.args(["--default-signal=INT", "sh", "-c", &format!("exec {line}")]).current_dir(folder.path());
    shell.env("PATH", format!("{}:{}", programs.display(), search_path()));
    Seen::start("xterm", shell.env("CI", "false").env("TMPDIR", folder.path()))
}

fn answer(seen: &mut Seen, case: &str, keys: &str) {
    seen.wait_for(&format!("Accept {case}?"));
    seen.wait_for(QUESTION_END);
    seen.press(keys);
}

#[test]
fn the_tutorial_leads_from_an_empty_directory_to_a_reviewed_diff_in_four_commands() {
    let folder = Folder::with(&[]);
    let blocks = Page(include_str!("../../docs/tutorials/first-golden-test.md")).blocks("console").concat();
    let sessions: Vec<_> = blocks.split("$ ").skip(1).map(|session| session.split_once('\n').unwrap()).collect();
    assert_eq!(sessions.len(), 4);
    for (command, shown) in sessions {
        let mut seen = on_a_terminal(&folder, command);
        for line in shown.lines().filter(|line| *line != "...") {
            if let Some((question, typed)) = line.split_once(QUESTION_END) {
                seen.wait_for(&format!("{question}{QUESTION_END}"));
                assert!(folder.read("snapshots/failover/split.txt").contains("blue"));
                seen.press(&format!("{typed}\r"));
            } else {
                // Durations in real time vary.
                seen.wait_for(line.split(" (0.").next().unwrap());
            }
        }
        seen.assert_left(0);
    }
    assert!(folder.read("snapshots/failover/split.txt").contains("green"));
    assert_eq!(folder.test(&[]).code, 0);
}

#[test]
fn only_what_was_shown_and_agreed_to_is_written() {
    let fails = format!("{SMALL}expect get 1 a == 2\n");
    let folder =
        Folder::with(&[("a.txt", SMALL), ("b.txt", &fails), ("c.txt", SMALL), ("d.txt", SMALL), ("e.txt", SMALL)]);
    let mut seen = on_a_terminal(&folder, "master test --review");
    seen.wait_for("+0.000000 joinServer");
    answer(&mut seen, "a", "\r");
    answer(&mut seen, "a", "n\r");
    answer(&mut seen, "c", "v\r");
    seen.wait_for("  0.000000 joinServer");
    folder.write("scripts/c.txt", "wait 1s\n");
    answer(&mut seen, "c", "y\r");
    answer(&mut seen, "d", "q\r");
    seen.wait_for("5 scripts: 1 accepted, 2 new, 1 failed, stopped, 1 without a result");
    seen.assert_left(1);
    assert_eq!(folder.names("snapshots"), ["c"]);
    assert!(folder.read("snapshots/c/transcript.txt").contains("joinServer"));
}

#[test]
fn ctrl_c_and_ctrl_d_accept_nothing() {
    for (key, code) in [("\u{3}", 130), ("\u{4}", 1)] {
        let folder = Folder::with(&[("a.txt", SMALL)]);
        let mut seen = on_a_terminal(&folder, "master test --review");
        answer(&mut seen, "a", key);
        seen.assert_left(code);
        assert!(!folder.has("snapshots"));
    }
}

#[test]
fn a_review_is_refused_without_a_terminal_and_in_ci() {
    let folder = Folder::with(&[("a.txt", SMALL)]);
    assert_eq!(folder.test(&["--review"]).code, 2);
    on_a_terminal(&folder, "env CI=1 master test --review").assert_left(2);
}
