//! The list of a node's sockets, for `ss`, `netstat` and `lsof`, and the directory `/proc/net`.
//!
//! Deliberately missing: timers, counters of packets, and the peers of `AF_UNIX` sockets.

use std::fs::File;
use std::net::SocketAddr;

use rustix::net::sockopt::{socket_acceptconn, socket_cookie, socket_domain, socket_type};
use rustix::net::{AddressFamily, getpeername};
use splitbrain_core::ip::octets_of;
use splitbrain_tcpip::{Family, SocketProtocol, SocketSummary, TcpState};

use crate::clock::Clock;
use crate::machine::inodes::Inodes;
use crate::machine::virtual_files::Content;
use crate::network::Network;
use crate::network::interfaces::{proc_dev, proc_if_inet6, proc_igmp, proc_igmp6, proc_ipv6_route, proc_route};

const FILES: [&str; 16] = [
    "dev",
    "if_inet6",
    "igmp",
    "igmp6",
    "ipv6_route",
    "raw",
    "raw6",
    "route",
    "snmp",
    "sockstat",
    "sockstat6",
    "tcp",
    "tcp6",
    "udp",
    "udp6",
    "unix",
];

/// Returns which sockets a file in `/proc/net` lists.
fn kind_of_table(name: &str) -> (SocketProtocol, Family) {
    let protocol = if name.starts_with("tcp") { SocketProtocol::Tcp } else { SocketProtocol::Udp };
    (protocol, if name.ends_with('6') { Family::V6 } else { Family::V4 })
}

/// A row of a table.
pub struct SocketRow {
    pub state: TcpState,
    /// The local and the remote address.
    pub ends: [SocketAddr; 2],
    /// The lengths of the receive queue and of the send queue.
    pub queues: [u32; 2],
    pub uid: u32,
    /// 0 if no process has the socket open.
    pub inode: u32,
}

/// Lists the sockets of a network.
pub(super) struct SocketLister<'a> {
    pub network: &'a mut Network,
    pub clock: &'a Clock,
    /// Gives each socket the inode number that `stat` shows.
    pub inodes: &'a mut Inodes,
    /// `None` if the program sees the supervisor's own uid.
    pub emulated_uid: Option<u32>,
}

/// Returns whether a path below `/proc/net` shows `AF_UNIX` sockets. Finding those takes syscalls for each open fd.
pub(super) fn shows_unix_sockets(path: &[&str]) -> bool {
    matches!(path, ["unix" | "sockstat"])
}

impl SocketLister<'_> {
    pub fn socket_table(&mut self, protocol: SocketProtocol, family: Family) -> Vec<SocketRow> {
        let sockets = self.network.stack_at(self.clock).summaries(protocol, family);
        let uid = self.emulated_uid.unwrap_or_else(|| rustix::process::geteuid().as_raw());
        let row = |SocketSummary { id, state, ends, queues }| {
            let inode = match self.network.tokens.get(id) {
                Some(token) => self.inodes.number_of_socket(token.inode) as u32,
                None => 0,
            };
            SocketRow { state, ends, queues, uid, inode }
        };
        sockets.into_iter().map(row).collect()
    }

    /// Looks up a path below `/proc/net`. `unix_rows` are needed only if [`shows_unix_sockets`] says so.
    pub fn proc_file(&mut self, path: &[&str], unix_rows: &[String]) -> Option<Content> {
        let interfaces = self.network.interfaces();
        let text = match path {
            [] => return Some(Content::Directory(FILES.map(str::to_owned).into())),
            ["dev"] => proc_dev(&interfaces),
            ["if_inet6"] => proc_if_inet6(&interfaces),
            ["igmp"] => proc_igmp(&interfaces, &self.network.stack),
            ["igmp6"] => proc_igmp6(&interfaces, &self.network.stack),
            ["ipv6_route"] => proc_ipv6_route(&interfaces),
            ["route"] => proc_route(&interfaces),
            [name @ ("raw" | "raw6")] => table_text(name, &[]),
            ["snmp"] => self.snmp(),
            ["sockstat"] => self.sockstat(unix_rows.len()),
            ["sockstat6"] => {
                let [tcp, udp] =
                    ["tcp6", "udp6"].map(|name| self.count_sockets(name, |state| state != TcpState::TimeWait));
                format!(
                    "TCP6: inuse {tcp}\nUDP6: inuse {udp}\nUDPLITE6: inuse 0\nRAW6: inuse 0\nFRAG6: inuse 0 memory 0\n"
                )
            }
            [name @ ("tcp" | "tcp6" | "udp" | "udp6")] => {
                let (protocol, family) = kind_of_table(name);
                table_text(name, &self.socket_table(protocol, family))
            }
            ["unix"] => {
                let rows = unix_rows.concat();
                format!("Num       RefCount Protocol Flags    Type St Inode Path\n{rows}")
            }
            _ => return None,
        };
        Some(Content::Text(text.into()))
    }

    fn count_sockets(&mut self, table: &str, has_state: fn(TcpState) -> bool) -> usize {
        let (protocol, family) = kind_of_table(table);
        self.network
            .stack_at(self.clock)
            .summaries(protocol, family)
            .iter()
            .filter(|socket| has_state(socket.state))
            .count()
    }

    fn count_tcp_sockets(&mut self, has_state: fn(TcpState) -> bool) -> usize {
        self.count_sockets("tcp", has_state) + self.count_sockets("tcp6", has_state)
    }

    fn sockstat(&mut self, unix: usize) -> String {
        let [tcp, tcp6, udp, udp6] =
            ["tcp", "tcp6", "udp", "udp6"].map(|name| self.count_sockets(name, |state| state != TcpState::TimeWait));
        let waiting = self.count_tcp_sockets(|state| state == TcpState::TimeWait);
        let allocated = tcp + tcp6;
        let used = allocated + udp + udp6 + unix;
        format!(
            "sockets: used {used}\nTCP: inuse {tcp} orphan 0 tw {waiting} alloc {allocated} mem 0\n\
             UDP: inuse {udp} mem 0\nUDPLITE: inuse 0\nRAW: inuse 0\nFRAG: inuse 0 memory 0\n"
        )
    }

    fn snmp(&mut self) -> String {
        let established = self.count_tcp_sockets(|state| [TcpState::Established, TcpState::CloseWait].contains(&state));
        format!(
            "Ip: Forwarding DefaultTTL InReceives InHdrErrors InAddrErrors ForwDatagrams InUnknownProtos InDiscards \
             InDelivers OutRequests OutDiscards OutNoRoutes\nIp: 2 64 0 0 0 0 0 0 0 0 0 0\n\
             Tcp: RtoAlgorithm RtoMin RtoMax MaxConn ActiveOpens PassiveOpens AttemptFails EstabResets CurrEstab InSegs \
             OutSegs RetransSegs InErrs OutRsts InCsumErrors\nTcp: 1 200 120000 -1 0 0 0 0 {established} 0 0 0 0 0 0\n\
             Udp: InDatagrams NoPorts InErrors OutDatagrams RcvbufErrors SndbufErrors InCsumErrors\nUdp: 0 0 0 0 0 0 0\n"
        )
    }
}

