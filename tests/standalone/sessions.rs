//! Clients choose their server, ask a server to lead, and share an id by mistake.

use std::net::TcpListener;
use std::thread;

use splitbrain_core::store::Operation;
use splitbrain_standalone::node::founding::{DiskNumber, DiskStanding};

use super::harness::wire::{Asked, Frame, Introduction, introduced, say};
use super::harness::{Cluster, Plan, check, ended, under_at_least};
use crate::support::sampling::staggered;
use crate::support::waiting::wait_until;

#[test]
fn a_client_asks_the_server_to_which_it_is_reconnected_and_continues_without_it() {
    under_at_least("raft", |protocol| {
        let mut cluster = Cluster::running(&Plan::of(protocol));
        let mut client = cluster.client_with(1, &["--debug"]);
        assert_eq!(client.ask("put 'a' 0"), "success");
        for (count, server) in (1..).zip([2, 3, 1, 2]) {
            client.console.ask(&format!("reconnect {server}"));
            assert_eq!(client.ask(&format!("put 'a' {count}")), "success");
            client.console.wait_for_remark(&format!("c1 -> s{server} write"));
        }
        cluster.kill(2);
        assert_eq!(client.ask("put 'a' 5"), "success");
        client.console.wait_for_remark("lost the connection to server 2");
        client.console.ask("reconnect s2");
        client.console.wait_for_remark("server 2 is not connected; the client will try it first once it is");
        assert_eq!(client.ask("get 'a'"), "5");
        cluster.start(2);
        check(&client.history(), &cluster.equal_chains());
    });
}

/// A server that introduces itself, and then sends nothing: a client that has chosen it goes on with the others.
#[test]
fn silent_preferred_server_times_out() {
    let cluster = Cluster::planned(Plan::by_port("multi-paxos"));
    let listener = TcpListener::bind(("127.0.0.1", cluster.port(1))).expect("the port was free");
    let standing = DiskStanding { disk: DiskNumber(1), founding: None };
    let introduction = Introduction::of_server("multi-paxos", 1, standing).bytes();
    let silent = thread::spawn(move || {
        let (mut stream, _) = listener.accept().expect("the client comes");
        say(&mut stream, &introduction);
        stream
    });
    let mut client = cluster.client(1);
    client.console.type_line("reconnect 1");
    client.console.type_line("nominate 1");
    client.console.wait_for_remark("server 1 is not connected; the client will try it first once it is");
    client.console.wait_for_remark("cannot nominate server 1: it is not connected");
    drop(silent.join());
}

#[test]
fn nominated_server_becomes_leader() {
    under_at_least("multi-paxos", |protocol| {
        let mut cluster = Cluster::running(&Plan::of(protocol));
        let mut client = cluster.client(1);
        assert_eq!(client.ask("put 'a' 1"), "success");
        cluster.equal_chains();
        let leads = |cluster: &mut Cluster, number: u32| {
            wait_until(&format!("server {number} leads"), || cluster.leader() == number);
        };
        let first = cluster.leader();
        let second = first % 3 + 1;
        let third = second % 3 + 1;
        cluster.ask(second, "nominate");
        leads(&mut cluster, second);
        client.console.ask(&format!("nominate {third}"));
        leads(&mut cluster, third);
        assert_eq!(client.ask("put 'a' 2"), "success");
        cluster.equal_chains();
        cluster.ask(second, &format!("nominate {first}"));
        leads(&mut cluster, first);
        cluster.kill(third);
        cluster.server(first).wait_for_remark(&format!("lost the connection to server {third}"));
        cluster.ask(first, &format!("nominate {third}"));
        cluster.server(first).wait_for_remark(&format!("cannot nominate server {third}: it is not connected"));
        assert_eq!(client.ask("get 'a'"), "2");
        check(&client.history(), &cluster.equal_chains());
    });
}

#[test]
fn a_client_may_be_started_again_and_of_two_at_once_the_later_one_stays() {
    under_at_least("raft", |protocol| {
        let cluster = Cluster::running(&Plan::of(protocol));
        for expected in ["KEY_DOES_NOT_EXIST", "1"] {
            let mut client = cluster.client(1);
            client.console.type_line("get 'a'");
            client.console.type_line("put 'a' 1");
            client.console.type_line("get 'a'");
            client.console.end_input();
            let (answers, code) = client.console.wait_until_it_leaves();
            assert_eq!((answers, code), (vec![expected.to_owned(), "success".into(), "1".into()], Some(0)));
        }
        let mut first = cluster.client(1);
        assert_eq!(first.ask("get 'a'"), "1");
        let mut second = cluster.client(1);
        assert_eq!(second.ask("put 'a' 2"), "success");
        first.console.wait_for_remark("another process has connected as client 1");
        let (_, code) = first.console.wait_until_it_leaves();
        assert_eq!(code, Some(3));
        assert_eq!(second.ask("get 'a'"), "2");
    });
}

/// Servers ignore requests of a session before the latest one, so such a client would wait forever.
#[test]
fn client_clock_behind_its_predecessor_is_reported() {
    for protocol in staggered(["multi-paxos", "raft", "gossip"], 3, 1) {
        let mut cluster = Cluster::of_three(protocol);
        let (session, depth) = (u64::MAX, cluster.depth(1));
        let operation = Operation::Put { key: "a".into(), value: "1".into() };
        let request = Frame::Request(Asked { sequence: 1, session, operation, after: None, clock: 0 }).bytes();
        let introduction = Introduction { session: Some(session), ..Introduction::of_client(protocol, 1) };
        let mut predecessor = introduced(cluster.port(1), &introduction);
        wait_until("the put has taken effect", || {
            say(&mut predecessor, &request);
            cluster.store(1).len() == 2 && cluster.depth(1) > depth
        });
        // The restart ends the predecessor's connection, which would be a reason of its own.
        cluster.kill(1);
        cluster.start(1);
        let output = ended(cluster.client_command(&["1"]), "reconnect 1\nput a 2\n");
        let printed = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.code() == Some(3) && printed.contains("use another id, or correct the clock"),
            "{printed}"
        );
    }
}
