//! Tests that a search has the verdict of any other run, and that its scripts have `may` where they need it.

use splitbrain::{Options, run};
use splitbrain_core::finding::FindingClass;
use splitbrain_explore::script_of_seed;
use splitbrain_protocols::PROTOCOLS;
use test_needs::needs;
use test_series::one_of;

use super::applications::{EXPLORE, assert_says, field, master};
use crate::support::binary::golden;
use crate::support::project::Project;

const RAFT: &str = "cluster servers=3 clients=1 protocol=raft\nput c1 x 1\n";

#[needs(python3)]
#[test]
fn a_stale_read_fails_a_search_without_verify() {
    let script = "run \"python3 -S store.py\" agreement consensus\ncluster servers=2 clients=2\nmust put c1 x 0\n\
                  nemesis begin\nrepeat 4 as i\nput c1 x $i\nwait 300ms\nget c2 x\nend\nnemesis end\nexpect alive all\n";
    let project = Project::with_files(&[("s.txt", script), ("store.py", include_str!("copying_store.py"))]);
    let report = master(&project, &format!("{EXPLORE} --faults network --seeds 1..9 --jobs 1 --shrink-limit 1"), 1);
    assert_says(&report, "is not linearizable");
    master(&project, field(&report, "saved: "), 1);
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn a_crashed_worker_and_the_report_of_a_sanitizer_fail_a_search() {
    let crash = "sh -c 'kill -SEGV $$'";
    let report = "echo 'a.c:1:2: runtime error: signed integer overflow' >&2";
    for (bug, words) in [(crash, "SIGSEGV"), (report, "signed integer overflow")] {
        for (condition, is_broken_without_faults) in [("test -e $1/started", false), ("true", true)] {
            let script = "run \"sh server.sh {data}\" network=ip\ncluster servers=1\nnemesis for 3s\nexpect alive s1\n";
            let server = |bug: &str| format!("if {condition}; then {bug}; fi\ntouch $1/started\nexec sleep infinity\n");
            let project = Project::with_files(&[("s.txt", script), ("server.sh", &*server(bug))]);
            let output = master(&project, &format!("{EXPLORE} --seeds 1..9 --jobs 1"), 1);
            assert_says(&output, words);
            assert_eq!(output.contains("fails without any fault"), is_broken_without_faults, "{output}");
            master(&project, field(&output, "saved: "), 1);
            project.write("server.sh", server("true"));
            master(&project, field(&output, "saved: "), 0);
        }
    }
}

#[test]
fn a_line_that_misses_only_because_of_the_faults_leaves_a_search_decided() {
    let script =
        format!("{RAFT}nemesis begin\nget c1 x\nwait 1s\npause leader\nresume all\nnemesis end\nexpect alive all\n");
    let project = Project::with_script(&script);
    let report = |seed| golden(&project.run_line(&format!("{EXPLORE} --seeds {seed}")));
    let missing = (1..=40).find(|seed| report(*seed).contains("`pause leader`")).expect("a schedule has no leader");
    master(&project, &format!("{EXPLORE} --seeds {missing}"), 5);
    master(&project, &format!("{EXPLORE} --seeds 1..{} --deny-warnings", missing + 3), 0);
}

#[test]
fn a_line_that_misses_without_faults_leaves_a_search_undecided_unless_it_has_may() {
    let search = |prefix: &str, code| {
        let lines =
            "when s1 dies: kill s2\nnemesis begin\nget c1 x\nwait 1s\nnemesis end\nrestart all\nexpect alive all";
        master(&Project::with_script(&format!("{RAFT}{prefix}{lines}\n")), &format!("{EXPLORE} --seeds 1..3"), code)
    };
    assert_says(&search("", 5), "in the run without faults");
    search("may ", 0);
}

#[test]
fn the_script_of_a_schedule_has_may_before_each_line_that_misses() {
    for protocol in PROTOCOLS {
        for seed in 1..=40 / one_of(10) as u64 {
            let script = script_of_seed(protocol, seed);
            let outcome = run(&script, &Options::default());
            let miss = outcome.gaps.iter().find(|gap| gap.code.info().class == FindingClass::Miss);
            assert_eq!(miss, None, "{script}");
        }
    }
}
