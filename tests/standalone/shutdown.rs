//! Nodes leave at the end of their input, when they are told to, and when they are interrupted.

use std::process::Command;

use nix::sys::signal::Signal;
use test_series::one_of;

use super::harness::{Cluster, Console, Plan, under_at_least};

#[test]
fn at_the_end_of_its_input_a_client_waits_for_all_answers() {
    under_at_least("multi-paxos", |protocol| {
        let mut cluster = Cluster::planned(Plan::of(protocol));
        let mut client = cluster.client(1);
        for line in ["put 'a' 1", "put 'b' 2", "get 'a'", "get 'c'"] {
            client.console.type_line(line);
        }
        client.console.end_input();
        client.console.wait_for_remark("`put 'a' 1` is waiting");
        for server in 1..=3 {
            cluster.start(server);
        }
        let (answers, code) = client.console.wait_until_it_leaves();
        assert_eq!(answers, ["success", "success", "1", "KEY_DOES_NOT_EXIST"]);
        assert_eq!(code, Some(0));
    });
}

/// Many clients leave as soon as they are answered: each still prints its last line.
#[test]
fn no_answer_is_lost_when_the_input_has_ended_long_before() {
    let mut cluster = Cluster::planned(Plan::of("multi-paxos"));
    let mut clients: Vec<_> = (1..=24).step_by(one_of(8)).map(|number| cluster.client(number)).collect();
    for client in &mut clients {
        client.console.type_line("put 'a' 1");
        client.console.end_input();
    }
    for client in &clients {
        client.console.wait_for_remark("`put 'a' 1` is waiting");
    }
    for server in 1..=3 {
        cluster.start(server);
    }
    for client in &mut clients {
        assert_eq!(client.console.wait_until_it_leaves(), (vec!["success".to_owned()], Some(0)));
    }
}

#[test]
fn node_exits_on_request_and_can_restart_immediately() {
    under_at_least("raft", |protocol| {
        let mut cluster = Cluster::running(&Plan::of(protocol));
        let mut client = cluster.client(1);
        assert_eq!(client.ask("put 'a' 1"), "success");
        client.console.type_line("e");
        assert_eq!(client.console.wait_until_it_leaves(), (Vec::new(), Some(0)));
        for (server, way) in [(1, Way::Line), (2, Way::Signal(Signal::SIGINT)), (3, Way::End)] {
            let mut console = cluster.take(server);
            let expected = match way {
                Way::Line => {
                    console.type_line("e");
                    0
                }
                Way::Signal(signal) => {
                    console.signal(signal);
                    130
                }
                Way::End => {
                    console.end_input();
                    0
                }
            };
            assert_eq!(console.wait_until_it_leaves(), (Vec::new(), Some(expected)));
            cluster.start(server);
            cluster.server(server).wait_for_remark("restarted with the data on its disk");
        }
        let mut client = cluster.client(2);
        assert_eq!(client.ask("get 'a'"), "1");
    });
}

/// How a server is made to leave.
#[derive(Clone, Copy)]
enum Way {
    Line,
    Signal(Signal),
    End,
}

#[test]
#[ignore = "slow"]
fn a_client_that_is_interrupted_says_what_was_not_answered() {
    let cluster = Cluster::planned(Plan::of("raft"));
    for signal in [Signal::SIGINT, Signal::SIGTERM] {
        let mut client = cluster.client(1);
        client.begin("put 'a' 1");
        client.console.wait_for_remark("`put 'a' 1` is waiting: no server is reachable");
        client.console.signal(signal);
        assert_eq!(client.console.wait_until_it_leaves(), (Vec::new(), Some(130)));
        client.console.wait_for_remark("`put 'a' 1` was never sent");
    }
}

#[test]
fn a_client_with_a_timeout_does_not_wait_for_ever() {
    let mut cluster = Cluster::planned(Plan { servers: 1, ..Plan::of("raft") });
    let mut client = cluster.client_with(1, &["--timeout", "1"]);
    client.begin("get 'a'");
    assert_eq!(client.console.wait_until_it_leaves(), (Vec::new(), Some(5)));
    let why = "timed out waiting for a response (--timeout): no server is reachable at 127.0.0.1:";
    client.console.wait_for_remark(why);
    client.console.wait_for_remark("`get 'a'` was never sent");
    // An operation that gets its response is not affected.
    let mut client = cluster.client_with(1, &["--timeout", "60"]);
    cluster.start(1);
    assert_eq!(client.ask("put 'a' 1"), "success");
    client.console.end_input();
    assert_eq!(client.console.wait_until_it_leaves(), (Vec::new(), Some(0)));
}

/// A server whose input is empty, as in the background, has no console, and stays.
#[test]
fn a_server_without_any_input_continues() {
    let mut cluster = Cluster::planned(Plan { servers: 1, ..Plan::of("raft") });
    let mut console = Console::start("server 1".to_owned(), &mut cluster.server_command(&["1"]));
    console.end_input();
    console.wait_for_remark("server 1 started");
    let mut client = cluster.client(1);
    assert_eq!(client.ask("put 'a' 1"), "success");
    console.signal(Signal::SIGTERM);
    assert_eq!(console.wait_until_it_leaves(), (Vec::new(), Some(130)));
    cluster.start(1);
    assert_eq!(client.ask("get 'a'"), "1");
}

/// `nohup server 1 &` outlives its terminal: SIGHUP comes when that is closed. It ends a server that was started otherwise.
#[test]
fn a_server_under_nohup_continues_when_its_terminal_is_closed() {
    let cluster = Cluster::planned(Plan { servers: 1, ..Plan::of("raft") });
    let server = cluster.server_command(&["1"]);
    let mut nohup = Command::new("nohup");
    nohup.arg(server.get_program()).args(server.get_args()).current_dir(cluster.path(""));
    for (mut command, goes_on) in [(nohup, true), (server, false)] {
        let mut console = Console::start("server 1".to_owned(), &mut command);
        console.end_input();
        console.wait_for_remark("server 1 is now the leader");
        console.signal(Signal::SIGHUP);
        if goes_on {
            assert_eq!(cluster.answers(1, "put 'a' 1\nget 'a'\n"), ["success", "1"]);
            console.signal(Signal::SIGTERM);
        }
        assert_eq!(console.wait_until_it_leaves(), (Vec::new(), Some(130)));
    }
}
