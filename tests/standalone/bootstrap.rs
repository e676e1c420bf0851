//! A cluster is founded in whatever order its nodes are started.

use super::harness::{Cluster, Plan, check, under_at_least};

#[test]
fn nodes_are_started_in_any_order_the_client_first() {
    under_at_least("multi-paxos", |protocol| {
        let mut cluster = Cluster::planned(Plan::of(protocol));
        let mut client = cluster.client(1);
        client.begin("put 'a' 1");
        cluster.start(3);
        let waiting = "waiting for servers 1, 2: all servers must be connected to bootstrap the cluster";
        cluster.server(3).wait_for_remark(waiting);
        cluster.start(1);
        for (server, missing) in [(1, 2), (3, 2)] {
            let waiting = format!("waiting for server {missing}: all servers must be connected");
            cluster.server(server).wait_for_remark(&waiting);
        }
        client.console.wait_for_remark("the cluster is not bootstrapped yet; waiting for server 2");
        assert!(cluster.ask(1, "print depth").is_empty());
        cluster.server(1).wait_for_remark("nothing to show: the cluster is not bootstrapped yet");
        cluster.ask(1, "nominate");
        cluster.server(1).wait_for_remark("cannot nominate server 1: the cluster is not bootstrapped yet");
        cluster.start(2);
        assert_eq!(client.answer(), "success");
        check(&client.history(), &cluster.equal_chains());
    });
}

#[test]
fn server_absent_from_bootstrap_becomes_a_learner() {
    under_at_least("raft", |protocol| {
        let mut cluster = Cluster::planned(Plan::of(protocol));
        for server in [2, 1] {
            cluster.start_with(server, &["--found"]);
        }
        let mut client = cluster.client(1);
        assert_eq!(client.ask("put 'a' 1"), "success");
        cluster.start_with(3, &["--found"]);
        cluster.wait_for_role(3, "learner");
        assert_eq!(client.ask("put 'a' 2"), "success");
        assert_eq!(client.ask("get 'a'"), "2");
        let chains = cluster.equal_chains();
        assert_eq!(chains.len(), 3);
        check(&client.history(), &chains);
        // Started again without `--found`, the members are still members.
        for server in 1..=3 {
            cluster.kill(server);
        }
        for server in 1..=3 {
            cluster.start(server);
        }
        assert_eq!(client.ask("put 'a' 3"), "success");
        check(&client.history(), &cluster.equal_chains());
    });
}

#[test]
fn one_server_is_a_cluster() {
    under_at_least("multi-paxos", |protocol| {
        let mut cluster = Cluster::running(&Plan { servers: 1, ..Plan::of(protocol) });
        let mut client = cluster.client(1);
        assert_eq!(client.ask("put 'a' 1"), "success");
        cluster.kill(1);
        cluster.start(1);
        assert_eq!(client.ask("get 'a'"), "1");
        check(&client.history(), &cluster.equal_chains());
    });
}
