//! What is in the folder, and that it is the same every time.

use test_series::one_of;

use super::{Record, recorded};
use crate::support::files::scripts;
use crate::support::project::{Project, quoted};

/// Two servers, of which one is killed and comes back, and a client.
const SCRIPT: &str = "joinServer 0\njoinServer 1\njoinClient 2 0\nput 2 a 1\nget 2 a\nstabilize\nkillServer 1\n\
    joinServer 1\nstabilize\nprintStore 1\n";

#[test]
fn run_directory_has_the_expected_files() {
    let record = recorded(&Project::new(), "out", &[], SCRIPT, 0);
    let names = [
        "history.jsonl",
        "nodes/c2/log",
        "nodes/s0/data/log",
        "nodes/s0/log",
        "nodes/s1/data/log",
        "nodes/s1/log",
        "script.txt",
        "states.jsonl",
        "stdout.txt",
        "trace.jsonl",
        "transcript.txt",
    ];
    assert_eq!(record.names(), names);
}

/// Also what an editor left in it: a byte order mark, line ends of another system, no line end at the end.
#[test]
fn script_is_saved_verbatim() {
    let script = "\u{feff}# here\r\njoinServer 0\r\nexit\nnot read";
    let project = Project::new();
    project.write("script", script);
    assert_eq!(recorded(&project, "out", &["script"], "", 0).text("script.txt"), script);
}

#[test]
fn both_forms_of_output_are_kept_whichever_is_printed() {
    let project = Project::new();
    let (plain, transcript) = (project.run(&[], SCRIPT).stdout, project.run(&["-v"], SCRIPT).stdout);
    assert_ne!(plain, transcript);
    for (name, arguments) in [("one", [].as_slice()), ("other", &["-v"])] {
        let record = recorded(&project, name, arguments, SCRIPT, 0);
        assert_eq!(record.0["stdout.txt"], plain);
        assert_eq!(record.0["transcript.txt"], transcript);
    }
}

/// What a node said in each of its lives stands in one log.
#[test]
fn log_covers_all_incarnations() {
    let project = Project::new();
    let talkative =
        format!("run \"sh -c 'echo begun >&2; exec \\\"$0\\\"' {}\"\n", quoted(env!("CARGO_BIN_EXE_server")));
    let record = recorded(&project, "out", &[], &(talkative + SCRIPT), 0);
    assert_eq!((record.text("nodes/s0/log"), record.text("nodes/s1/log")), ("begun\n", "begun\nbegun\n"));
}

#[test]
fn nodes_in_memory_have_the_record_that_processes_have() {
    let project = Project::new();
    for (number, (path, script)) in scripts().into_iter().enumerate().step_by(one_of(200)) {
        let record = recorded(&project, &format!("{number}"), &[], &script, 0);
        assert!(record.names().iter().any(|name| name.starts_with("nodes/")));
        let in_memory = recorded(&project, &format!("{number}-in-memory"), &["--in-process"], &script, 0);
        assert_eq!(in_memory.names().len(), 6, "nodes in memory have no logs");
        assert!(record.without_nodes() == in_memory, "{}: in memory it differs", path.display());
    }
}

/// No path, process id or time of day is in any file: other folders, other processes, another time.
#[test]
fn repeated_runs_have_identical_records() {
    let (project, other_project) = (Project::new(), Project::new());
    for (number, (path, script)) in scripts().into_iter().enumerate().rev().step_by(one_of(200)) {
        let record = recorded(&project, &format!("{number}"), &[], &script, 0);
        let again = recorded(&other_project, &format!("a/longer/path/{number}"), &["-v"], &script, 0);
        assert!(record == again, "{}: two runs differ", path.display());
    }
}

/// A check must be able to fail: another seed is another record.
#[test]
fn another_seed_has_another_record() {
    let (project, script) = (Project::new(), "joinServer 0\n");
    let (one, other) = (
        recorded(&project, "one", &["--seed", "1"], script, 0),
        recorded(&project, "other", &["--seed", "2"], script, 0),
    );
    let differ: Vec<_> = one.names().into_iter().filter(|name| one.0[*name] != other.0[*name]).collect();
    assert_eq!(differ, ["states.jsonl", "trace.jsonl"]);
    assert_eq!(seeds(&one), ["1"]);
    assert_eq!(seeds(&other), ["2"]);
    let chosen = recorded(&project, "chosen", &[], "seed 7\njoinServer 0\n", 0);
    assert_eq!(seeds(&chosen), ["7"], "the script's own");
    let overruled = recorded(&project, "overruled", &["--seed", "9"], "seed 7\njoinServer 0\n", 0);
    assert_eq!(seeds(&overruled), ["9"]);
}

/// The seeds that the trace says the run had.
fn seeds(record: &Record) -> Vec<String> {
    let begun = record.objects("trace.jsonl").into_iter().filter(|object| object["kind"] == "begun");
    begun.map(|object| object["seed"].to_string()).collect()
}

#[test]
fn an_empty_script_has_a_record() {
    let record = recorded(&Project::new(), "out", &[], "", 0);
    assert_eq!((record.text("script.txt"), record.text("stdout.txt")), ("", ""));
    assert_eq!(record.text("transcript.txt"), "0.000000 end: 0 messages, 0 lost, 0 in flight\n");
    let kinds: Vec<_> = record.objects("trace.jsonl").iter().map(|object| object["kind"].clone()).collect();
    assert_eq!(serde_json::to_string(&kinds).expect("JSON"), r#"[null,"begun","end"]"#);
}
