//! Scripts that `master test` skips.

use test_series::one_of;

use super::{SMALL, small_tests};
use crate::support::project::Project;

const SKIPPED: &str = "# A claim.\n\n# master test: skip needs <v2>\nno such command\n";

#[test]
fn every_report_has_the_reason_and_none_counts_a_pass() {
    let folder = small_tests(&["a", "b"]);
    folder.write("scripts/a.txt", SKIPPED);
    let output = folder.test(&["--fail-fast", "--format=github", "--junit=j.xml", "--html=html", "--summary=s.md"]);
    assert_eq!(output.code, 0, "{output:?}");
    for (report, reason, count) in [
        (output.out.clone(), "skipped   a  needs <v2>\n", "2 scripts: 1 passed, 1 skipped"),
        (output.out, "::notice file=scripts/a.txt,title=skipped::needs <v2>\n", "1 skipped"),
        (folder.test(&["--format=json"]).out, r#""skipped":"needs <v2>""#, r#"{"passed":1,"skipped":1}"#),
        (folder.read("j.xml"), "<skipped message=\"needs &lt;v2", "skipped=\"1\""),
        (folder.read("html/index.html"), "a: needs &lt;v2", "1 of 2 cases passed, 1 skipped"),
        (folder.read("s.md"), "a: needs <v2>", "1 of 2 cases passed, 1 skipped"),
    ] {
        assert!(report.contains(reason) && report.contains(count), "{report}");
    }
    assert_eq!(folder.test(&["--accept"]).code, 0);
    assert!(folder.has("snapshots/a/transcript.txt"));
}

#[test]
fn a_suite_of_skipped_scripts_is_undecided() {
    let folder = Project::with_scripts(&[
        ("a.txt", SKIPPED),
        ("b.yaml", "---\n# master test: skip slow\nsteps: []\n"),
        ("c.txt", "\u{feff}// master test: skip slow\r\n"),
    ]);
    assert_eq!([folder.test(&[]).code, folder.test(&["--shard=1/2"]).code], [5, 5]);
}

#[test]
fn other_comments_skip_nothing() {
    let cases = [
        ("# skip the election", false),
        ("# skip", true),
        ("# SKIP: slow", true),
        ("# master test: skip ", true),
        ("wait 1s\n# master test: skip slow", true),
    ];
    for (start, has_notice) in cases.into_iter().step_by(one_of(2)) {
        let output = Project::with_scripts(&[("a.txt", &format!("{start}\n{SMALL}"))]).test(&[]);
        assert_eq!((output.code, output.out.contains("`# master test: skip REASON`")), (1, has_notice), "{start}");
    }
}
