//! Short diffs, `--list`, `--seeds`, `--fail-fast`, and scripts outside the scripts directory.

use super::{SMALL, small_tests};
use crate::support::project::Project;

#[test]
fn changed_state_comes_first_and_moved_lines_are_folded_except_in_json() {
    let script = format!("{SMALL}snapshot end\n{}", "wait 1s\n".repeat(20));
    let folder = Project::accepted(&[("a.txt", &script)]);
    folder.write("scripts/a.txt", script.replace("put 1 a 1", "wait 1ms\nput 1 a 2"));
    let output = folder.test(&["--junit=j.xml", "--html=html", "--summary=s.md"]);
    assert_eq!(output.code, 1);
    for report in [output.out, folder.read("j.xml"), folder.read("html/index.html"), folder.read("s.md")] {
        assert!(report.rfind("a/end.txt").unwrap() < report.find("a/transcript.txt").unwrap(), "{report}");
        assert!(report.contains("23 other lines only moved in time, by +0.001000 s"), "{report}");
        assert!(report.matches("wait 1s").count() <= 3, "{report}");
    }
    assert_eq!(folder.test(&["--format=json"]).out.matches("wait 1s").count(), 40);
}

#[test]
fn a_list_runs_nothing() {
    let folder = Project::with_scripts(&[("a.txt", "protocol raft gossip\n"), ("b.txt", "# master test: skip slow\n")]);
    let output = folder.test(&["--list"]);
    assert_eq!(output.code, 0);
    assert_eq!(output.out, "scripts/a.txt (raft)\nscripts/a.txt (gossip)\nscripts/b.txt  skipped: slow\n");
    assert_eq!(
        folder.test(&["--list", "--format=json", "--shard=3/3"]).out.trim_end(),
        r#"{"type":"case","script":"scripts/b.txt","name":"b","protocol":null,"skipped":"slow"}"#
    );
}

#[test]
fn other_seeds_must_pass_the_checks_but_need_not_match_the_golden_files() {
    let start = "cluster servers=3 clients=1 protocol=raft\nput c1 a 1\n";
    let folder = Project::accepted(&[
        ("lucky.txt", &format!("{start}kill leader\nkill s1\nexpect get c1 a == 1\n")),
        ("sound.txt", "cluster servers=1 protocol=raft\nexpect leader count == 1 within 5s\n"),
        ("unchecked.txt", "cluster servers=1\nsnapshot end\n"),
    ]);
    let output = folder.test(&["--seeds=1..3"]);
    assert!(output.code != 0 && output.out.contains("3 scripts: 2 passed, 1 "), "{output:?}");
    assert!(output.out.contains("repeat: master -v --seed "), "{output:?}");
    assert_eq!(output.out.matches("has no other check").count(), 1, "{output:?}");
    folder.write("snapshots/sound/transcript.txt", "");
    assert_eq!(folder.test(&["--seeds=2", "scripts/sound.txt"]).code, 1);
}

#[test]
fn fail_fast_reports_the_same_however_many_run_at_once() {
    let folder = small_tests(&["a", "d"]);
    folder.write("scripts/b.txt", SMALL);
    folder.write("scripts/c.txt", "no such command\n");
    let [one, four] = ["-j1", "-j4"].map(|jobs| folder.test(&["--fail-fast", jobs]).golden());
    assert!(
        one.starts_with("exit code: 1")
            && one.contains("1 passed, 1 new, 2 did not finish because the suite stopped early"),
        "{one}"
    );
    assert_eq!(one, four);
}

#[test]
fn options_that_would_be_ignored_are_refused() {
    let folder = Project::with_scripts(&[("a.txt", SMALL)]);
    for pair in
        [["--list", "--accept"], ["--list", "--junit=j"], ["--seeds=1", "--accept"], ["--fail-fast", "--accept"]]
    {
        assert_eq!(folder.test(&pair).code, 2, "{pair:?}");
    }
}

#[test]
fn a_script_outside_has_its_golden_files_next_to_it() {
    let folder = Project::new();
    folder.write("mine/a.txt", SMALL);
    assert!(folder.test(&["mine/a.txt"]).out.contains("accept: master test mine/a.txt --accept\n"));
    assert_eq!(folder.test(&["mine/a.txt", "--accept"]).code, 0);
    assert!(folder.has("mine/a.txt.snapshots/transcript.txt"));
    folder.write("scripts/a.txt", "wait 1s\n");
    assert_eq!(folder.test(&["--accept"]).code, 0);
    assert_eq!(folder.test(&["mine/a.txt"]).code, 0);
    assert!(folder.test(&["mine/a.txt", "scripts", "./mine/a.txt"]).out.contains("2 scripts: 2 passed"));
    assert_eq!(folder.test(&["--list", "--scripts=mine"]).out, "mine/a.txt\n");
    folder.write("mine/a.txt", "wait 1s\n");
    assert_eq!(folder.test(&["mine/a.txt"]).code, 1);
}

#[test]
fn a_script_outside_does_not_pass_while_its_golden_files_are_elsewhere() {
    let folder = Project::new();
    folder.write("other/scripts/a.txt", "cluster servers=1 clients=1\nput c1 a 1\nexpect get c1 a == 1\n");
    assert!(folder.test(&["other/scripts/a.txt"]).out.contains("1 script: 1 new"));
    assert_eq!(folder.test(&["other/scripts/a.txt", "--snapshots=golden"]).code, 2);
    folder.write("other/snapshots/a/transcript.txt", "");
    assert_eq!(folder.test(&["other/scripts/a.txt"]).code, 2);
}
