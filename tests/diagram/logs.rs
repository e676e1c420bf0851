//! Tests the merged log, in `master show --logs` and in the panel of the HTML report.

use std::collections::BTreeSet;

use serde_json::json;
use splitbrain_diagram::{View, log_as_text, read_diagram};
use test_needs::needs;

use super::show::shown;
use super::show_page::seen_of;
use crate::support::messages::assert_output;
use crate::support::project::Project;

/// Servers that log more lines than the panel holds at once. Each line would be markup if the page did not escape it.
const TICKS: &str = r#"run "python3 -u -c 'import time; [(print(\"tick\", i, \"<img src=x>\"), time.sleep(0.01)) for i in range(9999)]'" network=ip
cluster servers=2
wait 1s
cut s1 s2
pause s2
wait 1s
resume s2
heal
wait 1s
expect exec s1 "echo red" == blue
"#;

#[test]
fn operations_and_faults_are_merged_in_the_order_of_their_events() {
    let script = "cluster servers=3 clients=2\nput c1 a 1\npartition s1 c1 | s2 s3 c2\nput c1 a 2\ncrash s3\n\
        expect get c2 a == 2\nrestart s3\nheal\n";
    let views = [&["--logs"][..], &["--logs", "--node", "s2", "--from", "3ms"], &["--logs", "--seed", "1,2"]];
    assert_output!(views.map(|options| shown(script, options)).join("\n"));
}

#[needs(ptrace)]
#[test]
fn no_line_of_a_log_is_clipped_or_omitted() {
    let long = "word ".repeat(60) + "end";
    let script = format!("run \"sh -c 'seq 9; echo {long}; sleep 9'\" network=ip\ncluster servers=1\nwait 1s\n");
    let output = shown(&script, &["--logs"]);
    let logged: Vec<_> = output.lines().filter_map(|line| line.strip_prefix("0.000000  s1 | ")).collect();
    assert_eq!(logged, ["1", "2", "3", "4", "5", "6", "7", "8", "9", &long], "{output}");
}

#[needs(namespaces, ptrace, python3, "chromium|chromium-browser|google-chrome")]
#[test]
#[ignore = "slow"]
fn the_panel_follows_the_cursor_and_has_the_lines_of_the_terminal() {
    let seen = seen_of(TICKS, &[], include_str!("show_page/log.js"));
    assert_output!(seen["lines"].as_str().expect("a text").replace('\u{a0}', " "));

    let in_panel = seen["everyLine"].as_array().expect("a list").iter().map(|line| line.as_str().expect("a text"));
    let output = shown(TICKS, &["--logs"]);
    let printed = output.lines().filter(|line| line.starts_with(|letter: char| letter.is_ascii_digit()));
    let printed: BTreeSet<_> = printed.map(|line| line.replacen("  ", " ", 1).replacen(" | ", " ", 1)).collect();
    assert!(printed.len() > 400, "{output}");
    assert_eq!(in_panel.map(str::to_owned).collect::<BTreeSet<_>>(), printed);
}

#[test]
fn a_fault_has_one_line_which_quotes_a_command_that_says_more() {
    let script =
        "cluster servers=2 clients=1\ncut s1 s2\nput c1 a 1\nnetwork reset\npause s2\nresume s2\nkill s2\nwait 1s\n";
    let output = shown(script, &["--logs"]);
    let lines: Vec<_> = output.lines().filter_map(|line| Some(line.split_once("000  ")?.1)).collect();
    let faults: Vec<_> = lines.into_iter().filter(|line| !line.contains("put") && !line.contains("cluster")).collect();
    let ends = "── fault ends: cut s1 s2 (`network reset`)";
    assert_eq!(faults, ["── fault begins: cut s1 s2", ends, "s2 paused", "s2 resumed", "s2 killed", "── wait 1s"]);
}

#[test]
fn an_error_has_its_text() {
    for (code, expected) in [
        (13, "info @s1 read → error 13: disk full"),
        (11, "fail @s1 read → error 11 (TEMPORARILY_UNAVAILABLE): disk full"),
        (20, "fail @s1 read → error 20 (KEY_DOES_NOT_EXIST)"),
    ] {
        let error = json!({"in_reply_to": 1, "code": code, "text": "disk full"});
        let trace = [
            json!({"format": "splitbrain trace", "version": 1}),
            json!({"event": 0, "kind": "sent", "from": "c1", "to": "s1", "type": "read", "body": {"msg_id": 1}}),
            json!({"event": 1, "kind": "received", "from": "s1", "to": "c1", "type": "error", "body": error}),
        ];
        let diagram = read_diagram(trace.map(|line| format!("{line}\n")).concat().as_bytes()).expect("a trace");
        let log = log_as_text(&diagram, &View::whole(), &|_, text| text.to_owned());
        assert!(log.contains(&format!("c1 {expected}\n")), "{log}");
    }
}

#[needs(ptrace)]
#[test]
fn a_violated_assertion_is_printed_once() {
    let assertion = json!({"antithesis_assert": {
        "hit": true, "must_hit": true, "assert_type": "always", "display_type": "Always",
        "message": "one owner", "id": "one owner", "condition": false,
    }});
    let folder = Project::new();
    let program = folder.join("node.sh");
    let text = format!("echo '{assertion}' >> \"$ANTITHESIS_SDK_LOCAL_OUTPUT\"; sleep 9\n");
    std::fs::write(&program, text).expect("our own folder");
    let script = format!("run \"sh '{}'\" network=ip\ncluster servers=1\nwait 1s\n", program.display());
    let output = shown(&script, &["--logs"]);
    let (printed, _) = output.split_once("stderr:").expect("both streams");
    assert_eq!(printed.matches("`one owner`").count(), 1, "{output}");
    assert!(!shown(&script, &[]).contains(" s (at "), "the verdict has its time once");
}
