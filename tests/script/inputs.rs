//! Tests the ways to write one command that new users try, and the errors next to them.

use std::process::Command;

use proptest::prelude::*;
use splitbrain_commands::TABLE;
use splitbrain_script as script;
use splitbrain_script::{Notation, Source};
use test_needs::needs;
use test_series::case_count;

use crate::support::binary::{Run, golden};
use crate::support::messages::message;

/// Returns the last command of a script, after checking that it survives `master fmt` to either notation.
fn last_command(text: &str) -> Result<(String, Vec<String>), String> {
    let parse = |text: &str| script::parse(&TABLE, &Source::from_bytes("a", text.into()).unwrap());
    let last = |script: &script::Script<_>| {
        let last = script.statements.last().unwrap();
        (last.canonical(), last.and_nested().flat_map(|one| one.arguments.iter().flatten().cloned()).collect())
    };
    let script = parse(text).map_err(|mistakes| mistakes.to_string())?;
    for notation in Notation::ALL {
        let printed = script::print(&script, notation);
        let again = parse(&printed).unwrap_or_else(|mistakes| panic!("{text}\n{printed}\n{mistakes}"));
        assert_eq!(last(&again), last(&script), "{printed}");
    }
    Ok(last(&script))
}

/// Parses a line, or a step that begins with `- `, in a cluster.
fn parsed(command: &str) -> Result<(String, Vec<String>), String> {
    let start = if command.starts_with("- ") {
        "cluster: {servers: 3, clients: 1}\nsteps:"
    } else {
        "cluster servers=3 clients=1"
    };
    last_command(&format!("{start}\n{command}\n"))
}

