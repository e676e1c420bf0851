//! Tests `master show`: runs in columns, side by side, and as pictures.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use serde_json::{Value as Json, json};
use splitbrain_core::trace::is_heartbeat;
use splitbrain_diagram::{Diagram, Fate, Judgement, NoteKind, View, page, read_diagram};
use test_needs::needs;
use test_series::one_of;

use crate::support::binary::{Run, golden, master_in, record_of};
use crate::support::manual::read_page;
use crate::support::messages::{abbreviate, assert_output};
use crate::support::project::Project;

/// Returns what `master` prints with these arguments.
fn output_of(words: &[&str]) -> String {
    golden(&Command::new(env!("CARGO_BIN_EXE_master")).args(words).env("COLUMNS", "0").output().expect("the master"))
}

/// Returns how `master show` shows this script.
pub fn shown(script: &str, options: &[&str]) -> String {
    let folder = Project::new();
    folder.write("run.txt", script);
    let mut master = crate::support::binary::master_in(".".as_ref());
    let output = master.args(["show", "run.txt"]).args(options).env("COLUMNS", "0").current_dir(folder.path()).output();
    golden(&output.expect("the master"))
}

#[test]
fn run_is_shown_with_a_column_per_node() {
    assert_output!(output_of(&["show", "scripts/cs380d/partition.txt"]));
}

#[test]
fn run_with_more_nodes_than_columns_is_shown() {
    let script = "cluster servers=8 clients=1 protocol=gossip\nput c1 a right\u{202e}left\n";
    assert_output!(shown(script, &["--type", "write,write_ok"]));
}

/// A leader commits a value when a majority has acknowledged it. All these acknowledgements have led to the answer.
#[test]
fn why_shows_the_causal_history_of_a_response() {
    let script = "scripts/consensus/quorum-loss.txt";
    assert_output!(output_of(&["show", script, "--why", "put c1 a 1"]));
}

/// A request of a workload can be named with its values alone, without the names of its fields.
#[test]
fn a_request_of_a_workload_is_found_by_its_values() {
    let script = "cluster servers=1 clients=1 protocol=raft\nworkload lin-kv rate=5 time=3s\n";
    let why = |request: &str| shown(script, &["--why", request]);
    let found = why("write key=0 value=1");
    assert!(found.contains("c2 write key=0 value=1: "), "{found}");
    assert_eq!(why("write 1"), found);
    assert!(why("write 1 2").contains("no operation matches `write 1 2`"));
}

#[test]
fn a_run_without_operations_has_none_to_suggest() {
    let output = shown("cluster servers=1\n", &["--around", "put"]);
    assert!(output.contains("the run has no client operations"), "{output}");
}

/// A lost message has not led to the answer, but it usually explains a wrong one.
#[test]
fn a_lost_update_is_named() {
    let script = "cluster servers=2 clients=2 protocol=gossip\ncut s1 s2\nput c1 color red\n! get c2 color\n";
    assert_output!(shown(script, &["--why", "get c2 color"]));
}

/// The server that has not received the request is not connected to the outcome by any message.
#[test]
fn a_lost_request_is_named_where_an_operation_times_out() {
    let output = shown("cluster servers=2 clients=2\ncut c1 s1\nput c1 a 1\n", &["--why", "put c1 a 1"]);
    assert!(output.contains(" 34× ✗ s1 write a 1 lost: cut\n          first at 0.000000\n"), "{output}");
}

/// The trace has no event for the timeout of a workload's request, and the run goes on long after the last one.
#[test]
fn the_latency_chart_has_the_timeouts_of_a_workload() {
    let script = "cluster servers=1 protocol=raft\nworkload lin-kv rate=50 time=2s\nwait 1s\npause s1\n\
        wait 20s\nkill s1\nrestart s1\n";
    let page = page(&diagram_of(script), "run", &View::whole());
    let waits = page.split(", timeout after ").skip(1).filter_map(|rest| rest.split('"').next());
    assert_eq!(waits.collect::<BTreeSet<_>>(), BTreeSet::from(["5 s"]));
}

