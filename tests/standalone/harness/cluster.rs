//! A cluster of servers, each a process of its own, in a temporary folder.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use super::client::Client;
use super::console::{Console, ended};
use super::plan::Plan;
use crate::support::ports::Ports;
use crate::support::project::Project;

/// The ports that a cluster reserves. Some tests name more servers than its plan has.
const MAX_SERVERS: u16 = 9;

pub struct Cluster {
    pub(super) plan: Plan,
    folder: Project,
    /// The servers that run.
    servers: BTreeMap<u32, Console>,
    /// Declared last, so that they are released after the servers have ended.
    ports: Ports,
}

impl Cluster {
    /// A cluster without running servers.
    pub fn planned(plan: Plan) -> Self {
        let folder = Project::new();
        Self { plan, folder, servers: BTreeMap::new(), ports: Ports::reserve(MAX_SERVERS) }
    }

    /// A cluster with all servers running.
    pub fn running(plan: &Plan) -> Self {
        let mut cluster = Self::planned(plan.clone());
        for number in 1..=plan.servers {
            cluster.spawn(number, cluster.server_command(&[&number.to_string()]));
        }
        for server in cluster.servers.values() {
            wait_until_it_listens(server);
        }
        cluster
    }

    /// Three servers with ports in a row that have been founded, and answer.
    pub fn of_three(protocol: &'static str) -> Self {
        let cluster = Self::running(&Plan::by_port(protocol));
        assert_eq!(cluster.answers(999, "put 'first' 1\n"), ["success"]);
        cluster
    }

    /// A file in the cluster's folder.
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// The folder with a server's data.
    pub fn data(&self, number: u32) -> PathBuf {
        self.path(&format!("data/server-{number}"))
    }

    /// Where a server listens.
    pub fn port(&self, number: u32) -> u16 {
        self.ports.first - 1 + u16::try_from(number).expect("a few servers")
    }

    /// Starts a server, and waits until it listens.
    pub fn start(&mut self, number: u32) {
        self.start_with(number, &[]);
    }

    /// The same, with arguments of its own.
    pub fn start_with(&mut self, number: u32, arguments: &[&str]) {
        let command = self.server_command(&[&[number.to_string().as_str()], arguments].concat());
        self.start_as(number, command);
    }

    /// The same, with a command line of its own.
    pub fn start_as(&mut self, number: u32, command: Command) {
        self.spawn(number, command);
        wait_until_it_listens(&self.servers[&number]);
    }

    fn spawn(&mut self, number: u32, mut command: Command) {
        assert!(!self.servers.contains_key(&number), "server {number} runs");
        let mut server = Console::start(format!("server {number} of {}", self.plan.protocol), &mut command);
        // A console that was used: if the test is ended from outside, its input ends, and the server leaves.
        // Some tests start a server that must stop by itself, and it may have done so already.
        let _ = server.try_type_line("");
        self.servers.insert(number, server);
    }

    /// A client with a console.
    pub fn client(&self, number: u32) -> Client {
        self.client_with(number, &[])
    }

    /// The same, with arguments of its own.
    pub fn client_with(&self, number: u32, arguments: &[&str]) -> Client {
        let mut command = self.client_command(&[&[number.to_string().as_str()], arguments].concat());
        Client::new(number, Console::start(format!("client {number} of {}", self.plan.protocol), &mut command))
    }

    /// Runs a client with these lines as its input, and returns its answers.
    #[track_caller]
    pub fn answers(&self, number: u32, lines: &str) -> Vec<String> {
        let output = ended(self.client_command(&[&number.to_string()]), lines);
        let printed = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(0), "{printed}");
        String::from_utf8(output.stdout).expect("text").lines().map(str::to_owned).collect()
    }

    /// The console of a server that runs.
    pub fn server(&mut self, number: u32) -> &mut Console {
        self.servers.get_mut(&number).unwrap_or_else(|| panic!("server {number} does not run"))
    }

    /// Types a line at a server's console, and returns all lines of its answer.
    pub fn ask(&mut self, number: u32, line: &str) -> Vec<String> {
        self.server(number).ask(line)
    }

    /// The servers that run.
    pub fn alive(&self) -> Vec<u32> {
        self.servers.keys().copied().collect()
    }

    /// Fails if a server has ended by itself.
    #[track_caller]
    pub fn assert_all_run(&mut self) {
        for (number, server) in &mut self.servers {
            assert!(server.runs(), "server {number} has ended");
        }
    }

    /// kill -9.
    pub fn kill(&mut self, number: u32) {
        self.take(number).kill();
    }

    /// Types `e` at its console, and waits until it has left.
    #[track_caller]
    pub fn leave(&mut self, number: u32) {
        let mut server = self.take(number);
        server.type_line("e");
        assert_eq!(server.wait_until_it_leaves().1, Some(0), "server {number}");
    }

    /// Takes a server out of the cluster that is about to leave.
    pub fn take(&mut self, number: u32) -> Console {
        self.servers.remove(&number).unwrap_or_else(|| panic!("server {number} does not run"))
    }

    /// Removes the disk of a dead server.
    pub fn wipe(&self, number: u32) {
        assert!(!self.servers.contains_key(&number), "server {number} runs");
        fs::remove_dir_all(self.data(number)).expect("it had a disk");
    }
}

fn wait_until_it_listens(server: &Console) {
    let listens = server.wait_for_one_of(&[" is listening on "]).is_some();
    assert!(listens, "a server exited at once: {:?}", server.remarks());
}
