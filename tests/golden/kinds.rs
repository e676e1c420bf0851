//! What a golden holds of a run: everything, what is printed, or nothing.

use test_series::one_of;

use super::{SMALL, small_tests};
use crate::support::messages::message;
use crate::support::project::Project;

const GOLDEN: &str = "snapshots/a/transcript.txt";
/// It prints the same as [`SMALL`], and sends more messages.
const TALKATIVE: &str = "joinServer 0\njoinClient 1 0\nput 1 a 0\nput 1 a 1\nprintStore 0\n";

#[test]
fn printed_golden_file_ignores_other_messages() {
    let folder = Project::with_scripts(&[("a.txt", SMALL)]);
    assert_eq!(folder.test(&["--accept", "--golden", "printed"]).code, 0);
    assert_eq!(folder.read(GOLDEN), "# printed lines only\na:1\n");
    folder.write("scripts/a.txt", TALKATIVE);
    let output = folder.test(&["--repeat", "2", "--format", "json"]);
    assert_eq!(output.code, 0, "{}", output.out);
    assert!(output.out.contains(r#""golden":"printed""#), "{}", output.out);
    folder.write("scripts/a.txt", SMALL.replace("a 1", "a 2"));
    let output = folder.test(&["--junit", "report.xml"]);
    assert_eq!(output.code, 1);
    assert!(output.out.contains("\n   # printed lines only\n  -a:1\n  +a:2\n"), "{}", output.out);
    assert!(folder.read("report.xml").contains("<failure message=\"differs: snapshots/a/transcript.txt: "));
    // Whatever new ones are to hold, this one stays what it is.
    assert_eq!(folder.test(&["--accept", "--golden", "transcript"]).code, 0);
    assert_eq!(folder.read(GOLDEN), "# printed lines only\na:2\n");
}

/// A line is written before the transcript that was there, and the next `--accept` does the rest.
#[test]
fn header_selects_the_kind_of_golden_file() {
    let folder = small_tests(&["a"]);
    let transcript = folder.read(GOLDEN);
    folder.write(GOLDEN, format!("# printed lines only\n{transcript}"));
    assert_eq!(folder.test(&[]).code, 1);
    assert_eq!(folder.test(&["--accept"]).code, 0);
    assert_eq!(folder.read(GOLDEN), "# printed lines only\na:1\n");
    folder.write(GOLDEN, "# printed lines only\n# with holes\na:{value}\n");
    folder.write("scripts/a.txt", TALKATIVE);
    assert_eq!(folder.test(&[]).code, 0);
}

#[test]
fn expectations_only_mode_ignores_output() {
    let script = format!("{SMALL}expect get 1 a == 1\n");
    let folder = Project::with_scripts(&[("a.txt", &script)]);
    assert_eq!(folder.test(&["--accept", "--golden", "expectations"]).code, 0);
    assert_eq!(folder.read(GOLDEN), "# expectations only\n");
    folder.write("scripts/a.txt", script.replace("printStore 0", "get 1 b"));
    assert_eq!(folder.test(&[]).code, 0);
    assert_eq!(folder.test(&["--accept"]).code, 0);
    assert_eq!(folder.read(GOLDEN), "# expectations only\n");
    folder.write("scripts/a.txt", script.replace("== 1", "== 2"));
    let output = folder.test(&["--junit", "report.xml"]);
    assert!(
        output.code == 1 && output.out.contains("`expect get 1 a == 2` failed: found the value `1`"),
        "{}",
        output.out
    );
    assert!(folder.read("report.xml").contains("<failure message=\"failed: "), "{}", folder.read("report.xml"));
}

#[test]
fn expectations_alone_check_nothing_where_a_script_has_none() {
    let folder = Project::with_scripts(&[("a.txt", SMALL)]);
    let sentence =
        "snapshots/a/transcript.txt: `# expectations only` checks nothing here, because the script has no expectations";
    let accepted = folder.test(&["--accept", "--golden", "expectations"]);
    assert!(accepted.code == 1 && accepted.out.contains(sentence), "{}", accepted.out);
    assert!(!folder.has("snapshots"));
    folder.write(GOLDEN, "# expectations only\n");
    let output = folder.test(&[]);
    assert!(output.code == 1 && output.out.contains(sentence) && !output.out.contains("accept: "), "{}", output.out);
    // `stabilize` is an expectation too, but has no second server to compare here.
    let checks = [("expect alive 0\n", 0), ("! get 1 b\n", 0), ("stabilize\n", 5)];
    for (check, code) in checks.into_iter().step_by(one_of(3)) {
        folder.write("scripts/a.txt", format!("{SMALL}{check}"));
        assert_eq!(folder.test(&[]).code, code, "{check}");
    }
}

#[test]
fn typo_in_the_header_is_reported() {
    let folder = small_tests(&["a"]);
    let cases = [
        ("# Printed lines only", "# printed lines only"),
        ("# printed line only", "# printed lines only"),
        ("# with hole", "# with holes"),
    ];
    for (line, meant) in cases.into_iter().step_by(one_of(2)) {
        folder.write(GOLDEN, format!("{line}\na:1\n"));
        let output = folder.test(&[]);
        let sentence =
            format!("{GOLDEN}: golden file has a misspelled directive at line 1; expected exactly `{meant}`\n");
        assert!(
            output.code == 1 && output.out.contains(&sentence) && !output.out.contains("accept: "),
            "{}",
            output.out
        );
    }
}

#[test]
fn a_script_that_only_expects_needs_no_golden_file() {
    let expects = SMALL.replace("printStore 0", "expect get 1 a == 1\n! get 1 b");
    let folder = Project::with_scripts(&[
        ("a.txt", &expects),
        ("checks_nothing.txt", "joinServer 0\n"),
        ("prints.txt", &format!("{expects}get 1 a\n")),
    ]);
    let output = folder.test(&[]);
    assert!(
        output.out.starts_with("ok        a ") && output.out.contains("3 scripts: 1 passed, 2 new"),
        "{}",
        output.out
    );
    // Whoever wants one may have it.
    assert_eq!(folder.test(&["--accept"]).code, 0);
    assert!(folder.read(GOLDEN).starts_with("0.000000 joinServer 0\n"));
    // What nobody answers stands in no golden here.
    folder.write("scripts/b.txt", "cluster servers=1 clients=1\nkill s1\nput c1 x 1\nexpect not alive s1\n");
    let output = folder.test(&["scripts/b.txt"]);
    let line = &format!("\n          unanswered: {}\n", message("one-unanswered", &["scripts/b.txt:3"]));
    assert!(output.out.contains(line), "{}", output.out);
    assert_eq!(folder.test(&["scripts/b.txt", "--strict"]).code, 5);
}
