//! Tests `explore --faults power`, and the notice about faults that a search has not tried.

use std::fs;
use std::path::Path;

use test_needs::needs;

use crate::support::binary::golden;
use crate::support::project::Project;
use crate::support::python::python_word;

fn project_with_store(mode: &str) -> Project {
    let run = format!("run \"{} log_store.py {mode}\"", python_word());
    let project = Project::with_script(&format!("{run}\nnodes 1\nworkload durable rate=5 time=8s\n"));
    project.write("log_store.py", include_str!("log_store.py"));
    project
}

#[track_caller]
fn explore(project: &Project, options: &str, code: i32) -> String {
    let line = format!("explore --script s.txt --out found --jobs 1 {options}");
    let output = project.run_line(&line);
    assert_eq!(output.status.code(), Some(code), "{}", golden(&output));
    golden(&output)
}

/// Returns the saved script, which must lose writes, and pass after a replacement that fixes the server.
#[track_caller]
fn finding(project: &Project, (bug, fix): (&str, &str)) -> String {
    let found = fs::read_dir(project.join("found")).unwrap().next().unwrap().unwrap().path();
    let script = fs::read_to_string(found).unwrap();
    let run = |script: &str| golden(&project.run(&[], script));
    let (repeated, fixed) = (run(&script), run(&script.replace(bug, fix)));
    assert!(repeated.starts_with("exit code: 1\n") && repeated.contains(" lost:"), "{script}\n{repeated}");
    assert!(fixed.starts_with("exit code: 0\n"), "{script}\n{fixed}");
    script
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_missing_sync_is_found_only_with_power() {
    let project = project_with_store("never-syncs");
    let narrowed = explore(&project, "--faults processes --seeds 1..2", 0);
    assert!(narrowed.lines().any(|line| line.contains("; not tried: ") && line.contains("power")), "{narrowed}");
    assert!(explore(&project, "--seeds 1..5", 1).contains("\nfaults: power\n"));
    let script = finding(&project, ("never-syncs", "syncs"));
    assert!(
        script.matches("\ncrash ").count() == 1 && !script.replace("disk all sync", "").contains("\ndisk "),
        "{script}"
    );
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn an_answer_before_the_end_of_a_sync_is_found() {
    let project = project_with_store("syncs-late");
    explore(&project, "--faults power --seeds 1..10", 1);
    finding(&project, ("syncs-late", "syncs"));
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_store_that_syncs_is_not_accused() {
    let output = explore(&project_with_store("syncs"), "--seeds 1..6 -v", 0);
    assert!(
        output.contains("changes of disks") && output.contains("durable 6") && !output.contains("no schedule had"),
        "{output}"
    );
}

#[needs("redis-server", namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn redis_loses_writes_unless_it_always_syncs() {
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/disks/explore/redis.txt");
    let project = Project::with_script(&fs::read_to_string(example).unwrap());
    explore(&project, "--faults power --seeds 1..5", 1);
    finding(&project, ("everysec", "always"));
}

#[test]
#[ignore = "slow"]
fn built_in_servers_of_a_script_lose_power_too() {
    let project = Project::with_script("cluster servers=3 protocol=raft\nwait 1s\nworkload durable rate=5 time=8s\n");
    let output = explore(&project, "--faults power --seeds 1..2 -v", 0);
    assert!(output.contains("restarts") && output.contains("not tried: network, processes (--faults"), "{output}");
}

#[needs(python3)]
#[test]
fn power_is_refused_without_a_simulated_disk() {
    let project = project_with_store("syncs");
    for (time, reason) in [
        ("wall", "requires servers in virtual time"),
        ("shims", "requires servers in virtual time that are supervised or report their writes"),
    ] {
        let output = explore(&project, &format!("--faults power --seeds 1 --time {time}"), 2);
        assert!(output.contains(&format!("error: `--faults power` {reason}")), "{output}");
    }
}
