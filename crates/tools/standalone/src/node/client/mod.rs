//! Runs a client in real time: the machine of a session, with connections to all servers of its cluster.
//!
//! The client tells the machine which server to ask first. This is the server that the user has chosen, as long as it
//! is connected; else the leader; else any connected server. When that changes, the machine repeats all requests
//! without an answer. A server that has cut its link to the client counts as not connected.
//!
//! An operation waits until it is answered. Meanwhile the client prints at intervals what the operation waits for.
//! If the servers reject the client, it ends with an error.

mod rejection;
mod waiting;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use splitbrain_core::base::{Incarnation, NodeName, Span, SystemError, Time, Verdict, limits};
use splitbrain_core::machine::{AnyInput, Payload, Setup};
use splitbrain_core::store::Operation;
use splitbrain_core::wire::control::{Control, Invoke, ProtocolOptions, Timeouts};
use splitbrain_core::wire::{Completion, Response, ServerRole};
use splitbrain_protocols::{Consistency, node};
use tokio::sync::{mpsc, oneshot};

use crate::node::bounds;
use crate::node::client::rejection::Rejections;
use crate::node::engine::{Engine, FatalError};
use crate::node::frame::{self, Frame, PeerLink, ServerStatus};
use crate::node::nomination::Nominee;
use crate::node::options::{RemarkPrinter, StandaloneOptions};
use crate::node::peers::{PeerEvent, Peers};
use crate::node::recording::Recorder;
use crate::node::system::{self, RealClock, Signals};

/// A command to a client. An answer comes through the channel in the command.
#[derive(Debug)]
pub enum ClientCommand {
    /// Ends the client with this verdict.
    Leave(Verdict),
    /// Executes an operation.
    Invoke(Operation, oneshot::Sender<Completion>),
    /// Makes this server the one that is asked first. The answer says whether it is connected.
    Attach(NodeName, oneshot::Sender<bool>),
    /// Asks a server to lead. The answer is the reason if it could not be asked.
    Nominate(NodeName, oneshot::Sender<Option<String>>),
}

/// How a client ended.
#[derive(Debug)]
pub struct ClientExit {
    /// The verdict with which the process ends, or why the client could not continue.
    pub result: Result<Verdict, FatalError>,
    /// The operations without an answer, in order. The flag says whether a server may have received the operation.
    pub unanswered: Vec<(Operation, bool)>,
}

/// What a client notices about the servers. A notice may repeat an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServerNotice {
    /// The server is connected.
    Connected(NodeName),
    /// The connection to the server was lost, or could not be opened.
    Absent(NodeName),
    /// The server claims to lead, in this term or ballot.
    Leads(NodeName, u64),
    /// Messages take this long.
    Delay(Span),
}

/// Receives the notices of a client.
pub type ServerWatcher = Box<dyn Fn(ServerNotice)>;

/// Runs a client on this thread until it is told to leave. `begun` gets the handle for its console when the client has
/// started.
///
/// # Errors
/// The client cannot start.
pub fn run(
    options: StandaloneOptions,
    remarks: RemarkPrinter,
    begun: impl FnOnce(ClientHandle) -> Result<(), SystemError> + 'static,
) -> Result<ClientExit, FatalError> {
    system::run(async move {
        let mut signals = Signals::listen()?;
        let mut client = Client::begin(options, remarks)?;
        let (handle, commands) = ClientHandle::new();
        begun(handle)?;
        let result = tokio::select! {
            // `biased` polls in this order, so a signal ends even a busy client at once.
            biased;
            () = signals.received() => Ok(Verdict::Interrupted),
            result = client.run(commands) => result,
        };
        Ok(ClientExit { result, unanswered: client.unanswered() })
    })?
}

