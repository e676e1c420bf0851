//! Tests `tests/maelstrom/raft.py`, a Raft for Maelstrom that can have bugs of real implementations: the script of
//! each bug in `tests/maelstrom/raft` fails with the bug, and passes without it.
//!
//! These tests do not say whether a search finds the bugs.

use std::fs;

use test_needs::needs;

use crate::support::binary::{Run, golden};

const BUGS: [&str; 6] =
    ["reads-locally", "saves-nothing", "forgets-vote", "truncates-always", "commits-too-far", "fails-pending"];

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn each_bug_script_fails_only_with_its_bug() {
    for bug in BUGS {
        let script = fs::read_to_string(format!("tests/maelstrom/raft/{bug}.txt")).unwrap();
        let output = golden(&Run::start(&[], script.as_str()).end());
        assert!(output.starts_with("exit code: 1\n") && output.contains("is not linearizable"), "{bug}: {output}");

        let without = script.replace(&format!("raft.py {bug}"), "raft.py");
        let output = golden(&Run::start(&[], without).end());
        assert!(output.starts_with("exit code: 0\nstdout:\nlin-kv: valid\n"), "without {bug}: {output}");
    }
}
