//! `master crashes`: the points that it tests, its report, and the scripts that it refuses.

use std::process::Output;

use serde_json::{Value, json};
use test_needs::needs;
use test_series::one_of;

use crate::support::binary::golden;
use crate::support::manual::Page;
use crate::support::project::Project;

const PAGE: &str = "docs/bugs/crash-points.md";
const START: &str = "run \"sleep infinity\" network=ip\ncluster servers=1\n";
/// Two disk calls.
const LOAD: &str = "exec s1 \"sh -c 'echo a > {data}/1.log'\"\n";
const ENDING: &str = "crash s1\nrestart s1\nexec s1 \"true\"\n";

/// A node that saves each value in a file before it sends `REPLY`.
const STORE: &str = r#"
import json, os, sys
os.chdir(os.environ["SPLITBRAIN_DATA"])
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    key, reply = str(body.get("key")), {"type": "init_ok"}
    if body["type"] == "write":
        with open(key, "w") as file: json.dump(body["value"], file)
        os.sync()
        reply = REPLY
    elif body["type"] == "read":
        reply = {"type": "read_ok", "value": json.load(open(key))} if os.path.exists(key) else {"type": "error", "code": 20}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": {**reply, "in_reply_to": body["msg_id"]}}))
"#;

fn project_with(script: &str) -> Project {
    Project::with_files(&[("state.txt", script)])
}

fn run_crashes(project: &Project, options: &[&str]) -> Output {
    project.master(&[&["crashes", "state.txt"], options].concat()).output().unwrap()
}

fn report_of(project: &Project, options: &[&str]) -> Value {
    let output = run_crashes(project, &[options, &["--format", "json"]].concat());
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", golden(&output)))
}

#[track_caller]
fn assert_says(output: &Output, code: i32, text: &str) {
    let printed = golden(output);
    assert!(output.status.code() == Some(code) && printed.contains(text), "{printed}");
}

#[needs(namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn the_example_of_the_manual_fails_as_shown_and_passes_with_a_sync() {
    let script = Page::read(PAGE).block("text", "mv new");
    let project = project_with(script);
    let shown = Page::read(PAGE).block("console", "master crashes state.txt").split_once('\n').unwrap().1;
    for jobs in ["1", "3"] {
        let output = run_crashes(&project, &["--jobs", jobs]);
        for part in shown.split("...\n") {
            assert_says(&output, 1, part);
        }
    }
    let saved = shown.lines().find_map(|line| line.strip_prefix("saved: ")).unwrap();
    assert_eq!(project.master(&[saved]).output().unwrap().status.code(), Some(1));
    assert_eq!(project.master(&["state.txt"]).output().unwrap().status.code(), Some(0));
    let fixed = project_with(&script.replace("mv new", "sync new; mv new"));
    assert_says(&run_crashes(&fixed, &[]), 0, "no failure found at 12 crash points");
}

#[needs(namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn seeds_calls_and_shards_select_points_and_numbered_files_form_one_group() {
    let load = "exec s1 \"sh -c 'cd {data}; mkdir 1 2 30'\"\n";
    let project = project_with(&format!("seed 9\n{START}{load}{}", ENDING.replace("true", "sh -c 'seq 9; false'")));
    let calls = |options: &[&str]| report_of(&project, options)["groups"][0]["calls"].clone();
    let report = report_of(&project, &[]);
    let text = report["groups"][0]["first"]["text"].as_str().unwrap();
    assert!(
        text.starts_with("state.txt:7: ") && text.ends_with("output: 9\n  | 5\n  | 6\n  | 7\n  | 8\n  | 9"),
        "{text}"
    );
    assert_eq!(report["groups"][0]["calls"], json!([{"seed": 9, "ranges": [[1, 3]]}]));
    assert_eq!((&report["groups"][0]["before"], &report["groups"][0]["line"]), (&json!("create *"), &json!(7)));
    assert_eq!((&report["groups"][1]["before"], &report["failed"]), (&Value::Null, &json!(4)));
    assert_eq!(
        calls(&["--seeds", "4..5", "--calls", "1..3", "--shard", "2/2"]),
        json!([{"seed": 4, "ranges": [[2, 2]]}, {"seed": 5, "ranges": [[1, 1], [3, 3]]}])
    );
    let project = project_with(&format!("seed 9\n{START}{load}{ENDING}"));
    assert_says(&run_crashes(&project, &["--calls", "5..9"]), 5, "those of seed 9 are 1..4");
    assert_says(&run_crashes(&project, &["--shard", "5/5"]), 5, "shard 5/5 has no crash point");
}

