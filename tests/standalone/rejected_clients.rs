//! A client exits with code 3 when no server accepts it, whatever the reason, and keeps running while one does.

use std::fs;

use test_series::one_of;

use super::harness::wire::{Introduction, introduced};
use super::harness::{Addresses, Cluster, Plan, WITH_OTHER_SECRET, WITH_SECRET, ended};
use crate::support::pseudo_terminal::seen::Seen;
use crate::support::sampling::staggered;

/// Under gossip, servers that do not accept each other still serve clients.
fn usual() -> Plan {
    Plan::of("gossip")
}

/// Returns the options of the servers, those of a client that they reject, and the reason.
fn mismatches() -> [(Plan, Plan, &'static str); 7] {
    let with = |arguments| Plan { arguments, ..usual() };
    [
        (Plan::of("raft"), usual(), "it uses the protocol gossip"),
        (Plan { servers: 5, ..usual() }, usual(), "its member list has servers 1, 2, 3, but"),
        (Plan { servers: 1, ..usual() }, usual(), "its member list has servers 1, 2, 3, but"),
        (Plan { addresses: Addresses::File { name: "other" }, ..usual() }, usual(), "it belongs to the cluster"),
        (with(WITH_SECRET), with(WITH_OTHER_SECRET), "it has a different secret"),
        (with(WITH_SECRET), usual(), "it has no secret"),
        (usual(), with(WITH_SECRET), "it has a secret, but"),
    ]
}

/// Checks that client 1 exits with this reason, both with piped input and on a terminal.
#[track_caller]
fn assert_rejected(cluster: &Cluster, plan: &Plan, why: &str) {
    let output = ended(cluster.client_command_of(plan, &["1"]), "nominate 1\nget a\n");
    let printed = String::from_utf8_lossy(&output.stderr);
    assert_eq!((output.status.code(), &output.stdout[..]), (Some(3), &[][..]), "{why}: {printed}");
    let error = printed.lines().find(|line| line.starts_with("error: no server accepts this client: "));
    assert!(error.is_some_and(|error| error.contains(why)), "{why}: {printed}");
    let mut seen = Seen::start("xterm", &cluster.client_command_of(plan, &["1"]));
    seen.wait_for("no server accepts this client");
    seen.assert_left(3);
}

#[test]
fn a_client_exits_if_every_running_server_rejects_it() {
    for (servers, client, why) in mismatches().into_iter().step_by(one_of(7)) {
        let mut cluster = Cluster::with_secrets(servers.clone());
        cluster.start(1);
        assert_rejected(&cluster, &client, why);
        cluster.server(1).wait_for_remark(why);
        (2..=servers.servers).for_each(|server| cluster.start(server));
        assert_rejected(&cluster, &client, why);
    }
}

#[test]
fn a_client_that_only_some_servers_reject_uses_the_others() {
    for (servers, client, why) in staggered(mismatches(), 3, 2) {
        let mut cluster = Cluster::with_secrets(client);
        cluster.start_as(1, cluster.server_command_of(&servers, &["1"]));
        cluster.start(2);
        let mut piped = cluster.client(1);
        piped.console.wait_for_remark(why);
        assert_eq!(piped.ask("put 'a' 'stored'"), "success");
        let mut seen = Seen::start("xterm", &cluster.client_command(&["2"]));
        seen.press("get a\r");
        seen.wait_for("stored\r\n");
        seen.press("exit\r");
        seen.assert_left(0);
    }
}

#[test]
fn a_client_exits_if_its_addresses_are_swapped() {
    let cluster = Cluster::running(&Plan { servers: 2, ..usual() });
    let swapped =
        format!("cluster lab\nserver 1 127.0.0.1:{}\nserver 2 127.0.0.1:{}\n", cluster.port(2), cluster.port(1));
    fs::write(cluster.path("lab-2.txt"), swapped).unwrap();
    assert_rejected(&cluster, &Plan { servers: 2, ..usual() }, "expected server 1 at this address, found server 2");
}

#[test]
fn a_client_exits_if_a_later_session_has_its_id() {
    let cluster = Cluster::running(&Plan::by_port("gossip"));
    let later = Introduction { session: Some(u64::MAX), ..Introduction::of_client("gossip", 1) };
    let _connections = [1, 2, 3].map(|server| introduced(cluster.port(server), &later));
    assert_rejected(&cluster, &Plan::by_port("gossip"), "another process has connected as client 1");
}

#[test]
fn a_running_client_outlives_one_misconfigured_server_but_not_a_majority() {
    let mut cluster = Cluster::with_secrets(usual());
    cluster.start(2);
    let mut client = cluster.client(1);
    assert_eq!(client.ask("put 'a' 1"), "success");
    cluster.kill(2);
    cluster.start_with(1, WITH_SECRET);
    client.begin("get 'a'");
    client.console.wait_for_remark("`get 'a'` is waiting: server 1 refused client 1: it has no secret");
    cluster.start_with(2, WITH_SECRET);
    assert_eq!(client.console.wait_until_it_leaves(), (Vec::new(), Some(3)));
    client.console.wait_for_remark("`get 'a'` got no response");
}
