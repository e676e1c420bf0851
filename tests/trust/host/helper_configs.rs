//! The configuration of guards and supervisors can hold what an argument cannot.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;

use test_needs::needs;

use super::{MASTER, Outcome, open_project};

#[needs(ptrace)]
#[test]
fn a_large_configuration_with_a_path_that_is_not_utf8_arrives() {
    // The configuration has the adapter once for each server, which exceeds a pipe and the limit for an argument.
    let script = format!(
        "run \"sleep 100\" network=ip adapter=\"cat {}\"\ncluster servers=3\nexec s1 \"echo {{data}}\"\n",
        "x".repeat(50_000)
    );
    let project = open_project(&[("a.txt", &script)]);
    let temporary = project.join(OsStr::from_bytes(b"\xff"));
    fs::create_dir(&temporary).unwrap();
    let outcome = Outcome::of(project.command(MASTER).arg("a.txt").env("TMPDIR", temporary));
    assert!(outcome.code == Some(0) && outcome.text.contains("/run/splitbrain/nodes/s1/files"), "{outcome:?}");
}
