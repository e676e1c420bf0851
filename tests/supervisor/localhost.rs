//! Tests `network=localhost`: nodes that share the hostname, addresses and ports of one machine.

use std::fs;
use std::process::Command;

use test_needs::needs;

use crate::support::binary::{Run, golden};
use crate::support::messages::assert_output;
use crate::support::project::{Project, quoted};
use crate::support::python::{python_interpreter, python_word};

/// Three servers that echo on the ports 7001 to 7003, and a client.
const ECHOES: &str = "run \"NODE echo 7000 {id}\" network=localhost port={id+7000}\ncluster servers=3 clients=1\n";

/// Replaces `NODE` by the command line of `localhost_node.py`.
fn with_program(script: &str) -> String {
    script.replace("NODE", &format!("{} -S localhost_node.py", python_word()))
}

/// Runs `master` in a directory with only the programs, because each node gets a copy of it.
fn run(arguments: &[&str], script: &str) -> String {
    let project = Project::new();
    for name in ["localhost.py", "localhost_node.py"] {
        fs::copy(format!("tests/supervisor/{name}"), project.join(name)).expect("it can be copied");
    }
    golden(&project.run(arguments, with_program(script))).replace(&with_program("NODE"), "NODE")
}

/// Returns what a script prints that must pass.
fn printed(script: &str) -> String {
    let output = run(&[], script);
    let printed = output.strip_prefix("exit code: 0\nstdout:\n").and_then(|rest| rest.strip_suffix("stderr:\n"));
    printed.unwrap_or_else(|| panic!("{script}\n{output}")).to_owned()
}

#[needs(python3, namespaces, ptrace, unshare)]
#[test]
#[ignore = "slow"]
fn two_nodes_see_what_two_processes_see_on_linux() {
    let (python, program) = (python_word(), "localhost.py");
    let native = Command::new("unshare")
        .current_dir("tests/supervisor")
        .args(["--map-root-user", "--net", python_interpreter(), program, "native"])
        .output();
    let native = String::from_utf8(native.expect("it starts").stdout).expect("UTF-8");
    assert!(native.lines().count() > 1_300 && native.ends_with("SO_REUSEPORT udp 40 True\n"), "{native}");
    let simulated = printed(&format!(
        "run \"{python} {program} helper\" network=localhost port=4999\ncluster servers=1 clients=1\n\
         exec c1 \"{python} {program} table\" within 60s\n"
    ));
    let differences: Vec<_> = native.lines().zip(simulated.lines()).filter(|(one, other)| one != other).collect();
    assert_eq!(differences, []);
    assert_eq!(native.lines().count(), simulated.lines().count());
}

#[needs(python3, ptrace)]
#[test]
fn every_name_of_the_machine_leads_to_the_node_with_the_port() {
    let script = "run \"NODE echo 7000 {id} {address}\" network=localhost port=700{id} names=db
cluster servers=2 clients=1
exec c1 \"NODE names\"
";
    assert_output!(run(&["--connections"], script));
}

#[needs("/usr/bin/java", python3, ptrace)]
#[test]
#[ignore = "slow"]
fn java_finds_the_machine() {
    let directory = Project::new();
    let source = "import java.net.*; class Own { public static void main(String[] words) throws Exception {
        System.out.println(new Socket(InetAddress.getLocalHost(), 7002).getRemoteSocketAddress()); } }";
    let path = directory.join("Own.java");
    fs::write(&path, source).expect("it can be written");
    let script = format!("{ECHOES}exec c1 \"/usr/bin/java {}\" within 60s\n", quoted(&path));
    assert_eq!(printed(&script), "localhost/127.0.0.1:7002\n");
}

/// The ports are above the ephemeral ones, so the lower port of a packet is not that of the service.
#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn faults_apply_to_the_link_between_the_two_nodes() {
    let script = r#"run "NODE echo 65000 {id}" network=localhost port={id+65000}
