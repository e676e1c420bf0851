//! Reserves TCP ports on the loopback interface for servers that start later, or restart.
//!
//! A reservation has a TCP socket that is bound but does not listen. So connections are refused, and no outgoing
//! connection gets the port. `SO_REUSEADDR` lets a server listen there. It would also admit other reservations, so the
//! UDP port of the same number serves as a lock between them, in all processes.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, TcpListener, TcpStream, UdpSocket};
use std::ops::Range;
use std::sync::atomic::{AtomicU16, Ordering};

use tokio::net::TcpSocket;

/// These are below the ephemeral ports, where consecutive ones are seldom in use.
const CANDIDATES: Range<u16> = 10_000..30_000;

/// Consecutive ports, which stay reserved until this is dropped.
pub struct Ports {
    pub first: u16,
    _sockets: Vec<(TcpSocket, UdpSocket)>,
}

impl Ports {
    pub fn reserve(count: u16) -> Self {
        static NEXT: AtomicU16 = AtomicU16::new(CANDIDATES.start);
        loop {
            let first = NEXT.fetch_add(count, Ordering::Relaxed);
            assert!(CANDIDATES.contains(&first), "no {count} consecutive ports are free in {CANDIDATES:?}");
            if let Some(sockets) = (first..first + count).map(reserve).collect() {
                return Self { first, _sockets: sockets };
            }
        }
    }
}

fn reserve(port: u16) -> Option<(TcpSocket, UdpSocket)> {
    let address = (Ipv4Addr::LOCALHOST, port);
    let lock = UdpSocket::bind(address).ok()?;
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.set_reuseaddr(true).expect("a socket option");
    socket.bind(address.into()).ok()?;
    Some((socket, lock))
}

#[test]
fn a_reserved_port_is_closed_and_only_a_server_can_take_it() {
    let ports = Ports::reserve(1);
    let address = (Ipv4Addr::LOCALHOST, ports.first);
    assert_eq!(TcpStream::connect(address).unwrap_err().kind(), ErrorKind::ConnectionRefused);
    drop(TcpListener::bind(address).unwrap());
    assert!(reserve(ports.first).is_none());
}
