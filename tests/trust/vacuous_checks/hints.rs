//! Options without an effect get a warning, and a violation names only causes that are true.

use test_needs::needs;

use super::{assert_says, master, project_with};
use crate::support::sampling::staggered;

#[test]
fn a_search_of_a_script_warns_of_the_options_for_a_program() {
    let directory = project_with("cluster servers=1 protocol=raft\nworkload lin-kv rate=20 time=2s\n");
    let output = master(&directory, "explore --script s.txt --seeds 1 --faults network --servers 3 --workload echo");
    assert_says(&output, 0, "warning: --servers has no effect with a script");
    assert_says(&output, 0, "warning: --workload has no effect with a script");
}

#[needs(python3)]
#[test]
fn a_workload_warns_of_the_options_that_it_does_not_use() {
    let options = "--bin python3 --node-count 1 --time-limit 1 --key-count 2 --topology line idle.py errors";
    let cases = [("echo", 2), ("broadcast", 1), ("kafka", 1), ("txn-list-append", 1)];
    for (workload, warnings) in staggered(cases, 4, 1) {
        let output = master(&project_with(""), &format!("maelstrom test -w {workload} {options}"));
        let found = output.matches(&format!("has no effect on the {workload} workload")).count();
        assert_eq!(found, warnings, "{output}");
    }
}

#[test]
fn a_wiped_disk_is_no_fault_that_can_be_cleared() {
    let script = "cluster servers=1\nworkload lin-kv rate=20 time=1s\nwait 2s\nkill s1\ndisk s1 wipe\nrestart s1\n";
    let output = master(&project_with(script), "s.txt");
    assert_says(&output, 1, "the script destroyed data on the disk of s1");
    assert!(!output.contains("still active"), "{output}");
}
