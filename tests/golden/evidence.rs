//! What a pass rests on, and that nothing absent is taken for a pass without a word.

use std::fs;

use serde_json::{Value, json};
use test_needs::needs;
use test_series::one_of;

use super::SMALL;
use crate::support::project::Project;

const EXPECTS: &str = "cluster servers=2\nexpect alive s1\nexpect alive s2\n";
const SNAPSHOT: &str = "cluster servers=1\nsnapshot end\n";
const NO_TRANSCRIPT: &str = "no transcript was compared";

/// Checks that a suite passes with this warning, and fails under `--deny-warnings` in every report.
#[track_caller]
fn assert_warns(folder: &Project, options: &[&str], warning: &str) {
    let allowed = folder.test(options);
    assert!(allowed.code == 0 && allowed.out.contains(warning), "{allowed:?}");
    assert_reported(folder, &[options, &["--deny-warnings"]].concat(), warning, (1, "<failure "));
}

/// Checks that a suite is undecided for this reason in every report.
#[track_caller]
fn assert_undecided(folder: &Project, options: &[&str], reason: &str) {
    let output = folder.test(options);
    assert!(output.code == 5 && output.out.contains(reason), "{output:?}");
    assert_reported(folder, options, reason, (5, "<error "));
}

#[track_caller]
fn assert_reported(folder: &Project, options: &[&str], warning: &str, (code, element): (i32, &str)) {
    let reports = ["--format=json", "--junit=j.xml", "--html=html", "--summary=s.md"];
    let denied = folder.test(&[options, &reports].concat());
    assert_eq!(denied.code, code, "{denied:?}");
    for (report, sign) in [
        (denied.out, &*format!(r#""exit_code":{code}"#)),
        (folder.read("j.xml"), element),
        (folder.read("html/index.html"), "✗"),
        (folder.read("s.md"), "✗"),
    ] {
        assert!(report.contains(warning) && report.contains(sign), "{report}");
    }
}

#[test]
fn every_report_counts_checks_files_cases_and_seeds() {
    let folder = Project::accepted(&[("a.txt", &format!("{SMALL}expect alive 0\nsnapshot end\n"))]);
    folder.write("scripts/b.txt", EXPECTS);
    folder.write("scripts/c.txt", "# master test: skip slow\n");
    let output = folder.test(&["--seeds=5..6", "--deny-warnings", "--junit=j.xml", "--html=html", "--summary=s.md"]);
    assert_eq!(output.code, 0, "{output:?}");
    let line = "evidence: 9 checks held; 2 golden files compared; 2 cases and 4 extra seeds run on the built-in \
                servers; no transcript was compared in 1 case";
    for report in [output.out, folder.read("html/index.html"), folder.read("s.md")] {
        assert!(report.contains(line) && report.matches(NO_TRANSCRIPT).count() == 2, "{report}");
    }
    let xml = folder.read("j.xml");
    for (name, value) in
        [("checks_held", "9"), ("checks_held", "6"), ("cases_run", "2"), ("without_transcript", "true")]
    {
        assert!(xml.contains(&format!(r#"<property name="{name}" value="{value}"/>"#)), "{xml}");
    }
    let fields = |line: &str| {
        let object: Value = serde_json::from_str(line).unwrap();
        json!([object["checks"]["held"], object["golden_files"], object["extra_seeds"], object["without_transcript"]])
    };
    let objects: Value = folder.test(&["--format=json", "--repeat=2"]).out.lines().map(fields).collect();
    assert_eq!(objects, json!([[1, 2, 0, false], [2, 0, 0, true], [0, 0, 0, false], [3, 2, 0, 1]]));
}

#[test]
fn a_case_whose_checks_were_all_skipped_is_undecided() {
    // A single gossip server has no other to agree with.
    let folder = Project::with_scripts(&[("a.txt", "cluster servers=1\nstabilize\n")]);
    let reason = "no check held and no golden file was compared";
    let accepting = folder.test(&["--accept", "--golden=expectations"]);
    assert!(accepting.code == 5 && accepting.out.contains(reason), "{accepting:?}");
    assert!(!folder.has("snapshots"));
    folder.write("snapshots/a/transcript.txt", "# expectations only\n");
    assert_undecided(&folder, &[], reason);
}

#[needs(ptrace)]
#[test]
fn a_golden_file_with_only_a_header_is_no_evidence() {
    let folder = Project::accepted(&[("a.txt", "run \"sleep 9\" network=ip\ncluster servers=1\nwait 1s\n")]);
    assert_eq!(folder.read("snapshots/a/transcript.txt"), "# printed lines only\n");
    assert!(folder.test(&[]).out.contains("0 golden files compared"));
    assert_warns(&folder, &[], "no check held and no golden file was compared");
}

#[test]
fn a_load_without_a_workload_fails_but_is_no_check() {
    let output = Project::with_scripts(&[("a.txt", &format!("{EXPECTS}load 5\n"))]).test(&[]);
    assert!(output.code == 1 && output.out.contains("no workload is running"), "{output:?}");
    assert!(output.out.contains("evidence: 2 checks held; "), "{output:?}");
}

#[test]
fn a_deleted_transcript_is_undecided() {
    let protocols = format!("protocol gossip raft\n{EXPECTS}");
    let cases = [
        (SNAPSHOT, "snapshots/a/transcript.txt", "the case has other golden files"),
        (EXPECTS, "snapshots/a/transcript.txt", "its directory exists"),
        (&protocols, "snapshots/a/raft", "other cases of the script have one"),
    ];
    for (script, deleted, sign) in cases.into_iter().step_by(one_of(3)) {
        let folder = Project::accepted(&[("a.txt", script)]);
        let path = folder.join(deleted);
        fs::remove_file(&path).or_else(|_| fs::remove_dir_all(&path)).unwrap();
        assert_undecided(&folder, &[], &format!("transcript.txt is missing, although {sign}"));
        assert_eq!(folder.test(&["--accept", "--golden=expectations", "--deny-warnings"]).code, 0);
        assert_eq!(folder.test(&["--deny-warnings"]).code, 0);
    }
}

#[test]
fn a_wrong_directory_of_golden_files_is_noticed() {
    let folder = Project::with_scripts(&[("a.txt", EXPECTS)]);
    assert_eq!(folder.test(&["--deny-warnings"]).code, 0);
    for missing in ["--snapshots=goldens", "--snapshots=snapshots"] {
        let output = folder.test(&[missing]);
        assert!(output.code == 1 && output.out.contains(": no such directory; "), "{output:?}");
    }
    assert_eq!(folder.test(&["--snapshots=tests/golden", "--accept", "--deny-warnings"]).code, 0);
    assert_eq!(folder.test(&["--snapshots=tests/golden", "--deny-warnings"]).code, 0);
    assert_undecided(
        &folder,
        &["--snapshots=tests", "scripts/a.txt", "--filter=a"],
        "no script has a transcript there",
    );
}

#[test]
fn a_filter_without_a_match_is_warned_of() {
    let folder = Project::with_scripts(&[("heal.txt", EXPECTS)]);
    assert_warns(&folder, &["--filter=heal", "--filter=crahs"], "--filter: no script has ");
    assert_eq!(folder.test(&["--filter=heal", "--filter=.txt", "--deny-warnings"]).code, 0);
}

#[test]
fn shards_are_undecided_if_all_of_them_skip_everything() {
    let folder = Project::with_scripts(&[("a.txt", "# master test: skip slow\n")]);
    assert_undecided(&folder, &["--shard=1/2"], "the cases of all shards are skipped");
    folder.write("scripts/b.txt", EXPECTS);
    assert_eq!(folder.test(&["--shard=1/2", "--deny-warnings"]).code, 0);
}

#[test]
fn a_client_without_a_server_is_a_result_that_golden_files_show() {
    let script = "cluster servers=2 clients=1\nput c1 x 1\nkill s1\nput c1 x 2\nget c1 x\n";
    let folder = Project::with_scripts(&[("a.txt", script)]);
    assert_eq!(folder.test(&["--accept", "--deny-warnings"]).code, 0);
    assert!(folder.read("snapshots/a/transcript.txt").contains("! write-failed"));
    assert_eq!(folder.test(&["--deny-warnings", "--seeds=1..2"]).code, 0);
    folder.write("scripts/a.txt", script.replace("kill s1", "kill s2"));
    assert_eq!(folder.test(&[]).code, 1);
}
