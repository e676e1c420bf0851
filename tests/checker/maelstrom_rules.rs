//! `master maelstrom test` gives Maelstrom's verdict: each workload passes what its rules allow, and fails a server
//! that breaks one of them.

use test_needs::needs;

use crate::support::binary::{Run, golden, master_in};
use crate::support::files::repository_view;

/// A variant of `tests/maelstrom/rules.py`, its exit code, and a part of its output.
type Case = (&'static str, i32, &'static str);

fn assert_verdicts(workload: &str, cases: &[Case]) {
    let options = "maelstrom test --node-count 1 --concurrency 2 --time-limit 5 --rate 30 --deny-warnings";
    for (variant, code, text) in [("", 0, ": valid")].iter().chain(cases) {
        let mut master = master_in(repository_view());
        master.args(options.split(' ')).args(["-w", workload, "--bin", "python3", "--"]);
        let output = Run::begin(master.args(["-S", "tests/maelstrom/rules.py", workload, variant]), "").end();
        let printed = golden(&output);
        assert!(output.status.code() == Some(*code) && printed.contains(text), "{workload} {variant}: {printed}");
    }
}

#[needs(python3, ptrace)]
#[test]
fn messages_have_the_form_that_maelstrom_requires() {
    assert_verdicts(
        "echo",
        &[
            ("untyped", 0, ""),
            ("keeps-id", 0, ""),
            ("extra-envelope", 3, "`hops`"),
            ("null-msg-id", 1, "`msg_id` must be an integer"),
            ("extra-field", 1, "the field `note`"),
            ("wrong-type", 1, "of type `echo_ok`"),
        ],
    );
}

#[needs(python3, ptrace)]
#[test]
fn every_request_is_echoed() {
    let unserved = "got an error or no response from a running server";
    assert_verdicts("echo", &[("changes", 1, "but echoed"), ("error", 1, unserved), ("drops", 1, unserved)]);
}

#[needs(python3, ptrace)]
#[test]
fn a_dead_or_paused_server_owes_no_echo() {
    let start = "run \"python3 -S tests/maelstrom/rules.py echo\"\nnodes 1\nworkload echo rate=500 time=8s clients=3\n";
    for fault in ["kill n0\nrestart n0", "kill n0\nwait 6s\nrestart n0", "pause n0\nwait 6s\nresume n0"] {
        let printed = golden(&Run::start(&[], format!("{start}wait 50ms\nload 1\n{fault}\n").as_str()).end());
        assert!(printed.starts_with("exit code: 0\n"), "{fault}: {printed}");
    }
}

#[needs(python3, ptrace)]
#[test]
fn no_fault_excuses_a_kind_of_request_that_never_succeeds() {
    let start = "run \"python3 -S tests/maelstrom/rules.py lin-kv slow\"\nnodes 1\n";
    for fault in ["delay * * 10ms", "pause n0\nresume n0"] {
        let script = format!("{start}{fault}\nworkload lin-kv rate=30 time=5s clients=2 timeout=1s\n");
        let printed = golden(&Run::start(&[], script.as_str()).end());
        assert!(printed.starts_with("exit code: 5\n") && printed.contains("no `write` succeeded"), "{printed}");
    }
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn ids_are_compared_by_their_values() {
    let cases =
        [("large", 0, ""), ("fractions", 0, ""), ("repeats", 1, "duplicate ID"), ("zeros", 1, "duplicate ID -0.0")];
    assert_verdicts("unique-ids", &cases);
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn sets_and_counters_keep_what_was_added() {
    let set = [("loses", 1, "is missing"), ("object", 1, "must be a list"), ("refuses", 1, " succeeded; ")];
    assert_verdicts("g-set", &set);
    assert_verdicts("broadcast", &[&set[..], &[("no-topology", 1, "expected `topology_ok`")]].concat());
    let counter = [("loses", 1, "the sum should be"), ("float", 1, "must be an integer"), ("refuses", 1, "no `add`")];
    assert_verdicts("g-counter", &counter);
    assert_verdicts("pn-counter", &counter);
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn registers_are_linearizable_and_respond_within_a_second() {
    assert_verdicts(
        "lin-kv",
        &[
            ("loses", 1, "is not linearizable"),
            ("ignores-from", 1, "is not linearizable"),
            ("no-cas", 1, "no `cas` succeeded"),
            ("slow", 5, "no `write` succeeded"),
        ],
    );
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn transactions_are_isolated() {
    let both = [
        ("loses", 1, "not valid"),
        ("aborts-late", 1, "G1a"),
        ("misses-own-writes", 1, "not valid"),
        ("long-steps", 1, "the field `txn` must be"),
    ];
    assert_verdicts("txn-rw-register", &both);
    assert_verdicts("txn-list-append", &[&both[..], &[("reverses", 1, "not valid")]].concat());
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn logs_keep_their_messages_in_order() {
    assert_verdicts(
        "kafka",
        &[
            ("sparse", 0, ""),
            ("empty-polls", 0, ""),
            ("negative-offsets", 0, ""),
            ("null-offsets", 1, "maps keys to integer offsets"),
            ("one-offset", 1, "has conflicting messages"),
            ("duplicates", 1, "has two offsets"),
            ("descends", 1, "not valid"),
            ("loses", 1, "not valid"),
            ("skips", 1, "but skipped"),
            ("rewinds", 1, " or later"),
            ("rejects-late", 1, "whose send was rejected"),
            ("fails-at-the-end", 1, "the final polls failed"),
        ],
    );
}