/// Runs a client until it is told to leave. Several clients can share this thread, within a
/// [`LocalSet`](tokio::task::LocalSet) or a [`LocalRuntime`](tokio::runtime::LocalRuntime). `watcher` gets what the
/// client notices about the servers.
///
/// # Errors
/// The client cannot start, or cannot continue.
pub async fn run_here(
    options: StandaloneOptions,
    remarks: RemarkPrinter,
    watcher: ServerWatcher,
    commands: mpsc::Receiver<ClientCommand>,
) -> Result<Verdict, FatalError> {
    Client { watcher, ..Client::begin(options, remarks)? }.run(commands).await
}

/// Sends commands to a client, from any thread.
#[derive(Clone, Debug)]
pub struct ClientHandle(mpsc::Sender<ClientCommand>);

impl ClientHandle {
    /// Returns a handle, and the channel from which the client takes its commands. The client leaves when all handles
    /// are dropped.
    #[must_use]
    pub fn new() -> (Self, mpsc::Receiver<ClientCommand>) {
        let (sender, commands) = mpsc::channel(bounds::COMMANDS);
        (Self(sender), commands)
    }

    /// Executes an operation, and waits for its answer. Returns `None` if the client has left.
    pub async fn invoke(&self, operation: Operation) -> Option<Completion> {
        let (answer, answered) = oneshot::channel();
        self.0.send(ClientCommand::Invoke(operation, answer)).await.ok()?;
        answered.await.ok()
    }

    /// Sends a command, and blocks this thread while too many commands wait. Returns false if the client has left.
    pub fn give(&self, command: ClientCommand) -> bool {
        self.0.blocking_send(command).is_ok()
    }
}

/// A client that runs.
struct Client {
    options: StandaloneOptions,
    remarks: RemarkPrinter,
    watcher: ServerWatcher,
    session: u64,
    recorder: Option<Recorder>,
    clock: RealClock,
    peers: Peers,
    /// The machine of the session. It starts when the first server is connected, because its timeouts depend on that
    /// server's delay.
    engine: Option<Engine>,
    /// The servers that have neither connected nor failed yet.
    expected: BTreeSet<NodeName>,
    /// The time at which the servers in `expected` count as absent.
    expected_until: Time,
    rejections: Rejections,
    /// Commands for the next turn. A command that needs a server in `expected` stays here until the state of that
    /// server is known.
    commands: Vec<ClientCommand>,
    /// The server that the user has chosen with `reconnect`.
    chosen: Option<NodeName>,
    /// The server that the machine asks first.
    attached: Option<NodeName>,
    /// The states of the connected servers, except those that have cut the link.
    statuses: BTreeMap<NodeName, ServerStatus>,
    /// The unanswered operations, by their numbers.
    invocations: BTreeMap<u64, Invocation>,
    /// The number of the last operation.
    last_invoked: u64,
    /// The number of the last operation that the machine has got.
    last_begun: u64,
    /// The time at which the client last printed what an operation waits for.
    last_remark: Time,
}

/// An operation that is not answered yet.
struct Invocation {
    operation: Operation,
    answer: oneshot::Sender<Completion>,
    since: Time,
}

impl Client {
    fn begin(options: StandaloneOptions, remarks: RemarkPrinter) -> Result<Self, FatalError> {
        let recorder = options.recording.as_ref().map(|path| Recorder::create(path, Rc::clone(&remarks)));
        let session = system::session_number()?;
        let mut peers = Peers::new(&options, Some(session), Rc::clone(&remarks));
        peers.dial(&options.cluster, |_| true);
        let clock = RealClock::begin();
        Ok(Self {
            session,
            recorder: recorder.transpose()?,
            clock,
            peers,
            engine: None,
            expected: options.cluster.servers().collect(),
            expected_until: clock.now() + bounds::remark_after(options.delay),
            rejections: Rejections::new(options.cluster.addresses.len()),
            commands: Vec::new(),
            chosen: None,
            attached: None,
            statuses: BTreeMap::new(),
            invocations: BTreeMap::new(),
            last_invoked: 0,
            last_begun: 0,
            last_remark: Time(0),
            watcher: Box::new(|_| {}),
            options,
            remarks,
        })
    }

