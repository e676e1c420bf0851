//! Executes the requests of clients against a program that uses TCP: either in a conversation over a local connection,
//! or by running a user-defined command.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::{fs, io};

use splitbrain_core::base::byte_text::text_of_bytes;
use splitbrain_core::base::user_json;
use splitbrain_core::gateway::{Access, LOCAL_FIELD, TEXT_FIELD};
use splitbrain_core::http_request::HttpRequest;
use splitbrain_core::store::Operation;
use splitbrain_core::wire::assertion::without_sdk_banner;
use splitbrain_core::wire::envelope::kind_of;
use splitbrain_core::wire::supervisor::{CommandExit, StatePart, SupervisorEvent};
use splitbrain_core::wire::{ErrorBody, ErrorCode, Request, Response};
use splitbrain_tcpip::SocketId;

use crate::network::Network;
use crate::network::connections::Connections;
use crate::network::gateway::{self, Conversation, Encoding, Failure, GatewayAnswer, ResultPatterns};

/// The id of the first command for a request. The master's own commands count from 1.
const FIRST_COMMAND_ID: u64 = 1 << 32;

/// Returns whether the master has started a command. The others, adapters included, execute requests.
pub fn is_script_command(id: u64) -> bool {
    id < FIRST_COMMAND_ID
}

/// The requests of a node's clients, and those of the master.
#[derive(Default)]
pub(super) struct Requests {
    /// What each client waits for. It has one request open at a time.
    open: BTreeMap<String, OpenRequest>,
    /// The `msg_id` of the master's last question about state.
    inspection: u64,
    connections: Connections<Requester>,
    /// Whether the connections have nothing to do until one of them gets a wakeup.
    is_settled: bool,
    /// How many commands were started.
    commands: u64,
    pub patterns: ResultPatterns,
    /// The responses that have not been sent yet, with their clients.
    pub responses: Vec<(String, Response)>,
}

struct OpenRequest {
    msg_id: u64,
    operation: Operation,
    encoding: Encoding,
    /// The id of its command, unless it uses a connection.
    command: Option<u64>,
}

