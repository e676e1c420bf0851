//! Tests searches for servers that need their peers to become ready, as etcd does.

use std::fs;

use test_needs::needs;
use test_series::one_of;

use crate::support::binary::golden;
use crate::support::project::Project;
use crate::support::python::python_word;

/// The ways in which a script can say when faults happen.
const ENDINGS: [&str; 2] = ["", "nemesis for 3s\nexpect alive s1\n"];

/// Runs `master` on a script for servers of `quorum.py`. Returns its report, and the scripts that it saved.
fn master(script: &str, arguments: &str) -> (String, Vec<String>) {
    let directory = Project::new();
    directory.write("quorum.py", include_str!("quorum.py"));
    directory.write("s.txt", script);
    let output = directory.run_line(arguments);
    let saved = fs::read_dir(directory.join("scripts/found")).into_iter().flatten();
    (golden(&output), saved.map(|file| fs::read_to_string(file.unwrap().path()).unwrap()).collect())
}

fn script(variant: &str, ending: &str) -> String {
    let command = format!("{} -S quorum.py {{id}} {{data}} {variant}", python_word());
    format!("run \"{command}\" network=ip ready=\"ready\"\ncluster servers=3\n{ending}")
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_server_need_not_become_ready_while_its_peers_are_unreachable() {
    // Without a check, a search cannot pass.
    let results = ["schedules: 12, found: 0", "no failure found in 12 schedules"];
    for (ending, result) in ENDINGS.into_iter().zip(results) {
        let (report, saved) =
            master(&script("sound", ending), "explore --script s.txt --faults all,power --seeds 1..12");
        assert!(report.contains(result) && saved.is_empty(), "{report}");
    }
}

/// Shrinking could turn this failure into that of a server without peers, which no fix would remove.
#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_server_that_never_becomes_ready_is_found_and_the_saved_script_passes_after_the_fix() {
    for (bug, ending) in [("stale-lock", ENDINGS[0]), ("stale-lock", ENDINGS[1]), ("gives-up", ENDINGS[0])] {
        let (report, saved) = master(&script(bug, ending), "explore --script s.txt --seeds 1..60");
        assert_eq!(saved.len(), 1, "{report}");
        for script in saved {
            let (repeated, _) = master(&script, "s.txt");
            assert!(repeated.contains(" is not ready"), "{script}{repeated}");
            let (fixed, _) = master(&script.replace(bug, "sound"), "s.txt");
            assert!(fixed.starts_with("exit code: 0\n"), "{script}{fixed}");
        }
    }
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_restart_in_the_script_remains_a_check() {
    let ending = "nemesis for 1s\nkill all\nrestart s1\n";
    let (report, saved) = master(&script("sound", ending), "explore --script s.txt --seeds 1..3");
    assert!(report.starts_with("exit code: 1\n") && report.contains("s1 is not ready"), "{report}");
    assert_eq!(saved[0].matches("restart").count(), 1, "{report}");
}

#[needs(python3, ptrace)]
#[test]
fn a_restart_without_a_wait_leaves_the_wait_to_the_next_restart() {
    let cases = [
        ("restart s1 wait=none\nwait 30s\nrestart all", 0, ""),
        ("restart s1 wait=none\nisolate s1\nrestart all", 1, "s.txt:6: s1 is not ready"),
        ("restart s1 wait=ready", 1, "s.txt:4: s1 is not ready"),
        ("restart s1 within 1s wait=none", 2, "`within` has no effect with `wait=none`"),
    ];
    for (lines, code, message) in cases.into_iter().step_by(one_of(3)) {
        let script = script("sound", &format!("kill all\n{lines}\n"));
        let (report, _) = master(&script.replace("servers=3", "servers=2"), "s.txt");
        assert!(report.starts_with(&format!("exit code: {code}\n")) && report.contains(message), "{lines}\n{report}");
    }
}