    async fn run(&mut self, mut commands: mpsc::Receiver<ClientCommand>) -> Result<Verdict, FatalError> {
        let (inbox, clock) = (Rc::clone(&self.peers.inbox), self.clock);
        loop {
            let timer = self.engine.as_ref().and_then(Engine::next_timer);
            let expected = if self.expected.is_empty() { None } else { Some(self.expected_until) };
            let next = [
                timer,
                self.peers.next_departure(),
                self.next_remark(),
                expected,
                self.peers.next_look(),
                self.end_of_patience(),
            ];
            let next = next.into_iter().flatten().min();
            tokio::select! {
                // `biased` polls in this order, so a stream of messages does not delay commands such as `Leave`.
                biased;
                command = commands.recv() => match command {
                    None => return Ok(Verdict::Passed),
                    Some(ClientCommand::Leave(verdict)) => return Ok(verdict),
                    Some(command) => self.commands.push(command),
                },
                () = inbox.filled() => {}
                () = clock.wait_until(next) => {}
            }
            self.turn()?;
            if self.end_of_patience().is_some_and(|end| end <= self.clock.now()) {
                (self.remarks)(&format!("timed out waiting for a response (--timeout): {}", self.obstacle()));
                return Ok(Verdict::Undecided);
            }
        }
    }

    /// Handles all events that have arrived and all timers that are due.
    fn turn(&mut self) -> Result<(), FatalError> {
        while let Some(event) = self.peers.next_event() {
            self.take_event(event)?;
        }
        if let Some(refusal) = self.rejections.fatal() {
            return Err(FatalError::Rejected(refusal.to_owned()));
        }
        if self.clock.now() >= self.expected_until {
            self.expected.clear();
        }
        for command in std::mem::take(&mut self.commands) {
            self.execute(command);
        }
        // When an operation ends, the machine may be free for the next one, and for another server.
        let mut has_more = true;
        while has_more {
            self.attach()?;
            self.begin_operations()?;
            has_more = self.flush()?;
        }
        if self.next_remark().is_some_and(|due| due <= self.clock.now()) {
            self.last_remark = self.clock.now();
            (self.remarks)(&self.what_is_waited_for());
        }
        // A client sends no keepalives, so idle connections need nothing.
        let _idle = self.peers.look_at_connections(self.clock.now());
        self.peers.push(self.clock.now());
        Ok(())
    }

    fn take_event(&mut self, event: PeerEvent) -> Result<(), FatalError> {
        match event {
            PeerEvent::Introduced(id, server) => {
                self.peers.admit(id, server.node);
                self.rejections.note_admitted(server.node);
                // The first server to introduce itself decides how long messages take, and so the machine's timeouts.
                if self.engine.is_none() {
                    self.start_machine(server.delay.max(self.options.delay))?;
                }
            }
            PeerEvent::Frame(server, bytes) => self.take_frame(server, &bytes)?,
            PeerEvent::Lost(server, why) => {
                if self.attached == Some(server) {
                    (self.remarks)(&format!("lost the connection to {}: {why}", server.in_words()));
                }
                // If the link is still cut, the server says so on the next connection.
                self.peers.set_link(server, PeerLink::Open);
                self.note_absent(server);
            }
            PeerEvent::Unreachable(server) => {
                self.rejections.note_unreachable(server);
                self.note_absent(server);
            }
            PeerEvent::Refused(server, refusal) => {
                self.rejections.note_refused(server, refusal);
                self.note_absent(server);
            }
        }
        Ok(())
    }

    /// Notes that a server cannot be used for now.
    fn note_absent(&mut self, server: NodeName) {
        (self.watcher)(ServerNotice::Absent(server));
        self.statuses.remove(&server);
        self.expected.remove(&server);
    }

