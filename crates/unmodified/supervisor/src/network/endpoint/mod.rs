//! The HTTP server to which a test that `drive` runs sends its script lines.
//!
//! It listens on the loopback address of the node's own stack. Its packets never pass the master's proxy, so no fault
//! reaches them. The path of the URL is random, and only the test is told.
//!
//! Deliberately missing: persistent connections. A new one costs no virtual time.

mod http;

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};

use nix::libc;
use rustix::io::Errno;
use splitbrain_core::base::Draw;
use splitbrain_core::wire::drive::{DriveRequest, DriveResponse};
use splitbrain_core::wire::supervisor::SupervisorEvent;
use splitbrain_tcpip::{Family, SocketId, SocketProtocol, Stack, sockaddr_of};

use crate::network::endpoint::http::Parsed;
use crate::network::exchange::Exchange;

/// The listener and its connections.
pub(super) struct Endpoint {
    listener: SocketId,
    pub address: SocketAddr,
    path: String,
    accepted: u64,
    /// Each takes an ephemeral port of the node, which bounds their number.
    connections: BTreeMap<u64, Connection>,
}

struct Connection {
    socket: SocketId,
    exchange: Exchange,
    state: State,
    has_valid_request: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Receiving,
    /// Still receiving, after `100 Continue`.
    Continued,
    /// The master has the request.
    Waiting,
    Responding,
    /// The client has to close first. Otherwise the rest of an oversized request would reset the connection.
    Closing,
}

impl Endpoint {
    pub fn open(stack: &mut Stack, seed: Draw) -> io::Result<Self> {
        let listener = stack.open(SocketProtocol::Tcp, Family::V4);
        stack.bind(listener, &sockaddr_of((Ipv4Addr::LOCALHOST, 0).into()))?;
        stack.listen(listener, libc::SOMAXCONN)?;
        let (address, _) = stack.ends(listener);
        let path = format!("/{:016x}", seed.below(u64::MAX));
        Ok(Self { listener, address, path, accepted: 0, connections: BTreeMap::new() })
    }

    pub fn url(&self) -> String {
        format!("http://{}{}", self.address, self.path)
    }

    /// Sends and receives as much as possible, and reports each new request.
    pub fn serve(&mut self, stack: &mut Stack, events: &mut Vec<SupervisorEvent>) {
        self.accept(stack);
        self.connections.retain(|number, connection| {
            let is_open = connection.exchange.receive(stack, connection.socket);
            if let Some(body) = connection.take_request(&self.path, is_open) {
                events.push(SupervisorEvent::DriveRequest(DriveRequest { connection: *number, body }));
            }
            let is_done = connection.send(stack, is_open);
            if is_done {
                stack.close(connection.socket);
            }
            !is_done
        });
    }

    fn accept(&mut self, stack: &mut Stack) {
        while let Ok((socket, _)) = stack.accept(self.listener) {
            // Under `network=localhost`, all nodes share the loopback address.
            if stack.peer_on_localhost(socket).is_some() {
                stack.close(socket);
                continue;
            }
            self.accepted += 1;
            let exchange = Exchange::default();
            let connection = Connection { socket, exchange, state: State::Receiving, has_valid_request: false };
            self.connections.insert(self.accepted, connection);
        }
    }

    /// Queues a response, unless the connection has had one.
    pub fn respond(&mut self, connection: u64, response: &DriveResponse) {
        if let Some(connection) = self.connections.get_mut(&connection)
            && connection.state == State::Waiting
        {
            connection.exchange.unsent.extend(http::encode(response));
            connection.state = State::Responding;
        }
    }

    /// Closes all sockets. Reports the last requests, also those that are incomplete.
    pub fn close(mut self, stack: &mut Stack, events: &mut Vec<SupervisorEvent>) {
        self.serve(stack, events);
        for (number, mut connection) in self.connections {
            if let Some(body) = connection.take_request(&self.path, false) {
                events.push(SupervisorEvent::DriveRequest(DriveRequest { connection: number, body }));
            }
            stack.close(connection.socket);
        }
        stack.close(self.listener);
    }
}

impl Connection {
    /// Returns the request when it has become complete or invalid. `is_open` says whether more bytes may follow.
    fn take_request(&mut self, path: &str, is_open: bool) -> Option<Result<String, DriveResponse>> {
        if !matches!(self.state, State::Receiving | State::Continued) {
            return self.take_surplus().map(Err);
        }
        if self.exchange.received.is_empty() {
            return None;
        }
        let body = match http::parse(&self.exchange.received, path) {
            Ok(Parsed::Partial { expects_continue }) if is_open => {
                if expects_continue && self.state == State::Receiving {
                    self.exchange.unsent.extend(http::CONTINUE);
                    self.state = State::Continued;
                }
                return None;
            }
            Ok(Parsed::Partial { .. }) => Err(http::truncated()),
            Ok(Parsed::Complete(body)) => Ok(body),
            Err(response) => Err(response),
        };
        self.exchange.received.clear();
        self.has_valid_request = body.is_ok();
        self.state = State::Waiting;
        Some(body)
    }

    /// Discards what has followed the request. That may be another order, so it must not go unnoticed.
    fn take_surplus(&mut self) -> Option<DriveResponse> {
        let surplus = std::mem::take(&mut self.exchange.received);
        let error = http::check_surplus(&surplus).err()?;
        std::mem::take(&mut self.has_valid_request).then_some(error)
    }

    /// Sends what is queued. Returns whether the connection has no further use.
    fn send(&mut self, stack: &mut Stack, is_open: bool) -> bool {
        let is_broken = self.exchange.send(stack, self.socket).is_err_and(|errno| errno != Errno::AGAIN);
        if self.state == State::Responding && self.exchange.unsent.is_empty() {
            // This fails only after a reset, which the next read reports.
            let _ = stack.shut_down(self.socket, libc::SHUT_WR);
            self.state = State::Closing;
        }
        match self.state {
            State::Receiving | State::Continued | State::Closing => !is_open,
            // A client may shut down its side, and still read the response.
            State::Waiting => false,
            State::Responding => is_broken,
        }
    }
}