#[needs(namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn the_last_crash_of_the_chosen_server_is_rewritten_in_either_notation() {
    let recovery = "exec s1 \"mkdir {data}/a\"\n";
    let before = format!("{}{LOAD}crash s1\nrestart s1\n{recovery}", START.replace("=1", "=2"));
    let after = "restart all\nexec s1 \"false\"\n";
    let project = project_with(&format!("{before}disk s1 torn\ncrash all\n{after}"));
    assert_says(&run_crashes(&project, &[]), 2, "crashes several servers (s1, s2); choose one, as in `--node s1`");
    assert_says(&run_crashes(&project, &["--node", "3"]), 2, "no plain `crash` line of state.txt crashes s3");
    let yaml =
        String::from_utf8(project.master(&["fmt", "--to", "yaml", "state.txt"]).output().unwrap().stdout).unwrap();
    for project in [project, project_with(&yaml)] {
        let report = report_of(&project, &["--node", "s1"]);
        assert_eq!(report["seeds"], json!([{"seed": 1, "server": "s1", "torn": true, "first": 3, "last": 4}]));
        let expected = format!("seed 1\n{before}may crash s1 at call 3 keep-none\ncrash s2\n{after}");
        assert_eq!(report["groups"][0]["first"]["script"], expected);
    }
}

