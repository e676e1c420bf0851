//! Executes the requests of workloads against a program that uses TCP: either through a gateway,
//! which speaks the program's protocol over a local connection, or by running a user-defined command.

use std::collections::BTreeMap;
use std::fs;
use std::net::Ipv4Addr;

use rustix::event::PollFlags;
use splitbrain_core::gateway::Access;
use splitbrain_core::store::Operation;
use splitbrain_core::wire::assertion::without_sdk_banner;
use splitbrain_core::wire::envelope::kind_of;
use splitbrain_core::wire::supervisor::output_files;
use splitbrain_core::wire::{ErrorBody, ErrorCode, Request, Response};
use splitbrain_tcpip::{Family, SocketId, SocketProtocol, sockaddr_of};

use crate::network::Network;
use crate::network::exchange::Exchange;
use crate::network::gateway::{self, Failure, Received, response};

/// The id of the first command for a request. The master's own commands count from 1.
const FIRST_COMMAND_ID: u64 = 1 << 32;

/// Returns whether the master has started a command. The others, adapters included, execute requests.
pub fn is_script_command(id: u64) -> bool {
    id < FIRST_COMMAND_ID
}

/// The requests of a node's clients.
#[derive(Default)]
pub(super) struct Requests {
    /// By client, since each has one request open at a time.
    open: BTreeMap<String, OpenRequest>,
    /// The connections that wait for the next request of a client.
    idle: BTreeMap<String, SocketId>,
    /// Whether the connections have nothing to do until one of them gets a wakeup.
    is_settled: bool,
    /// How many commands were started.
    commands: u64,
    /// The responses that have not been sent yet, with their clients.
    pub responses: Vec<(String, Response)>,
}

struct OpenRequest {
    msg_id: u64,
    operation: Operation,
    transport: Transport,
}

/// How a request is executed.
enum Transport {
    /// On a connection to the program. The socket is `None` until the next step of the stack.
    Connection(Option<SocketId>, Exchange),
    /// By the command with this id.
    Command(u64),
}

impl Network {
    /// Parses a client's request. If it cannot be executed, responds with an error and returns `None`.
    pub(super) fn parse_request(&mut self, client: &str, body: &str) -> Option<Request> {
        let commands = match self.config.access.as_ref()? {
            Access::Gateway(..) => None,
            Access::Commands(commands) => Some(commands),
            Access::Adapter(_) => return None,
        };
        let kind = kind_of(body).unwrap_or_default();
        let reason = match Request::decode(&kind, body) {
            Some(Ok(request)) if commands.is_none_or(|it| gateway::command(it, &request.operation()).is_some()) => {
                return Some(request);
            }
            Some(Ok(_)) => format!("there is no command for `{kind}`"),
            Some(Err(error)) => error.to_string().split(" at line").next().unwrap_or_default().to_owned(),
            None => format!("the gateway knows no `{kind}`"),
        };
        // Without a `msg_id` it is not a request, and no response is expected.
        let msg_id = serde_json::from_str::<serde_json::Value>(body).ok()?["msg_id"].as_u64()?;
        let error = Response::Error(ErrorBody::new(msg_id, ErrorCode::NOT_SUPPORTED, reason));
        self.requests.responses.push((client.to_owned(), error));
        None
    }

    /// Drops the open request of a client that has sent another. Returns the id of its command, if it
    /// has one, which the caller must kill.
    pub(super) fn abandon_request(&mut self, client: &str) -> Option<u64> {
        match self.requests.open.remove(client)?.transport {
            Transport::Command(id) => Some(id),
            Transport::Connection(socket, _) => {
                if let Some(socket) = socket {
                    self.stack.close(socket);
                }
                None
            }
        }
    }

