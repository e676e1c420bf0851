//! Tests `tests/maelstrom/raft.py`, a Raft for Maelstrom that can make mistakes of real implementations: the script of
//! each mistake in `tests/maelstrom/raft` fails with the mistake, and passes without it.
//!
//! These tests do not say whether a search finds the mistakes.

use std::fs;

use test_needs::needs;

use crate::support::binary::{Run, golden};

const MISTAKES: [&str; 6] =
    ["reads-locally", "saves-nothing", "forgets-vote", "truncates-always", "commits-too-far", "fails-pending"];

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn each_bug_script_fails_only_with_its_bug() {
    for mistake in MISTAKES {
        let script = fs::read_to_string(format!("tests/maelstrom/raft/{mistake}.txt")).unwrap();
        let output = golden(&Run::start(&[], script.as_str()).end());
        assert!(output.starts_with("exit code: 1\n") && output.contains("is not linearizable"), "{mistake}: {output}");

        let without = script.replace(&format!("raft.py {mistake}"), "raft.py");
        let output = golden(&Run::start(&[], without).end());
        assert!(output.starts_with("exit code: 0\nstdout:\nlin-kv: valid\n"), "without {mistake}: {output}");
    }
}