#[needs(namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_script_that_proves_nothing_does_not_pass() {
    let crashes = |script: String| run_crashes(&project_with(&script), &[]);
    assert_says(&crashes(format!("{START}{ENDING}")), 5, "s1 made no disk calls before its crash");
    assert_says(
        &crashes(format!("{START}{LOAD}exec s1 \"false\"\n{ENDING}")),
        2,
        "state.txt:5: with seed 1, the script fails",
    );
    let other = format!("{}{LOAD}{}", START.replace("=1", "=2"), ENDING.replace("t s1\nexec s1", "t s2\nexec s2"));
    assert_says(&crashes(other), 2, "add:\n  restart s1");
    let once = "exec s1 \"sh -c 'test -e seen || mkdir seen {data}/a'\"\n";
    let start = START.replace("network=ip", "network=ip share=.");
    assert_says(&crashes(format!("{start}{once}{ENDING}")), 5, "`create a` in the first run, but is missing now");
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_crash_before_the_first_acknowledged_write_passes_unless_the_whole_load_has_none() {
    let script = "run \"python3 -S store.py\"\nnodes 1\nworkload durable time=1s\nwait 2s\ncrash n0\nrestart n0\n";
    let crashes = |reply: &str| {
        let project = project_with(script);
        project.write("store.py", STORE.replace("REPLY", reply));
        run_crashes(&project, &["--calls", "1"])
    };
    assert_says(&crashes(r#"{"type": "write_ok"}"#), 0, "no failure found at 1 crash point");
    assert_says(&crashes(r#"{"type": "error", "code": 11}"#), 5, "no write was acknowledged");
}

#[needs(grep, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn each_canonical_outcome_is_tried_and_its_script_fails_again() {
    let intact = "grep -q . state";
    for model in ["journal", "posix"] {
        for (load, check, fault, ending) in [
            ("echo new > t; mv t state", intact, "", Some("keep-names")),
            ("echo new > state; sync state", intact, "", Some("keep-all")),
            ("echo a >> state; echo b >> state; sync", "grep -q b state || ! grep -q a state", "", Some("keep-all")),
            ("echo new > t; sync t; mv t state", intact, "", None),
            ("echo new > t; sync t; mv t state", intact, "disk all torn\n", None),
        ] {
            let project = project_with(&format!(
                "{}exec s1 \"sh -c 'cd {{data}}; echo old > state; sync; {load}'\"\n{fault}crash s1\nrestart s1\n\
                 exec s1 \"sh -c 'cd {{data}}; {check}'\"\n",
                START.replace("=ip", &format!("=ip disk={model}"))
            ));
            let report = report_of(&project, &["--calls", "4..9"]);
            let group = &report["groups"][0];
            let script = group["first"]["script"].as_str().unwrap_or_default();
            assert_eq!(
                script.lines().find_map(|line| line.strip_prefix("may crash s1 at call ")?.rsplit(' ').next()),
                ending,
                "{report}"
            );
            if let Some(saved) = group["saved"].as_str() {
                assert_eq!(project.master(&[saved]).output().unwrap().status.code(), Some(1));
            }
        }
    }
}

#[needs(ptrace)]
#[test]
fn outcomes_that_leave_the_same_files_are_run_once() {
    let ending = ENDING.replace("true", "sh -c 'stat -c %s {data}/1.log >> lengths || echo none >> lengths'");
    let start = START.replace("network=ip", "network=ip share=.");
    let project = project_with(&format!("{start}{LOAD}{ending}"));
    assert_eq!(report_of(&project, &["--jobs", "1", "--torn=no"])["tested"], 3);
    // The counting run comes first. The three points have one, two and three outcomes.
    let lengths = project.read("lengths");
    assert_eq!(Vec::from_iter(lengths.lines()), ["none", "none", "none", "0", "none", "0", "2"]);
}

#[test]
fn a_script_without_a_crash_a_restart_or_a_check_is_refused() {
    for (script, text) in [
        ("cluster servers=1\ncrash s1\nrestart s1\nverify all\n".to_owned(), "has no `run` line"),
        (format!("{START}{LOAD}crash s1 after 2 calls\n"), "add lines such as:\n  crash s1\n  restart s1\n  exec s1"),
        (format!("{START}{LOAD}crash s1\nexec s1 \"true\"\n"), "state.txt:4: the server is not restarted"),
        (format!("{START}{LOAD}crash s1\nrestart s1\nlog s1\n"), "state.txt:4: nothing is checked after `crash s1`"),
    ] {
        assert_says(&run_crashes(&project_with(&script), &[]), 2, text);
    }
    for [option, value] in [["--calls", "0..3"], ["--calls", "4..3"], ["--node", "c1"], ["--seeds", "0..100000"]] {
        assert_says(&run_crashes(&project_with(""), &[option, value]), 2, &format!("invalid value '{value}'"));
    }
}

#[needs(ptrace)]
#[test]
fn a_failure_names_its_included_line() {
    let project = project_with(&format!("{START}{LOAD}crash s1\nrestart s1\ninclude checks\n"));
    project.write("checks", "wait 1ms\nexec s1 \"test -s {data}/1.log\"\n");
    let output = golden(&run_crashes(&project, &["--calls", "1"]));
    assert!(output.contains("the command is at checks:2, included at state.txt:6"), "{output}");
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn a_pass_needs_a_check_that_has_examined_the_restarted_server() {
    let read = "exec s1 \"ls {data}\"";
    for (lines, code) in [
        ("expect not alive s1\nrestart s1".to_owned(), 5),
        ("restart s1\nexpect alive s1".to_owned(), 5),
        ("restart s1\nexpect not exit s1".to_owned(), 5),
        ("must restart s1".to_owned(), 5),
        ("! exec s1 \"true\"\nrestart s1".to_owned(), 5),
        ("restart s1\nexec s2 \"true\"".to_owned(), 5),
        ("restart s1\nexpect exec s2 \"echo a\" == a".to_owned(), 5),
        ("restart s1\nexpect alive s1\nsnapshot files exec=\"echo a\"".to_owned(), 5),
        (format!("restart s1\nwhen s2 dies: async a = {read}"), 5),
        (format!("nemesis begin\nrestart s1\n{read}\nnemesis end"), 5),
        (format!("restart s1\nwhen s2 dies: async a = {read}\nkill s2"), 0),
        (format!("restart s1\nasync a = {read}"), 0),
        (format!("restart s1\npar\n{read}\nend"), 0),
        ("restart s1\n! exec s1 \"test -e {data}/other\"".to_owned(), 0),
        ("restart s1\nmay expect not output s1 contains corrupt".to_owned(), 0),
    ] {
        let project = project_with(&format!("{}{LOAD}crash s1\n{lines}\n", START.replace("=1", "=2")));
        let output = golden(&run_crashes(&project, &["--calls", "1"]));
        assert!(output.starts_with(&format!("exit code: {code}\n")), "{lines}\n{output}");
        assert_eq!(output.contains("no check has examined s1"), code == 5, "{lines}\n{output}");
    }
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_request_from_another_node_examines_the_server() {
    let server = "import socket\ns = socket.create_server(('', 80))\nwhile True: s.accept()[0].close()\n";
    let ask = "exec c1 \"python3 -S ask.py\"";
    let start = "run \"python3 -S server.py\" port=80\ncluster servers=1 clients=1\n";
    let project = project_with(&format!("{start}{LOAD}crash s1\nrestart s1\n{ask}\n"));
    project.write("server.py", server);
    project.write("ask.py", "import socket\nsocket.create_connection(('s1', 80)).recv(1)");
    let line = "evidence: in 1 run, 1 check held; the restarted server was checked at 1 crash point; the load made 2 \
                disk calls; the crashes made 1 command fail, which is allowed\n";
    assert_says(&run_crashes(&project, &["--calls", "1", "--deny-warnings"]), 0, line);
}

const BLIND: &str = "the checks pass even if the crash erases all data of s1";

#[needs(ptrace)]
#[test]
fn a_check_of_output_that_misses_the_loss_of_all_data_is_a_warning() {
    for nodes in ["s1", "all"].into_iter().step_by(one_of(2)) {
        let project = project_with(&format!("{START}{LOAD}{ENDING}may expect not output {nodes} contains panic\n"));
        assert_says(&run_crashes(&project, &["--calls", "1"]), 0, BLIND);
    }
}

#[needs(ptrace)]
#[test]
fn a_command_that_misses_the_loss_of_all_data_is_a_warning() {
    let load = "exec s1 \"sh -c 'echo a > {data}/a; sync; ln -s {data}/a /tmp/saved'\"\n";
    let project = |check| project_with(&format!("{START}{load}{}", ENDING.replace("true", check)));
    assert_says(&run_crashes(&project("true"), &["--calls", "1", "--deny-warnings"]), 1, BLIND);
    let sound = project("sh -c 'test ! -L /tmp/saved || test -s /tmp/saved'");
    assert_says(&run_crashes(&sound, &["--calls", "1", "--deny-warnings"]), 0, "no failure found");
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_node_that_has_only_had_heartbeats_does_not_show_the_data() {
    let server = "import socket, time\ns = socket.socket(type=socket.SOCK_DGRAM)\ns.bind(('', 80))\nwhile True:\n \
                  time.sleep(0.3)\n for node in 's2', 'c1': s.sendto(b'alive', (node, 80))\n";
    let start = "run \"python3 -S server.py\" network=ip\ncluster servers=2 clients=1\n";
    for check in ["exec s2 \"ls {data}\"", "exec c1 \"true\"", "may expect not output s2 contains corrupt"] {
        let project = project_with(&format!("{start}{LOAD}crash s1\nrestart s1\nwait 1s\n{check}\n"));
        project.write("server.py", server);
        assert_says(&run_crashes(&project, &["--calls", "1", "--deny-warnings"]), 1, BLIND);
    }
}

#[needs(ptrace)]
#[test]
fn a_script_that_fails_at_a_point_that_is_not_selected_fails_the_sweep() {
    let project =
        project_with(&format!("{START}{LOAD}exec s1 \"sync\"\n{}", ENDING.replace("true", "test ! -e {data}/1.log")));
    assert_says(&run_crashes(&project, &["--calls", "1"]), 1, "the script fails as it is written");
}

#[needs(ptrace)]
#[test]
fn a_line_that_an_early_crash_makes_miss_leaves_its_point_decided() {
    let lines = "pause s1\nresume s1\nmay crash s1\nrestart s1\nexec s1 \"ls {data}\"\n";
    assert_says(
        &run_crashes(&project_with(&format!("{START}{LOAD}{lines}")), &["--calls", "1"]),
        0,
        "no failure found",
    );
}

#[needs(ptrace)]
#[test]
fn a_saved_script_passes_if_the_fix_removes_its_call() {
    let load = "exec s1 \"sh load.sh {data}\"\npause s1\nresume s1\n";
    let project = project_with(&format!("{START}{load}{}", ENDING.replace("true", "test ! -e {data}/half")));
    project.write("load.sh", "mkdir $1/half; sync; rmdir $1/half; sync");
    let report = report_of(&project, &[]);
    let saved = report["groups"][0]["saved"].as_str().unwrap_or_else(|| panic!("{report}"));
    assert_says(&project.run_line(saved), 1, "exited with code 1");
    project.write("load.sh", "");
    assert_says(&project.run_line(saved), 0, "");
}

#[needs(namespaces, ptrace)]
#[test]
fn a_saved_script_keeps_only_the_later_load_that_its_check_needs() {
    let needed = "exec s2 \"touch /tmp/needed\"\n";
    let unneeded = "exec s1 \"touch {data}/unneeded\"\n";
    let checks = "exec s2 \"test -e /tmp/needed\"\nexec s1 \"test -s {data}/1.log\"\n";
    let script = format!("{}{LOAD}{unneeded}{needed}crash s1\nrestart s1\n{checks}", START.replace("=1", "=2"));
    let report = report_of(&project_with(&script), &["--calls", "1..1"]);
    let saved = report["found"][0]["script"].as_str().unwrap();
    assert!(saved.contains("touch /tmp/needed") && saved.contains("echo a") && !saved.contains("unneeded"), "{saved}");
    assert_eq!(report["groups"][0]["first"]["script"], saved);
}

#[needs(namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn writes_are_torn_by_default() {
    let append = "exec s1 \"dd if=/dev/zero of={data}/log bs=16384 count=1 oflag=append conv=notrunc,fsync\"\n";
    let check = "exec s1 \"sh -c '[ ! -e {data}/log ] || [ $(($(wc -c < {data}/log) % 16384)) = 0 ]'\"\n";
    let project = project_with(&format!("{START}{}crash s1\nrestart s1\n{check}", append.repeat(6)));
    assert_says(&run_crashes(&project, &[]), 1, "to leave out torn: --torn=no");
    assert_says(&run_crashes(&project, &["--torn=no"]), 0, "not tried: torn");
}
