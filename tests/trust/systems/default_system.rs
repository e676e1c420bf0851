//! `my-store.txt` is the system of every script that has no other.

use test_needs::needs;

use super::{assert_says, master, run};
use crate::support::binary::{Run, golden, master_in};
use crate::support::project::Project;

/// A store that loses every write.
const BROKEN: &str = r#"run "sleep infinity" network=ip read="true {key}" write="true {key} {value}""#;
const SCRIPT: &str = "# master test: scenario\ncluster servers=1 clients=1\nmust put c1 x 1\nexpect get c1 x == 1\n";

#[needs(ptrace)]
#[test]
fn a_forgotten_option_does_not_test_the_built_in_servers() {
    let project = Project::with_files(&[("my-store.txt", BROKEN), ("scripts/a.txt", SCRIPT)]);
    assert_says(&master(&project, "scripts/a.txt"), 1, "note: testing the system of my-store.txt");
    assert_says(&master(&project, "test"), 1, "run on my-store.txt");
    assert_says(&master(&project, "test --system built-in"), 0, "run on the built-in servers");
    for option in ["--system built-in", "--protocol raft", "--in-process"] {
        assert_says(&master(&project, &format!("{option} scripts/a.txt")), 0, "");
    }
}

#[needs(ptrace)]
#[test]
fn a_script_keeps_its_own_servers() {
    let own = "# master test: scenario\nrun \"sleep infinity\" network=ip\ncluster servers=1\nexpect exec s1 \"echo 1\" == 1\n";
    let project = Project::with_files(&[("my-store.txt", BROKEN), ("scripts/a.txt", own)]);
    assert_eq!(master(&project, "scripts/a.txt"), "exit code: 0\nstdout:\nstderr:\n");
    assert_says(&master(&project, "test"), 0, "1 case run on the programs of `run` lines");
}

#[test]
fn a_file_with_only_comments_is_no_system() {
    let project = Project::with_files(&[("my-store.txt", "\u{feff}# run \"server\"\r\n\r\n")]);
    assert_says(&run(&project, SCRIPT), 0, "");
    assert_says(&master(&project, "--system my-store.txt s.txt"), 2, "--> my-store.txt:1");
}

#[needs(ptrace)]
#[test]
fn a_system_sets_the_parameters_of_scripts() {
    let system = "param failover = 12s\nrun \"sleep infinity\" network=ip servers=2\n";
    let script =
        "param failover = 4s\nparam servers = 3\ncluster servers=$servers\nwait $failover\nexec all \"date +%S\"\n";
    assert_says(&run(&Project::with_files(&[("my-store.txt", system)]), script), 0, "stdout:\ns1: 12\ns2: 12\nstderr");
}

#[test]
fn a_run_in_a_subdirectory_does_not_pass_on_the_built_in_servers() {
    let project = Project::with_files(&[("my-store.txt", BROKEN), ("scripts/a.txt", SCRIPT)]);
    let run = |arguments: &[&str]| golden(&Run::begin(master_in(&project.join("scripts")).args(arguments), "").end());
    assert_says(&run(&["a.txt"]), 2, "run `master` in that directory");
    assert_says(&run(&["--system", "built-in", "a.txt"]), 0, "");
}
