//! A full TMPDIR is named, and brings no advice that cannot fix it.

use test_needs::needs;

use super::{GRADE, MASTER, Outcome, open_project};
use crate::support::hosts::master_on;

const SCRIPT: &str = "run \"sleep 60\" network=ip\ncluster servers=1\nexpect exec s1 \"echo a\" == a";

fn assert_no_advice(outcome: &Outcome) {
    let is_advised = ["--box off", "--privileged", "requires root", "--share", "exceeds the limit"]
        .map(|it| outcome.text.contains(it));
    assert!(outcome.code == Some(4) && outcome.text.contains("No space left"), "{outcome:?}");
    assert_eq!(is_advised, [false; 5], "{}", outcome.text);
}

/// Runs `master` with a TMPDIR of 64 KiB, of which `filled` KiB are in use.
fn with_small_tmpdir(filled: u32, arguments: &[&str]) -> Outcome {
    let line = format!(
        r#"mount -t tmpfs -o size=64k none "$TMPDIR" && head -c {filled}k /dev/zero > "$TMPDIR/fill" && exec "$0" "$@""#
    );
    let project = open_project(&[("hw/a.txt", SCRIPT), ("ada/file", "")]);
    Outcome::of(project.command("unshare").args(["--mount", "sh", "-c", &line, MASTER]).args(arguments))
}

#[needs(unshare, mount, root, namespaces)]
#[test]
fn a_full_tmpdir_is_no_reason_to_give_up_the_sandbox() {
    for sandbox in ["on", "off"] {
        let outcome = with_small_tmpdir(64, &[&GRADE[..], &["--box", sandbox]].concat());
        assert_no_advice(&outcome);
        assert!(outcome.text.contains("TMPDIR"), "{}", outcome.text);
    }
    assert_no_advice(&with_small_tmpdir(64, &["--time", "wall", "hw/a.txt"]));
}

#[needs(unshare, mount, root, namespaces)]
#[test]
fn a_build_is_not_blamed_for_a_tmpdir_that_fills_up() {
    let build = ["--box", "off", "--build", "head -c 100k /dev/zero > object"];
    assert_no_advice(&with_small_tmpdir(0, &[&GRADE[..], &build].concat()));
}

#[needs(cc, ptrace)]
#[test]
fn a_refused_sandbox_still_brings_the_advice() {
    let project = open_project(&[("hw/a.txt", SCRIPT)]);
    let outcome = Outcome::of(master_on("docker,no-landlock", project.path()).args(GRADE));
    assert!(outcome.code == Some(4) && outcome.text.contains("--privileged`. With --box off"), "{outcome:?}");
}
