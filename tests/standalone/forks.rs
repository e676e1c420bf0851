//! Servers report what follows when old logs are copied into place.

use std::fs;

use super::harness::{Cluster, Plan, ended, under_both};
use crate::support::waiting::wait_until;

/// Returns a stopped cluster in which servers 1 and 2 have 6 blocks, and have lost 5 that server 3 has.
fn rolled_back(protocol: &'static str) -> Cluster {
    let mut cluster = Cluster::of_three(protocol);
    cluster.answers(1, &"put a shared\n".repeat(5));
    cluster.equal_depth();
    let backups = [1, 2].map(|id| fs::read(cluster.data(id).join("log")).unwrap());
    for _ in 0..5 {
        cluster.answers(2, "put a lost\n");
        cluster.equal_depth();
    }
    for id in 1..=3 {
        cluster.kill(id);
    }
    for (id, backup) in (1..).zip(backups) {
        fs::write(cluster.data(id).join("log"), backup).unwrap();
    }
    cluster
}

#[test]
fn a_fork_is_located_and_the_minority_stops_with_its_data() {
    under_both(|protocol| {
        // The minority has the longer chain, and then the shorter one.
        for puts in [1, 9] {
            let mut cluster = rolled_back(protocol);
            cluster.start(1);
            cluster.start(2);
            cluster.answers(3, &"put a new\n".repeat(puts));
            cluster.equal_depth();
            cluster.start(3);
            for id in 1..=3 {
                cluster.server(id).wait_for_remark("have committed different blocks, from block 7 on");
            }
            assert_eq!(cluster.take(3).wait_until_it_leaves().1, Some(4));
            assert_eq!(cluster.answers(4, "get a\n"), ["new"]);

            let both = super::restore::restore(&cluster, "data/server-1 data/server-3 --check", 4);
            assert!(both.contains("data/server-3/log: 11 blocks") && both.contains("different histories"), "{both}");
        }
    });
}

#[test]
fn no_read_returns_what_the_leader_has_lost() {
    let mut cluster = rolled_back("raft");
    for id in 1..=2 {
        cluster.start_with(id, &["--reads", "index"]);
    }
    assert_eq!(cluster.answers(3, "get a\n"), ["shared"]);
    cluster.start_with(3, &["--reads", "index"]);
    cluster.server(3).wait_for_remark("connected to server 1");
    cluster.server(3).wait_for_remark("connected to server 2");
    let read = ended(cluster.client_command(&["4"]), "reconnect 3\nget a\nreconnect 1\nget a\n");
    let linearizable = ["shared\nshared\n", "shared\nlost\n", "lost\nlost\n"];
    assert!(linearizable.map(str::as_bytes).contains(&&*read.stdout), "{read:?}");
    // Server 3 may also win an election, and the others then get its blocks.
    wait_until("the loss is reported or repaired", || {
        cluster.depth(1) > 6 || cluster.server(3).remarks().iter().any(|remark| remark.contains("from block 7 on"))
    });
}

#[test]
fn a_server_that_returns_with_an_old_log_is_reported() {
    under_both(|protocol| {
        let mut cluster = Cluster::of_three(protocol);
        cluster.equal_depth();
        let leader = cluster.leader();
        let follower = leader % 3 + 1;
        let backup = fs::read(cluster.data(follower).join("log")).unwrap();
        for _ in 0..5 {
            cluster.answers(1, "put a 1\n");
            cluster.equal_depth();
        }
        cluster.kill(follower);
        // Otherwise the follower could catch up from the third server before it meets the leader.
        cluster.kill(follower % 3 + 1);
        fs::write(cluster.data(follower).join("log"), backup).unwrap();
        cluster.start(follower);
        cluster
            .server(leader)
            .wait_for_remark(&format!("server {follower} has lost committed blocks, from block 2 on"));
    });
}

#[test]
fn gossip_servers_report_two_values_with_one_stamp() {
    let mut cluster = Cluster::planned(Plan::by_port("gossip"));
    cluster.start(1);
    cluster.answers(1, "put a old\n");
    cluster.leave(1);
    let backup = fs::read(cluster.data(1).join("log")).unwrap();
    for value in ["left", "right"] {
        for id in cluster.alive() {
            cluster.kill(id);
        }
        fs::write(cluster.data(1).join("log"), &backup).unwrap();
        cluster.start(1);
        cluster.answers(1, &format!("put a {value}\n"));
        cluster.start(2);
        wait_until("server 2 has the first value", || cluster.store(2) == ["a:left"]);
    }
    cluster.server(1).wait_for_remark("`get 'a'` has another result on server 2");
}
