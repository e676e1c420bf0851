//! `agreement ordered`: writes are linearizable, and reads may be stale until the servers have converged.

use test_needs::needs;

use super::{assert_says, master, run};
use crate::support::project::Project;

/// Writes go to a shared directory. Reads come from a server's own copy, which it renews every two seconds.
const CLIENT: &str = r#"
case $2 in
  serve) while sleep 2; do test "$BUG" = freezes && test -f "$1/keyx" || cp -r store/. "$1"; done ;;
  put) test "$BUG" = forgets && test -f "store/key$3" || echo "$4" >"store/key$3" ;;
  get) test ! -f "$1/key$3" || cat "$1/key$3" ;;
esac
"#;

fn project_with(agreement: &str, bug: &str) -> Project {
    let system = format!(
        "run \"sh kv.sh {{data}} serve\" agreement {agreement} network=ip share=store env=\"BUG={bug}\" \\\n\
         read=\"sh kv.sh {{data}} get {{key}}\" write=\"env BUG={bug} sh kv.sh {{data}} put {{key}} {{value}}\"\n"
    );
    Project::with_files(&[("kv.sh", CLIENT), ("store/.keep", ""), ("my-store.txt", &system)])
}

const OPERATIONS: &str = "cluster servers=2 clients=2\nmust put c1 x 1\nmust get c2 x\nexpect get c2 x == 1\n\
                          must put c1 x 2\nget c2 x\n";

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn a_stale_read_breaks_only_the_promise_of_consensus() {
    let script = format!("{OPERATIONS}verify all");
    assert_says(&run(&project_with("ordered", "none"), &script), 0, "x:ERR_KEY\nx:1\nall: holds");
    assert_says(&run(&project_with("consensus", "none"), &script), 1, "is not linearizable");
    assert_says(&run(&project_with("ordered", "none"), OPERATIONS), 0, "x:1\n");
    assert_says(&run(&project_with("ordered", "none"), &format!("{OPERATIONS}verify linearizable")), 1, "linearizable");
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn reads_must_become_current() {
    for bug in ["freezes", "forgets"] {
        let output = run(&project_with("ordered", bug), &format!("{OPERATIONS}verify all"));
        assert_says(&output, 1, "check found a violation");
    }
    let never_written = "cluster servers=1 clients=1\nmust get c1 x";
    assert_says(&run(&project_with("ordered", "none"), never_written), 1, "expected `get c1 x` to succeed");
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn a_workload_and_its_saved_history_allow_stale_reads_but_no_lost_write() {
    let script = "cluster servers=2\nworkload register rate=10 time=3s\nwait 3s\nprobe";
    assert_says(&run(&project_with("consensus", "none"), script), 1, "register: not valid");
    assert_says(&run(&project_with("ordered", "forgets"), script), 1, "register: not valid");
    let project = project_with("ordered", "none");
    project.write("s.txt", script);
    assert_says(&master(&project, "--out run s.txt"), 0, "register: valid");
    assert_says(&master(&project, "check run/history.jsonl"), 0, "");
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn a_stale_value_does_not_satisfy_an_expectation() {
    let writes = "cluster servers=1 clients=1\nmust put c1 x 1\nexpect get c1 x == 1\nmust put c1 x 2\n";
    for claim in ["expect get c1 x != 2", "expect get c1 x == 1", "expect not get c1 x == 2"] {
        assert_says(&run(&project_with("ordered", "none"), &format!("{writes}{claim}")), 1, "the value `2`");
    }
}

#[needs(ptrace)]
#[test]
fn a_server_that_is_cut_off_need_not_become_current() {
    let script = "cluster servers=2\nisolate s2\nworkload register rate=5 time=1s\n";
    let project = project_with("ordered", "none");
    project.write("kv.sh", CLIENT.replace("sleep 2", "sleep 1000"));
    assert_says(&run(&project, script), 5, "no server could be asked at the end");
    assert_says(&run(&project, &format!("{script}heal\n")), 1, "register: not valid");
}

#[needs(ptrace)]
#[test]
fn the_saved_history_of_a_script_can_be_checked_for_the_promise() {
    let project = project_with("ordered", "none");
    project.write("s.txt", OPERATIONS);
    assert_says(&master(&project, "--out run s.txt"), 0, "x:1");
    assert_says(&master(&project, "check --consistency ordered run/history.jsonl"), 0, "holds");
    assert_says(&master(&project, "check run/history.jsonl"), 1, "violated");
}
