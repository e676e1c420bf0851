//! Starts the nodes of a cluster: their options and command lines.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use super::cluster::Cluster;

/// The secret of nodes that are started [`WITH_SECRET`].
pub const SECRET: &str = "dGhlIHNlY3JldCBvZiBhbGwgdGhlIHRlc3RzIGhlcmU=";
/// Arguments for the nodes of a [cluster with secrets](Cluster::with_secrets).
pub const WITH_SECRET: &[&str] = &["--secret-file", "secret"];
pub const WITH_OTHER_SECRET: &[&str] = &["--secret-file", "other-secret"];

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
    /// A cluster without running servers, with two secret files in its folder.
    pub fn with_secrets(plan: Plan) -> Self {
        let cluster = Self::planned(plan);
        for (arguments, secret) in [(WITH_SECRET, format!("{SECRET}\n")), (WITH_OTHER_SECRET, format!("{SECRET}!\n"))] {
            let path = cluster.path(arguments[1]);
            fs::write(&path, secret).expect("the folder can be written");
            fs::set_permissions(&path, Permissions::from_mode(0o600)).expect("the file is ours");
        }
        cluster
    }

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
            Addresses::Port => command.args(["--port", &self.port(0).to_string()]),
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