cluster servers=2 clients=1
exec c1 "NODE ask 65001"
exec c1 "NODE ask 65009"
partition s1 | s2 c1
exec c1 "NODE ask 65001"
exec c1 "NODE ask 65002"
exec s1 "NODE ask 65001"
heal
drop tcp:65001 c1 -> s1
drop udp:65002 s2 -> c1
exec c1 "NODE ask 65001"
exec c1 "NODE ask 65002"
heal
loss c1 s1 100%
exec c1 "NODE ask 65001"
heal
hold c1 -> s1
async held = exec c1 "NODE ask 65001"
wait 1s
heal
await held
async idle = exec c1 "NODE watch 65002 read"
wait 1s
reset c1 s2
await idle
delay c1 s1 300ms
exec c1 "NODE ask 65001"
rate s2 c1 10kbit
exec c1 "NODE ask 65002"
"#;
    assert_output!(run(&["-v", "--connections"], script));
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn peers_see_a_server_end_as_a_process_does_and_its_port_is_free_again() {
    let cases = [
        ("kill", "read 1 one 1 two", "kill s1"),
        ("crash", "read 1 one 1 two", "crash s1"),
        ("stop", "read 1 one 1 two", "stop s1"),
        ("own exit", "exit read 1 one 1 two", ""),
        ("restart at once", "read 1 one 1 two", "kill s1\nrestart s1"),
        ("unread data", "stall 1 more read", "wait 1s\nkill s1"),
        ("kill behind a cut", "read", "cut s1 c1\nkill s1\nwait 5s\nheal"),
        ("stop and restart behind a cut", "read", "cut s1 c1\nstop s1\nrestart s1\nwait 5s\nheal"),
        ("a cut that outlasts the FIN", "200 one read", "cut s1 c1\nkill s1\nwait 150s\nheal"),
        ("data that is not sent yet", "1 flood read", "drop tcp s1 -> c1\nwait 1s\nkill s1\nheal"),
        ("kill in a pause", "1 one read", "pause s1\nwait 1s\nkill s1"),
    ];
    let output = cases.map(|(name, steps, end)| {
        let expected = if end.is_empty() { "when s1 dies: restart s1\n" } else { "" };
        let restart = if end.contains("restart") || end.is_empty() { "" } else { "exec c1 \"NODE ask 7001\"\nrestart s1\n" };
        let script = format!(
            "{}{expected}async watch = exec c1 \"NODE watch 7001 {steps}\" within 300s\nwait 500ms\n{end}\nawait watch\n\
             {restart}exec c1 \"NODE ask 7001\"\n",
            ECHOES.replace("servers=3", "servers=1")
        );
        format!("# {name}\n{}", run(&[], &script))
    });
    assert_output!(output.join("\n"));
}

#[needs(python3, ptrace)]
#[test]
fn of_nodes_that_want_a_port_at_the_same_instant_the_first_gets_it() {
    let script = "run \"NODE race {id}\" network=localhost\ncluster servers=3\nwait 2s\n";
    assert_eq!(printed(script), "s2: bound\ns3: EADDRINUSE\n");
}

#[needs(python3, ptrace)]
#[test]
fn each_write_arrives_whole_and_separately() {
    let script = "run \"NODE reads {id}\" network=localhost\ncluster servers=2\nwait 1s\n";
    assert_eq!(printed(script), "s1: 1 2 3 20000\n");
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_run_repeats_and_its_record_shows_the_packets_of_a_dead_node() {
    let script =
        format!("{ECHOES}async w = exec c1 \"NODE watch 7001 hello read 1 bye\"\nwait 1s\nkill s1\nawait w\nwait 1s\n");
    let [first, second] = [(); 2].map(|()| {
        let directory = Project::new();
        let [capture, record] = ["pcap", "record"].map(|name| directory.join(name).display().to_string());
        let output = run(&["--pcap", &capture, "--out", &record], &script);
        assert!(output.starts_with("exit code: 0\n"), "{output}");
        let diagram = golden(&Run::start(&["show", &record], "").end());
        let files = [capture, format!("{record}/trace.jsonl")].map(|path| fs::read(path).expect("it was written"));
        (diagram.replace(&with_program("NODE"), "NODE"), files)
    });
    assert!(first.1 == second.1);
    assert!(first.1[0].windows(8).any(|addresses| addresses == [127, 0, 0, 1, 127, 0, 0, 1]));
    let packets = first.0.lines().filter_map(|line| line.split_once('←')).map(|(_, packet)| packet.trim());
    // The name of a request follows its data, and does not fit into the column.
    let packets = packets.map(|packet| packet.trim_end_matches(" …"));
    let expected = ["c1 tcp:7001 hello", "s1 tcp:7001 hello", "c1 tcp:7001 bye", "s1 tcp:7001 reset"];
    assert_eq!(packets.take(4).collect::<Vec<_>>(), expected, "{}", first.0);
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_search_partitions_and_kills_the_servers() {
    let directory = Project::new();
    let path = directory.join("echo.txt");
    let check = "async w = exec c1 \"NODE watch 7001 1 a 1 b 1 c\" within 60s\n";
    fs::write(&path, with_program(&format!("{ECHOES}{check}"))).expect("it can be written");
    let output =
        run(&["explore", "--script", &path.display().to_string(), "--seeds", "1..4", "--faults", "all", "-v"], "");
    assert!(output.starts_with("exit code: 0\n") && output.contains("schedules: 4, found: 0"), "{output}");
    assert!(output.contains("tcp:7001") && output.contains("restarts"), "{output}");
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn unsupported_localhost_usage_is_rejected() {
    let start = |options: &str| format!("run \"NODE echo 7000 {{id}}\" {options}\ncluster servers=2\n");
    let output = [
        run(&["--time", "wall"], &start("network=localhost")),
        run(&[], "run \"sleep 100\" network=localhost outside=db:5432\n"),
        run(&[], &start("network=localhost port=7001")),
        run(&[], "run \"sleep 100\" network=localhost port={id+65534}\njoinServer 2\n"),
        run(&[], &(start("network=localhost") + "run \"sleep 100\" network=ip\njoinServer 3\n")),
    ];
    assert_output!(output.join("\n"));
}
