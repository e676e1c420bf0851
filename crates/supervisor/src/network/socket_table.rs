//! The list of a node's sockets, for `ss`, `netstat` and `lsof`, and the directory `/proc/net`.
//!
//! Deliberately missing: the lengths of queues, timers, and `AF_UNIX` sockets.

use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};

use smoltcp::socket::tcp;

use crate::machine::inodes::InodeKey;
use crate::machine::virtual_files::Content;
use crate::network::interfaces::{proc_dev, proc_if_inet6, proc_ipv6_route, proc_route};
use crate::network::sockets::{Socket, as_ipv6};
use crate::network::{Network, has_closed};
use crate::state::Supervisor;

const FILES: [&str; 11] =
    ["dev", "if_inet6", "ipv6_route", "raw", "raw6", "route", "tcp", "tcp6", "udp", "udp6", "unix"];
const UNCONNECTED: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0);
/// The states of `include/net/tcp_states.h` that have no counterpart in `smoltcp`, or also serve UDP.
const ESTABLISHED: u8 = 1;
const CLOSE: u8 = 7;
const LISTEN: u8 = 10;

/// Which sockets a table lists.
#[derive(Clone, Copy)]
pub struct TableKind {
    pub is_stream: bool,
    pub is_v6: bool,
}

/// A row of a table.
pub struct SocketRow {
    pub state: u8,
    /// The local and the remote address, with their ports.
    pub ends: [(IpAddr, u16); 2],
    pub uid: u32,
    /// 0 if no process has the socket open.
    pub inode: u32,
}

impl Network {
    /// Returns the state, the ends and the inode of each socket. Listeners come first, as in Linux.
    fn open_sockets(&mut self, kind: TableKind) -> Vec<(u8, [SocketAddrV4; 2], Option<InodeKey>)> {
        let is_listed = |socket: &&Socket| socket.is_v6 == kind.is_v6;
        if !kind.is_stream {
            let open = self.udp.iter().filter(|(_, endpoint)| endpoint.reconnect());
            let rows = open.filter_map(|(cookie, _)| {
                let Socket { local, remote, inode, .. } = *self.sockets.get(cookie).filter(is_listed)?;
                Some((
                    if remote.is_some() { ESTABLISHED } else { CLOSE },
                    [local?, remote.unwrap_or(UNCONNECTED)],
                    Some(inode),
                ))
            });
            return rows.collect();
        }
        self.forget_closed_listeners();
        let listeners = self.listeners.iter().filter_map(|((local, _), listener)| {
            Some((LISTEN, [*local, UNCONNECTED], Some(self.sockets.get(&listener.cookie).filter(is_listed)?.inode)))
        });
        let connections = self.connections.values().filter_map(|connection| {
            let socket = connection.cookie().and_then(|cookie| self.sockets.get(&cookie));
            let is_v6 = socket
                .map_or_else(|| self.listener_for(connection.local).is_some_and(|(_, is_v6)| is_v6), |it| it.is_v6);
            let state = state_number(self.tcp_sockets.get::<tcp::Socket<'_>>(connection.tcp).state());
            let inode = socket.filter(|_| !has_closed(&connection.proxy_fd)).map(|socket| socket.inode);
            (is_v6 == kind.is_v6 && state != CLOSE).then_some((state, [connection.local, connection.remote], inode))
        });
        listeners.chain(connections).collect()
    }
}

fn state_number(state: tcp::State) -> u8 {
    match state {
        tcp::State::Established => ESTABLISHED,
        tcp::State::SynSent => 2,
        tcp::State::Listen | tcp::State::SynReceived => 3,
        tcp::State::FinWait1 => 4,
        tcp::State::FinWait2 => 5,
        tcp::State::TimeWait => 6,
        tcp::State::Closed => CLOSE,
        tcp::State::CloseWait => 8,
        tcp::State::LastAck => 9,
        tcp::State::Closing => 11,
    }
}

impl Supervisor {
    pub fn socket_table(&mut self, kind: TableKind) -> Vec<SocketRow> {
        let (sockets, uid) = (self.network_mut().open_sockets(kind), rustix::process::geteuid().as_raw());
        let shown =
            |end: SocketAddrV4| (if kind.is_v6 { as_ipv6(*end.ip()).into() } else { (*end.ip()).into() }, end.port());
        let row = |(state, ends, inode): (u8, [SocketAddrV4; 2], Option<InodeKey>)| SocketRow {
            state,
            ends: ends.map(shown),
            uid,
            inode: inode.map_or(0, |inode| self.number_of_socket(inode) as u32),
        };
        sockets.into_iter().map(row).collect()
    }

    /// Looks up a path below `/proc/net`.
    pub fn network_file(&mut self, path: &[&str]) -> Option<Content> {
        let interfaces = self.network().interfaces();
        let text = match path {
            [] => return Some(Content::Directory(FILES.map(str::to_owned).into())),
            ["dev"] => proc_dev(&interfaces),
            ["if_inet6"] => proc_if_inet6(&interfaces),
            ["ipv6_route"] => proc_ipv6_route(&interfaces),
            ["route"] => proc_route(&interfaces),
            ["raw" | "raw6"] => table_text(&[]),
            [name @ ("tcp" | "tcp6" | "udp" | "udp6")] => table_text(
                &self.socket_table(TableKind { is_stream: name.starts_with("tcp"), is_v6: name.ends_with('6') }),
            ),
            ["unix"] => "Num       RefCount Protocol Flags    Type St Inode Path\n".to_owned(),
            _ => return None,
        };
        Some(Content::Text(text.into()))
    }
}

fn table_text(rows: &[SocketRow]) -> String {
    let header = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n";
    let lines = rows.iter().enumerate().map(|(slot, SocketRow { state, ends, uid, inode })| {
        let [local, remote] = ends.map(|(address, port)| {
            // The kernel prints each 32-bit word in the CPU's byte order.
            let words = octets_of(address)
                .chunks(4)
                .map(|word| word.iter().rev().map(|byte| format!("{byte:02X}")).collect::<String>())
                .collect::<String>();
            format!("{words}:{port:04X}")
        });
        let idle = "00000000:00000000 00:00000000 00000000";
        format!(
            "{slot:4}: {local} {remote} {state:02X} {idle} {uid:5}        0 {inode} 1 0000000000000000 100 0 0 10 0\n"
        )
    });
    header.to_owned() + &lines.collect::<String>()
}

pub fn octets_of(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => address.octets().into(),
        IpAddr::V6(address) => address.octets().into(),
    }
}