/// Who waits for the end of a conversation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Requester {
    Client(String),
    Inspection,
    /// The master, which takes the request for a command with this id.
    Command(u64),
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
        let has = |field| body.contains(field) && user_json::parse(body).is_ok_and(|it| it[field] == true);
        Self { encoding: if has(TEXT_FIELD) { Encoding::Text } else { Encoding::Json }, is_local: has(LOCAL_FIELD) }
    }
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
            Some(Ok(request)) if commands.is_none_or(|it| it.command_for(&request.operation()).is_some()) => {
                return Some(request);
            }
            Some(Ok(_)) => format!("there is no command for `{kind}`"),
            Some(Err(error)) => error.to_string().split(" at line").next().unwrap_or_default().to_owned(),
            None => format!("the gateway knows no `{kind}`"),
        };
        // Without a `msg_id` it is not a request, and no response is expected.
        let msg_id = user_json::parse(body).ok()?["msg_id"].as_u64()?;
        let error = Response::Error(ErrorBody::new(msg_id, ErrorCode::NOT_SUPPORTED, reason));
        self.requests.responses.push((client.to_owned(), error));
        None
    }

    /// Drops the open request of a client that has sent another. Returns the id of its command, if it
    /// has one, which the caller must kill.
    pub(super) fn abandon_request(&mut self, client: &str) -> Option<u64> {
        self.requests.connections.abandon(&Requester::Client(client.to_owned()), &mut self.stack);
        self.requests.open.remove(client)?.command
    }

    /// Starts a request. Returns the id and argv of a command, if the caller has to run one for it.
    pub(super) fn begin_request(
        &mut self,
        client: &str,
        request: &Request,
        marks: RequestMarks,
    ) -> Option<(u64, Vec<String>)> {
        let RequestMarks { encoding, is_local } = marks;
        let operation = request.operation();
        let mut open = OpenRequest { msg_id: request.msg_id(), operation: operation.clone(), encoding, command: None };
        let (address, conversation) = match self.config.access.as_ref()? {
            Access::Gateway(gateway, port) => {
                (self.own_address(*port), gateway::for_operation(*gateway, operation, encoding, is_local))
            }
            Access::Commands(commands) => {
                let words = commands.command_for(&operation)?;
                if !HttpRequest::is_meant_by(words) {
                    let id = FIRST_COMMAND_ID + self.requests.commands;
                    self.requests.commands += 1;
                    open.command = Some(id);
                    self.requests.open.insert(client.to_owned(), open);
                    return Some((id, words.iter().map(|word| operation.fill_in(word, str::to_owned)).collect()));
                }
                let (address, request) = self.http_request(words);
                (address, gateway::for_http_operation(request, operation, encoding, self.requests.patterns.clone()))
            }
            Access::Adapter(_) => return None,
        };
        self.requests.open.insert(client.to_owned(), open);
        self.begin_conversation(Requester::Client(client.to_owned()), address, conversation);
        None
    }

    /// Asks the gateway for a part of the server's state, in place of the previous question.
    pub(super) fn begin_inspection(&mut self, msg_id: u64, part: StatePart) {
        let Some(Access::Gateway(gateway, port)) = self.config.access else { return };
        self.requests.inspection = msg_id;
        self.begin_conversation(Requester::Inspection, self.own_address(port), gateway::for_state(gateway, part));
    }

    /// Sends an HTTP request that stands for the master's command with this id.
    pub(super) fn begin_fetch(&mut self, id: u64, words: &[String]) -> io::Result<()> {
        self.create_output(id, true)?;
        let (address, request) = self.http_request(words);
        self.begin_conversation(Requester::Command(id), address, gateway::for_http_output(request));
        Ok(())
    }

    /// Drops the HTTP request that stands for a command, if there is one.
    pub(super) fn abandon_fetch(&mut self, id: u64) {
        self.requests.connections.abandon(&Requester::Command(id), &mut self.stack);
    }

    fn begin_conversation(&mut self, requester: Requester, address: SocketAddrV4, conversation: Box<dyn Conversation>) {
        self.requests.connections.begin(requester, address, conversation, &mut self.stack);
        self.requests.is_settled = false;
    }

    fn own_address(&self, port: u16) -> SocketAddrV4 {
        SocketAddrV4::new(if self.config.is_on_localhost() { Ipv4Addr::LOCALHOST } else { self.config.address }, port)
    }

    fn http_request(&self, words: &[String]) -> (SocketAddrV4, HttpRequest) {
        let request = HttpRequest::parse(words).expect("the script has checked it");
        // A sum with the number of this server may be out of range. Nothing listens on port 0.
        let port = request.port.parse().unwrap_or(0);
        let address = if request.is_for_loopback() {
            SocketAddrV4::new(Ipv4Addr::LOCALHOST, port)
        } else {
            self.own_address(port)
        };
        (address, request)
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

    /// Sends and receives on the connections to the program, and collects complete responses.
    pub(super) fn exchange_requests(&mut self) {
        if self.requests.connections.is_empty()
            || self.requests.is_settled && !self.stack.wakeups().iter().any(|it| self.may_be_of_gateway(it.socket))
        {
            return;
        }
        let progress = self.requests.connections.proceed(&mut self.stack);
        // On localhost a connection may lead to another node, so the gateway polls in every step.
        self.requests.is_settled = progress.is_settled && !self.config.is_on_localhost();
        for (requester, answer) in progress.answers {
            match requester {
                Requester::Client(client) => self.respond(client, answer),
                Requester::Inspection => {
                    self.report(SupervisorEvent::Inspected(gateway::state_response(answer, self.requests.inspection)));
                }
                Requester::Command(id) => self.finish_fetch(id, answer),
            }
        }
    }

    fn respond(&mut self, client: String, answer: Result<GatewayAnswer, Failure>) {
        let OpenRequest { msg_id, operation, .. } = self.requests.open.remove(&client).expect("the request is open");
        let answer = answer.map_err(|failure| self.requests.patterns.classify(failure));
        self.requests.responses.push((client, gateway::response(&operation, answer, msg_id)));
    }

    /// Reports the response to an HTTP request as the end of a command.
    fn finish_fetch(&mut self, id: u64, answer: Result<GatewayAnswer, Failure>) {
        let (code, outputs) = match answer {
            Ok(GatewayAnswer::Output(text)) => (0, [text, String::new()]),
            Ok(GatewayAnswer::Value(_) | GatewayAnswer::State(_)) => unreachable!("the request stands for a command"),
            Err(failure) => (1, [String::new(), failure.text]),
        };
        let mut exit = CommandExit { code, output_lengths: Vec::new() };
        for (path, text) in self.output_paths(id).iter().zip(outputs) {
            // Output that was lost must not count as empty.
            let is_written = fs::write(path, &text).is_ok();
            exit.code |= i32::from(!is_written);
            exit.output_lengths.push(if is_written { text.len() as u64 } else { 0 });
        }
        self.report(SupervisorEvent::CommandExited { number: id, exit });
    }

    /// Responds to a request whose command has exited. Ignores other commands.
    pub(super) fn finish_request(&mut self, id: u64, code: i32) {
        let Some((client, request)) = self.requests.open.iter().find(|(_, request)| request.command == Some(id)) else {
            return;
        };
        let read = |path| without_sdk_banner(&text_of_bytes(&fs::read(path).unwrap_or_default()));
        let [stdout, stderr] = self.output_paths(id).map(read);
        // A failed command explains itself on stderr, if it uses that.
        let output = if code == 0 || stderr.trim().is_empty() { stdout } else { stderr };
        let answer = self.requests.patterns.command_answer(&request.operation, request.encoding, code, &output);
        self.respond(client.clone(), answer);
    }
}