#[test]
fn no_label_of_a_message_lies_on_the_line_of_a_node() {
    let script = "cluster servers=3 clients=1\ncut s1 s3\nput c1 a-rather-long-key a-long-value\n";
    let picture = picture(script, &[]);
    let centred = |class: &str| -> Vec<(usize, usize)> {
        let texts = picture.lines().filter(|line| line.starts_with(&format!("<text class=\"{class}")));
        let x_and_length = |line: &str| {
            let text = line.split(['>', '<']).nth(2)?;
            Some((line.split('"').nth(3)?.parse().ok()?, text.chars().count()))
        };
        texts.filter_map(x_and_length).collect()
    };
    assert!(!centred("message wrong").is_empty() && centred("node").len() == 4, "{picture}");
    for (x, letters) in centred("message") {
        assert!(centred("node").iter().all(|(line, _)| line.abs_diff(x) > 3 * letters), "{x}: {picture}");
    }
}

/// Older releases saved one cycle of a case distinction, without its assumption.
#[test]
fn an_older_cycle_that_is_one_case_of_two_is_not_stated_as_a_fact() {
    let text = "no version order: two writes to key 7\nif one comes first, …\nif the other comes first, …\n  a\n  b";
    let exhibit = json!({"kind": "cycle", "steps": [[1, "rw"], [2, "wr"]], "anomaly": "no version order"});
    let problem = json!({"text": text, "wrong": [1, 2], "exhibit": exhibit});
    let finding = json!({"event": 3, "kind": "finding", "text": text, "problems": [problem]});
    let trace = format!("{}\n{finding}\n", json!({"format": "splitbrain trace", "version": 1}));
    let diagram = read_diagram(trace.as_bytes()).expect("a trace");
    assert_eq!(diagram.verdict(), "✗ no version order: two writes to key 7");
}

#[test]
fn divergence_of_two_runs_is_marked() {
    let output =
        output_of(&["show", "scripts/consensus/quorum-loss.txt", "--protocol", "raft,multi-paxos", "--to", "1ms"]);
    assert_output!(output);
}

/// The record of a run is shown in the same way as the run itself.
#[test]
fn a_record_is_shown_as_its_run() {
    let folder = Project::new();
    let record = folder.join("record");
    let script = "scripts/consensus/a-leader-that-crashes-is-replaced.txt";
    let run = Command::new(env!("CARGO_BIN_EXE_master"))
        .args([script, "--in-process", "--out"])
        .arg(&record)
        .output()
        .unwrap();
    assert!(run.status.success());
    assert_eq!(output_of(&["show", record.to_str().unwrap()]), output_of(&["show", script]));
}

/// Returns the picture of a script.
fn picture(script: &str, options: &[&str]) -> String {
    let folder = Project::new();
    let file = folder.join("run.svg");
    let output = shown(script, &[options, &["--svg", file.to_str().expect("UTF-8")]].concat());
    fs::read_to_string(file).unwrap_or(output)
}

const STALE_READ: &str = "cluster servers=2 clients=2\nput c1 color green\nput c1 size 3\nstabilize\ncut s1 -> s2\n\
    put c1 color <red>\nexpect get c2 color == <red>\n";

#[test]
fn a_failed_run_begins_with_its_verdict() {
    assert_output!(shown(STALE_READ, &["--from", "5ms"]));
}

#[test]
fn svg_of_a_causal_history_has_only_the_verdict_and_the_fault() {
    let picture = picture(STALE_READ, &["--why", "get c2 color"]);
    let texts = picture.lines().filter_map(|line| line.strip_suffix("</text>")?.split_once('>')).map(|(_, text)| text);
    assert_output!(texts.collect::<Vec<_>>().join("\n"));
    assert!(
        picture.contains("<rect class=\"background\" ") && picture.contains("<title>cut s1 -&gt; s2</title></rect>"),
        "{picture}"
    );
}