    fn start_machine(&mut self, delay: Span) -> Result<(), FatalError> {
        self.peers.delay = delay;
        (self.watcher)(ServerNotice::Delay(delay));
        let StandaloneOptions { node, cluster, protocol, .. } = &self.options;
        let mut program = node::client_in_session(protocol.consistency, self.session);
        if let Some(recorder) = self.recorder.take() {
            program = recorder.record(program, Some(self.session), protocol.name);
        }
        let setup = Setup {
            name: *node,
            servers: cluster.servers().collect(),
            seed: self.session & limits::GREATEST_SEED,
            // Each start of a client is a new session, so clients need no incarnations.
            incarnation: Incarnation(0),
            timeouts: Timeouts::for_delay(delay),
            protocol_options: ProtocolOptions::default(),
        };
        self.engine = Some(Engine::start(self.clock, &program, None, setup)?);
        Ok(())
    }

    fn take_frame(&mut self, server: NodeName, bytes: &[u8]) -> Result<(), FatalError> {
        match frame::read(bytes) {
            // This answers a request of an earlier session with the same client number.
            Ok(Frame::Response(answer)) if answer.session != self.session => {}
            Ok(Frame::Response(answer)) => {
                let Some(engine) = &mut self.engine else { return Ok(()) };
                let payload = Payload::response(Response::from(answer));
                if self.peers.receive(self.clock.now(), server, &payload) {
                    engine.take(AnyInput::Message { from: server, payload: &payload })?;
                }
            }
            Ok(Frame::Status(status)) => self.take_status(server, status),
            Ok(Frame::Link(link)) => self.take_link(server, link),
            Ok(Frame::Refused(why)) => return Err(FatalError::SentAway { server, why }),
            Ok(frame) => {
                self.peers.disconnect(server, &format!("a server must not send {} to a client", frame.in_words()));
            }
            Err(why) => self.peers.disconnect(server, &why),
        }
        Ok(())
    }

    fn take_status(&mut self, server: NodeName, status: ServerStatus) {
        // Over a cut link, a status is only a keepalive.
        if self.peers.is_cut(server) {
            return;
        }
        (self.watcher)(ServerNotice::Connected(server));
        if status.role == Some(ServerRole::Leader) {
            (self.watcher)(ServerNotice::Leads(server, status.term));
        }
        self.statuses.insert(server, status);
        self.expected.remove(&server);
    }

    /// Handles a link that was cut or restored at the console of a server.
    fn take_link(&mut self, server: NodeName, link: PeerLink) {
        if self.peers.set_link(server, link) {
            let what = if link == PeerLink::Cut { "cut" } else { "restored" };
            (self.remarks)(&format!("{server} has {what} the link {server} {}", self.options.node));
        }
        if link == PeerLink::Cut {
            self.note_absent(server);
        }
    }

    fn execute(&mut self, command: ClientCommand) {
        // The receiver of an answer may be gone, so errors of `send` are ignored.
        match command {
            ClientCommand::Leave(_) => unreachable!("it has left"),
            ClientCommand::Invoke(operation, answer) => {
                self.last_invoked += 1;
                let invocation = Invocation { operation, answer, since: self.clock.now() };
                self.invocations.insert(self.last_invoked, invocation);
            }
            ClientCommand::Attach(server, _) | ClientCommand::Nominate(server, _)
                if self.expected.contains(&server) || self.rejections.is_undecided() =>
            {
                // It is not known yet whether this server is connected, or the client is rejected. The command is tried
                // again in the next turn.
                self.commands.push(command);
            }
            ClientCommand::Attach(server, answer) => {
                self.chosen = Some(server);
                // The console may have stopped waiting.
                let _ = answer.send(self.statuses.contains_key(&server));
            }
            ClientCommand::Nominate(server, answer) => {
                let is_cut = self.peers.is_cut(server);
                let is_connected = is_cut || self.statuses.contains_key(&server);
                let ServerStatus { is_founded, role, .. } = self.statuses.get(&server).copied().unwrap_or_default();
                let nominee = Nominee { server, is_connected, is_cut, is_founded, role };
                let objection = nominee.objection(self.options.protocol);
                if objection.is_none() {
                    self.peers.tell(server, &Frame::Nominate);
                }
                // The console may have stopped waiting.
                let _ = answer.send(objection);
            }
        }
    }

