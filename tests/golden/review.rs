//! `master test --review`, on a pseudo-terminal.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use test_needs::needs;
use test_series::one_of;

use super::SMALL;
use crate::support::binary::path_with_programs;
use crate::support::files::files_below;
use crate::support::manual::Page;
use crate::support::project::Project;
use crate::support::pseudo_terminal::seen::Seen;

const QUESTION_END: &str = "[q]uit: ";

fn on_a_terminal(folder: &Project, line: &str) -> Seen {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("exec {line}")]).current_dir(folder.path());
    shell.env("PATH", path_with_programs());
    Seen::start("xterm", shell.env("CI", "false").env("TMPDIR", folder.path()))
}

fn answer(seen: &mut Seen, case: &str, keys: &str) {
    seen.wait_for(&format!("Accept {case}?"));
    seen.wait_for(QUESTION_END);
    seen.press(keys);
}

#[needs(sed)]
#[test]
fn the_tutorial_leads_from_an_empty_directory_to_a_reviewed_diff_in_four_commands() {
    let folder = Project::new();
    let blocks = Page::read("docs/start/first-golden-test.md").blocks("console").concat();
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
    let folder = Project::with_scripts(&[
        ("a.txt", SMALL),
        ("b.txt", &fails),
        ("c.txt", SMALL),
        ("d.txt", SMALL),
        ("e.txt", SMALL),
    ]);
    let mut seen = on_a_terminal(&folder, "master test --review");
    seen.wait_for("+0.000000 joinServer");
    answer(&mut seen, "a", "\r");
    answer(&mut seen, "a", "n\r");
    answer(&mut seen, "c", "v\r");
    seen.wait_for("  0.000000 joinServer");
    folder.write("scripts/c.txt", "wait 1s\n");
    answer(&mut seen, "c", "y\r");
    answer(&mut seen, "d", "q\r");
    seen.wait_for("5 scripts: 1 accepted, 2 new, 1 failed, 1 did not finish because the suite stopped early");
    seen.assert_left(1);
    assert_eq!(folder.names("snapshots"), ["c"]);
    assert!(folder.read("snapshots/c/transcript.txt").contains("joinServer"));
}

/// Accepts in one directory and reviews in another, which `prepare` has filled alike. Returns the golden files, after
/// checking that both have the same ones.
fn accepted_both_ways(prepare: impl Fn() -> Project, options: &[&str]) -> BTreeSet<PathBuf> {
    let accepted = prepare();
    let code = accepted.test(&[options, &["--accept"]].concat()).code;
    let reviewed = prepare();
    let mut seen = on_a_terminal(&reviewed, &format!("master test --review {}", options.join(" ")));
    while seen.wait_for_one_of(&[QUESTION_END, "evidence: "]) == QUESTION_END {
        seen.press("y\r");
    }
    seen.assert_left(code);
    let contents = |folder: &Project| -> Vec<_> {
        let with_text = |path: PathBuf| {
            let text = folder.read(format!("snapshots/{}", path.display()));
            (path, text)
        };
        files_below(&folder.join("snapshots")).into_iter().map(with_text).collect()
    };
    assert_eq!(contents(&reviewed), contents(&accepted), "{options:?}");
    files_below(&accepted.path().join("snapshots"))
}

#[test]
fn review_and_accept_create_the_same_files() {
    let scripts = [
        ("expects.txt", "cluster servers=1\nexpect alive s1\n"),
        ("snapshot.txt", "cluster servers=1\nsnapshot end\n"),
        ("prints.txt", SMALL),
        ("unchecked.txt", "wait 1s\n"),
        ("matrix.txt", "param n = 1 | 2\ncluster servers=$n\nexpect alive s1\n"),
        ("protocols.txt", "protocol gossip raft\ncluster servers=1\nsnapshot end\n"),
    ];
    let cases = [
        (&[][..], 11),
        (&["--golden=transcript"], 11),
        // Scripts that would check nothing are refused.
        (&["--golden=printed"], 10),
        (&["--golden=expectations"], 9),
    ];
    for (options, files) in cases.into_iter().step_by(one_of(4)) {
        assert_eq!(accepted_both_ways(|| Project::with_scripts(&scripts), options).len(), files, "{options:?}");
    }
}

#[test]
fn review_and_accept_update_the_same_files() {
    let prepare = || {
        let script = "cluster servers=1\nsnapshot end\n";
        let folder = Project::accepted(&[("deleted.txt", script), ("malformed.txt", script), ("renamed.txt", script)]);
        fs::remove_file(folder.join("snapshots/deleted/transcript.txt")).unwrap();
        folder.write("snapshots/malformed/transcript.txt", "# with hole\n");
        folder.write("snapshots/malformed/end.txt", "s1: dead\n");
        folder.write("scripts/renamed.txt", script.replace("end", "last"));
        folder.write("scripts/differs.txt", "cluster servers=1\n");
        folder.write("snapshots/differs/transcript.txt", "0.000000 cluster servers=2\n");
        folder
    };
    assert_eq!(accepted_both_ways(prepare, &[]).len(), 7);
}

#[needs(terminal_keys)]
#[test]
fn ctrl_c_and_ctrl_d_accept_nothing() {
    for (key, code) in [("\u{3}", 130), ("\u{4}", 1)] {
        let folder = Project::with_scripts(&[("a.txt", SMALL)]);
        let mut seen = on_a_terminal(&folder, "master test --review");
        answer(&mut seen, "a", key);
        seen.assert_left(code);
        assert!(!folder.has("snapshots"));
    }
}

#[test]
fn a_review_is_refused_without_a_terminal_and_in_ci() {
    let folder = Project::with_scripts(&[("a.txt", SMALL)]);
    assert_eq!(folder.test(&["--review"]).code, 2);
    on_a_terminal(&folder, "env CI=1 master test --review").assert_left(2);
}
