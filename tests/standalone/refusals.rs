//! Servers that were started with other options than the cluster are refused, and both ends say why.

use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::process::Command;

use super::harness::{Addresses, Cluster, Console, Plan, under_at_least};
use crate::support::messages::message;

/// The other options of server 2.
struct Otherwise {
    plan: Plan,
    /// The reason that both ends print.
    why: &'static str,
}

fn delayed() -> Otherwise {
    Otherwise {
        plan: Plan { arguments: &["--delay", "2s"], ..Plan::of("raft") },
        why: "it delays messages by 2s, but server 1 delays them by 0s; use the same --delay for all servers",
    }
}

/// The errors about the cluster.
fn foreign() -> [Otherwise; 3] {
    let right = Plan::of("raft");
    [
        Otherwise { plan: Plan::of("gossip"), why: "it uses the protocol gossip, but server 1 uses raft" },
        Otherwise {
            plan: Plan { servers: 2, ..right.clone() },
            why: "its member list has servers 1, 2, but that of server 1 has servers 1, 2, 3; \
                  use the same --servers or --cluster on all nodes",
        },
        Otherwise {
            plan: Plan { addresses: Addresses::File { name: "other" }, ..right },
            why: "it belongs to the cluster \"other\", but server 1 belongs to \"lab\"; \
                  use the same --cluster on all nodes",
        },
    ]
}

#[test]
fn server_with_mismatched_options_is_rejected() {
    for otherwise in foreign().into_iter().chain([delayed()]) {
        let mut cluster = Cluster::planned(Plan::of("raft"));
        cluster.start(1);
        let command = cluster.server_command_of(&otherwise.plan, &["2"]);
        cluster.start_as(2, command);
        cluster.server(1).wait_for_remark(&format!("refused server 2: {}", otherwise.why));
        cluster.server(2).wait_for_remark(&format!("server 1 refused server 2: {}", otherwise.why));
        // The cluster keeps serving.
        cluster.kill(2);
        cluster.wipe(2);
        cluster.start(2);
        cluster.server(1).wait_for_remark("connected to server 2");
    }
}

#[test]
fn the_directory_and_the_port_of_another_server_are_refused() {
    under_at_least("multi-paxos", |protocol| {
        let mut cluster = Cluster::planned(Plan::of(protocol));
        cluster.start(1);
        let start = |command: &mut Command| {
            let mut console = Console::start("another server".to_owned(), command);
            let (_, code) = console.wait_until_it_leaves();
            (code, console.remarks().join("\n"))
        };
        let (code, remarks) = start(&mut cluster.server_command(&["1"]));
        assert_eq!(code, Some(4), "{remarks}");
        assert!(remarks.contains("server-1 is in use"), "{remarks}");
        let taken = TcpListener::bind((Ipv4Addr::LOCALHOST, cluster.port(2))).expect("nobody listens there");
        let (code, remarks) = start(&mut cluster.server_command(&["2"]));
        assert_eq!(code, Some(4), "{remarks}");
        assert!(remarks.contains("is server 2 already running, or is another program using the port?"), "{remarks}");
        drop(taken);
        cluster.wipe(2);
        cluster.kill(1);
        fs::rename(cluster.data(1), cluster.data(2)).unwrap();
        let (code, remarks) = start(&mut cluster.server_command(&["2"]));
        assert_eq!(code, Some(4), "{remarks}");
        assert!(remarks.contains("this data directory belongs to server 1, but you started server 2"), "{remarks}");
        let (code, remarks) = start(&mut cluster.server_command(&["7"]));
        assert_eq!(code, Some(2), "{remarks}");
        assert!(
            remarks.contains(&format!("server 7 {}, which has servers 1, 2, 3", message("not-in-cluster", &[]))),
            "{remarks}"
        );
    });
}
