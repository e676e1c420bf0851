//! A run directory has the states of its built-in servers, so `master show` executes none of them.

use std::fs;

use serde_json::Value;
use xxhash_rust::xxh3::xxh3_64;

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
        project.write(STATES, format!("{}\n{}\n", states.lines().next().unwrap(), states.lines().last().unwrap()));
        assert!(show(&project) != saved, "the report does not use the file");
        fs::remove_file(project.join(STATES)).unwrap();
        assert!(show(&project) == saved, "{script}");
    }
}

#[test]
fn a_run_is_shown_whole_although_its_servers_would_now_behave_differently() {
    let project = Project::new();
    let record = recorded(&project, "out", &[], RAFT, 0);
    let trace = record.text("trace.jsonl");
    let other_trace = trace.replace("\"set_timer\"", "\"set_alarm\"");
    let hash = |trace: &str| format!("{:016x}", xxh3_64(trace.as_bytes()));
    project.write(STATES, record.text("states.jsonl").replace(&hash(trace), &hash(&other_trace)));
    project.write("out/trace.jsonl", other_trace);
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
fn an_incomplete_damaged_or_foreign_file_is_not_used() {
    let project = Project::new();
    let states = recorded(&project, "out", &[], RAFT, 0).text("states.jsonl").to_owned();
    let whole = show(&project);
    let beginning = String::from_iter(states.split_inclusive('\n').take(3));
    let of_other_run = recorded(&project, "other", &[], GOSSIP, 0).text("states.jsonl").to_owned();
    for unusable in [String::new(), beginning, states.replacen("\"event\"", "", 1), of_other_run] {
        project.write(STATES, &unusable);
        assert!(show(&project) == whole, "{unusable}");
    }
}

#[test]
fn a_waiting_request_is_not_repeated_at_each_step() {
    let script = "cluster servers=3 clients=40 protocol=raft\nput c1 a 1\n\
        repeat 40 as i\nasync x$i = put c$i k$i v\nend\nwait 1s\n";
    let record = recorded(&Project::new(), "out", &["--in-process"], script, 0);
    // Each of the three servers has it in its queue, its log and its chain.
    assert_eq!(record.text("states.jsonl").matches("put k1 v").count(), 9);
}

#[test]
fn force_replaces_the_states_but_no_other_file_of_that_name() {
    let project = Project::new();
    recorded(&project, "out", &[], RAFT, 0);
    assert!(recorded(&project, "out", &["--force"], GOSSIP, 0).text("states.jsonl").contains("put f 1"));
    project.write(STATES, "mine\n");
    assert_eq!(recorded(&project, "out", &["--force"], RAFT, 2).text("states.jsonl"), "mine\n");
}
