//! `master init`.

use std::os::unix::fs::symlink;
use std::process::Command;

use super::folder::{Folder, SMALL};
use crate::support::manual::Page;

const WORKFLOW: &str = ".github/workflows/splitbrain.yml";

fn init(folder: &Folder, arguments: &[&str]) -> i32 {
    let mut master = Command::new(env!("CARGO_BIN_EXE_master"));
    folder.said(&master.arg("init").args(arguments).current_dir(folder.path()).output().unwrap()).code
}

#[test]
fn the_first_test_passes_and_the_workflow_is_that_of_the_guide() {
    let folder = Folder::with(&[]);
    assert_eq!(init(&folder, &[]), 0);
    let said = folder.test(&["--strict", "--deny-warnings", "--no-earlier-rules"]);
    assert_eq!(said.code, 0, "update src/bin/master/init: {}", said.out);
    assert_eq!(folder.read(WORKFLOW), Page(include_str!("../../docs/guides/ci.md")).block("yaml", "runs-on"));
}

#[test]
fn nothing_is_overwritten_and_no_test_is_half_written() {
    for path in ["scripts/failover.yaml", "scripts/failover.txt", "snapshots/failover/split.txt", WORKFLOW] {
        let folder = Folder::with(&[]);
        folder.write(path, "mine");
        assert_eq!((init(&folder, &[]), folder.read(path).as_str()), (0, "mine"));
        assert_eq!(folder.has("snapshots/failover/transcript.txt"), path == WORKFLOW);
        assert!(folder.has(WORKFLOW));
    }
    let folder = Folder::with(&[("a.txt", SMALL)]);
    symlink("../absent", folder.path().join("scripts/failover.yaml")).unwrap();
    assert_eq!((init(&folder, &[]), folder.has("absent")), (0, false));
}

#[test]
fn a_script_with_the_name_init_does_not_seem_to_pass() {
    let folder = Folder::with(&[]);
    folder.write("init", SMALL);
    assert_eq!((init(&folder, &[]), folder.has("scripts")), (2, false));
    assert_eq!((init(&folder, &["new"]), folder.has("new/scripts/failover.yaml")), (0, true));
}
