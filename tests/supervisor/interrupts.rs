//! The watchdog interrupts threads in real time, which no program and no trace may notice.

use std::process::Command;

use test_needs::needs;
use test_series::one_of;

use crate::support::binary::{Run, master_in};
use crate::support::project::Project;

const SCRIPT: &str = "run \"sleep 1000\" network=ip threads=random\ncluster servers=1\n\
                      exec s1 \"./program 300\" within 200s\n";

/// Returns the trace hash, and the number of interrupts that had no reason.
fn run(master: &mut Command) -> (String, usize) {
    let output =
        Run::begin(master.arg("--trace-hash").env("SPLITBRAIN_LOG", "supervisor::scheduler=debug"), SCRIPT).end();
    let errors = String::from_utf8(output.stderr).unwrap();
    let messages = Vec::from_iter(errors.lines().filter(|line| !line.contains("supervisor::scheduler")));
    assert!(output.status.success(), "{messages:#?}");
    let hash = messages.iter().find_map(|line| line.strip_prefix("trace hash: ")).unwrap();
    (hash.to_owned(), errors.matches("as a stress test").count())
}

#[needs(ptrace, cc, fixed_addresses)]
#[test]
#[ignore = "slow"]
fn interrupts_neither_lose_nor_move_a_signal() {
    let project = Project::with_program("program", "cc tests/supervisor/interrupts.c");
    let (expected, _) = run(&mut master_in(project.path()));
    for interval_us in (200..500).step_by(10 * one_of(6)) {
        let (hash, interrupts) =
            run(master_in(project.path()).env("SPLITBRAIN_STRESS_INTERVAL_US", interval_us.to_string()));
        assert_eq!(hash, expected, "every {interval_us} us");
        assert!(interrupts > 0);
    }
}
