//! The help of `server` and `client`, and their answers to wrong command lines.

use std::fs;
use std::net::TcpListener;
use std::process::{Command, Output};

use super::harness::{Cluster, Console, Plan, ended};
use crate::support::messages::assert_output;

fn help(program: &str, arguments: &[&str]) -> String {
    let mut command = Command::new(program);
    command.args(arguments);
    let output = ended(command, "");
    assert_eq!((output.status.code(), output.stderr.as_slice()), (Some(0), [].as_slice()));
    String::from_utf8(output.stdout).expect("text")
}

#[test]
fn server_help_lists_its_options() {
    assert_output!(help(env!("CARGO_BIN_EXE_server"), &["--help"]));
}

#[test]
fn client_help_lists_its_options() {
    assert_output!(help(env!("CARGO_BIN_EXE_client"), &["--help"]));
}

#[test]
fn bench_help_lists_its_options() {
    assert_output!(help(env!("CARGO_BIN_EXE_client"), &["bench", "--help"]));
}

#[test]
fn the_examples_of_a_client_fit_80_columns() {
    for arguments in [&["--help"][..], &["bench", "--help"]] {
        let help = help(env!("CARGO_BIN_EXE_client"), arguments);
        let (_, examples) = help.split_once("Examples:").expect("there are examples");
        assert!(examples.lines().all(|line| line.chars().count() <= 80), "{examples}");
    }
}

/// How a command ended, and its output, with placeholders for ports and the folder.
fn shown(cluster: &Cluster, what: &str, output: &Output) -> String {
    let mut printed = format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    for number in 0..=3 {
        printed = printed.replace(&cluster.port(number).to_string(), &format!("[port + {number}]"));
    }
    let printed = printed.replace(&cluster.path("").display().to_string(), "[folder]/");
    format!("{what}\nexit code: {:?}\n{printed}", output.status.code())
}

#[test]
fn invalid_command_line_is_rejected() {
    let cluster = Cluster::planned(Plan::by_port("raft"));
    fs::write(cluster.path("lab.txt"), "server 1 127.0.0.1:1\nserver two\n").expect("a file");
    let run = |program: &str, arguments: &str| {
        let words: Vec<_> = arguments.split_whitespace().collect();
        let mut command = Command::new(program);
        command.args(words).current_dir(cluster.path(""));
        let name = program.rsplit('/').next().expect("a name");
        shown(&cluster, &format!("{name} {arguments}"), &ended(command, ""))
    };
    let server = |arguments: &str| run(env!("CARGO_BIN_EXE_server"), arguments);
    let client = |arguments: &str| run(env!("CARGO_BIN_EXE_client"), arguments);
    let texts = [
        server("4"),
        server("0"),
        server("one"),
        server("2 --servers 1"),
        server("1 --servers 101"),
        server("1 --port 65534"),
        server("1 --cluster nowhere.txt"),
        server("1 --cluster lab.txt"),
        server("1 --cluster lab.txt --servers 3"),
        server("1 --protocol paxos"),
        server("1 --delay 2"),
        server("--found"),
        client("0"),
        client("1000"),
        client("1 --cluster lab.txt"),
        client("1 bench"),
        client("--debug"),
        client("bench --reads 101"),
        client("1 put a 1"),
        server("1 --servers -1"),
        server("1 --port x"),
    ];
    assert_output!(texts.join("\n"));
}

