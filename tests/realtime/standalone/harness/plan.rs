//! Starts the nodes of a cluster: their options, command lines and ports.

use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};

use super::cluster::Cluster;

#[derive(Clone, Debug)]
pub struct Plan {
    pub protocol: &'static str,
    pub servers: u32,
    pub addresses: Addresses,
    /// The same for all servers and clients.
    pub arguments: &'static [&'static str],
}

/// How nodes know the servers and their addresses.
#[derive(Clone, Debug)]
pub enum Addresses {
    /// By a file, of a cluster with this name.
    File { name: &'static str },
    /// By the port before that of server 1. There are three servers, as by default.
    Port,
}

impl Plan {
    /// Three servers, in a file of the cluster `lab`.
    pub fn of(protocol: &'static str) -> Self {
        Self { protocol, servers: 3, addresses: Addresses::File { name: "lab" }, arguments: &[] }
    }

    /// Three servers, with ports in a row; such a cluster is called `main`.
    pub fn by_port(protocol: &'static str) -> Self {
        Self { addresses: Addresses::Port, ..Self::of(protocol) }
    }
}

impl Cluster {
    /// `server …` in the cluster's folder.
    pub fn server_command(&self, arguments: &[&str]) -> Command {
        self.server_command_of(&self.plan, arguments)
    }

    /// `client …` in the cluster's folder.
    pub fn client_command(&self, arguments: &[&str]) -> Command {
        self.client_command_of(&self.plan, arguments)
    }

    /// `server …` with other options about the cluster.
    pub fn server_command_of(&self, plan: &Plan, arguments: &[&str]) -> Command {
        self.command(env!("CARGO_BIN_EXE_server"), plan, arguments)
    }

    /// `client …` with other options about the cluster.
    pub fn client_command_of(&self, plan: &Plan, arguments: &[&str]) -> Command {
        self.command(env!("CARGO_BIN_EXE_client"), plan, arguments)
    }

    fn command(&self, program: &str, plan: &Plan, arguments: &[&str]) -> Command {
        let mut command = Command::new(program);
        command.args(arguments).args(["--protocol", plan.protocol]).args(plan.arguments);
        match plan.addresses {
            Addresses::File { name } => command.args(["--cluster", &self.file(name, plan.servers)]),
            Addresses::Port => command.args(["--port", &self.base.to_string()]),
        };
        command.current_dir(self.path(""));
        command
    }

    /// The file of a cluster with this name, of the first `servers` servers.
    fn file(&self, name: &str, servers: u32) -> String {
        let file = format!("{name}-{servers}.txt");
        let lines = (1..=servers).map(|number| format!("server {number} 127.0.0.1:{}\n", self.port(number)));
        // A node that was started before may be reading it.
        if !self.path(&file).exists() {
            let text = format!("cluster {name}\n{}", lines.collect::<String>());
            fs::write(self.path(&file), text).expect("the folder can be written");
        }
        file
    }
}

/// The ports of tests are below those that the system gives to connections, usually from 32768 on.
const FIRST: u32 = 10_000;
const COUNT: u32 = 20_000;
/// Test processes that run at the same time begin at different ports: so far apart if their ids are neighbours.
const APART: u32 = 499;

static GIVEN: AtomicU32 = AtomicU32::new(0);

/// Returns a port before `count` free ones, which no other test of this process gets.
pub fn free_ports(count: u32) -> u16 {
    let begin = std::process::id().wrapping_mul(APART) % COUNT;
    loop {
        let given = GIVEN.fetch_add(count, Ordering::Relaxed);
        assert!(given + count <= COUNT, "no {count} ports of this machine are free from {FIRST} on");
        let port = |at: u32| u16::try_from(FIRST + at).expect("the last one is below 65536");
        let base = (begin + given) % COUNT;
        if (1..=count).all(|number| TcpListener::bind((Ipv4Addr::LOCALHOST, port(base + number))).is_ok()) {
            return port(base);
        }
    }
}