/// The warning at the end of the script is not reached, and the bad line at the end of the trace is not read.
#[test]
#[ignore = "slow"]
fn svg_of_a_long_run_is_rejected_early() {
    let script = "cluster servers=3 protocol=raft\nworkload lin-kv rate=200 time=5s\nwait 6s\nkill s1\nkill s1\n";
    let refusal = "stderr:\nerror: the SVG diagram would be more than 10000 pixels high";
    let refused = picture(script, &[]);
    assert!(refused.starts_with("exit code: 2\n") && refused.contains(refusal), "{refused}");
    assert!(picture(script, &["--from", "4s", "--to", "4050ms"]).starts_with("<svg "));

    let folder = Project::new();
    folder.write("run.txt", script);
    let master = |words: &[&str]| golden(&master_in(folder.path()).args(words).output().expect("the master"));
    master(&["--in-process", "--out", "out", "run.txt"]);
    let trace = folder.join("out/trace.jsonl");
    fs::write(&trace, fs::read_to_string(&trace).expect("a trace") + "no event\n").expect("a file");
    let refused = master(&["show", "out", "--svg", "run.svg"]);
    assert!(refused.contains(refusal), "{refused}");
}

#[test]
fn oversized_svg_is_rejected() {
    let script = "cluster servers=3 protocol=raft\nworkload lin-kv rate=50 time=1200ms\n";
    let refused = picture(script, &[]);
    assert!(
        refused.starts_with("exit code: 2\n") && refused.contains("pixels high") && refused.contains("--html"),
        "{refused}"
    );
    assert!(picture(script, &["--from", "1s", "--to", "1200ms"]).starts_with("<svg "));
}

/// The witnesses of planted bugs have findings of every check of `verify`.
#[test]
fn planted_bugs_are_shown() {
    let mut scripts: Vec<_> = fs::read_dir("tests/planted").unwrap().map(|entry| entry.unwrap().path()).collect();
    scripts.sort();
    let step = one_of(14);
    let verdicts = scripts.iter().step_by(step).map(|script| {
        let bug = script.file_stem().unwrap().to_str().unwrap();
        let output = output_of(&["show", script.to_str().unwrap(), "--plant", bug]);
        format!("{bug}: {}", output.lines().take(3).filter(|line| *line != "stdout:").collect::<Vec<_>>().join(", "))
    });
    if step == 1 {
        assert_output!(verdicts.collect::<Vec<_>>().join("\n"));
    } else {
        let snapshot = include_str!("snapshots/suite__diagram__show__planted_bugs_are_shown.snap");
        for verdict in verdicts.map(|verdict| abbreviate(&verdict)) {
            assert!(snapshot.lines().any(|line| line == verdict), "{verdict}");
        }
    }
}

/// Returns the diagram of a script.
fn diagram_of(script: &str) -> Diagram {
    let folder = Project::new();
    let record = folder.join("record");
    let mut arguments = vec!["--out", record.to_str().expect("UTF-8")];
    if !script.starts_with("run ") {
        arguments.push("--in-process");
    }
    Run::start(&arguments, script).end();
    read_diagram(&fs::read(record.join("trace.jsonl")).expect("a trace")[..]).expect("a trace")
}

