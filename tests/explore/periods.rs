//! Tests `nemesis`: searches in scripts that mark periods for faults, and the meaning of the marks in other runs.

use std::fs;

use test_needs::needs;

use crate::support::binary::golden;
use crate::support::messages::assert_output;
use crate::support::project::Project;
use crate::support::sampling::staggered;

/// Runs `master` with a script in `s.txt`, in which `PYTHON` stands for the interpreter.
fn master(directory: &Project, script: &str, arguments: &str) -> String {
    let python = "python3 -S";
    directory.write("s.txt", script.replace("PYTHON", python));
    directory.write("udp_counter.py", include_str!("udp_counter.py"));
    let output = directory.run_line(arguments);
    golden(&output).replace(python, "PYTHON")
}

fn in_new_directory(script: &str, arguments: &str) -> String {
    master(&Project::new(), script, arguments)
}

const COUNTER: &str = r#"run "PYTHON udp_counter.py serve forgets" network=ip
cluster servers=1 clients=1
nemesis begin
async a = exec c1 "PYTHON udp_counter.py add a"
wait 2s
exec c1 "PYTHON udp_counter.py add b"
nemesis end
exec c1 "PYTHON udp_counter.py check 2"
"#;

/// With one server, only a fault of the client's link can make the client repeat a request.
#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_repeated_request_is_found_and_the_saved_script_passes_after_the_fix() {
    let directory = Project::new();
    let search = "explore --script s.txt --out found --jobs 1 --faults network --seeds 1..10";
    let report = master(&directory, COUNTER, search);
    assert_output!(report);
    let saved = fs::read_dir(directory.join("found")).unwrap().next().unwrap().unwrap().path();
    let saved = fs::read_to_string(saved).unwrap();
    let repeated = master(&directory, &saved, "s.txt");
    assert!(repeated.starts_with("exit code: 1\n") && repeated.contains("last output: the counter is"), "{repeated}");
    let fixed = master(&directory, &saved.replace("forgets", "remembers"), "s.txt");
    assert!(fixed.starts_with("exit code: 0\n"), "{fixed}");
}

/// Clients give up under these faults, which is no finding.
#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_correct_counter_passes_under_all_faults() {
    let report = in_new_directory(&COUNTER.replace("forgets", "remembers"), "explore --script s.txt --seeds 1..8");
    assert!(report.starts_with("exit code: 0\n") && !report.contains("warning"), "{report}");
}

#[needs(ptrace)]
#[test]
fn only_load_may_fail_and_only_after_a_fault() {
    let cases = [
        ("nemesis begin\nexec c1 \"false\"\nnemesis end", 1),
        ("cut c1 s1\nnemesis begin\nexec c1 \"false\"\nnemesis end", 1),
        ("nemesis begin\ncut c1 s1\nexec c1 \"false\"\nnemesis end", 0),
        ("nemesis begin\nkill s1\nexec s1 \"true\"\nnemesis end", 0),
        ("nemesis begin\nasync a = exec c1 \"sleep 5\" within 2s\nwait 1s\ncut c1 s1\nnemesis end", 0),
        ("async a = exec c1 \"sleep 5\" within 2s\nnemesis begin\ncut c1 s1\nwait 3s\nnemesis end", 1),
        ("nemesis begin\ncut c1 s1\nmust exec c1 \"false\"\nnemesis end", 1),
        ("nemesis begin\ncut c1 s1\nwait 1s\nnemesis end\nexec c1 \"false\"", 1),
    ];
    for (lines, code) in staggered(cases, 4, 2) {
        let script = format!("run \"sleep 1000\" network=ip\ncluster servers=1 clients=1\n{lines}\n");
        let output = in_new_directory(&script, "s.txt");
        assert!(output.starts_with(&format!("exit code: {code}\n")), "{lines}\n{output}");
    }
}

#[test]
fn marks_in_the_wrong_order_are_errors() {
    let script =
        "cluster servers=1\nnemesis end\nnemesis begin\nnemesis for 1s\nnemesis end\n! nemesis for 1s\nnemesis begin\n";
    let too_early = in_new_directory("nemesis for 1s\njoinServer 0\n", "explore --script s.txt");
    assert_output!(in_new_directory(script, "s.txt") + &too_early);
}

#[test]
fn a_search_warns_unless_a_check_follows_a_mark() {
    let search = |lines: &str| {
        in_new_directory(&format!("cluster servers=2\n{lines}\n"), "explore --script s.txt --seeds 1..3 --jobs 1")
    };
    let unchecked = ["expect alive s1", "expect alive s1\nnemesis for 100ms", "nemesis for 100ms\nsnapshot state"];
    for lines in staggered(unchecked, 3, 1) {
        assert!(search(lines).contains("only unexpected exits and failed assertions can be found"), "{lines}");
    }
    let checked = search("nemesis for 1s\nexpect alive s1");
    assert!(checked.starts_with("exit code: 0\n") && !checked.contains("checks nothing"), "{checked}");
}

#[test]
fn marks_have_a_yaml_form() {
    let script = "cluster servers=1\nnemesis for 1s\nnemesis begin\nwait 1s\nnemesis end\n";
    let yaml = in_new_directory(script, "fmt --to yaml s.txt");
    assert!(yaml.contains("- nemesis: [for, 1s]\n") && yaml.contains("- nemesis: begin\n"), "{yaml}");
}

/// A server that sends each typed line to the other server once, and prints the last line at `show`.
const UNRELIABLE: &str = r#"
import select, socket, sys
me, value = int(sys.argv[1]), b""
link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
link.bind(("127.0.0.1", 9000 + me))
while True:
    if link in select.select([link, sys.stdin], [], [])[0]:
        value = link.recv(100)
    elif (line := input()) == "show":
        print("value", value.decode())
    else:
        value = line.encode()
        link.sendto(value, ("127.0.0.1", 9003 - me))
"#;

fn with_consoles(lines: &str, arguments: &str) -> String {
    let directory = Project::new();
    directory.write("p.py", UNRELIABLE);
    let script = format!("run \"PYTHON p.py {{id}}\" network=localhost\ncluster servers=2\n{lines}");
    master(&directory, &script, arguments)
}

#[needs(python3, ptrace)]
#[test]
fn a_fault_can_follow_a_typed_line_at_once_only_in_a_period() {
    let difference = r#"line 1 is "value a" on s1, but "value" on s2"#;
    let cases = [("s1: a\ncut s1 s2", 0, ""), ("nemesis begin\ns1: a\ncut s1 s2\nwait 1s\nnemesis end", 1, difference)];
    for (lines, code, part) in staggered(cases, 2, 1) {
        let output = with_consoles(&format!("{lines}\nall: show\nexpect outputs equal\n"), "s.txt");
        assert!(output.starts_with(&format!("exit code: {code}\n")) && output.contains(part), "{output}");
    }
}

#[needs(python3, ptrace, namespaces)]
#[test]
#[ignore = "slow"]
fn a_search_types_the_lines_of_a_period() {
    let lines = "nemesis begin\ns1: put \"a\" 1\nwait 100ms\nnemesis end\nwait 1s\nall: show\nexpect outputs equal\n";
    let report = with_consoles(lines, "explore --script s.txt --out found --jobs 1 --faults network --seeds 1..20");
    let shrunk = "nemesis begin\ns1: put \"a\" 1\ncut s";
    assert!(report.starts_with("exit code: 1\n") && report.contains(shrunk), "{report}");
}
