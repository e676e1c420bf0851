//! `verify all` gives the right verdict on scripts that know nothing of the servers' bugs. See `naive/run.py`.

use test_needs::needs;

use crate::support::project::{Project, quoted};

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn no_false_pass_and_no_false_alarm() {
    let driver = quoted(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/trust/naive/run.py"));
    let master = quoted(env!("CARGO_BIN_EXE_master"));
    let report = Project::new().shell(&format!("python3 -B {driver} --master {master} --pairs 1..80 --jobs 2"));
    println!("{report}");
}