#[test]
fn directories_and_ports_in_use_are_reported() {
    let mut cluster = Cluster::planned(Plan::by_port("raft"));
    cluster.start_with(1, &["--data", "mine"]);
    let run = |what: &str, arguments: &[&str]| {
        // It has no console, so all output comes from its start.
        shown(&cluster, what, &ended(cluster.server_command(arguments), ""))
    };
    let in_use = run("another server in the folder of one that runs", &["2", "--data", "mine"]);
    let again = run("the same server twice", &["1", "--data", "mine"]);
    let port = run("another program at the port", &["1", "--data", "other"]);
    let nowhere = run("a folder that cannot be made", &["2", "--data", "mine/founding.json/x"]);
    cluster.leave(1);
    let run = |what: &str, arguments: &[&str]| shown(&cluster, what, &ended(cluster.server_command(arguments), ""));
    let foreign = run("the folder of another server", &["2", "--data", "mine"]);
    let paxos = cluster.server_command_of(&Plan::by_port("multi-paxos"), &["1", "--data", "mine"]);
    let protocol = shown(&cluster, "the folder of another protocol", &ended(paxos, ""));
    fs::write(cluster.path("mine/founding.json"), "{}").expect("a file");
    let damaged = run("a founding record that is none", &["1", "--data", "mine"]);
    assert_output!([in_use, again, port, nowhere, foreign, protocol, damaged].join("\n"));
}

#[test]
fn port_used_by_another_program_is_reported() {
    let cluster = Cluster::planned(Plan::by_port("raft"));
    let _other = TcpListener::bind(("127.0.0.1", cluster.port(1))).expect("it is free");
    let output = ended(cluster.server_command(&["1"]), "");
    let printed = shown(&cluster, "", &output);
    assert!(printed.contains("could not listen on 127.0.0.1:[port + 1] (is server 1 already running"), "{printed}");
    assert_eq!(output.status.code(), Some(4));
}

/// Where a machine knows itself by another address than the others do, as in a container, a server is told where to listen.
#[test]
fn server_listens_on_the_given_address() {
    let cluster = Cluster::planned(Plan { servers: 1, ..Plan::of("raft") });
    let (port, other) = (cluster.port(1), cluster.port(0));
    let start = |listen: &str, place: String| {
        let mut server =
            Console::start(format!("server at {listen}"), &mut cluster.server_command(&["1", "--listen", listen]));
        server.type_line("");
        server.wait_for_remark(&format!("server 1 is listening on {place}; "));
        fs::write(cluster.path("elsewhere.txt"), format!("cluster lab\nserver 1 {place}\n")).expect("a file");
        let mut client = Command::new(env!("CARGO_BIN_EXE_client"));
        client.args(["1", "--protocol", "raft", "--cluster"]).arg(cluster.path("elsewhere.txt"));
        let output = ended(client, "put 'a' 1\n");
        assert_eq!(output.stdout, b"success\n", "{}", String::from_utf8_lossy(&output.stderr));
        server.type_line("e");
        assert_eq!(server.wait_until_it_leaves().1, Some(0));
    };
    start("127.0.0.2", format!("127.0.0.2:{port}"));
    start(&format!("127.0.0.2:{other}"), format!("127.0.0.2:{other}"));
}

/// A machine that is not there yet may have no name yet.
#[test]
fn unresolvable_host_does_not_block_other_servers() {
    let mut cluster = Cluster::planned(Plan::of("raft"));
    // No part of a name is that long: no other machine is asked for it.
    let unknown = "x".repeat(64);
    let text = format!(
        "cluster lab\nserver 1 localhost:{}\nserver 2 localhost:{}\nserver 3 {unknown}:1\n",
        cluster.port(1),
        cluster.port(2)
    );
    fs::write(cluster.path("lab-3.txt"), text).expect("a file");
    cluster.start_with(1, &["--found"]);
    cluster.start_with(2, &["--found"]);
    let mut client = cluster.client(1);
    assert_eq!(client.ask("put 'a' 1"), "success");
    client.console.wait_for_remark("cannot resolve the host name of server 3 yet: ");
}

/// Two clients with one id: the later one stays.
#[test]
fn duplicate_client_id_disconnects_the_earlier_client() {
    let cluster = Cluster::of_three("multi-paxos");
    let mut first = cluster.client(1);
    assert_eq!(first.ask("put 'a' 1"), "success");
    assert_eq!(cluster.answers(1, "get 'a'\n"), ["1"]);
    // Its input has not ended.
    assert_eq!(first.console.wait_until_it_leaves().1, Some(3));
    let output = first.console.remarks().join("\n");
    let expected = "another process has connected as client 1; each running client needs a unique id";
    assert!(output.contains("rejected this client") && output.contains(expected), "{output}");
}
