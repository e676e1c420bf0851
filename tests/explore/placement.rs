//! Tests where a search puts its faults in a user's script, and how long they last.

use std::fs;

use test_needs::needs;

use crate::support::project::Project;

/// Answers `init` and `echo` by swapping fields. After a restart it finds its lock, and fails.
const SERVER: &str = r#"mkdir "${SPLITBRAIN_DATA:?}/lock" || exit 7
exec sed -u '/msg_id/!d; s/,"lockstep":1//
  s/"src"/"SRC"/; s/"dest"/"src"/; s/"SRC"/"dest"/; s/"msg_id"/"in_reply_to"/; s/"type":"[a-z]*/&_ok/'
"#;
const START: &str = "run \"sh server.sh\"\ncluster servers=1\n";

#[track_caller]
fn assert_exit(script: &str, arguments: &str, code: i32) -> Project {
    let directory = Project::new();
    let name = if script.starts_with("steps:") { "s.yaml" } else { "s.txt" };
    directory.write(name, script);
    directory.write("server.sh", SERVER);
    let arguments: Vec<_> = arguments.split(' ').chain([name]).collect();
    let output = directory.run(&arguments, "");
    assert_eq!(output.status.code(), Some(code), "{script}\n{output:?}");
    directory
}

/// Returns the script that a search saves for a passing one, after checking that its server dies.
fn failing_script(script: &str) -> String {
    assert_exit(script, "run", 0);
    let directory = assert_exit(script, "explore --seeds 1..10 --jobs 1 --out found --script", 1);
    let saved = fs::read_dir(directory.join("found")).unwrap().next().unwrap().unwrap();
    let saved = fs::read_to_string(saved.path()).unwrap();
    assert_exit(&saved, "run", 3);
    saved
}

#[needs(sed, ptrace)]
#[test]
#[ignore = "slow"]
fn faults_follow_the_last_workload_whatever_joins_later() {
    for (before, after) in [
        ("workload echo time=12s\n", "require availability >= 0\njoinServer 2\n"),
        ("workload echo\n", "wait 20s\nrun \"sh ./server.sh\"\njoinServer 2\n"),
        ("workload echo\n", "wait 20s\njoinServer 2\njoinClient 9 2\nexit\n"),
        ("workload echo time=1s\njoinServer 2\nworkload echo time=12s\n", "wait 20s\njoinServer 3\n"),
        ("workload echo\njoinServer 2\n", "wait 20s\njoinServer 3\n"),
    ] {
        let saved = failing_script(&format!("{START}{before}{after}"));
        let commands = |text: &str| -> Vec<String> {
            text.lines().filter_map(|line| line.split(' ').next()).map(str::to_owned).collect()
        };
        let saved = commands(saved.split_once(START).unwrap().1);
        assert!(saved.starts_with(&commands(before)), "{saved:?}");
        assert!(saved.ends_with(&commands(after.trim_end_matches("exit\n"))), "{saved:?}");
    }
}

#[needs(sed, ptrace)]
#[test]
#[ignore = "slow"]
fn a_script_may_end_with_exit() {
    for end in ["exit\n", "done\nnemesis for 1s\nno command\n", "nemesis for 5s\nquit\n", "workload echo\nexit\n"] {
        failing_script(&format!("{START}{end}"));
    }
    failing_script("steps:\n  - run: sh server.sh\n  - nodes: 1\n  - exit\n");
}

#[needs(ptrace)]
#[test]
fn without_a_workload_faults_last_ten_seconds() {
    let script = "run \"sh -c 'sleep 9.9; exit 7'\" network=ip\ncluster servers=2\n";
    assert_exit(script, "explore --faults network --seeds 1..1 --shrink-limit 0 --script", 1);
}

#[test]
fn a_workload_before_the_first_server_is_refused() {
    assert_exit("workload lin-kv\nwait 1s\njoinServer 1\n", "explore --script", 2);
}