#[test]
fn each_form_has_its_canonical_line() {
    for (typed, line) in [
        (r#"- put: [c1, k, "hello world"]"#, r#"put c1 k "hello world""#),
        (r#"- put: c1 k "a  b""#, r#"put c1 k "a  b""#),
        (r##"- put: {client: c1, key: k, value: "#fff"}"##, r##"put c1 k "#fff""##),
        (r#"- put: "c1 k #fff""#, r##"put c1 k "#fff""##),
        (r#"- put: 'c1 k "a #b"'"#, r#"put c1 k "a \u0023b""#),
        ("- put:\n  - c1\n  - k\n  - |\n    a\n    b", r#"put c1 k "a\nb\n""#),
        (r#"- cas: [c1, "a b", "", '"']"#, r#"cas c1 "a b" "" "\"""#),
        (r#"- fails: {get: [c1, "//"]}"#, r#"! get c1 "//""#),
        (r#"- expect: get c1 k == "a b""#, r#"expect get c1 k == "a b""#),
        (r#"- expect: "not get c1 k == #fff""#, r##"expect not get c1 k == "#fff""##),
        (r#"- expect: [get, c1, k, ==, "", within, 1s, a b]"#, r#"expect get c1 k == "" within 1s "a b""#),
        (r#"- expect: {that: [get, c1, a b, ==, v]}"#, r#"expect get c1 "a b" == v"#),
        (r#"put(c1, k, "a, b")"#, r#"put c1 k "a, b""#),
        (r#"put c1 k "red""#, "put c1 k red"),
        (r#"expect get c1 "k" == "red" "a message""#, r#"expect get c1 k == red "a message""#),
        (r#"- put: [c1, k, '"red"']"#, r#"put c1 k "\"red\"""#),
        (r##"- put: [1, k, "#fff"]"##, r##"put c1 k "#fff""##),
        (r#"put 1 k "red""#, r#"put c1 k "\"red\"""#),
        (r#"expect get 1 k != "red""#, r#"expect get c1 k != "\"red\"""#),
        ("delay s1 s2 5ms jitter=1ms dist=normal", "delay s1 s2 5ms jitter 1ms dist normal"),
        ("drop next=2 s1 s2", "drop next 2 s1 s2"),
        ("clock s1 rate=2", "clock s1 rate 2"),
        ("disk(s1, slow=5ms)", "disk s1 slow 5ms"),
        ("crash s1 after=2 outputs", "crash s1 after 2 outputs"),
        ("nemesis for=1s", "nemesis for 1s"),
        ("expect stores equal within=5s", "expect stores equal within 5s"),
        ("restart(s1, within=5s)", "restart s1 within 5s"),
        ("partition s1,s2 | s3", "partition s1 s2 | s3"),
        ("partition s1, s2|s3 ,c1", "partition s1 s2 | s3 c1"),
        ("partition leader|followers", "partition leader | followers"),
        ("- partition: s1, s2 |s3", "partition s1 s2 | s3"),
        ("crash s1 , s2, s3 after 2 outputs", "crash s1,s2,s3 after 2 outputs"),
        ("cut s1, s2 -> s3, c1", "cut s1,s2 -> s3,c1"),
        ("connect s1 s2,s3", "connect s1 s2 s3"),
        ("expect stores equal s1, s2 within 1s", "expect stores equal s1,s2 within 1s"),
        ("snapshot After_heal.2 of=s1, s2 parts=store, hashes", "snapshot After_heal.2 of=s1,s2 parts=hashes,store"),
        ("- printStore: {id: [s1, s2]}", "printStore s1,s2"),
        ("- delay: {from: s1, to: s2, delay: 5ms, jitter: 1ms}", "delay s1 -> s2 5ms jitter 1ms"),
        ("- loss: {percent: 5%, between: [[s1, s2], s3]}", "loss s1,s2 s3 5%"),
        ("- drop: {from: [s1, s2], type: write, next: 2}", "drop next 2 write s1,s2 -> *"),
        ("- hold: {type: write}", "hold write * -> *"),
        ("- cut: {to: leader}", "cut * -> leader"),
        ("- breakConnection: {from: s1, to: c1}", "breakConnection s1 c1"),
    ] {
        assert_eq!(parsed(typed).unwrap_or_else(|error| panic!("{error}")).0, line, "{typed}");
    }
}

#[test]
fn quotes_stay_in_the_keys_and_values_of_a_course_line_that_is_valid_with_them() {
    for (typed, data) in [
        (r#"put 1 "a b""#, [r#""a"#, r#"b""#]),
        (r##"put 1 k "#fff""##, ["k", r##""#fff""##]),
        (r#"put 1 "" quoted"#, [r#""""#, "quoted"]),
        (r#"put 1 k "a #b""#, ["k", r#""a"#]),
    ] {
        assert_eq!(parsed(typed).unwrap().1[1..], data, "{typed}");
    }
}

fn datum() -> impl Strategy<Value = String> {
    let pieces = [
        "a", " ", "#", "//", "\"", "'", "\\", "\n", "\t", "\0", "\u{85}", "==", "quoted", "within", ",", ": ", "(", "é",
    ];
    prop::collection::vec(prop::sample::select(pieces.to_vec()), 0..5).prop_map(|pieces| pieces.concat())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(case_count(ProptestConfig::default().cases, 32)))]

    #[test]
    fn any_string_is_a_key_or_value(key in datum(), from in datum(), to in datum()) {
        let [k, f, t] = [&key, &from, &to].map(|text| serde_json::to_string(text).unwrap().replace('\u{85}', "\\u0085"));
        prop_assert_eq!(&parsed(&format!("- cas: [c1, {k}, {f}, {t}]")).unwrap().1[1..], [key, from, to]);
        for rest in ["", ", message: m", ", within: 1s"] {
            parsed(&format!("- expect: {{that: [get, c1, {k}, ==, {t}]{rest}}}")).unwrap();
        }
    }
}

#[test]
fn ambiguous_and_wrong_forms_are_refused() {
    for (typed, error) in [
        (r#"put c1 k "a b" c"#, "too many arguments"),
        (r#"- put: 'c1 k "a" #b'"#, "too many arguments"),
        (r#"- put: 'c1 k "a\\" //b'"#, "too many arguments"),
        (r#"- put: 'c1 k "a #b'"#, "the closing quote is missing"),
        (r#"put c9 k "a b""#, "c9"),
        ("partition s1,,s2 | s3", "a node is missing"),
        ("partition s1,s2|s1", "is named twice"),
        ("partition s1||s2", "has an empty group"),
        ("crash s1,", "a node is missing"),
        ("printStore s1,c1", "expects a server here"),
        ("snapshot .a", "is not a valid snapshot name"),
        ("snapshot a/b", "is not a valid snapshot name"),
        ("snapshot Transcript", "is reserved and cannot be used"),
        ("snapshot a\nsnapshot A", "two snapshots are named"),
        ("snapshot a parts=HASH", &message("suggestion", &["`hashes`"])),
        ("partition ring", &message("suggestion", &["`majorities-ring`"])),
        ("- cut: {from: s1, between: [s1, s2]}", "`from` cannot be combined with `between`"),
        ("- cut: {to: s1, links: s1 s2}", "`to` cannot be combined with `links`"),
        ("- cut: {between: s1}", "a list of two endpoints"),
        ("- cut: {from: s1, type: write}", "unknown key `type`"),
        ("- delay: {from: s1, to: s2}", "is missing a duration"),
        ("- breakConnection: {from: s1}", "is missing a second node"),
    ] {
        let output = parsed(typed).expect_err(typed);
        assert!(output.contains(error), "{typed}: {output}");
    }
}

#[test]
fn a_part_of_the_name_of_a_protocol_gets_a_suggestion() {
    for (typed, meant) in [("paxos", "multi-paxos"), ("Paxos", "multi-paxos"), ("RAFT", "raft")] {
        for script in ["cluster servers=1 protocol=_", "protocol _", "cluster: {servers: 1, protocol: _}"] {
            let printed = last_command(&script.replace('_', typed)).unwrap_err();
            assert!(printed.contains(&message("suggestion", &[&format!("`{meant}`")])), "{printed}");
        }
        for program in [env!("CARGO_BIN_EXE_master"), env!("CARGO_BIN_EXE_server"), env!("CARGO_BIN_EXE_client")] {
            let output = Command::new(program).args(["--protocol", typed]).output().unwrap();
            assert!(golden(&output).contains(&format!("a similar value exists: '{meant}'")), "{output:?}");
        }
    }
}

#[needs(ptrace)]
#[test]
fn hashes_of_a_server_without_a_blockchain_fail_the_run() {
    let script = "joinServer 0\nrun \"sleep 9\" network=ip\njoinServer 1\nsnapshot a parts=hashes\n";
    let output = Run::start(&[], script).end();
    assert_eq!(output.status.code(), Some(1), "{}", golden(&output));
    assert!(golden(&output).contains("requires a blockchain, but there is none on s1"), "{}", golden(&output));
}

#[test]
fn a_node_that_joins_by_name_may_have_the_number_of_another() {
    let script = "joinServer s1\njoinServer s3\njoinClient c1 s3\nput c1 x 1\nkill 1\nexpect get 1 x == 1\n";
    assert_eq!(last_command(script).unwrap().0, "expect get c1 x == 1");
    let output = Run::start(&["--in-process"], script).end();
    assert!(output.status.success(), "{}", golden(&output));
    assert_eq!(last_command("joinServer 1\njoinClient 2 1\njoinServer s2").unwrap().0, "joinServer s2");
}

#[test]
fn an_option_in_seconds_takes_a_time_with_a_unit() {
    for (limit, code) in [("25", 0), ("25s", 0), ("1.5min", 0), ("0s", 2), ("1500ms", 2)] {
        let output =
            Run::start(&["--in-process", "--step-limit", limit, "--wall-limit", limit], "joinServer 1\n").end();
        assert_eq!(output.status.code(), Some(code), "{}", golden(&output));
    }
}
