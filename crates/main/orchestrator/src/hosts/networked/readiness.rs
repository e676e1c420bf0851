//! Finds out when a program with its own network is ready: it listens on a port, its log contains a text, or both.

use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use memchr::memmem;
use splitbrain_core::addresses::is_relay;
use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_protocols::Consistency;

use crate::node_spec::NodeSpec;

/// The readiness conditions of a program. A program without any is ready when it runs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReadinessSigns {
    /// The TCP port on which the program listens.
    pub port: Option<u16>,
    /// The text that the program writes to its standard output or error.
    pub text: Option<String>,
}

impl ReadinessSigns {
    /// Returns the conditions under which a node counts as ready.
    ///
    /// # Errors
    /// The option `port` gives no valid port for this server.
    pub fn of(spec: &NodeSpec, node: NodeName) -> Result<Self, SystemError> {
        if !node.is_server() {
            return Ok(Self::default());
        }
        let invalid = |port| SystemError {
            attempt: spec.services.render(format_args!("apply `port={port}` to {node}")),
            source: std::io::Error::other("the result is not a port from 1 to 65535"),
        };
        let member = NodeName { number: spec.services.id_of(node), ..node };
        let port = match &spec.port {
            Some(port) => Some(port.of(member).ok_or_else(|| invalid(port))?),
            None => None,
        };
        Ok(Self { port, text: spec.ready.clone() })
    }
}

/// The source of the addresses on which a program listens.
pub enum Ports {
    /// The kernel's socket tables for the network namespace of this pid.
    OfProcess(i32),
    /// The addresses that the node's supervisor reported last.
    Reported(Vec<SocketAddr>),
    /// The reported addresses under `network=localhost`, where other nodes reach loopback addresses too.
    Shared(Vec<SocketAddr>),
}

impl Ports {
    /// Replaces the addresses with those that a supervisor has reported.
    pub fn report(&mut self, addresses: Vec<SocketAddr>) {
        *self = if self.are_shared() { Self::Shared(addresses) } else { Self::Reported(addresses) };
    }

    fn are_shared(&self) -> bool {
        matches!(self, Self::Shared(_))
    }

    /// Returns the addresses, without those of relays to external services.
    fn addresses(&self) -> Vec<SocketAddr> {
        let mut addresses = match self {
            Self::OfProcess(process) => listening_addresses(*process),
            Self::Reported(addresses) | Self::Shared(addresses) => addresses.clone(),
        };
        addresses.retain(|address| self.are_shared() || !is_relay(address.ip()));
        addresses.sort_unstable();
        addresses
    }
}

/// How far the start of a node has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Startup {
    /// The node has not answered `init`, or not met its readiness conditions.
    Pending,
    /// The node is ready.
    Ready {
        /// How its servers agree, if the program has said so in `init_ok`.
        agreement: Option<Consistency>,
    },
}

/// Checks the readiness conditions of a program.
pub struct ReadinessProbe {
    /// The conditions that are not met yet.
    pub awaited: ReadinessSigns,
    /// The source of the listening addresses.
    pub ports: Ports,
    /// Where the program listened at the last check.
    addresses: Vec<SocketAddr>,
    /// The length of the log when the program started. Text before that is from an earlier incarnation.
    pub log_start: u64,
    /// The open log, after the part that was searched.
    log: Option<File>,
    /// The last bytes of that part, since the text may begin there.
    read: Vec<u8>,
}

impl ReadinessProbe {
    /// Creates a probe that searches the log from byte `log_start` on.
    pub fn new(awaited: ReadinessSigns, ports: Ports, log: &Path, log_start: u64) -> Self {
        // If the log cannot be opened, the condition stays unmet, which the user is told.
        let log = if awaited.text.is_some() { open_at(log, log_start).ok() } else { None };
        Self { awaited, ports, addresses: Vec::new(), log_start, log, read: Vec::new() }
    }

    /// Returns whether all conditions are met.
    pub fn is_ready(&self) -> bool {
        self.awaited == ReadinessSigns::default()
    }

    /// Returns how far the start of the program has come.
    pub fn startup(&self) -> Startup {
        if self.is_ready() { Startup::Ready { agreement: None } } else { Startup::Pending }
    }

    /// Checks the unmet conditions once. For a port this takes up to 10 ms, because the kernel searches a table that
    /// has room for all connections of this machine.
    pub fn check(&mut self) {
        if let Some(port) = self.awaited.port {
            self.addresses = self.ports.addresses();
            let are_shared = self.ports.are_shared();
            let is_reached =
                |address: &SocketAddr| address.port() == port && (are_shared || !address.ip().is_loopback());
            if self.addresses.iter().any(is_reached) {
                self.awaited.port = None;
            }
        }
        if let Some(text) = self.awaited.text.take()
            && !self.log_contains(text.as_bytes())
        {
            self.awaited.text = Some(text);
        }
    }

    /// Returns whether the program listens on the port, but only on a loopback address.
    pub fn listens_for_itself(&self) -> bool {
        self.awaited.port.is_some_and(|port| self.addresses.iter().any(|address| address.port() == port))
    }

