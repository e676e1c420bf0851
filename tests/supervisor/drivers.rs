//! A driver gets each request once and is never replaced, and a probe does not cure a stuck adapter.

use test_needs::needs;

use crate::supervisor::setup::{assert_ends, output_of};
use crate::support::project::Project;

const DRIVER: &str = r#"run "sleep infinity" network=ip agreement consensus
driver "python3 -S driver.py {servers:NAME}"
cluster servers=2 clients=1
"#;

const ADAPTER: &str = r#"run "sleep infinity" network=ip adapter="python3 -S driver.py"
cluster servers=1 clients=1
"#;

fn project() -> Project {
    Project::with_files(&[("driver.py", include_str!("driver.py"))])
}

#[needs(python3, ptrace)]
#[test]
fn each_operation_reaches_the_driver_once() {
    let script = r#"put c1 x 1
cas c1 x 1 2
kill s1
get c1 x
exec c1 "touch /tmp/refuse"
! put c1 x 3
exec c1 "cat /tmp/requests"
"#;
    let output = output_of(project().path(), &format!("{DRIVER}{script}"));
    assert!(output.ends_with("x:2\nwrite s1,s2\ncas s1,s2\nread s1,s2\nwrite s1,s2\n"), "{output}");
}

#[needs(python3, ptrace)]
#[test]
fn a_driver_that_hangs_or_exits_fails_the_run() {
    let project = project();
    let after = |file: &str, check: &str| format!("{DRIVER}put c1 x 1\nexec c1 \"touch /tmp/{file}\"\n{check}\n");
    assert_ends(project.path(), &after("nothing", "verify progress"), 0, "");
    assert_ends(project.path(), &after("hang", "verify progress"), 1, "the driver of c1 did not respond");
    assert_ends(project.path(), &after("hang", "workload register\nprobe"), 1, "through the driver of c1");
    let restarted = "kill c1\nworkload register\nrestart c1\nprobe";
    assert_ends(project.path(), &after("refuse", restarted), 1, "through the driver of c1");
    assert_ends(project.path(), &after("exit", "! put c1 x 2"), 1, "the library has failed");
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_kind_of_request_that_has_met_only_an_outage_is_tried_after_the_probe() {
    let outage = r#"workload lin-kv time=1ms
exec c1 "touch /tmp/refuse"
load 100
wait 1s
load
exec c1 "rm /tmp/refuse"
probe
"#;
    // With some seeds, the probe sends no `cas`.
    for seed in 1..=10 {
        assert_ends(project().path(), &format!("seed {seed}\n{DRIVER}{outage}"), 0, "");
    }
}

#[needs(python3, ptrace)]
#[test]
fn a_client_can_be_paused_and_killed() {
    let script = r#"put c1 x 1
pause c1
async read = get c1 x
wait 1s
expect not answered read
resume c1
await read
kill c1
restart c1
get c1 y
exec c1 "cat /tmp/requests"
"#;
    assert!(
        output_of(project().path(), &format!("{DRIVER}{script}")).ends_with("write s1,s2\nread s1,s2\nread s1,s2\n")
    );
}

#[needs(python3, ptrace)]
#[test]
fn a_probe_replaces_no_adapter_that_is_slow_or_on_a_client() {
    let project = project();
    let probe = |place: &str, node: &str, file: &str| {
        let workload = format!("workload register at={place} time=1s\nwait 2s");
        format!("{ADAPTER}{workload}\nexec {node} \"touch /tmp/{file}\"\nprobe\n")
    };
    // A new process would have lost its store, which the workload would find.
    assert_ends(project.path(), &probe("servers", "s1", "slow").replace("register", "lin-kv"), 0, "");
    assert_ends(project.path(), &probe("clients", "c1", "slow").replace("register", "lin-kv"), 0, "");
    assert_ends(project.path(), &probe("clients", "c1", "hang"), 1, "no write succeeded");
    let stuck = format!("{ADAPTER}exec s1 \"touch /tmp/hang\"\nworkload lin-kv rate=0\nprobe\n");
    assert_ends(project.path(), &stuck, 0, "an adapter of s1 was killed and started again");
}

#[needs(python3, ptrace)]
#[test]
fn the_requests_of_a_probe_are_marked_in_the_trace() {
    let project = project();
    let probes_of = |end: &str| {
        project.run(&["--out", end], format!("{ADAPTER}workload lin-kv time=1s\nwait 2s\n{end}\n"));
        let trace = project.read(format!("{end}/trace.jsonl"));
        trace.lines().filter(|line| line.contains(r#""purpose":"probe""#) && line.contains(r#""workload""#)).count()
    };
    assert_eq!(probes_of("heal"), 0);
    assert!(probes_of("probe") > 0);
}
