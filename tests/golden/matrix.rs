//! Scripts with a matrix of parameters, and included files.

use crate::support::project::Project;

const MATRIX: &str = "param n = 1 | 2\nparam value = a | ../b\nprotocol gossip raft\ninclude setup.txt\nget c1 x\n";
const SETUP: &str = "cluster servers=$n clients=1\nput c1 x $value\n";

#[test]
fn each_combination_is_a_case_and_an_included_file_is_none() {
    let folder = Project::with_scripts(&[("a.txt", MATRIX), ("setup.txt", SETUP)]);
    assert!(folder.test(&["--accept"]).out.contains("8 cases: 8 accepted"));
    assert!(!folder.has("snapshots/setup"));
    assert!(folder.read("snapshots/a/n=2,value=..%2Fb/raft/transcript.txt").contains("x:../b"));
    assert!(folder.test(&["--set", "n=2", "--protocol", "raft"]).out.contains("2 cases: 2 passed"));
    assert_eq!(folder.test(&["--set", "n=3"]).code, 2);
    assert_eq!(folder.test(&["scripts/setup.txt"]).code, 2);
    // A typo does not make the golden files look unused.
    folder.write("scripts/a.txt", MATRIX.replace("1 | 2", "1 2"));
    assert!(!folder.test(&[]).out.contains("unreferenced"));
}

#[test]
fn a_case_that_fails_is_repeated_with_its_values() {
    let script = "param v = 1 | 2\ncluster servers=1 clients=1\nput c1 x $v\nexpect get c1 x == 1\n";
    let output = Project::with_scripts(&[("a.txt", script)]).test(&[]);
    assert!(output.code == 1 && output.out.contains("1 passed") && output.out.contains("--set 'v=2'"), "{output:?}");
}

#[test]
fn an_included_file_runs_if_it_has_a_golden_file_or_is_in_a_cycle() {
    let folder = Project::accepted(&[("a.txt", "cluster servers=1\n")]);
    folder.write("scripts/b.txt", "include a.txt\nexpect stores equal\n");
    assert!(folder.test(&[]).out.contains("2 scripts"));
    folder.write("scripts/c.txt", "include d.txt\n");
    folder.write("scripts/d.txt", "include c.txt\n");
    assert!(folder.test(&[]).out.contains("includes itself"));
}

#[test]
fn a_failing_test_still_runs_when_another_includes_it() {
    let folder = Project::with_scripts(&[
        ("a.txt", "param v = 2\ncluster servers=2 clients=1\nput c1 x $v\nexpect get c1 x == 1\n"),
        ("b.txt", "param v = 1\ninclude a.txt\ninclude checks.txt\n"),
        ("checks.txt", "expect stores equal within 1s\n"),
    ]);
    let output = folder.test(&[]);
    assert!(output.code == 1 && output.out.contains("2 scripts: 1 passed, 1 failed"), "{output:?}");
}

#[test]
fn a_typo_in_a_matrix_is_explained_once_in_each_report_for_people() {
    let folder = Project::with_scripts(&[("a.txt", "param n = 1 | 2 | 3 | 4 | 5\ncluster servers=$n\nheel\n")]);
    let output = folder.test(&["--format", "github", "--summary", "s.md", "--html", "html", "--junit", "j.xml"]);
    assert!(output.code == 2 && output.out.contains("1 script, 5 cases: 5 have script errors"), "{output:?}");
    let others = "the same in 4 more cases: (n=2), (n=3), (n=4), …";
    assert_eq!(output.out.matches("\ninvalid: ").count(), 1, "{output:?}");
    assert_eq!((output.out.matches("::error ").count(), output.out.matches(others).count()), (1, 2), "{output:?}");
    let summary = folder.read("s.md");
    assert!(summary.matches("### ✗").count() == 1 && summary.contains(others), "{summary}");
    assert_eq!(folder.read("html/index.html").matches("<section id=").count(), 1);
    assert_eq!(folder.read("j.xml").matches("type=\"mistake\"").count(), 5);
}

#[test]
fn cases_that_fail_differently_are_all_explained() {
    let script = "param v = 1 | 2\ncluster servers=1 clients=1\nput c1 x $v\nexpect get c1 x == 0\n";
    let output = Project::with_scripts(&[("a.txt", script)]).test(&[]);
    assert!(output.out.matches("\nfailed: ").count() == 2 && !output.out.contains("the same in"), "{output:?}");
}

#[test]
fn a_warning_of_all_cases_is_printed_once() {
    let folder = Project::with_scripts(&[(
        "a.txt",
        "param n = 1 | 2 | 3\ncluster servers=$n\nexpect alive s1\nwhen s1 dies: heal\n",
    )]);
    let output = folder.test(&["--summary", "s.md"]);
    let counts = (output.out.matches("never occurred").count(), output.out.matches("with 1 warning as above").count());
    assert_eq!(counts, (1, 2), "{output:?}");
    assert!(folder.read("s.md").contains("never occurred (in 3 cases)"));
}

#[test]
fn a_junit_name_keeps_a_value_with_a_slash() {
    let script = "param key = a | users/7\ncluster servers=1 clients=1\nput c1 $key 1\n";
    let folder = Project::with_scripts(&[("keys.txt", script), ("more/keys.txt", script)]);
    folder.test(&["--junit", "j.xml"]);
    let report = folder.read("j.xml");
    for class in ["splitbrain", "more"] {
        assert!(report.contains(&format!("name=\"keys (key=users/7)\" classname=\"{class}\"")), "{report}");
    }
}