#[test]
fn faults_last_until_cleared_or_exhausted() {
    let commands = [
        "cut s1 -> s2",
        "partition s1 | s2 s3",
        "partition s1 s2 | s3",
        "heal",
        "drop next 1 write s1 -> s2",
        "put c1 a 1",
        "delay s1,s2,s3 s1,s2,s3 5ms",
        "loss s3 -> s1 10%",
        "heal",
        "network reset",
        "pause s2",
        "kill s2",
        "restart s2",
        "disk s1 slow 1ms",
        "disk s1 torn",
        "crash s1",
        "restart s1",
        "disk s1 heal",
        "clock s3 rate 2",
        "clock s3 rate 1",
        "clock s3 jump +1s",
        "clock s3 jump -1s",
        "joinClient 2 s3",
        "when c2 sends write to *: isolate s2",
        "put c2 a 2",
    ];
    let diagram = diagram_of(&format!("cluster servers=3 clients=1\n{}\n", commands.join("\nwait 1s\n")));
    let command_before =
        |moment| diagram.notes.iter().rfind(|note| note.kind == NoteKind::Command && note.moment <= moment);
    let lines = diagram.faults.iter().map(|fault| {
        let end = fault.ended.and_then(command_before).map_or("the end", |note| &note.text);
        let links = serde_json::to_string(&fault.links).unwrap().replace('"', "");
        format!("{} {} `{}` {links}, until {end}", fault.begun.at, fault.kind, fault.text)
    });
    assert_output!(lines.collect::<Vec<_>>().join("\n"));
}

/// Only the operation that a command has judged gets a mark, whatever else happens meanwhile.
#[test]
fn marks_are_only_on_operations_that_were_checked() {
    let aside = "when s1 sends read_ok to c1: async z = get c2 other";
    let cases = [
        ("expect get c1 a == 1", "✓ c1 get a → 1"),
        ("expect get c1 a == 2 within 200ms", "✗ c1 get a → 1"),
        (&format!("{aside}\nexpect get c1 a == 2"), "✗ c1 get a → 1"),
        (&format!("{aside}\nmust get c1 a"), "✓ c1 get a → 1"),
        ("! get c1 b", "✓ c1 get b → ERR_KEY"),
        ("! get c1 a", "✗ c1 get a → 1"),
        ("must get c1 b", "✗ c1 get b → ERR_KEY"),
        ("cut c1 s1\nmust put c1 a 2", "✗ c1 put a 2 → ERR_TIMEOUT"),
        ("kill s1\nmust async x = put c1 a 2", ""),
        ("async x = get c2 a\nstabilize", ""),
    ];
    for (commands, marked) in cases.into_iter().step_by(one_of(2)) {
        let diagram = diagram_of(&format!("cluster servers=2 clients=2\nput c1 a 1\n{commands}\n"));
        let judged = diagram.operations.iter().filter(|operation| operation.judgement != Judgement::Unjudged);
        let judged: String = judged.map(|one| format!("{}{}", one.judgement.mark(), one.in_words())).collect();
        assert_eq!(judged, marked, "{commands}");
    }
}

