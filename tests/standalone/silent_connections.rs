//! The network loses everything for a while. No connection is closed by that, so nobody is told.

use std::fs;
use std::process::Command;

use super::harness::{Cluster, Plan, Relay, check, under_both};
use crate::support::waiting::wait_until;

#[test]
#[ignore = "slow"]
fn silent_connection_is_reopened() {
    under_both(|protocol| {
        let mut cluster = Cluster::planned(Plan::of(protocol));
        let relays = [1, 2, 3].map(|server| Relay::to(cluster.port(server)));
        // Each node reaches the others through their relays, and a server listens at its own port.
        let write_addresses = |name: &str, own: Option<u32>| {
            let port =
                |(server, relay): (u32, &Relay)| if own == Some(server) { cluster.port(server) } else { relay.port };
            let lines = (1..).zip(&relays).map(|one| format!("server {} 127.0.0.1:{}\n", one.0, port(one)));
            fs::write(cluster.path(name), format!("cluster lab\n{}", lines.collect::<String>())).expect("a file");
        };
        write_addresses("lab-3.txt", None);
        for server in 1..=3 {
            write_addresses(&format!("of-{server}.txt"), Some(server));
        }
        for server in 1..=3 {
            let mut command = Command::new(env!("CARGO_BIN_EXE_server"));
            command.args([&server.to_string(), "--protocol", protocol, "--cluster", &format!("of-{server}.txt")]);
            command.current_dir(cluster.path(""));
            cluster.start_as(server, command);
        }
        let mut client = cluster.client(1);
        assert_eq!(client.ask("put 'a' 1"), "success");
        for count in 2..4 {
            relays.iter().for_each(Relay::fall_silent);
            assert_eq!(client.ask(&format!("put 'a' {count}")), "success");
        }
        let why = "nothing was received for 5s";
        client.console.wait_for_remark(why);
        // Of two servers the one that notices first closes the connection, and the other is told of that.
        wait_until("a server notices", || {
            (1..=3).any(|server| cluster.server(server).remarks().iter().any(|remark| remark.contains(why)))
        });
        assert_eq!(client.ask("get 'a'"), "3");
        check(&client.history(), &cluster.equal_chains());
    });
}
