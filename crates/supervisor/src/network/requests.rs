//! Executes the requests of workloads against a program that uses TCP: either through a gateway,
//! which speaks the program's protocol over a local connection, or by running a user-defined command.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddrV4;

use smoltcp::iface::SocketHandle;
use smoltcp::socket::tcp;
use smoltcp::wire::IpEndpoint;
use splitbrain_core::gateway::{Access, ClientCommands, Failure, Received, response};
use splitbrain_core::store::Operation;
use splitbrain_core::wire::envelope::kind_of;
use splitbrain_core::wire::supervisor::output_files;
use splitbrain_core::wire::{ErrorBody, ErrorCode, Request, Response};

use crate::network::Network;

/// The size of the send buffer and of the receive buffer of a gateway's connection.
const BUFFER_BYTES: usize = 1 << 14;
/// The id of the first command for a request. The master's own commands count from 1.
const FIRST_COMMAND_ID: u64 = 1 << 32;

/// The requests of a node's clients.
#[derive(Default)]
pub(super) struct Requests {
    /// By client, since each has one request open at a time.
    open: BTreeMap<String, OpenRequest>,
    /// Connections that are no longer needed, until both sides have closed them.
    closing: Vec<SocketHandle>,
    /// How many commands were started.
    commands: u64,
    /// The responses that have not been sent yet, with their clients.
    responses: Vec<(String, Response)>,
}

struct OpenRequest {
    msg_id: u64,
    operation: Operation,
    transport: Transport,
}

/// How a request is executed.
enum Transport {
    Connection {
        tcp: SocketHandle,
        unsent: Vec<u8>,
        received: Vec<u8>,
    },
    /// By the command with this id.
    Command(u64),
}

/// Parses a request. The error says why it cannot be executed.
fn parse_request(body: &str, access: &Access) -> Result<Request, String> {
    let kind = kind_of(body).unwrap_or_default();
    let request = match Request::decode(&kind, body) {
        Some(read) => {
            read.map_err(|error| error.to_string().split(" at line").next().unwrap_or_default().to_owned())?
        }
        None => return Err(format!("the gateway knows no `{kind}`")),
    };
    match access {
        Access::Commands(commands) if commands.command(&request.operation()).is_none() => {
            Err(format!("there is no command for `{kind}`"))
        }
        Access::Commands(_) | Access::Gateway(..) => Ok(request),
    }
}

impl Network {
    /// Parses a client's request. If it cannot be executed, responds with an error and returns `None`.
    pub(super) fn parse_request(&mut self, client: &str, body: &str) -> Option<Request> {
        let request = parse_request(body, self.config.access.as_ref()?);
        request.map_err(|text| self.refuse_request(client, body, &text)).ok()
    }

    /// Drops the open request of a client that has sent another. Returns the id of its command, if it
    /// has one, which the caller must kill.
    pub(super) fn abandon_request(&mut self, client: &str) -> Option<u64> {
        match self.requests.open.remove(client)?.transport {
            Transport::Command(id) => Some(id),
            Transport::Connection { tcp, .. } => {
                self.close(tcp);
                None
            }
        }
    }

    /// Starts a request. Returns the id and argv of a command, if the caller has to run one for it.
    pub(super) fn begin_request(&mut self, client: &str, request: &Request) -> Option<(u64, Vec<String>)> {
        let (msg_id, operation) = (request.msg_id(), request.operation());
        let (transport, command) = match self.config.access.clone()? {
            Access::Gateway(gateway, port) => (self.connect_for_request((gateway.request)(&operation), port), None),
            Access::Commands(commands) => {
                let id = FIRST_COMMAND_ID + self.requests.commands;
                self.requests.commands += 1;
                (Transport::Command(id), Some((id, commands.command(&operation)?)))
            }
        };
        self.requests.open.insert(client.to_owned(), OpenRequest { msg_id, operation, transport });
        command
    }

