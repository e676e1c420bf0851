//! Links are cut and mended at consoles.

use super::harness::{Cluster, Load, Plan, check, under_at_least};
use crate::support::waiting::wait_until;

/// The leader is cut off, so that the others have to elect one of them.
#[test]
fn majority_continues_and_the_partitioned_leader_catches_up() {
    under_at_least("multi-paxos", |protocol| {
        let mut cluster = Cluster::running(&Plan::of(protocol));
        let load = Load::begin(&cluster, 1..=2, 2);
        load.wait_for_progress(10);
        let off = cluster.leader();
        let [one, other] = others(off);
        // One link is cut at this end, the other one at the other end.
        cluster.ask(off, &format!("failLink {one}"));
        let port = cluster.port(off);
        cluster.ask(other, &format!("failLink({other}, {port})"));
        let broken_at = |cluster: &mut Cluster, server: u32, expected: &[String]| {
            wait_until(&format!("broken links of {server}"), || cluster.ask(server, "print brokenLinks") == expected);
        };
        broken_at(&mut cluster, off, &[format!("s{off} s{one}"), format!("s{off} s{other}")]);
        broken_at(&mut cluster, one, &[format!("s{one} s{off}")]);
        broken_at(&mut cluster, other, &[format!("s{other} s{off}")]);
        let depth = cluster.depth(off);
        load.wait_for_progress(20);
        assert_ne!(cluster.leader(), off);
        assert!(cluster.depth(one) >= depth + 20);
        assert!(cluster.depth(off) <= depth + 2, "it decides alone");
        // The link is mended at the end at which it was not cut.
        cluster.ask(one, &format!("fixLink {off}"));
        cluster.ask(off, &format!("fixLink({off}, {other})"));
        for server in 1..=3 {
            broken_at(&mut cluster, server, &[]);
        }
        load.wait_for_progress(10);
        let history = load.end();
        check(&history, &cluster.equal_chains());
    });
}

#[test]
fn a_link_stays_cut_when_one_end_is_started_again() {
    let mut cluster = Cluster::running(&Plan::of("raft"));
    cluster.leader();
    cluster.ask(3, "failLink 1");
    cluster.kill(1);
    cluster.start(1);
    wait_until("a link that is cut", || cluster.ask(1, "print brokenLinks") == ["s1 s3"]);
    cluster.ask(1, "c");
    wait_until("a link that is mended", || cluster.ask(3, "print brokenLinks").is_empty());
}

/// Of five servers two are cut off: they decide nothing, and the three others do.
#[test]
fn of_five_servers_the_three_that_are_connected_continue() {
    under_at_least("raft", |protocol| {
        let mut cluster = Cluster::running(&Plan { servers: 5, ..Plan::of(protocol) });
        let load = Load::begin(&cluster, 1..=2, 3);
        load.wait_for_progress(10);
        for side in [1, 2] {
            for other in 3..=5 {
                cluster.ask(side, &format!("failLink {other}"));
            }
        }
        load.wait_for_progress(20);
        let depths: Vec<_> = (1..=5).map(|server| cluster.depth(server)).collect();
        assert!(depths[..2].iter().all(|depth| depths[2..].iter().all(|majority| depth < majority)), "{depths:?}");
        cluster.ask(1, "reconnect");
        cluster.ask(2, "c");
        load.wait_for_progress(10);
        let history = load.end();
        check(&history, &cluster.equal_chains());
    });
}

#[test]
fn reconnect_says_which_nodes_are_connected() {
    let mut cluster = Cluster::planned(Plan { servers: 4, ..Plan::of("gossip") });
    cluster.start(1);
    cluster.ask(1, "c");
    cluster.server(1).wait_for_remark("not connected: s2, s3, s4");
    cluster.server(1).wait_for_remark("connected: none");
    let mut client = cluster.client(7);
    assert_eq!(client.ask("put 'a' 1"), "success");
    for server in [2, 3] {
        cluster.start(server);
        cluster.server(1).wait_for_remark(&format!("connected to server {server}"));
    }
    cluster.ask(1, "failLink 2,3,c7");
    cluster.ask(1, "c 3");
    cluster.server(1).wait_for_remark("s3 is cut");
    let expected = ["connected: s2, c7", "not connected: s4", "the link s1 s3 is cut"].map(String::from);
    assert!(cluster.server(1).remarks().ends_with(&expected));
}

#[test]
fn a_client_that_the_leader_cuts_off_is_served_by_the_others() {
    under_at_least("multi-paxos", |protocol| {
        let mut cluster = Cluster::running(&Plan::of(protocol));
        let mut client = cluster.client(1);
        assert_eq!(client.ask("put 'a' 1"), "success");
        let leader = cluster.leader();
        cluster.ask(leader, "failLink c1");
        client.console.wait_for_remark(&format!("s{leader} has cut the link s{leader} c1"));
        assert_eq!(cluster.ask(leader, "print brokenLinks"), [format!("s{leader} c1")]);
        assert_eq!([client.ask("cas 'a' 1 2"), client.ask("get 'a'")], ["success", "2"]);
        client.console.type_line(&format!("nominate {leader}"));
        client.console.wait_for_remark("the link to it is cut");
        check(&client.history(), &cluster.equal_chains());
    });
}

#[test]
fn a_client_under_gossip_moves_to_another_server() {
    let mut cluster = Cluster::running(&Plan { servers: 2, ..Plan::of("gossip") });
    // With the servers apart, a write stays where it was made. The cut also applies to a client that starts later.
    cluster.ask(1, "failLink 2,c1");
    assert_eq!(cluster.answers(1, "reconnect 1\nput a 1\n"), ["success"]);
    assert_eq!((cluster.store(1), cluster.store(2)), (Vec::new(), vec!["a:1".to_owned()]));
}

#[test]
fn a_client_without_links_says_why_it_waits_until_one_is_restored() {
    std::thread::scope(|scope| {
        for (protocol, restore) in [("raft", Some("fixLink(1, c1)")), ("gossip", Some("c")), ("multi-paxos", None)] {
            scope.spawn(move || {
                let mut cluster = Cluster::running(&Plan { servers: 1, ..Plan::of(protocol) });
                let mut client = cluster.client(1);
                assert_eq!(client.ask("put 'a' 1"), "success");
                cluster.ask(1, "failLink(1, c1)");
                client.begin("put 'a' 2");
                client
                    .console
                    .wait_for_remark("`put 'a' 2` is waiting: the link to server 1 is cut (type `fixLink c1`");
                assert_eq!(cluster.answers(2, "get 'a'\n"), ["1"]);
                if let Some(line) = restore {
                    cluster.ask(1, line);
                    client.console.wait_for_remark("s1 has restored the link s1 c1");
                } else {
                    // A server forgets its cuts when it exits.
                    cluster.kill(1);
                    cluster.start(1);
                }
                assert_eq!([client.answer(), client.ask("get 'a'")], ["success", "2"]);
            });
        }
    });
}

fn others(server: u32) -> [u32; 2] {
    match server {
        1 => [2, 3],
        2 => [1, 3],
        _ => [1, 2],
    }
}