/// The state of an `AF_UNIX` socket, as `/proc/net/unix` shows it.
pub(super) struct UnixSocketRow {
    flags: u32,
    kind: u32,
    state: u8,
}

impl UnixSocketRow {
    /// Returns `None` for any other file, and for the stand-ins of IP and netlink sockets.
    pub fn of(socket: &File, network: &Network) -> Option<Self> {
        const ACCEPTS: u32 = 1 << 16;
        const SS_UNCONNECTED: u8 = 1;
        const SS_CONNECTED: u8 = 3;
        let cookie = socket_cookie(socket).ok()?;
        let is_emulated = network.tokens.socket_with_cookie(cookie).is_some() || network.netlink.has(cookie);
        if is_emulated || socket_domain(socket) != Ok(AddressFamily::UNIX) {
            return None;
        }
        let flags = if socket_acceptconn(socket).ok()? { ACCEPTS } else { 0 };
        let kind = socket_type(socket).ok()?.as_raw();
        let state = if getpeername(socket).is_ok() { SS_CONNECTED } else { SS_UNCONNECTED };
        Some(Self { flags, kind, state })
    }

    pub fn line(&self, inode: u64, name: Option<&str>) -> String {
        let Self { flags, kind, state } = self;
        let name = name.map_or_else(String::new, |name| format!(" {name}"));
        format!("{:016}: 00000002 00000000 {flags:08X} {kind:04X} {state:02X} {inode:5}{name}\n", 0)
    }
}

/// Returns the content of a file such as `/proc/net/tcp`.
fn table_text(name: &str, rows: &[SocketRow]) -> String {
    let ends = match name.ends_with('6') {
        true => format!("{:38}{:38}", "local_address", "remote_address"),
        false => "local_address rem_address   ".to_owned(),
    };
    let header = format!("  sl  {ends}st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n");
    let lines = rows.iter().enumerate().map(|(slot, SocketRow { state, ends, queues: [received, sent], uid, inode })| {
        let [local, remote] = ends.map(|end| {
            // The kernel prints each 32-bit word in the CPU's byte order.
            let bytes: Vec<_> = octets_of(end.ip()).chunks(4).flat_map(|word| word.iter().rev().copied()).collect();
            format!("{}:{:04X}", const_hex::encode_upper(bytes), end.port())
        });
        // Unlike netlink, this file does not show the backlog of a listener.
        let sent = if *state == TcpState::Listen { 0 } else { *sent };
        let state = *state as u8;
        let idle = format!("{sent:08X}:{received:08X} 00:00000000 00000000");
        format!(
            "{slot:4}: {local} {remote} {state:02X} {idle} {uid:5}        0 {inode} 1 0000000000000000 100 0 0 10 0\n"
        )
    });
    header + &lines.collect::<String>()
}
