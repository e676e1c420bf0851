//! Tests replays of saved traces: new nodes that get the same lines do the same, and a node that does not is named.

use std::fs;
use std::process::Output;

use splitbrain_core::trace::Ending;
use splitbrain_core::wire::control::Revision;
use splitbrain_orchestrator::{InMemory, Interruption, ReplayStop, Replayed, TraceReplay, replay};
use splitbrain_protocols::PROTOCOLS;
use test_series::one_of;

use crate::support::binary::{self, golden};
use crate::support::files::scripts;
use crate::support::in_memory;
use crate::support::messages::message;
use crate::support::project::Project;
use crate::support::sampling::staggered;

/// A script with every fault that changes the content of a disk, and every kind of death.
const EVERYTHING: &str = "joinServer 0\njoinServer 1\njoinServer 2\njoinClient 9 0\ndelay 0 1 5ms jitter 2ms\n\
    put 9 a 1\nput 9 b 2\nkill 0\nrestart 0\njoinClient 9 0\ncrash 0 after 3 outputs\nput 9 c 3\nrestart 0\njoinClient 9 0\n\
    disk 0 lie\nput 9 d 4\ndisk 0 torn\ncrash 0\ndisk 0 heal\nrestart 0\njoinClient 9 0\nput 9 e 5\ndisk 0 slow 20ms\n\
    put 9 f 6\ndisk 0 heal\ndisk 0 full\nput 9 g 7\nrestart 0\ndisk 0 heal\nrestart 0\nstabilize\ndisk 1 flip 600\nkill 1\n\
    restart 1\ndisk 1 wipe\nrestart 1\nkill 2\nstabilize\nprintStore 1\n";

fn replayed(trace: &str) -> Result<TraceReplay, ReplayStop> {
    let replayed = replay(trace.as_bytes(), Revision::First, &mut InMemory, &Interruption::default())?;
    let Replayed::Run(run) = replayed else { panic!("no run: {replayed:?}") };
    Ok(run)
}

fn trace_in_memory(script: &str) -> String {
    in_memory::trace_in_memory(&PROTOCOLS[0], script)
}