    /// Returns the error message: the unmet conditions, and the probable cause. `late` is empty, or ` within TIME`.
    pub fn problem(&self, late: &str) -> String {
        let print = self.awaited.text.as_ref().map(|text| format!("print `{text}`"));
        let Some(port) = self.awaited.port else {
            return format!("it did not {}{late}; does it flush its standard output?", print.unwrap_or_default());
        };
        if self.listens_for_itself() {
            let also = print.map_or_else(String::new, |print| format!(" (it also did not {print}{late})"));
            return format!(
                "its TCP port {port} is bound to a loopback address, which other nodes cannot reach; bind to 0.0.0.0 \
                 instead{also}, or add `network=localhost` to `run` if the servers call each other on localhost"
            );
        }
        let also = print.map_or_else(String::new, |print| format!(" or {print}"));
        let addresses: Vec<_> = self.addresses.iter().map(ToString::to_string).collect();
        let cause = if addresses.is_empty() {
            "if the program uses only UDP, replace `port=` in the `run` command with `network=ip`".to_owned()
        } else if self.ports.are_shared() {
            let advice = "if each server has its own port, write a sum such as `port={id+7000}`";
            format!("it listens on {} instead; {advice}", addresses.join(", "))
        } else {
            format!("it listens on {} instead", addresses.join(", "))
        };
        format!("it did not listen on TCP port {port}{also}{late}; {cause}")
    }

    fn log_contains(&mut self, text: &[u8]) -> bool {
        /// The maximum that one check reads. The next check continues there.
        const MAX_READ_BYTES: u64 = 1 << 20;
        let Some(log) = &self.log else { return false };
        // An error is ignored: the condition then stays unmet, which the user is told.
        let _ = log.take(MAX_READ_BYTES).read_to_end(&mut self.read);
        let is_there = memmem::find(&self.read, text).is_some();
        // Keep only the bytes in which a match could begin that the next read completes.
        self.read.drain(..self.read.len().saturating_sub(text.len() - 1));
        is_there
    }
}

fn open_at(path: &Path, offset: u64) -> io::Result<File> {
    let mut file = File::open(path)?;
    file.seek(SeekFrom::Start(offset))?;
    Ok(file)
}

/// Returns the addresses on which sockets listen in the network namespace of this process. The kernel lists
/// each socket with its address, port and state in hexadecimal.
fn listening_addresses(process: i32) -> Vec<SocketAddr> {
    let mut addresses = Vec::new();
    for name in ["tcp", "tcp6"] {
        // A table is missing if the process has exited, or the kernel has no IPv6.
        let Ok(table) = fs::read_to_string(format!("/proc/{process}/net/{name}")) else { continue };
        addresses.extend(table.lines().filter_map(parse_listener));
    }
    addresses
}

/// Returns the local address in a line of `/proc/net/tcp`, if that socket listens.
fn parse_listener(line: &str) -> Option<SocketAddr> {
    const TCP_LISTEN: &str = "0A";
    // The columns are: slot, local address, remote address, state.
    let mut columns = line.split_whitespace();
    let local_address = columns.nth(1)?;
    let state = columns.nth(1)?;
    if state == TCP_LISTEN { parse_proc_address(local_address) } else { None }
}

/// Reads an address of the kernel's tables: each four of its bytes are a number in the byte order of this machine.
fn parse_proc_address(text: &str) -> Option<SocketAddr> {
    let (ip, port) = text.split_once(':')?;
    let mut bytes = [0; 16];
    for (chunk, digits) in bytes.chunks_mut(4).zip(ip.as_bytes().chunks(8)) {
        let digits = str::from_utf8(digits).ok()?;
        let word = u32::from_str_radix(digits, 16).ok()?;
        chunk.copy_from_slice(&word.to_ne_bytes());
    }
    let ip = if ip.len() == 8 { IpAddr::from([bytes[0], bytes[1], bytes[2], bytes[3]]) } else { IpAddr::from(bytes) };
    Some(SocketAddr::new(ip.to_canonical(), u16::from_str_radix(port, 16).ok()?))
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    #[test]
    fn proc_tables_yield_ipv4_and_ipv6_addresses() {
        let ones = [0x7f00_0001_u32, 1].map(|number| format!("{:08X}", u32::from_ne_bytes(number.to_be_bytes())));
        for (text, address) in [
            (format!("{}:0050", ones[0]), "127.0.0.1:80"),
            (format!("{:024}{}:1F90", 0, ones[1]), "[::1]:8080"),
            (format!("{:032}:1F90", 0), "[::]:8080"),
        ] {
            assert_eq!(parse_proc_address(&text), address.parse().ok(), "{text}");
        }
    }

    #[test]
    fn ready_text_matches_across_reads_after_log_start() {
        let mut log = tempfile::NamedTempFile::new().expect("a file");
        log.write_all(b"Ready\n").expect("room");
        let awaited = ReadinessSigns { port: None, text: Some("Ready".to_owned()) };
        let mut probe = ReadinessProbe::new(awaited, Ports::OfProcess(0), log.path(), 6);
        for (piece, is_ready) in [("", false), ("begins\nRea", false), ("d Re", false), ("ady", true)] {
            log.write_all(piece.as_bytes()).expect("room");
            probe.check();
            assert_eq!(probe.is_ready(), is_ready, "{piece}");
        }
    }
}
