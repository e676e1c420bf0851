//! Tests the separation of wording and data: codes in transcripts, messages on standard error, and kinds in traces.

use std::fs;

use serde_json::{Value as Json, json};
use splitbrain::{Options, Outcome};
use splitbrain_diagram::read_diagram;

use crate::support::binary::{Run, golden};
use crate::support::project::Project;

fn run(script: &str) -> Outcome {
    splitbrain::run(script, &Options::default())
}

/// Returns the trace of a script.
fn trace_of(script: &str) -> String {
    let record = Project::new();
    Run::start(&["--out", record.path().to_str().unwrap()], script).end();
    record.read("trace.jsonl")
}

/// Returns the first event of a kind.
fn event(trace: &str, kind: &str) -> Json {
    let mut events = trace.lines().map(|line| serde_json::from_str::<Json>(line).unwrap());
    events.find(|event| event["kind"] == kind).unwrap_or_else(|| panic!("no `{kind}` in {trace}"))
}

#[test]
fn a_transcript_has_the_code_of_a_finding_and_people_get_its_message() {
    let (signature, message) = ("already-running s1", "server 1 is already running");
    let script = "joinServer s1\njoinServer s1\n! joinServer s1\n";
    let Outcome { transcript, reported, .. } = run(script);
    assert!(transcript.contains(&format!("! {signature}\n")) && transcript.contains(&format!("| {signature}\n")));
    assert!(reported.ends_with(&format!(":2: {message}\n")) && !transcript.contains(message), "{reported}");
    let trace = trace_of(script);
    let warning = event(&trace, "warning");
    assert_eq!([&warning["text"], &warning["display"]], [signature, message]);
    assert!(read_diagram(trace.as_bytes()).unwrap().notes.iter().any(|note| note.text == message));
}

#[test]
fn a_trace_has_the_kind_of_a_failure_and_of_a_stop() {
    let diverged = trace_of("cluster servers=2 clients=1\ndrop s1 s2\nput c1 x 1\nstabilize\n");
    assert_eq!(event(&diverged, "finding")["failure"]["kind"], "divergence");
    let died = trace_of("run \"false\"\njoinServer s1\n");
    assert_eq!(event(&died, "stopped")["stop"], json!({"kind": "node_died", "node": "s1"}));
}

#[test]
fn a_released_trace_without_kinds_is_shown_whole() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/warning-and-failed-expectation.jsonl");
    let diagram = read_diagram(fs::read(path).unwrap().as_slice()).unwrap();
    assert_eq!(diagram.verdict(), "✗ expected get 2 x == 2; found 1 (x: is new)");
    assert_eq!(diagram.findings[0].operation(&diagram), Some(1));
    assert!(diagram.notes.iter().any(|note| note.text == "server 1 is already there"));
    let replayed = Run::start(&["replay", path], "").end();
    assert!(replayed.status.success(), "{}", golden(&replayed));
}

#[test]
fn client_without_a_server_gets_a_reconnect_hint() {
    const JOIN: &str = "`joinClient c7 s2`";
    const RESTART: &str = "`restart s2`, then `joinClient c7 s2`";
    let servers = "joinServer s1\njoinServer s2\n";
    for (faults, advice) in [
        ("joinClient c7 s2\nkill s2\njoinServer s2", JOIN),
        ("joinClient c7 s2\nkill s2", "`restart s2`"),
        ("joinClient c7 s2\nkill s2\njoinServer s2\npause s2", "`resume s2`, then `joinClient c7 s2`"),
        ("joinClient c7 s2\nbreakConnection c7 s2", JOIN),
        ("joinClient c7 s2\ncut c7 s2\nkill s2\njoinServer s2", JOIN),
        ("joinClient c7 s2\npartition s1 c7 | s2\nkill s2\njoinServer s2", JOIN),
        ("joinClient c7 s1\njoinClient c7 s2\nleave c7", JOIN),
        ("kill s2\njoinClient c7 s2", RESTART),
    ] {
        for operation in ["get c7 x", "put c7 x 1"] {
            let broken = format!("{servers}{faults}\n{operation}\n");
            let Outcome { transcript, reported, .. } = run(&broken);
            assert!(reported.contains(&format!(", use {advice}\n")), "{broken}{reported}");
            assert!(transcript.contains("ERR_NO_SERVER") && !transcript.contains("reconnect"), "{transcript}");
            let commands: Vec<_> = advice.split('`').skip(1).step_by(2).collect();
            let fixed = run(&format!("{broken}{}\nmust put c7 y 2\nexpect get c7 y == 2\n", commands.join("\n")));
            fixed.assert_passed();
        }
    }
}

#[test]
fn no_reconnection_is_advised_if_the_error_is_expected_or_another() {
    for rest in ["kill s1\n! get c1 x", "kill s1\nexpect get c1 x == ERR_NO_SERVER", "cut c1 s1\nget c1 x"] {
        let reported = run(&format!("cluster servers=1 clients=1\n{rest}\n")).reported;
        assert!(!reported.contains("reconnect"), "{rest}\n{reported}");
    }
}
