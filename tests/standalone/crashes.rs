//! Servers crash, and come back with their disks.

use test_series::one_of;

use super::harness::{Cluster, Load, Plan, check, under_at_least, under_both};

#[test]
fn fail_process_crashes_and_the_server_recovers_its_state() {
    under_at_least("raft", |protocol| {
        let mut cluster = Cluster::running(&Plan::of(protocol));
        let mut client = cluster.client(1);
        assert_eq!(client.ask("put 'a' 1"), "success");
        let mut console = cluster.take(3);
        console.type_line("failProcess");
        let (answers, code) = console.wait_until_it_leaves();
        assert_eq!((answers, code), (Vec::new(), None), "a signal ends it, and it says nothing");
        assert_eq!(client.ask("put 'a' 2"), "success");
        cluster.start(3);
        cluster.server(3).wait_for_remark("server 3 restarted with the data on its disk");
        assert_eq!(client.ask("get 'a'"), "2");
        check(&client.history(), &cluster.equal_chains());
    });
}

#[test]
fn cluster_survives_a_leader_kill_under_load() {
    under_at_least("multi-paxos", |protocol| {
        let mut cluster = Cluster::running(&Plan::of(protocol));
        let load = Load::begin(&cluster, 1..=3, 4);
        for _ in 0..2 / one_of(2) {
            load.wait_for_progress(10);
            let leader = cluster.leader();
            cluster.kill(leader);
            load.wait_for_progress(10);
            assert_ne!(cluster.leader(), leader);
            cluster.start(leader);
        }
        load.wait_for_progress(10);
        let history = load.end();
        check(&history, &cluster.equal_chains());
    });
}

#[test]
#[ignore = "slow"]
fn killing_all_servers_under_load_loses_no_acknowledged_write() {
    under_both(|protocol| {
        for servers in [3, 5] {
            let mut cluster = Cluster::running(&Plan { servers, ..Plan::of(protocol) });
            let load = Load::begin(&cluster, 1..=2, 5);
            load.wait_for_progress(20);
            for server in 1..=servers {
                cluster.kill(server);
            }
            for server in (1..=servers).rev() {
                cluster.start(server);
            }
            load.wait_for_progress(10);
            let history = load.end();
            check(&history, &cluster.equal_chains());
        }
    });
}
