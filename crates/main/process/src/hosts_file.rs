//! The hosts file with which nodes find each other, and the addresses of services outside.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};
use std::{fs, io};

use splitbrain_container::{AdapterCommands, GAI_CONF, NSSWITCH_CONF, RESOLV_CONF, RelayRoute};
use splitbrain_core::addresses::{FIRST_RELAY, address_of, ipv6_of, next_address};
use splitbrain_core::base::{NamedServices, NodeName, OutsideService, SystemError};
use splitbrain_orchestrator::{Servers, fill_in_with_network};
use splitbrain_os::fixed_modes;

/// The file `/etc/hosts` of the nodes, which all of them share.
#[derive(Default)]
pub struct HostsFile {
    /// All nodes that have addresses.
    pub names: Vec<NodeName>,
    /// The names that the user has given servers, besides those of the nodes.
    pub aliases: BTreeMap<NodeName, Vec<String>>,
    /// The named services, whose names are hostnames too.
    pub services: NamedServices,
    /// The hosts outside of the run that some nodes may use.
    pub outside: Vec<String>,
    /// Whether the names of nodes stand for addresses of IPv6, too. Programs that do not reach a node then try both.
    pub is_dual: bool,
    /// Whether all names stand for `127.0.0.1`.
    pub is_localhost: bool,
    pub path: PathBuf,
    /// The addresses of the servers that have moved.
    pub moved: BTreeMap<NodeName, Ipv4Addr>,
    /// The servers that have been removed from the cluster. Their names still resolve.
    pub removed: BTreeSet<NodeName>,
    /// What `{servers:PATTERN}` stands for in the `run` line of each server.
    pub peers: BTreeMap<NodeName, ServerPeers>,
}

/// The servers that were there when a server first ran its command, and those that have run the same one since.
#[derive(Default)]
pub struct ServerPeers {
    command: Vec<String>,
    servers: BTreeSet<NodeName>,
}

impl HostsFile {
    /// Adds nodes, and the hosts of services outside of the run. Nodes that run already find them too.
    pub fn add(&mut self, names: &[NodeName], services: &[OutsideService]) -> Result<(), SystemError> {
        for service in services {
            if !self.outside.contains(&service.name) {
                self.outside.push(service.name.clone());
            }
        }
        self.names.extend(names);
        self.names.sort_unstable();
        self.names.dedup();
        self.write().map_err(SystemError::while_trying(|| format!("write the file {}", self.path.display())))
    }

    /// Writes the hosts file, and the configuration of the resolver next to it.
    fn write(&self) -> io::Result<()> {
        if let Some(directory) = self.path.parent() {
            fixed_modes::create_dir_all(directory)?;
        }
        // The file is overwritten and not replaced, because it is mounted in each node.
        update(&self.path, &self.text())?;
        // These are mounted as well. They are where splitbrain-container looks for them.
        update(&self.path.with_file_name("resolv.conf"), RESOLV_CONF)?;
        update(&self.path.with_file_name("nsswitch.conf"), NSSWITCH_CONF)?;
        update(&self.path.with_file_name("gai.conf"), GAI_CONF)
    }

    fn text(&self) -> String {
        let mut lines = vec!["127.0.0.1 localhost\n".to_owned()];
        if self.is_localhost {
            lines.push("::1 ip6-localhost ip6-loopback\n".to_owned());
        }
        for &node in &self.names {
            let address = self.address_of(node);
            for name in self.hostnames_of(node) {
                lines.push(format!("{address} {name}\n"));
                if self.is_dual {
                    lines.push(format!("{} {name}\n", ipv6_of(address)));
                }
            }
        }
        for (index, name) in self.outside.iter().enumerate() {
            lines.push(format!("{} {name}\n", relay_address(index)));
        }
        lines.concat()
    }

    /// Returns all names that resolve to a node.
    fn hostnames_of(&self, node: NodeName) -> Vec<String> {
        let mut names = vec![node.to_string()];
        if let Some(aliases) = self.aliases.get(&node) {
            names.extend_from_slice(aliases);
        }
        if let Some(service) = self.services.of(node) {
            let service_names = [self.services.name_of(node), service.name.clone()];
            names.retain(|name| !service_names.contains(name));
            // A reverse lookup returns the first name, which must be the hostname.
            names.splice(..0, service_names);
        }
        names
    }

