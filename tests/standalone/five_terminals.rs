//! A user who starts five servers without `--servers 5` is told the whole remedy, and it works when followed literally.

use std::process::Command;

use test_series::one_of;

use super::harness::{Cluster, Plan, WITH_SECRET, ended};
use crate::support::binary::path_with_programs;
use crate::support::messages::assert_output;
use crate::support::sampling::staggered;

/// Starts three servers as the course describes, and writes a key.
fn bootstrapped(plan: Plan) -> Cluster {
    let mut cluster = Cluster::with_secrets(plan);
    for server in 1..=3 {
        cluster.start(server);
    }
    assert_eq!(cluster.answers(1, "put old 1\n"), ["success"]);
    for server in 1..=3 {
        cluster.server(server).wait_for_remark(&format!("server {server} started"));
    }
    cluster
}

/// Returns the error of a server that must exit with this code.
#[track_caller]
fn error_of(cluster: &Cluster, arguments: &[&str], code: i32) -> String {
    let output = ended(cluster.server_command(arguments), "exit\n");
    assert_eq!(output.status.code(), Some(code), "{output:?}");
    String::from_utf8(output.stderr).unwrap()
}

/// Returns a shell that runs a line as if the user had pasted it.
fn pasted(cluster: &Cluster, line: &str) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("exec {line}")]).current_dir(cluster.path(""));
    shell.env("PATH", path_with_programs());
    shell
}

/// Follows the numbered steps of an error. Returns what the new cluster has under the old key.
fn follow(cluster: &mut Cluster, error: &str) -> String {
    let (_, steps) = error.split_once("1. Stop all servers and clients").unwrap_or_else(|| panic!("{error}"));
    for server in cluster.alive() {
        cluster.leave(server);
    }
    let commands = |program: &'static str| steps.lines().map(str::trim).filter(move |line| line.starts_with(program));
    for line in commands("mkdir ").chain(commands("mv ")) {
        assert!(pasted(cluster, line).status().unwrap().success());
    }
    for (id, line) in (1..).zip(commands("server ")) {
        cluster.start_as(id, pasted(cluster, line));
    }
    assert_eq!(cluster.alive(), [1, 2, 3, 4, 5]);
    let output = ended(pasted(cluster, commands("client ").next().unwrap()), "put new 1\nget old\n");
    for server in 1..=5 {
        cluster.server(server).wait_for_remark("started");
        assert!(!cluster.server(server).remarks().concat().contains("learner"));
    }
    let answers = String::from_utf8(output.stdout).unwrap();
    answers.strip_prefix("success\n").unwrap_or_else(|| panic!("{answers}")).trim().to_owned()
}

#[test]
fn the_first_error_has_the_whole_remedy() {
    for id in ["4", "5"].into_iter().step_by(one_of(2)) {
        let mut cluster = bootstrapped(Plan { arguments: WITH_SECRET, ..Plan::by_port("raft") });
        let error = error_of(&cluster, &[id], 2);
        assert_eq!(follow(&mut cluster, &error), "KEY_DOES_NOT_EXIST");
        // Nothing is lost.
        for server in cluster.alive() {
            cluster.leave(server);
        }
        for server in 1..=3 {
            cluster.start_with(server, &["--data", &format!("data-old/server-{server}")]);
        }
        assert_eq!(cluster.answers(1, "get old\n"), ["1"]);
    }
}

#[test]
fn the_error_after_a_restart_with_the_option_has_the_whole_remedy() {
    for data in staggered([&[][..], &["--data", "./data/server-1"]], 2, 1) {
        let mut cluster = bootstrapped(Plan::by_port("multi-paxos"));
        // These two wait for the others, and already have data directories.
        for server in 4..=5 {
            cluster.start_with(server, &["--servers", "5"]);
        }
        cluster.server(5).wait_for_remark("connected to server 4");
        cluster.leave(1);
        let error = error_of(&cluster, &[&["1", "--servers", "5"], data].concat(), 4);
        assert!(cluster.data(1).join("log").exists());
        assert_eq!(follow(&mut cluster, &error), "KEY_DOES_NOT_EXIST");
    }
}

#[test]
fn gossip_keeps_its_data() {
    let mut cluster = bootstrapped(Plan::by_port("gossip"));
    let error = error_of(&cluster, &["4"], 2);
    assert!(!error.contains("mv "), "{error}");
    follow(&mut cluster, &error);
    assert!((1..=3).any(|server| cluster.store(server).contains(&"old:1".to_owned())));
}

#[test]
fn a_forgotten_option_never_advises_replacing_the_cluster_of_five() {
    let mut cluster = Cluster::planned(Plan::by_port("raft"));
    for server in 1..=2 {
        cluster.start_with(server, &["--servers", "5"]);
    }
    cluster.server(1).wait_for_remark("connected to server 2");
    let error = error_of(&cluster, &["4"], 2);
    assert!(!error.contains("mv "), "{error}");
    cluster.start_as(4, pasted(&cluster, error.lines().last().unwrap()));
    cluster.server(1).wait_for_remark("connected to server 4");
}

#[test]
fn remedy_messages_match_their_snapshot() {
    let mut cluster = bootstrapped(Plan::by_port("multi-paxos"));
    cluster.leave(1);
    let errors = [
        error_of(&cluster, &["4"], 2),
        error_of(&cluster, &["1", "--servers", "5"], 4),
        error_of(&cluster, &["1", "--servers", "2", "--data", "data/server-1", "--delay", "1s", "--reads", "index"], 4),
    ];
    assert_output!(errors.join("\n").replace(&cluster.port(0).to_string(), "[port]"));
}