    /// Starts a request. Returns the id and argv of a command, if the caller has to run one for it.
    pub(super) fn begin_request(&mut self, client: &str, request: &Request) -> Option<(u64, Vec<String>)> {
        let msg_id = request.msg_id();
        let operation = request.operation();
        let (transport, command) = match self.config.access.clone()? {
            Access::Gateway(gateway, _) => {
                let exchange = Exchange { unsent: gateway::request(gateway, &operation), received: Vec::new() };
                (Transport::Connection(None, exchange), None)
            }
            Access::Commands(commands) => {
                let id = FIRST_COMMAND_ID + self.requests.commands;
                self.requests.commands += 1;
                (Transport::Command(id), Some((id, gateway::command(&commands, &operation)?)))
            }
            Access::Adapter(_) => return None,
        };
        self.requests.is_settled = false;
        self.requests.open.insert(client.to_owned(), OpenRequest { msg_id, operation, transport });
        command
    }

    /// Notes that something has happened to a socket.
    pub(super) fn wake_gateway(&mut self, socket: SocketId) {
        if self.requests.is_settled && self.may_be_of_gateway(socket) {
            self.requests.is_settled = false;
        }
    }

    fn may_be_of_gateway(&self, socket: SocketId) -> bool {
        self.tokens.get(socket).is_none()
    }

    /// Sends and receives on the gateway's connections, and collects complete responses.
    pub(super) fn exchange_requests(&mut self) {
        let Some(Access::Gateway(gateway, port)) = self.config.access else { return };
        if self.requests.is_settled && !self.stack.wakeups().iter().any(|it| self.may_be_of_gateway(it.socket)) {
            return;
        }
        // On localhost a connection may lead to another node, so the gateway polls in every step.
        self.requests.is_settled = !self.config.is_on_localhost();
        let address = if self.config.is_on_localhost() { Ipv4Addr::LOCALHOST } else { self.config.address };
        let stack = &mut self.stack;
        let Requests { open, idle, responses, is_settled, .. } = &mut self.requests;
        // The program has closed these, or has sent something that answers no request.
        idle.retain(|_, socket| {
            let is_stale = stack.poll(*socket).contains(PollFlags::IN);
            if is_stale {
                stack.close(*socket);
            }
            !is_stale
        });
        open.retain(|client, OpenRequest { msg_id, operation, transport }| {
            let Transport::Connection(socket, exchange) = transport else { return true };
            let socket = *socket.get_or_insert_with(|| {
                idle.remove(client).unwrap_or_else(|| {
                    let socket = stack.open(SocketProtocol::Tcp, Family::V4);
                    // The first write reports a failure.
                    let _ = stack.connect(socket, &sockaddr_of((address, port).into()));
                    socket
                })
            });
            let is_open = exchange.proceed(stack, socket);
            // Only much room causes a wakeup.
            *is_settled &= exchange.unsent.is_empty();
            let answer = gateway::answer(gateway, operation, Received { bytes: &exchange.received, is_all: !is_open });
            let answer = match answer {
                Some(answer) => answer,
                None if is_open => return true,
                None if exchange.unsent.is_empty() => Err(Failure::unknown("the server has closed the connection")),
                None => Err(Failure::refused("the server takes no connection")),
            };
            // The connection may be stale already.
            *is_settled = false;
            idle.insert(client.clone(), socket);
            responses.push((client.clone(), response(operation, answer, *msg_id)));
            false
        });
    }

    /// Responds to a request whose command has exited. Ignores other commands.
    pub(super) fn finish_request(&mut self, id: u64, code: i32) {
        let matches = |request: &OpenRequest| matches!(request.transport, Transport::Command(other) if other == id);
        let Some(client) = self.requests.open.iter().find(|(_, request)| matches(request)).map(|(client, _)| client)
        else {
            return;
        };
        let client = client.clone();
        let OpenRequest { msg_id, operation, .. } = self.requests.open.remove(&client).expect("the request is open");
        // A failed command explains itself on stderr.
        let [stdout, stderr] = output_files(id);
        let file = if code == 0 { stdout } else { stderr };
        let output = fs::read(self.config.output_directory.join(file)).unwrap_or_default();
        let answer = gateway::command_answer(code, &without_sdk_banner(&String::from_utf8_lossy(&output)));
        self.requests.responses.push((client, response(&operation, answer, msg_id)));
    }
}
