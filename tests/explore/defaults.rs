//! What a search tries by default, and what it does not count as a failure.

use serde_json::{Value, json};
use test_needs::needs;

use crate::support::binary::golden;
use crate::support::project::Project;

#[track_caller]
fn explore(variant: &str, options: &str, code: i32) -> Value {
    let script = format!(
        "run \"python3 -S journal.py {variant}\" agreement consensus cas=no\nnodes 1\nworkload register rate=20 time=10s\n"
    );
    let project = Project::with_files(&[("journal.py", include_str!("journal.py")), ("s.txt", &script)]);
    let arguments = format!("explore s.txt --jobs 1 --format json {options}");
    let output = project.master(&Vec::from_iter(arguments.split_whitespace())).output().unwrap();
    assert_eq!(output.status.code(), Some(code), "{}", golden(&output));
    serde_json::from_slice(&output.stdout).unwrap()
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn the_default_finds_a_missing_sync_and_names_the_option_that_leaves_it_out() {
    let found = &explore("never-syncs", "--seeds 1..8", 1)["found"][0];
    assert_eq!(found["faults"].as_array().unwrap().last(), Some(&json!("power")), "{found}");
    let report = explore("never-syncs", &format!("--seeds 1..3 {}", found["without"].as_str().unwrap()), 0);
    assert_eq!(report["untried"]["power"], "--faults leaves them out");
    assert!(report["untried"]["stops"].as_str().unwrap().contains("TCP"), "{report}");
}

#[needs(python3, ptrace)]
#[test]
fn an_installation_that_was_not_synced_is_no_failure() {
    let report = explore("installs", "--faults power --seeds 1..1", 0);
    assert!(report["tried"]["events"]["restarts"].as_u64() > Some(0), "{report}");
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn after_a_disk_error_only_lost_data_is_a_failure() {
    let report = explore("refuses", "--faults network,disks --seeds 1..8", 0);
    assert!(report["tried"]["refused_starts"].as_u64() > Some(0), "{report}");
    for variant in ["ignores-errors", "erases"] {
        let report = explore(variant, "--faults disks --seeds 1..20 --shrink-limit 0", 1);
        assert_eq!(report["found"][0]["faults"].as_array().unwrap().last(), Some(&json!("disks")), "{report}");
    }
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn a_check_after_a_refusal_to_start_counts_unless_it_needs_that_server() {
    let explore = |check: &str, seed: u64| {
        let script =
            format!("run \"sh server.sh {{id}} {{data}}\" network=ip\ncluster servers=2\nnemesis for 5s\n{check}\n");
        let project = Project::with_files(&[("server.sh", include_str!("refusing.sh")), ("s.txt", &script)]);
        let seeds = format!("--seeds={seed}");
        let options = ["explore", "s.txt", &seeds, "--faults=disks", "--shrink-limit=0", "--format=json"];
        let output = project.master(&options).output().unwrap();
        (output.status.code(), serde_json::from_slice::<Value>(&output.stdout).unwrap())
    };
    let needs_s1 = |seed| (seed, explore("exec s1 \"test ! -e /tmp/had-error\"", seed));
    let (seed, (code, report)) =
        (1..=20).map(needs_s1).find(|(_, (_, report))| report["tried"]["refused_starts"] == 1).unwrap();
    // This schedule is the only one, and has no other check.
    assert_eq!(code, Some(5), "{report}");
    assert_eq!(report["tried"]["evidence"]["checks"]["violated"], 0, "{report}");
    assert!(report["gaps"].as_array().unwrap().iter().any(|gap| gap["code"] == "check-after-refusal"), "{report}");

    let check = "exec s2 \"test -s {data}/kept\"";
    let forms = [
        check.to_owned(),
        format!("par\nexec s2 \"true\"\n{check}\nend"),
        format!("async kept = {check}"),
        "nemesis begin\nwait 1ms\nexpect exec s2 \"cat {data}/kept\" == data\nwait 1s\nnemesis end".to_owned(),
    ];
    for lines in &forms {
        let (code, report) = explore(lines, seed);
        assert_eq!(code, Some(1), "{lines}\n{report}");
    }
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_script_that_a_suite_has_saved_runs_with_its_system() {
    let project = Project::with_files(&[
        ("journal.py", include_str!("journal.py")),
        ("system.txt", "run \"python3 -S journal.py never-syncs\" agreement consensus cas=no servers=1\n"),
        ("scripts/s.txt", "# master test: search 8 --faults power\ncluster servers=1\nworkload register\n"),
    ]);
    for scripts in ["scripts", "found"] {
        let output =
            golden(&project.master(&["test", "--system", "system.txt", "--scripts", scripts]).output().unwrap());
        assert!(output.starts_with("exit code: 1") && output.contains("1 script: 1 failed"), "{output}");
    }
}

#[needs(ptrace)]
#[test]
fn a_shutdown_after_a_disk_error_may_sync_and_take_some_seconds() {
    for (seconds, code) in [(1, 0), (7, 1)] {
        let server =
            format!("cd $1; while printf %4096s >> log; do sleep 0.2; done; sleep {seconds}; sync log; exit 1\n");
        let script = "run \"sh server.sh {data}\" network=ip\ncluster servers=1\nwait 1s\n\
                      disk s1 full\nwait 500ms\ndisk s1 heal\nwait 10s\n";
        let project = Project::with_files(&[("server.sh", &server), ("s.txt", script)]);
        let output = project.master(&["s.txt"]).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{}", golden(&output));
    }
}
