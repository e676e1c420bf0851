//! Executes the requests of clients against a program that uses TCP: either through a gateway,
//! which speaks the program's protocol over a local connection, or by running a user-defined command.

use std::collections::BTreeMap;
use std::fs;
use std::net::Ipv4Addr;

use rustix::event::PollFlags;
use splitbrain_core::base::byte_text::text_of_bytes;
use splitbrain_core::gateway::{Access, Gateway, LOCAL_FIELD, TEXT_FIELD};
use splitbrain_core::store::Operation;
use splitbrain_core::wire::assertion::without_sdk_banner;
use splitbrain_core::wire::envelope::{MASTER, kind_of};
use splitbrain_core::wire::supervisor::{StatePart, SupervisorEvent, output_files};
use splitbrain_core::wire::{ErrorBody, ErrorCode, Request, Response};
use splitbrain_tcpip::{Family, SocketId, SocketProtocol, sockaddr_of};

use crate::network::Network;
use crate::network::exchange::Exchange;
use crate::network::gateway::{self, Encoding, Failure, Received, response};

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
    query: Query,
    transport: Transport,
}

/// What a request asks for.
enum Query {
    Operation(Operation, Encoding),
    /// Only the master asks for this.
    State(StatePart),
}

/// The response to a [`Query`].
enum Reply {
    ToClient(Response),
    ToMaster(String),
}

impl Query {
    /// Returns the reply if the response of the server is complete. Otherwise returns `interruption`, if there is one.
    fn reply(
        &self,
        gateway: Gateway,
        received: Received<'_>,
        interruption: Option<Failure>,
        msg_id: u64,
    ) -> Option<Reply> {
        match self {
            Self::Operation(operation, encoding) => {
                let answer = gateway::answer(gateway, operation, *encoding, received).or(interruption.map(Err))?;
                Some(Reply::ToClient(response(operation, answer, msg_id)))
            }
            Self::State(part) => {
                let answer = gateway::state_answer(gateway, *part, received).or(interruption.map(Err))?;
                Some(Reply::ToMaster(gateway::state_response(answer, msg_id)))
            }
        }
    }
}

/// What the master has added to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RequestMarks {
    encoding: Encoding,
    /// Whether a read takes the server's own value.
    is_local: bool,
}

impl RequestMarks {
    pub(super) fn of(body: &str) -> Self {
        // The requests of workloads are spared a second parse.
        let has = |field| {
            body.contains(field) && serde_json::from_str::<serde_json::Value>(body).is_ok_and(|it| it[field] == true)
        };
        Self { encoding: if has(TEXT_FIELD) { Encoding::Text } else { Encoding::Json }, is_local: has(LOCAL_FIELD) }
    }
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
    pub(super) fn begin_request(
        &mut self,
        client: &str,
        request: &Request,
        marks: RequestMarks,
    ) -> Option<(u64, Vec<String>)> {
        let RequestMarks { encoding, is_local } = marks;
        let msg_id = request.msg_id();
        let operation = request.operation();
        let (transport, command) = match self.config.access.clone()? {
            Access::Gateway(gateway, _) => {
                let unsent = match &operation {
                    Operation::Get { key } if is_local => gateway::local_read(gateway, key, encoding),
                    _ => gateway::request(gateway, &operation, encoding),
                };
                let exchange = Exchange { unsent, received: Vec::new() };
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
        self.requests
            .open
            .insert(client.to_owned(), OpenRequest { msg_id, query: Query::Operation(operation, encoding), transport });
        command
    }

    /// Asks the gateway for a part of the server's state, in place of the previous question.
    pub(super) fn begin_inspection(&mut self, msg_id: u64, part: StatePart) {
        let Some(Access::Gateway(gateway, _)) = self.config.access else { return };
        self.abandon_request(MASTER);
        let exchange = Exchange { unsent: gateway::state_request(gateway, part), received: Vec::new() };
        let request =
            OpenRequest { msg_id, query: Query::State(part), transport: Transport::Connection(None, exchange) };
        self.requests.is_settled = false;
        self.requests.open.insert(MASTER.to_owned(), request);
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
        let Self { stack, events, .. } = self;
        let Requests { open, idle, responses, is_settled, .. } = &mut self.requests;
        // The program has closed these, or has sent something that answers no request.
        idle.retain(|_, socket| {
            let is_stale = stack.poll(*socket).contains(PollFlags::IN);
            if is_stale {
                stack.close(*socket);
            }
            !is_stale
        });
        open.retain(|client, OpenRequest { msg_id, query, transport }| {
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
            let interruption = if is_open {
                None
            } else if exchange.unsent.is_empty() {
                Some(Failure::unknown("the server has closed the connection"))
            } else {
                Some(Failure::refused("the server takes no connection"))
            };
            let received = Received { bytes: &exchange.received, is_all: !is_open };
            let Some(reply) = query.reply(gateway, received, interruption, *msg_id) else { return true };
            // The connection may be stale already.
            *is_settled = false;
            idle.insert(client.clone(), socket);
            match reply {
                Reply::ToClient(response) => responses.push((client.clone(), response)),
                Reply::ToMaster(body) => events.push(SupervisorEvent::Inspected(body)),
            }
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
        let OpenRequest { msg_id, query, .. } = self.requests.open.remove(&client).expect("the request is open");
        let Query::Operation(operation, encoding) = query else { unreachable!("only a gateway is asked for state") };
        // A failed command explains itself on stderr.
        let [stdout, stderr] = output_files(id);
        let file = if code == 0 { stdout } else { stderr };
        let output = fs::read(self.config.output_directory.join(file)).unwrap_or_default();
        let answer = gateway::command_answer(code, &without_sdk_banner(&text_of_bytes(&output)), encoding);
        self.requests.responses.push((client, response(&operation, answer, msg_id)));
    }
}