    /// Tells the machine which server to ask first, if that has changed.
    fn attach(&mut self) -> Result<(), FatalError> {
        let is_busy = self.is_busy();
        let Some(engine) = &mut self.engine else { return Ok(()) };
        let is_connected = |server: &NodeName| self.statuses.contains_key(server);
        let leaders = self.statuses.iter().filter(|(_, status)| status.role == Some(ServerRole::Leader));
        // An old leader may not know yet that it was replaced. The one with the greatest term is the current one.
        let leader = leaders.max_by_key(|(_, status)| status.term).map(|(server, _)| *server);
        let before = self.attached.filter(is_connected);
        let chosen = self.chosen.filter(is_connected);
        let consistency = self.options.protocol.consistency;
        let first = match consistency {
            Consistency::Consensus => chosen.or(leader).or(before),
            // Under gossip only the server that got an operation can answer it, so the client stays with it until then.
            Consistency::Eventual if is_busy => before.or(chosen),
            Consistency::Eventual => chosen.or(before),
        };
        let first = first.or_else(|| self.statuses.keys().next().copied());
        let Some(first) = first.filter(|first| self.attached != Some(*first)) else { return Ok(()) };
        let others = self.options.cluster.servers().filter(|server| *server != first);
        let servers = match consistency {
            Consistency::Consensus => {
                let (connected, others): (Vec<_>, Vec<_>) = others.partition(is_connected);
                [vec![first], connected, others].concat()
            }
            // Under gossip only this server is sure to know what the client has read and written.
            Consistency::Eventual => vec![first],
        };
        engine.take(AnyInput::Control(&Control::Attach { servers }))?;
        self.attached = Some(first);
        Ok(())
    }

    /// Returns whether the machine has an unanswered operation.
    fn is_busy(&self) -> bool {
        self.invocations.keys().next().is_some_and(|number| *number <= self.last_begun)
    }

    /// Gives operations to the machine. Under consensus it gets all of them, and queues them itself; under gossip it
    /// gets one at a time.
    fn begin_operations(&mut self) -> Result<(), FatalError> {
        let room = match self.options.protocol.consistency {
            Consistency::Consensus => usize::MAX,
            Consistency::Eventual => usize::from(!self.is_busy()),
        };
        let (Some(engine), Some(_)) = (&mut self.engine, self.attached) else { return Ok(()) };
        for (&msg_id, invocation) in self.invocations.range(self.last_begun + 1..).take(room) {
            let operation = invocation.operation.clone();
            let invoke = Control::Invoke(Invoke { msg_id, limit: bounds::OPERATION_LIMIT, operation });
            engine.take(AnyInput::Control(&invoke))?;
            self.last_begun = msg_id;
        }
        Ok(())
    }

    /// Executes the outputs of the machine. Returns whether an operation has ended.
    fn flush(&mut self) -> Result<bool, FatalError> {
        let Some(engine) = &mut self.engine else { return Ok(false) };
        let completions = engine.flush(&mut self.peers)?;
        let has_ended = !completions.is_empty();
        for completion in completions {
            if let Some(invocation) = self.invocations.remove(&completion.in_reply_to()) {
                // The user may have stopped waiting for this answer.
                let _ = invocation.answer.send(completion);
            }
        }
        Ok(has_ended)
    }

    /// Returns the operations without an answer. The flag says whether a server may have received the operation.
    fn unanswered(self) -> Vec<(Operation, bool)> {
        let last_begun = self.last_begun;
        self.invocations.into_iter().map(|(number, one)| (one.operation, number <= last_begun)).collect()
    }

    /// Returns the time at which the client gives up its oldest operation and leaves, if `--timeout` is set.
    fn end_of_patience(&self) -> Option<Time> {
        self.invocations.values().next().zip(self.options.timeout).map(|(first, timeout)| first.since + timeout)
    }

    /// Returns the time at which the client next prints what its oldest operation waits for.
    fn next_remark(&self) -> Option<Time> {
        let first = self.invocations.values().next()?;
        Some(first.since.max(self.last_remark) + bounds::remark_after(self.peers.delay))
    }
}
