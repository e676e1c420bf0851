//! `verify all` gives the right verdict on scripts that know nothing of the servers' bugs. See `naive/run.py`.

use test_needs::needs;

use crate::support::project::{Project, quoted};

fn run_pairs(kind: &str, pairs: &str) {
    let driver = quoted(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/trust/naive/run.py"));
    let master = quoted(env!("CARGO_BIN_EXE_master"));
    let report =
        Project::new().shell(&format!("python3 -B {driver} --master {master} --kind {kind} --pairs {pairs} --jobs 2"));
    println!("{report}");
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn no_false_pass_and_no_false_alarm() {
    run_pairs("node-protocol", "1..80");
}

/// Digests that differ only after a write, and a write with two stamps. Few pairs show these.
#[needs(python3)]
#[test]
#[ignore = "slow"]
fn rare_bugs_do_not_pass() {
    for pair in ["1896", "2303", "2348"] {
        run_pairs("node-protocol", pair);
    }
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn no_false_pass_and_no_false_alarm_over_tcp() {
    run_pairs("adapter", "1..28");
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn no_false_pass_and_no_false_alarm_over_consoles() {
    run_pairs("server-console", "1..28");
}