    /// Returns an alias of a server that also stands for a server of another service.
    pub fn ambiguous_alias(&self, server: NodeName) -> Option<&String> {
        let service_of = |node| self.services.of(node).map(|service| &service.name);
        self.aliases.get(&server)?.iter().find(|alias| {
            let holders = self.aliases.iter().filter(|(_, aliases)| aliases.contains(alias)).map(|(node, _)| *node);
            holders.chain(self.services.resolve(alias)).any(|other| service_of(other) != service_of(server))
        })
    }

    /// Notes that the servers among these nodes, which were added before, start with this command.
    pub fn note_command(&mut self, names: &[NodeName], command: &[String]) {
        let starting = || names.iter().copied().filter(|name| name.is_server());
        self.removed.retain(|server| !names.contains(server));
        let members = self.members();
        for server in starting() {
            let peers = self.peers.entry(server).or_default();
            if peers.command != command {
                peers.command = command.to_vec();
                peers.servers = members.iter().copied().collect();
            }
        }
        for peers in self.peers.values_mut().filter(|peers| peers.command == command) {
            peers.servers.extend(starting());
        }
    }

    /// Replaces the placeholders in a word of a node's `run` line. A restart adds no server of another program to it.
    pub fn fill_in_at_start(&self, word: &str, node: NodeName, data: &Path) -> String {
        let Some(peers) = self.peers.get(&node) else { return self.fill_in(word, node, data) };
        let names: Vec<_> = peers.servers.iter().copied().collect();
        fill_in_with_network(
            word,
            node,
            Servers { names: &names, services: &self.services, address_of: &|node| self.address_of(node) },
            data,
        )
    }

    /// Returns the route from a node to a service outside, whose host was added before.
    pub fn route_to(&self, service: &OutsideService) -> RelayRoute {
        let index = self.outside.iter().position(|name| *name == service.name).expect("it was added");
        let from = SocketAddrV4::new(relay_address(index), service.port);
        RelayRoute { from, to: (service.host.clone(), service.host_port) }
    }

    /// Replaces the placeholders in a word of a server, whose directory `{data}` is `data`.
    pub fn fill_in(&self, word: &str, server: NodeName, data: &Path) -> String {
        let names = self.members();
        fill_in_with_network(
            word,
            server,
            Servers { names: &names, services: &self.services, address_of: &|node| self.address_of(node) },
            data,
        )
    }

    /// Returns the command line of an adapter for each server. `data` is `{data}` of the node at which they run.
    pub fn adapter_commands(&self, words: &[String], data: &Path) -> AdapterCommands {
        let command = |server: NodeName| words.iter().map(|word| self.fill_in(word, server, data)).collect();
        let servers = self.names.iter().filter(|name| name.is_server());
        servers.map(|server| (server.to_string(), command(*server))).collect()
    }

    /// Returns the address for the name of a node.
    pub fn address_of(&self, node: NodeName) -> Ipv4Addr {
        if self.is_localhost {
            return Ipv4Addr::LOCALHOST;
        }
        self.moved.get(&node).copied().unwrap_or_else(|| address_of(node))
    }

    /// Gives a server its next address, which the file has from its next start on. Returns whether there is one.
    pub fn move_server(&mut self, server: NodeName) -> bool {
        let next = next_address(server, self.address_of(server));
        self.moved.extend(next.map(|address| (server, address)));
        next.is_some()
    }

    /// Returns the servers that have not been removed.
    fn members(&self) -> Vec<NodeName> {
        self.names.iter().copied().filter(|name| name.is_server() && !self.removed.contains(name)).collect()
    }
}

/// Writes a file, unless it has this text already. Each start of a node gets here, and ext4 sends an overwritten file to
/// the disk at once.
fn update(path: &Path, text: &str) -> io::Result<()> {
    if fs::read(path).is_ok_and(|old| old == text.as_bytes()) { Ok(()) } else { fixed_modes::write(path, text) }
}

/// Returns the address for a host outside. It is in the loopback network of each node, where a relay listens.
fn relay_address(index: usize) -> Ipv4Addr {
    Ipv4Addr::from_bits(FIRST_RELAY.to_bits() + u32::try_from(index).expect("as many as a line holds"))
}
