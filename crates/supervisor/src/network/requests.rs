//! Carries out the requests of workloads to a program that talks TCP: over a connection from the node itself, in which
//! a gateway speaks the program's protocol, or by a command of the user's that runs at the node.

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

/// How many bytes of a request, and of its answer, the stack holds at a time.
const BUFFER_BYTES: usize = 1 << 14;
/// The number of the first command for a request. The master counts its own commands from 1.
const FIRST_COMMAND: u64 = 1 << 32;

/// The requests of a node's clients.
#[derive(Default)]
pub(super) struct Requests {
    /// By their clients, each of which waits for one answer at a time.
    open: BTreeMap<String, OpenRequest>,
    /// Connections whose answer is there, until they are closed in both directions.
    closing: Vec<SocketHandle>,
    /// How many commands were started.
    commands: u64,
    /// The answers that were not sent yet, with their clients.
    responses: Vec<(String, Response)>,
}

struct OpenRequest {
    msg_id: u64,
    operation: Operation,
    way: Way,
}

/// How a request is carried out.
enum Way {
    Connection {
        tcp: SocketHandle,
        unsent: Vec<u8>,
        received: Vec<u8>,
    },
    /// By the command with this number.
    Command(u64),
}

/// Reads a message as a request that can be carried out. An error says why it is none.
fn read_request(body: &str, access: &Access) -> Result<Request, String> {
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
    /// Reads a message of a client for the program. If it is no request that can be carried out, answers with an error
    /// and returns `None`.
    pub(super) fn read_request(&mut self, client: &str, body: &str) -> Option<Request> {
        let request = read_request(body, self.place.access.as_ref()?);
        request.map_err(|text| self.refuse_request(client, body, &text)).ok()
    }

    /// Drops the open request of a client, which no longer waits for the answer when it sends another request. Returns
    /// the number of the command that carries it out, if one does: the caller ends that.
    pub(super) fn give_up_request(&mut self, client: &str) -> Option<u64> {
        match self.requests.open.remove(client)?.way {
            Way::Command(number) => Some(number),
            Way::Connection { tcp, .. } => {
                self.close(tcp);
                None
            }
        }
    }

    /// Begins to carry out a request. Returns the command that has to be started for it, with its number, if there is
    /// one.
    pub(super) fn begin_request(&mut self, client: &str, request: &Request) -> Option<(u64, Vec<String>)> {
        let (msg_id, operation) = (request.msg_id(), request.operation());
        let (way, command) = match self.place.access.clone()? {
            Access::Gateway(gateway, port) => (self.connect_for_request((gateway.request)(&operation), port), None),
            Access::Commands(commands) => {
                let number = FIRST_COMMAND + self.requests.commands;
                self.requests.commands += 1;
                (Way::Command(number), Some((number, commands.command(&operation)?)))
            }
        };
        self.requests.open.insert(client.to_owned(), OpenRequest { msg_id, operation, way });
        command
    }

    /// Connects to the program, to send these bytes.
    fn connect_for_request(&mut self, unsent: Vec<u8>, port: u16) -> Way {
        let buffer = || tcp::SocketBuffer::new(vec![0; BUFFER_BYTES]);
        let mut tcp = tcp::Socket::new(buffer(), buffer());
        tcp.set_nagle_enabled(false);
        let address = self.wire.address;
        let (local, remote) = (SocketAddrV4::new(address, self.free_port()), SocketAddrV4::new(address, port));
        let context = self.interface.context();
        tcp.connect(context, IpEndpoint::from(remote), IpEndpoint::from(local)).expect("both ends have a port");
        Way::Connection { tcp: self.stack.add(tcp), unsent, received: Vec::new() }
    }

    /// Answers with an error, because the message of a client cannot be carried out.
    fn refuse_request(&mut self, client: &str, body: &str, text: &str) {
        let body: serde_json::Value = serde_json::from_str(body).unwrap_or_default();
        // Without a number it is no request, and nobody waits for the answer.
        let Some(msg_id) = body["msg_id"].as_u64() else { return };
        let error = Response::Error(ErrorBody::new(msg_id, ErrorCode::NOT_SUPPORTED, text));
        self.requests.responses.push((client.to_owned(), error));
    }

    /// Closes a connection for a request. The stack forgets it when the program has closed it as well.
    fn close(&mut self, tcp: SocketHandle) {
        self.stack.get_mut::<tcp::Socket<'_>>(tcp).close();
        self.requests.closing.push(tcp);
    }

    /// Moves the bytes of requests, and takes the answers that are there.
    pub(super) fn exchange_requests(&mut self) {
        let Some(Access::Gateway(gateway, _)) = self.place.access else { return };
        let (stack, Requests { open, closing, responses, .. }) = (&mut self.stack, &mut self.requests);
        closing.retain(|handle| {
            let state = stack.get_mut::<tcp::Socket<'_>>(*handle).state();
            let is_over = matches!(state, tcp::State::Closed | tcp::State::TimeWait);
            if is_over {
                stack.remove(*handle);
            }
            !is_over
        });
        open.retain(|client, OpenRequest { msg_id, operation, way }| {
            let Way::Connection { tcp, unsent, received } = way else { return true };
            let socket = stack.get_mut::<tcp::Socket<'_>>(*tcp);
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

    /// Takes the answer of a command that has ended, if it was one for a request.
    pub(super) fn note_end_of_request(&mut self, number: u64, code: i32) {
        let is_it = |request: &OpenRequest| matches!(request.way, Way::Command(own) if own == number);
        let Some(client) = self.requests.open.iter().find(|(_, request)| is_it(request)).map(|(client, _)| client)
        else {
            return;
        };
        let client = client.clone();
        let OpenRequest { msg_id, operation, .. } = self.requests.open.remove(&client).expect("it was found");
        // What has failed says why on its standard error.
        let [stdout, stderr] = output_files(number);
        let file = if code == 0 { stdout } else { stderr };
        let output = fs::read_to_string(self.place.commands.join(file)).unwrap_or_default();
        let answer = ClientCommands::answer(code, &output);
        self.requests.responses.push((client, response(&operation, answer, msg_id)));
    }

    /// Returns the answers for clients.
    pub(super) fn take_responses(&mut self) -> Vec<(String, Response)> {
        std::mem::take(&mut self.requests.responses)
    }
}

/// Sends and receives what can be sent and received. Returns whether the program may send more.
fn exchange_bytes(tcp: &mut tcp::Socket<'_>, unsent: &mut Vec<u8>, received: &mut Vec<u8>) -> bool {
    if tcp.can_send() {
        let sent = tcp.send_slice(unsent).expect("it can send");
        unsent.drain(..sent);
    }
    while tcp.can_recv() {
        let taken = tcp.recv(|bytes| {
            received.extend_from_slice(bytes);
            (bytes.len(), ())
        });
        taken.expect("it can receive");
    }
    matches!(
        tcp.state(),
        tcp::State::SynSent | tcp::State::SynReceived | tcp::State::Established | tcp::State::FinWait1
    )
}