    /// Connects to the program, to send these bytes.
    fn connect_for_request(&mut self, unsent: Vec<u8>, port: u16) -> Transport {
        let buffer = || tcp::SocketBuffer::new(vec![0; BUFFER_BYTES]);
        let mut tcp = tcp::Socket::new(buffer(), buffer());
        tcp.set_nagle_enabled(false);
        let address = self.nic.address;
        let (local, remote) = (SocketAddrV4::new(address, self.ephemeral_port()), SocketAddrV4::new(address, port));
        let context = self.interface.context();
        tcp.connect(context, IpEndpoint::from(remote), IpEndpoint::from(local)).expect("both ends have a port");
        Transport::Connection { tcp: self.tcp_sockets.add(tcp), unsent, received: Vec::new() }
    }

    /// Responds with an error to a message that cannot be executed.
    fn refuse_request(&mut self, client: &str, body: &str, text: &str) {
        let body: serde_json::Value = serde_json::from_str(body).unwrap_or_default();
        // Without a `msg_id` it is not a request, and no response is expected.
        let Some(msg_id) = body["msg_id"].as_u64() else { return };
        let error = Response::Error(ErrorBody::new(msg_id, ErrorCode::NOT_SUPPORTED, text));
        self.requests.responses.push((client.to_owned(), error));
    }

    /// Closes a gateway's connection. It is removed when the program has closed it too.
    fn close(&mut self, tcp: SocketHandle) {
        self.tcp_sockets.get_mut::<tcp::Socket<'_>>(tcp).close();
        self.requests.closing.push(tcp);
    }

    /// Sends and receives on the gateway's connections, and collects complete responses.
    pub(super) fn exchange_requests(&mut self) {
        let Some(Access::Gateway(gateway, _)) = self.config.access else { return };
        let (tcp_sockets, Requests { open, closing, responses, .. }) = (&mut self.tcp_sockets, &mut self.requests);
        closing.retain(|handle| {
            let state = tcp_sockets.get_mut::<tcp::Socket<'_>>(*handle).state();
            let is_closed = matches!(state, tcp::State::Closed | tcp::State::TimeWait);
            if is_closed {
                tcp_sockets.remove(*handle);
            }
            !is_closed
        });
        open.retain(|client, OpenRequest { msg_id, operation, transport }| {
            let Transport::Connection { tcp, unsent, received } = transport else { return true };
            let socket = tcp_sockets.get_mut::<tcp::Socket<'_>>(*tcp);
            let is_open = exchange_bytes(socket, unsent, received);
            let answer = (gateway.answer)(operation, Received { bytes: received, is_all: !is_open });
            let broken = || match unsent.is_empty() {
                true => Failure::unknown("the server has closed the connection"),
                false => Failure::refused("the server takes no connection"),
            };
            let Some(answer) = answer.or_else(|| (!is_open).then(|| Err(broken()))) else { return true };
            socket.close();
            closing.push(*tcp);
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
        let output = fs::read_to_string(self.config.output_directory.join(file)).unwrap_or_default();
        let answer = ClientCommands::answer(code, &output);
        self.requests.responses.push((client, response(&operation, answer, msg_id)));
    }

    /// Takes the responses for clients.
    pub(super) fn take_responses(&mut self) -> Vec<(String, Response)> {
        std::mem::take(&mut self.requests.responses)
    }
}

/// Sends and receives as much as possible. Returns whether the program may send more.
fn exchange_bytes(tcp: &mut tcp::Socket<'_>, unsent: &mut Vec<u8>, received: &mut Vec<u8>) -> bool {
    if tcp.can_send() {
        let sent = tcp.send_slice(unsent).expect("can_send was checked");
        unsent.drain(..sent);
    }
    while tcp.can_recv() {
        let taken = tcp.recv(|bytes| {
            received.extend_from_slice(bytes);
            (bytes.len(), ())
        });
        taken.expect("can_recv was checked");
    }
    matches!(
        tcp.state(),
        tcp::State::SynSent | tcp::State::SynReceived | tcp::State::Established | tcp::State::FinWait1
    )
}
