//! Scripts with a matrix of parameters, and included files.

use super::folder::Folder;

const MATRIX: &str = "param n = 1 | 2\nparam value = a | ../b\nprotocol gossip raft\ninclude setup.txt\nget c1 x\n";
const SETUP: &str = "cluster servers=$n clients=1\nput c1 x $value\n";

#[test]
fn each_combination_is_a_case_and_an_included_file_is_none() {
    let folder = Folder::accepted(&[("a.txt", MATRIX), ("setup.txt", SETUP)]);
    assert!(!folder.has("snapshots/setup"));
    assert!(folder.read("snapshots/a/n=2,value=..%2Fb/raft/transcript.txt").contains("x:../b"));
    assert!(folder.test(&[]).out.contains("8 cases: 8 passed"));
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
    let said = Folder::with(&[("a.txt", script)]).test(&[]);
    assert!(said.code == 1 && said.out.contains("1 passed") && said.out.contains("--set 'v=2'"), "{said:?}");
}

#[test]
fn an_included_file_runs_if_it_has_a_golden_file_or_is_in_a_cycle() {
    let folder = Folder::accepted(&[("a.txt", "cluster servers=1\n")]);
    folder.write("scripts/b.txt", "include a.txt\nexpect stores equal\n");
    assert!(folder.test(&[]).out.contains("2 scripts"));
    folder.write("scripts/c.txt", "include d.txt\n");
    folder.write("scripts/d.txt", "include c.txt\n");
    assert!(folder.test(&[]).out.contains("includes itself"));
}

#[test]
fn a_failing_test_still_runs_when_another_includes_it() {
    let folder = Folder::with(&[
        ("a.txt", "param v = 2\ncluster servers=2 clients=1\nput c1 x $v\nexpect get c1 x == 1\n"),
        ("b.txt", "param v = 1\ninclude a.txt\ninclude checks.txt\n"),
        ("checks.txt", "expect stores equal within 1s\n"),
    ]);
    let said = folder.test(&[]);
    assert!(said.code == 1 && said.out.contains("2 scripts: 1 passed, 1 failed"), "{said:?}");
}