/// Returns the number of steps in a trace.
fn steps_of(trace: &str) -> u64 {
    trace.lines().filter(|line| line.contains(r#""kind":"step""#)).count() as u64
}

#[test]
fn every_repository_script_replays() {
    let part = one_of(32);
    let mut all_steps = 0;
    for (path, text) in scripts().into_iter().step_by(part) {
        let trace = trace_in_memory(&text);
        let TraceReplay { steps, .. } = replayed(&trace).unwrap_or_else(|stop| panic!("{}: {stop}", path.display()));
        assert_eq!(steps, steps_of(&trace), "{}", path.display());
        all_steps += steps;
    }
    assert!(all_steps > 1_000 / part as u64, "only {all_steps} steps: the test has gone blind");
}

#[test]
fn node_replays_after_any_disk_fault() {
    let trace = trace_in_memory(EVERYTHING);
    for kind in ["killed", "crashed", "refused"] {
        assert!(trace.contains(&format!(r#""kind":"{kind}""#)), "no node was {kind}");
    }
    let TraceReplay { steps, nodes, ending } = replayed(&trace).unwrap();
    assert_eq!((steps, nodes, ending), (steps_of(&trace), 4, Ending::End));
}

/// A replay finds a change in the lines of a node, or in the lengths of its files.
#[test]
fn altered_trace_fails_replay() {
    let trace = trace_in_memory(
        "joinServer 0\njoinServer 1\njoinClient 2 0\nput 2 a 1\nput 2 b 1\nkill 0\nrestart 0\n\
        joinClient 2 0\nput 2 c 1\n",
    );
    for (old, new) in [
        (r#""value":"1","clock":1}"#, r#""value":"2","clock":1}"#),
        (r#""incarnation":1,"timeouts""#, r#""incarnation":2,"timeouts""#),
        (r#""file":"log","length":1024"#, r#""file":"log","length":1536"#),
        (r#"["log",1536]"#, r#"["log",1024]"#),
        (r#""type":"sync""#, r#""type":"append""#),
        (r#""id":"retry","after":300000"#, r#""id":"retry","after":300001"#),
    ] {
        assert!(trace.contains(old), "{old} is not in the trace:\n{trace}");
        let stop = replayed(&trace.replacen(old, new, 1)).expect_err(old);
        assert!(matches!(stop, ReplayStop::Difference(_)), "{old}: {stop}");
    }
}

#[test]
fn malformed_trace_is_rejected_with_its_line() {
    let trace = trace_in_memory("joinServer 0\n");
    let header = trace.lines().next().expect("a header");
    let stop = |text: String| replayed(&text).unwrap_err().to_string();
    let no_header = "not a splitbrain trace of version 1: the first line is not a valid header";
    assert_eq!(stop(String::new()), no_header);
    assert_eq!(stop("joinServer 0\n".to_owned()), no_header);
    assert_eq!(stop(header.replace("\"version\":1", "\"version\":2")), no_header);
    assert!(stop(format!("{header}\nnonsense\n")).starts_with("line 2 is not a valid event: "));
    let step = trace.lines().find(|line| line.contains(r#""kind":"step""#)).expect("a step");
    let alone = stop(format!("{header}\n{step}\n"));
    assert!(alone.ends_with("of the trace is invalid: the node was never started"), "{alone}");
}

/// A trace may come from somebody else, so a replay must not touch files other than those of its nodes.
#[test]
fn a_trace_reaches_no_file_but_those_of_its_nodes() {
    let folder = Project::new();
    let file = folder.join("mine");
    fs::write(&file, "not to be touched").expect("a file");
    let name = format!(r#"["{}",1]"#, file.display());
    let trace = trace_in_memory("joinServer 0\nkill 0\n").replace(r#"["log",512]"#, &name);
    assert!(trace.contains(&name), "{trace}");
    let forged = folder.join("trace.jsonl");
    fs::write(&forged, trace).expect("a file");
    let output = master(&["replay", &forged.display().to_string()], "");
    assert_eq!((output.status.code(), fs::read_to_string(&file).unwrap().as_str()), (Some(2), "not to be touched"));
    assert!(text(&output.stderr).contains("is not a valid file name"), "{output:#?}");
}

#[test]
fn event_with_missing_fields_is_rejected() {
    let trace = trace_in_memory("joinServer 0\ndisk 0 lie\n");
    for (old, field) in [(r#""line":"#, "line"), (r#""kind":"step","node":"#, "node"), (r#""fault":"#, "fault")] {
        let without = trace.replacen(old, &old.replace(&format!("\"{field}\":"), "\"other\":"), 1);
        let stop = replayed(&without).expect_err(field).to_string();
        assert!(stop.contains(&format!("missing field `{field}`")), "{stop}");
    }
}

fn master(arguments: &[&str], script: &str) -> Output {
    binary::Run::start(arguments, script).end()
}

/// Runs a script with processes, and returns the folder and path of its record.
fn record(script: &str) -> (Project, String) {
    let folder = Project::new();
    let path = folder.join("record").display().to_string();
    let output = master(&["--out", &path], script);
    assert!(output.status.success(), "{}", golden(&output));
    (folder, path)
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).expect("master prints UTF-8")
}

#[test]
fn record_replays_on_processes_and_in_memory() {
    let (_folder, path) = record(EVERYTHING);
    let steps = steps_of(&fs::read_to_string(format!("{path}/trace.jsonl")).expect("a trace"));
    let file = format!("{path}/trace.jsonl");
    let commands = [vec!["replay", &path], vec!["replay", &file], vec!["replay", &path, "--in-process"]];
    for arguments in staggered(commands, 2, 0) {
        let output = master(&arguments, "");
        let expected =
            format!("{path}/trace.jsonl: replayed {steps} steps of 4 nodes {}\n", message("replay-matches", &[]));
        assert_eq!(text(&output.stdout), expected);
        assert_eq!((output.status.code(), text(&output.stderr).as_str()), (Some(0), ""));
    }
}

#[test]
fn a_trace_that_an_editor_has_saved_is_read() {
    let (folder, path) = record("joinServer 0\n");
    let trace = fs::read_to_string(format!("{path}/trace.jsonl")).expect("a trace");
    let saved = folder.join("saved.jsonl");
    fs::write(&saved, format!("\u{feff}{}\r\n", trace.replace('\n', "\r\n"))).expect("a file");
    let output = master(&["replay", &saved.display().to_string()], "");
    assert_eq!((text(&output.stderr).as_str(), output.status.code()), ("", Some(0)));
}

/// In a replay the master renames the files that a user's program has renamed. It must do so before whatever comes
/// next: a flip, or a crash while a slow disk still syncs earlier data.
#[test]
fn rename_replays_before_any_later_fault() {
    let writes = "if [ -e log ]; then append $(cat log) 1; else append new x; sync new; rename new log; fi; answer";
    let cases = [
        "put 2 a 1\ndisk 0 flip 0\nkill 0",
        "disk 0 slow 50ms\ncrash 0 after 2 outputs\nput 2 a 1",
        "disk 0 slow 50ms\ncrash 0 after 3 outputs\nput 2 a 1",
    ];
    for between in staggered(cases, 3, 1) {
        let run = format!("run \"sh tests/nodes/files.sh '{writes}'\"\njoinServer 0\njoinClient 2 0\n");
        let (_folder, path) = record(&format!("{run}{between}\nrestart 0\njoinClient 2 0\nput 2 b 2\n"));
        let trace = fs::read_to_string(format!("{path}/trace.jsonl")).expect("a trace");
        assert!(trace.contains(r#""files":[["log",1]]"#), "{between}: the file was not renamed:\n{trace}");
        let output = master(&["replay", &path], "");
        assert_eq!((text(&output.stderr).as_str(), output.status.code()), ("", Some(0)), "{between}");
    }
}

#[test]
fn truncated_trace_has_no_verdict_and_a_stopped_one_gives_the_reason() {
    let (folder, path) = record("joinServer 0\njoinClient 1 0\nput 1 a 1\n");
    let trace = fs::read_to_string(format!("{path}/trace.jsonl")).expect("a trace");
    let broken = folder.join("broken.jsonl");
    let without_end: String = trace.lines().take(8).map(|line| format!("{line}\n")).collect();
    fs::write(&broken, without_end).expect("a file");
    let output = master(&["replay", &broken.display().to_string()], "");
    assert_eq!(output.status.code(), Some(5));
    let remark = "\nthe trace is truncated: the rest of the run is missing\n";
    assert!(text(&output.stdout).ends_with(remark), "{output:#?}");

    let stopped = folder.join("stopped").display().to_string();
    let run = master(&["--out", &stopped], "run \"sh tests/nodes/refuses.sh\"\njoinServer 0\n");
    assert_eq!(run.status.code(), Some(3), "{run:#?}");
    let output = master(&["replay", &stopped], "");
    assert_eq!(output.status.code(), Some(0), "{output:#?}");
    assert!(text(&output.stdout).contains("the run then stopped in a step that is not in the trace: s0 "));
}

#[test]
fn a_node_that_hides_an_input_is_named_with_the_event() {
    let (_folder, path) = record("run \"sh tests/nodes/tells_its_pid.sh\"\njoinServer 0\njoinServer 1\n");
    let output = master(&["replay", &path], "");
    let err = text(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{err}");
    assert!(err.contains("s0 diverged at event ") && err.contains(": same input, different output; "), "{err}");
    assert!(err.contains("\n  input:    {\"src\":\"master\",\"dest\":\"s0\""), "{err}");
    assert!(err.contains("\n  recorded: ") && err.contains("\n  replayed: "), "{err}");
}

#[test]
fn missing_record_is_an_environment_error() {
    let output = master(&["replay", "/proc/none"], "");
    assert_eq!(output.status.code(), Some(4));
    assert!(text(&output.stderr).contains("could not read the trace /proc/none"), "{}", golden(&output));
}

/// Returns a project with a run directory, `old`, that has a trace of `tests/released`.
fn with_released_trace(name: &str) -> Project {
    let project = Project::new();
    let path = format!("{}/tests/released/{name}.jsonl", env!("CARGO_MANIFEST_DIR"));
    project.write("old/trace.jsonl", fs::read(path).unwrap());
    project
}

/// There is a trace of each earlier revision. Only the last names its revision.
const RELEASED_TRACES: [&str; 3] =
    ["candidate-repeats-its-prepare", "nominated-leader-is-deposed", "multi-paxos-server-catches-up"];

#[test]
fn released_traces_are_replayed_and_shown_whole() {
    for name in RELEASED_TRACES {
        let project = with_released_trace(name);
        let replayed = project.run(&["replay", "old"], "");
        assert_eq!((replayed.status.code(), text(&replayed.stderr).as_str()), (Some(0), ""), "{name}");
        let shown = project.run(&["show", "old", "--html", "run.html"], "");
        assert_eq!((shown.status.code(), text(&shown.stderr).as_str()), (Some(0), "written: run.html\n"), "{name}");
    }
}

#[test]
fn each_released_trace_diverges_under_the_next_revision() {
    for (name, next) in RELEASED_TRACES.into_iter().zip(["1", "2", "3"]) {
        let trace = with_released_trace(name).read("old/trace.jsonl").replace(r#","revision":"2""#, "");
        let revised =
            trace.replace(r#""protocol":"multi-paxos""#, &format!(r#""protocol":"multi-paxos","revision":"{next}""#));
        assert!(matches!(replayed(&revised), Err(ReplayStop::Difference(_))), "{name} needs no earlier rule");
    }
}

#[test]
fn released_recordings_are_replayed() {
    for name in ["recording-of-a-server", "recording-of-a-client", "recording-of-a-standalone-leader"] {
        let output = master(&["replay", &format!("{}/tests/released/{name}.jsonl", env!("CARGO_MANIFEST_DIR"))], "");
        assert_eq!((output.status.code(), text(&output.stderr).as_str()), (Some(0), ""), "{name}");
    }
}
