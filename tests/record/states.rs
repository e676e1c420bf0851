//! A run directory has the states of its built-in servers, so `master show` executes none of them.

use std::fs;

use serde_json::Value;

use super::recorded;
use crate::support::project::{Project, quoted};

const STATES: &str = "out/states.jsonl";
const RAFT: &str =
    "cluster servers=3 clients=1 protocol=raft\nput c1 a 1\nkill s2\nput c1 b 2\nrestart s2\nstabilize\n";
/// The writes reach the two servers in different orders, so a chain changes before its end.
const GOSSIP: &str = "cluster servers=2 clients=2\nput c1 a 1\ncut s1 s2\nput c1 b 1\nput c1 c 1\nput c1 d 1\n\
    put c2 e 1\nput c2 f 1\nmend s1 s2\nstabilize\n";

/// Shows the run in `out`. Returns the exit code, standard error and the HTML report.
fn show(project: &Project) -> (i32, String, String) {
    let output = project.run(&["show", "out", "--html", "run.html"], "");
    let report = fs::read_to_string(project.join("run.html")).unwrap_or_default();
    (output.status.code().unwrap(), String::from_utf8(output.stderr).unwrap(), report)
}

#[test]
fn the_changes_add_up_to_the_printed_chain() {
    for script in [RAFT, GOSSIP] {
        let record = recorded(&Project::new(), "out", &[], &format!("{script}printBlockchain s1\n"), 0);
        let mut chain = Vec::new();
        for line in record.text("states.jsonl").lines().skip(1) {
            let state: Value = serde_json::from_str(line).unwrap();
            if state["node"] == "s1"
                && let Some(change) = state["parts"].get("chain")
            {
                let (same, news): (usize, Vec<String>) = serde_json::from_value(change.clone()).unwrap();
                assert!(same == chain.len() || chain.get(same) != news.first(), "an equal block is repeated: {line}");
                chain.truncate(same);
                chain.extend(news);
            }
        }
        let printed: Vec<_> = record.text("stdout.txt").lines().filter(|line| line.contains("nonce=")).collect();
        assert!(printed.len() >= 2 && chain == printed, "{chain:#?} {printed:#?}");
    }
}

#[test]
fn saved_states_give_the_same_report_as_a_replay() {
    let server = quoted(env!("CARGO_BIN_EXE_server"));
    let mixed = format!("joinServer s1\nrun \"{server}\"\njoinServer s2\njoinClient c1 s1\nput c1 a 1\nstabilize\n");
    for script in [RAFT, GOSSIP, &mixed] {
        let project = Project::new();
        recorded(&project, "out", &[], script, 0);
        let saved = show(&project);
        assert!(saved.0 == 0 && !saved.1.contains("warning"), "{}", saved.1);
        let states = project.read(STATES);
        project.write(STATES, states.lines().next().unwrap());
        assert!(show(&project) != saved, "the report does not use the file");
        fs::remove_file(project.join(STATES)).unwrap();
        assert!(show(&project) == saved, "{script}");
    }
}

#[test]
fn a_run_is_shown_whole_although_its_servers_would_now_behave_differently() {
    let project = Project::new();
    let record = recorded(&project, "out", &[], RAFT, 0);
    project.write("out/trace.jsonl", record.text("trace.jsonl").replace("\"set_timer\"", "\"set_alarm\""));
    let (code, error, _) = show(&project);
    assert!(code == 0 && !error.contains("warning"), "{error}");
    fs::remove_file(project.join(STATES)).unwrap();
    assert!(show(&project).1.contains("for only part of the run"));
}

#[test]
fn failed_runs_and_failed_tests_keep_their_states() {
    let project = Project::with_scripts(&[("a.txt", &format!("{RAFT}expect get c1 a == 2\n"))]);
    for subcommand in ["run", "test"] {
        let output = project.master(&[subcommand, "scripts/a.txt"]).output().unwrap();
        assert_eq!(output.status.code(), Some(1));
    }
    let records = project.records();
    assert_eq!(records.len(), 2);
    for record in records {
        assert!(fs::read_to_string(record.join("states.jsonl")).unwrap().contains("put b 2"));
    }
}

#[test]
fn a_damaged_file_is_refused_with_its_line() {
    let project = Project::new();
    recorded(&project, "out", &[], RAFT, 0);
    let states = project.read(STATES);
    for (damaged, cause) in
        [(states.replacen("\"event\"", "", 1), "line 2"), (states.replacen(":1}", ":2}", 1), "first line")]
    {
        project.write(STATES, damaged);
        let (code, error, _) = show(&project);
        assert!(code == 2 && error.contains("states.jsonl") && error.contains(cause), "{error}");
    }
}

#[test]
fn force_replaces_the_states_but_no_other_file_of_that_name() {
    let project = Project::new();
    recorded(&project, "out", &[], RAFT, 0);
    assert!(recorded(&project, "out", &["--force"], GOSSIP, 0).text("states.jsonl").contains("put f 1"));
    project.write(STATES, "mine\n");
    assert_eq!(recorded(&project, "out", &["--force"], RAFT, 2).text("states.jsonl"), "mine\n");
}