#[test]
fn a_drawn_failure_has_the_explanation_of_the_terminal() {
    let diagram = diagram_of("cluster servers=2 clients=2\ncut s1 s2\nput c1 a 1\nexpect get c2 a == 1\n");
    let explanation = diagram.findings[0].explanation.join("\n");
    assert!(explanation.contains("the last acknowledged write of the key is `put c1 a 1` (line 3)"), "{explanation}");
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn the_verdict_on_lost_elements_names_the_servers_that_died() {
    let program = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/maelstrom/workloads.py");
    let script = format!(
        "run \"python3 '{program}' g-set\"\nnodes 2\nworkload g-set rate=20 time=2s\nwait 1s\nkill n1\nrestart n1\n"
    );
    let output = shown(&script, &["--to", "0s"]);
    assert!(output.contains("missing from n1; n1 was killed after it was added"), "{output}");
}

#[test]
fn a_run_with_an_undecided_check_has_not_passed() {
    let verdict = diagram_of("cluster servers=1 clients=1\nverify linearizable\n").verdict();
    assert_eq!(
        verdict,
        "? no verdict: linearizable: undecided: no client has invoked an operation; put the check after operations that \
 succeed, on servers to which it applies"
    );
}

/// The record that a failed run leaves has only its beginning and its end.
#[test]
fn a_shortened_record_has_the_failures_and_faults_of_its_middle() {
    let puts = format!("put c1 b {}\n", "x".repeat(1_000)).repeat(60);
    let script = format!(
        "cluster servers=3 clients=2\ncut s1 s2\npause s3\nput c1 a 1\n{puts}heal\nresume s3\ncut s1 -> s3\nexpect get c1 a == 2\n{}",
        puts.repeat(3)
    );
    let folder = Project::new();
    folder.write("run.txt", script);
    let run = master_in(folder.path()).args(["run.txt", "--in-process"]).env("TMPDIR", folder.path()).output();
    let record = record_of(&run.expect("the master")).expect("a record");
    let diagram = read_diagram(&fs::read(record.join("trace.jsonl")).expect("a trace")[..]).expect("a trace");
    assert!(diagram.operations.iter().all(|operation| operation.text != "get a"), "the middle is left out");
    assert_eq!(diagram.verdict(), "✗ `expect get c1 a == 2` failed: found the value `1`");
    let faults: Vec<_> = diagram.faults.iter().map(|fault| (&*fault.text, fault.ended.is_some())).collect();
    assert_eq!(faults, [("cut s1 s2", true), ("s3 is paused", true), ("cut s1 -> s3", false)]);
}

/// Every check of a workload names the calls that it refuses, and the diagram finds each of them.
#[needs(python3)]
#[test]
#[ignore = "slow"]
fn the_problems_of_workloads_name_their_operations() {
    let verdicts = [
        ("echo", "trims"), ("unique-ids", "same-ids"), ("broadcast", "never-retries"), ("g-counter", "never-retries"),
        ("lin-kv", "reads-locally"), ("txn-list-append", "answers-locally"), ("kafka", "skips"), ("kafka", "ends-early"),
    ]
    .map(|(workload, bug)| {
        let diagram = diagram_of(&format!(
            "run \"python3 tests/maelstrom/workloads.py {workload} {bug}\"\nnodes 3\nworkload {workload} rate=20 time=3s\n\
             wait 1s\nisolate n2\nwait 500ms\nheal\n"
        ));
        let finding = diagram.findings.first().unwrap_or_else(|| panic!("{workload} passes with {bug}"));
        let mut named = finding.problems.iter().flat_map(|problem| problem.wrong.iter().chain(&problem.witnesses));
        assert!(named.all(|event| diagram.operation_of(*event).is_some()), "{finding:?}");
        let operation = &diagram.operations[finding.operation(&diagram).expect("an operation")];
        format!("{}\n  {}{}", diagram.verdict(), operation.judgement.mark(), operation.in_words())
    });
    assert_output!(verdicts.join("\n"));
}

/// The SVG diagram in `docs/bugs/show.md` is what the command draws.
#[test]
fn svg_diagram_in_the_manual_is_current() {
    let folder = Project::new();
    let picture = folder.join("partition.svg");
    let drawn = output_of(&["show", "scripts/cs380d/partition.txt", "--svg", picture.to_str().unwrap()]);
    assert!(drawn.starts_with("exit code: 0\n"), "{drawn}");
    assert_eq!(fs::read_to_string(&picture).unwrap(), read_page("docs/partition.svg"));
}

/// A mistyped name must not replace a file of the user's.
#[test]
fn file_that_is_not_a_diagram_is_not_overwritten() {
    let folder = Project::new();
    let notes = folder.join("notes.txt");
    fs::write(&notes, "mine, about splitbrain").unwrap();
    for option in ["--svg", "--html"] {
        let refused = output_of(&["show", "scripts/cs380d/partition.txt", option, notes.to_str().unwrap()]);
        assert!(refused.starts_with("exit code: 2\n") && refused.contains("choose another name"), "{refused}");
    }
    assert_eq!(fs::read_to_string(&notes).unwrap(), "mine, about splitbrain");
}

/// The diagram shows what became of each message. The totals are those that the run has counted.
#[test]
fn every_message_ends_as_it_did_in_the_run() {
    let folder = Project::new();
    let record = folder.join("record");
    let scripts = [
        "disk/a-full-disk-ends-a-server",
        "disk/a-slow-disk-delays-answers-and-not-what-is-sent-early",
        "disk/what-a-slow-disk-has-begun-a-crash-takes",
        "mit/persist-partition-unreliable",
        "mit/unreliable-churn",
        "network/a-hold-that-is-not-released-holds-to-the-end",
        "process/a-command-comes-when-a-server-dies",
        "process/a-crash-at-a-message-before-and-after-it",
        "process/a-crash-at-a-message-that-waits-for-a-slow-disk",
        "raft/a-leader-answers-when-its-own-disk-has-the-entry",
    ];
    for script in scripts.into_iter().step_by(one_of(5)) {
        let run = Command::new(env!("CARGO_BIN_EXE_master"))
            .args([&format!("scripts/{script}.txt"), "--in-process", "--force", "--out"])
            .arg(&record)
            .output();
        assert!(run.expect("the master").status.success(), "{script}");
        let trace = fs::read_to_string(record.join("trace.jsonl")).expect("a trace");
        let counts: Json = serde_json::from_str(trace.lines().last().expect("an end")).expect("an event");
        let diagram = read_diagram(trace.as_bytes()).expect("a trace");
        // The counts of the run leave out heartbeats.
        let fates = diagram.messages.iter().filter(|one| !is_heartbeat(&one.kind)).map(|one| &one.fate);
        let shown = [
            fates.clone().filter(|fate| **fate == Fate::Arrived).count(),
            fates.clone().filter(|fate| matches!(fate, Fate::Lost(_))).count(),
            fates.filter(|fate| **fate == Fate::Open).count(),
        ];
        let number = |name: &str| counts[name].as_u64().expect("a number") as usize;
        assert_eq!(shown, [number("delivered"), number("lost"), number("held") + number("in_flight")], "{script}");
    }
}

/// Release e520f5e6 wrote this trace. Where several messages are alike, each event is taken to be of the oldest one.
#[test]
fn a_record_without_numbers_of_messages_is_shown() {
    assert_output!(output_of(&["show", "tests/diagram/show/trace_without_numbers.jsonl"]));
}

/// The record of a run that was killed may end within a line. The complete lines are shown, with a remark that the rest
/// is missing.
#[test]
fn truncated_record_is_shown_up_to_its_end() {
    let folder = Project::new();
    let record = folder.join("record");
    let script = "scripts/cs380d/partition.txt";
    let run = Command::new(env!("CARGO_BIN_EXE_master"))
        .args([script, "--in-process", "--out"])
        .arg(&record)
        .output()
        .unwrap();
    assert!(run.status.success());
    let trace = fs::read_to_string(record.join("trace.jsonl")).unwrap();
    let (whole, omission) = (trace.lines().count(), "{\"kind\":\"omitted\",\"lines\":7}\n");
    let middle = trace.match_indices('\n').nth(whole / 2).expect("a line").0 + 1;
    for (text, reason) in [
        (trace[..middle + 40].to_owned(), "the record stops before the end of the run"),
        (trace[..middle].to_owned(), "the record stops before the end of the run"),
        ([&trace[..middle], omission, &trace[middle..]].concat(), "the record omits 7 events"),
    ] {
        fs::write(record.join("trace.jsonl"), text).unwrap();
        let output = output_of(&["show", record.to_str().unwrap()]);
        assert!(output.starts_with("exit code: 0\n"), "{output}");
        assert!(output.contains(&format!("incomplete: {reason}\n")), "{output}");
    }
}

#[needs(ptrace)]
#[test]
fn a_server_whose_program_has_exited_is_drawn_as_dead() {
    let script = "run \"sleep 1000\" network=ip\ncluster servers=1\nstop s1\nwait 1s\nrestart s1\n";
    let drawn = shown(script, &[]);
    assert!(drawn.contains("exited") && drawn.contains("starts again"), "{drawn}");
}
