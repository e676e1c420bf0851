//! Runs a server in real time: a machine with its connections and its disk, until it is told to leave.
//!
//! One thread does everything. It wakes when messages have arrived, and gives all of them to the machine. Then it
//! executes the machine's outputs together: all records take one write and one sync. More messages arrive during the
//! sync.
//!
//! The machine starts when the cluster is [founded](crate::node::founding); under gossip it starts at once.

mod admission;
mod commands;
mod gossip;
mod histories;
mod peer_history;
mod pulls;

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::rc::Rc;

use splitbrain_core::base::{NodeName, SystemError, Time, Verdict};
use splitbrain_core::machine::{AnyInput, Payload, Setup};
use splitbrain_core::wire::control::{Control, ProtocolOptions, Timeouts};
use splitbrain_core::wire::{Digest, ServerRole, StateChange};
use splitbrain_protocols::node;
use splitbrain_protocols::node::checkpoint::CheckpointOptions;
use tokio::sync::mpsc;

use crate::node::bounds;
use crate::node::cluster::ServerAddress;
use crate::node::engine::{Engine, FatalError};
use crate::node::folder::ServerFolder;
use crate::node::founding::{Founders, Quorum};
use crate::node::frame::{self, ChainHead, Frame, ServerStatus};
use crate::node::options::{RemarkPrinter, StandaloneOptions};
use crate::node::peers::{PeerEvent, Peers};
use crate::node::recording::Recorder;
use crate::node::server::gossip::Exchanges;
use crate::node::server::peer_history::Histories;
use crate::node::server::pulls::Pulls;
use crate::node::system::{self, RealClock, Signals};

pub use crate::node::frame::PeerLink;
pub use commands::{PeerStates, ServerHandle};

/// The options that only a server has.
#[derive(Clone, Debug)]
pub struct ServerOptions {
    /// The directory for the server's data.
    pub folder: PathBuf,
    /// The address at which the server listens. This is usually the address at which the others reach it.
    pub listen: ServerAddress,
    /// Whether the server may listen beyond loopback although it has no secret.
    pub is_open_to_all: bool,
    /// How many servers have to be connected to found the cluster.
    pub quorum: Quorum,
    /// The variant of reads and elections, if the protocol has several.
    pub protocol_options: ProtocolOptions,
    /// The least growth of the log between two checkpoints, in bytes.
    pub checkpoint_bytes: u64,
}

/// Runs a server until it is told to leave. `begun` gets the handle for its console when the server listens.
///
/// # Errors
/// The server cannot start, or cannot continue.
pub fn serve(
    options: StandaloneOptions,
    server: ServerOptions,
    remarks: RemarkPrinter,
    begun: impl FnOnce(ServerHandle) -> Result<(), SystemError> + 'static,
) -> Result<Verdict, FatalError> {
    system::run(async {
        // The handlers are installed before the server prints that it listens: a program that waits for this line may
        // send a signal at once.
        let signals = Signals::listen()?;
        let mut server = RunningServer::begin(options, server, remarks).await?;
        let (commands, received) = mpsc::channel(bounds::COMMANDS);
        begun(ServerHandle(commands))?;
        server.run(received, signals).await
    })?
}

/// Describes why a server cannot listen, with a hint at the usual cause.
fn cannot_listen(own: NodeName, address: &ServerAddress, source: io::Error) -> SystemError {
    let own = own.in_words();
    let hint = match source.kind() {
        io::ErrorKind::AddrNotAvailable => {
            "this machine has no such address; use --listen 0.0.0.0 to listen on all interfaces".to_owned()
        }
        _ => format!("is {own} already running, or is another program using the port?"),
    };
    SystemError { attempt: format!("listen on {address} ({hint})"), source }
}

/// Returns the first of these addresses that other machines may reach.
fn first_exposed(places: &[SocketAddr]) -> Option<SocketAddr> {
    places.iter().copied().find(|place| !place.ip().to_canonical().is_loopback())
}

/// Returns a warning if no other machine can reach a server, although `address` suggests it. `place` is the actual
/// address.
fn unexpectedly_local(address: &ServerAddress, place: SocketAddr) -> Option<String> {
    let is_other_name = address.is_named() && !address.host.eq_ignore_ascii_case("localhost");
    if !is_other_name || first_exposed(&[place]).is_some() {
        return None;
    }
    Some(format!(
        "{} resolves to {} on this machine, so other machines cannot connect; use --listen 0.0.0.0 to let them",
        address.host,
        place.ip()
    ))
}

/// A running server.
pub struct RunningServer {
    options: StandaloneOptions,
    protocol_options: ProtocolOptions,
    checkpoint_bytes: u64,
    remarks: RemarkPrinter,
    recorder: Option<Recorder>,
    clock: RealClock,
    peers: Peers,
    folder: ServerFolder,
    /// What the server knows about the founding. `None` if the protocol has no members.
    founders: Option<Founders>,
    /// The machine. It starts when the cluster is founded.
    engine: Option<Engine>,
    exchanges: Exchanges,
    pulls: Pulls,
    histories: Histories,
    /// The sessions of the connected clients.
    sessions: BTreeMap<NodeName, u64>,
    /// The state of the machine, as far as it has reported it. The store is left out.
    state: StateChange,
    /// The status that was last sent to the clients.
    told: ServerStatus,
    /// Whether the server was asked to lead since the last turn.
    is_nominated: bool,
    /// The verdict with which the process ends, if the server was told to leave.
    verdict: Option<Verdict>,
}

impl RunningServer {
    async fn begin(
        options: StandaloneOptions,
        server: ServerOptions,
        remarks: RemarkPrinter,
    ) -> Result<Self, FatalError> {
        let ServerOptions { folder: path, listen, is_open_to_all, quorum, protocol_options, checkpoint_bytes } = server;
        let own = options.node;
        let places = system::look_up(&listen).await.map_err(|source| cannot_listen(own, &listen, source))?;
        if options.secret.is_none()
            && !is_open_to_all
            && let Some(place) = first_exposed(&places)
        {
            return Err(FatalError::Exposed(place));
        }
        // The directory comes next: a refused start must not leave a recording behind.
        let folder = ServerFolder::open(&path, &options, quorum)?;
        let recorder =
            options.recording.as_ref().map(|path| Recorder::create(path, Rc::clone(&remarks))).transpose()?;
        let mut peers = Peers::new(&options, None, Rc::clone(&remarks));
        let place = peers.listen(&places).await.map_err(|source| cannot_listen(own, &listen, source))?;
        remarks(&format!("{} is listening on {place}; its data directory is {}", own.in_words(), path.display()));
        if let Some(remark) = unexpectedly_local(&listen, place) {
            remarks(&remark);
        }
        if !folder.can_be_synced()? {
            remarks(&format!(
                "{} does not support fsync (is it shared with a virtual machine?), so a power failure may lose \
                 acknowledged writes; use a directory on a local disk (--data)",
                path.display()
            ));
        }
        // Two servers need only one connection. The one with the greater number dials the other.
        peers.dial(&options.cluster, |other| other < own);
        let founders = folder.standing().map(|standing| Founders::new(own, &options.cluster, standing, quorum));
        let mut server = Self {
            protocol_options,
            checkpoint_bytes,
            recorder,
            clock: RealClock::begin(),
            peers,
            folder,
            founders,
            engine: None,
            exchanges: Exchanges::begin(options.protocol.consistency, options.delay),
            pulls: Pulls::default(),
            histories: Histories::default(),
            sessions: BTreeMap::new(),
            state: StateChange::default(),
            told: ServerStatus::default(),
            is_nominated: false,
            verdict: None,
            options,
            remarks,
        };
        // A cluster of one server needs no other server to be founded.
        let founding = server.founders.as_mut().and_then(Founders::found);
        server.note_founding(founding)?;
        Ok(server)
    }

    async fn run(
        &mut self,
        mut commands: mpsc::Receiver<commands::ServerTask>,
        mut signals: Signals,
    ) -> Result<Verdict, FatalError> {
        let (inbox, clock) = (Rc::clone(&self.peers.inbox), self.clock);
        self.remark_missing_founders();
        // The outputs of the machine's start are executed before the first command of the console.
        self.turn()?;
        while self.verdict.is_none() {
            let next = self.next_time();
            tokio::select! {
                // `biased` polls in this order, so a signal ends even a busy server at once.
                biased;
                () = signals.received() => return Ok(Verdict::Interrupted),
                // A server goes on without its console.
                Some(command) = commands.recv() => command(self),
                () = inbox.filled() => {}
                () = clock.wait_until(next) => {}
            }
            self.turn()?;
        }
        Ok(self.verdict.unwrap_or_default())
    }

    /// Returns the time at which the server has to wake up even if nothing arrives.
    fn next_time(&self) -> Option<Time> {
        let engine = self.engine.as_ref();
        let (timer, exchange) = (engine.and_then(Engine::next_timer), engine.and(self.exchanges.next));
        [timer, self.peers.next_departure(), exchange, self.peers.next_look()].into_iter().flatten().min()
    }

    /// Handles all events that have arrived and all timers that are due.
    fn turn(&mut self) -> Result<(), FatalError> {
        while let Some(event) = self.peers.next_event() {
            self.take_event(event)?;
            // Outputs must not fill the memory while many requests are handled in one turn.
            if let Some(engine) = self.engine.as_mut().filter(|engine| engine.is_full()) {
                engine.flush(&mut self.peers)?;
            }
        }
        if std::mem::take(&mut self.is_nominated) {
            self.control(&Control::Nominate)?;
        }
        if let Some(engine) = &mut self.engine {
            // The completed operations are ignored: only the machines of clients return any.
            engine.flush(&mut self.peers)?;
        }
        self.exchange_if_due();
        self.note_changes();
        self.check_histories_if_due()?;
        for node in self.peers.look_at_connections(self.clock.now()) {
            self.give_sign_of_life(node);
        }
        self.peers.push(self.clock.now());
        Ok(())
    }

    /// Sends an unchanged state, by which the other end knows that the connection still works.
    fn give_sign_of_life(&mut self, node: NodeName) {
        let sign = if node.is_server() { Frame::Digest(self.digest()) } else { Frame::Status(self.status()) };
        self.peers.tell(node, &sign);
    }

    fn take_event(&mut self, event: PeerEvent) -> Result<(), FatalError> {
        match event {
            PeerEvent::Introduced(id, other) => self.admit_or_refuse(id, &other),
            PeerEvent::Frame(node, bytes) => self.take_frame(node, &bytes),
            // The dialer keeps trying by itself.
            PeerEvent::Unreachable(_) | PeerEvent::Refused(..) => Ok(()),
            PeerEvent::Lost(node, why) => {
                if node.is_server() {
                    (self.remarks)(&format!("lost the connection to {}: {why}", node.in_words()));
                }
                if let Some(founders) = &mut self.founders {
                    founders.lose(node);
                }
                self.sessions.remove(&node);
                self.forget_connection(node);
                Ok(())
            }
        }
    }

    fn forget_connection(&mut self, node: NodeName) {
        self.exchanges.others.remove(&node);
        self.pulls.abort(node);
        self.histories.forget(node);
    }

    fn take_frame(&mut self, from: NodeName, bytes: &[u8]) -> Result<(), FatalError> {
        match (frame::read(bytes), from.is_server()) {
            (Ok(Frame::Peer(message)), true) => {
                let Some(engine) = &self.engine else { return Ok(()) };
                match engine.shell.machine.decode_peer(message) {
                    Ok(payload) if self.trusts(from, &payload) => self.take_message(from, &payload),
                    Ok(_) => {}
                    Err(error) => self.peers.disconnect(from, &error.to_string()),
                }
            }
            (Ok(Frame::Request(_)), false) if self.is_outdated(from) => self.refuse_outdated(from),
            (Ok(Frame::Request(request)), false) => self.take_message(from, &Payload::request(request.into())),
            // The sender did not know yet that the link is cut.
            (Ok(Frame::Nominate), _) if self.peers.is_cut(from) => {}
            // However many nominations arrive, the machine gets one in each turn, because each may raise the term.
            (Ok(Frame::Nominate), _) => self.is_nominated = true,
            (Ok(Frame::Founding(founding)), true) => self.handle_founding(from, founding)?,
            (Ok(Frame::Link(link)), true) => self.handle_link(from, link),
            (Ok(Frame::Head(head)), true) if self.founders.is_some() => self.handle_head(from, head)?,
            (Ok(Frame::Fork(search)), true) if self.founders.is_some() => self.handle_fork(from, search)?,
            (Ok(Frame::Pull(request, queries)), true) => self.handle_pull(from, request, &queries),
            (Ok(Frame::PullAnswer(request, answers)), true) => self.handle_pull_answer(from, request, &answers),
            (Ok(Frame::Digest(digest)), true) => {
                self.exchanges.others.insert(from, digest);
            }
            (Ok(Frame::Refused(why)), true) => self.peers.disconnect(from, &why),
            (Ok(frame), _) => {
                self.peers.disconnect(from, &format!("{} must not send {}", from.in_words(), frame.in_words()));
            }
            (Err(why), _) => self.peers.disconnect(from, &why),
        }
        Ok(())
    }

    /// Handles a request or a message of the protocol. Without a machine it is lost, as if this server were not
    /// running. If the machine refuses it, the sender is faulty: its connection is closed, and nothing else changes.
    fn take_message(&mut self, from: NodeName, payload: &Payload) {
        if let Some(engine) = &mut self.engine
            && self.peers.receive(self.clock.now(), from, payload)
            && let Err(error) = engine.take(AnyInput::Message { from, payload })
        {
            self.peers.disconnect(from, &error.to_string());
        }
    }

    fn control(&mut self, control: &Control) -> Result<(), FatalError> {
        match &mut self.engine {
            Some(engine) => Ok(engine.take(AnyInput::Control(control))?),
            None => Ok(()),
        }
    }

    /// Starts the machine with the records on the disk.
    fn start_machine(&mut self) -> Result<(), FatalError> {
        let StandaloneOptions { node, cluster, protocol, delay, .. } = &self.options;
        let remarks = Rc::clone(&self.remarks);
        let checkpoints = CheckpointOptions {
            path: self.folder.checkpoint_path(),
            interval_bytes: self.checkpoint_bytes,
            on_error: Box::new(move |error| remarks(&format!("warning: {error}"))),
            on_record: self.recorder.as_ref().map(Recorder::record_observer),
        };
        let mut program = node::server(protocol);
        if let Some(recorder) = self.recorder.take() {
            program = recorder.record(program, None, protocol.name);
        }
        let is_founder = self.founders.as_ref().is_none_or(Founders::is_founder);
        let log = self.folder.open_log()?;
        let has_log = log.has_records();
        let incarnation = self.folder.incarnation(is_founder, has_log);
        let setup = Setup {
            name: *node,
            servers: cluster.servers().collect(),
            seed: self.folder.seed(),
            incarnation,
            timeouts: Timeouts::for_delay(*delay),
            protocol_options: self.protocol_options,
        };
        let engine = self.engine.insert(Engine::start(self.clock, &program, Some((log, checkpoints)), setup)?);
        self.peers.head = self.founders.is_some().then(ChainHead::default);
        engine.update_head(&mut self.peers);
        if let Some(replica) = pulls::replica_of(Some(engine)) {
            replica.prepare_pulls();
        }
        // Messages of the new incarnation leave with the next flush, so its number is on the disk before other nodes
        // know of it.
        self.folder.begin_life(incarnation)?;
        let how = if has_log { "restarted with the data on its disk" } else { "started" };
        (self.remarks)(&format!("{} {how}", node.in_words()));
        Ok(())
    }

    /// Stores what has changed in the machine, and tells the clients and the user.
    fn note_changes(&mut self) {
        let changes = self.engine.as_mut().map(|engine| engine.shell.machine.take_changes()).unwrap_or_default();
        let before = std::mem::take(&mut self.state);
        self.state = StateChange {
            digest: changes.digest.or(before.digest),
            length: changes.length.or(before.length),
            role: changes.role.or(before.role),
            term: changes.term.or(before.term),
            queued: changes.queued.or(before.queued),
            store: Vec::new(),
        };
        self.remark_role(before.role);
        if let Some(head) = &mut self.peers.head {
            head.role = self.state.role;
        }
        let status = self.status();
        if status != self.told {
            self.told = status;
            let clients: Vec<_> = self.peers.clients().collect();
            for client in clients {
                self.peers.tell(client, &Frame::Status(status));
            }
        }
    }

    /// Prints a remark if the server now leads, no longer leads, or has become a learner.
    fn remark_role(&self, before: Option<ServerRole>) {
        let what = match (before, self.state.role) {
            (before, now) if before == now => return,
            (_, Some(ServerRole::Leader)) => "is now the leader".to_owned(),
            (Some(ServerRole::Leader), _) => "is no longer the leader".to_owned(),
            (Some(_), Some(ServerRole::Learner)) => {
                "stops voting until its next start, because other servers contradict its \
                 committed blocks: the history has forked. Keep its data directory; see `master help manual backups`"
                    .to_owned()
            }
            (None, Some(ServerRole::Learner)) if self.founders.as_ref().is_some_and(Founders::was_absent) => {
                "is a non-voting learner because the cluster was bootstrapped without it".to_owned()
            }
            // The path is absolute, because a relative path may name another directory than in the server's earlier
            // incarnation.
            (None, Some(ServerRole::Learner)) => format!(
                "is a non-voting learner because {} is not its original data directory. If the original still exists, \
                 restart the server from its previous working directory, or with --data. Otherwise see \
                 `master help manual backups`",
                self.folder.absolute_path().display()
            ),
            (_, Some(ServerRole::Candidate | ServerRole::Follower) | None) => return,
        };
        (self.remarks)(&format!("{} {what}", self.options.node.in_words()));
    }

    /// Returns the digest of the server's store.
    fn digest(&self) -> Digest {
        self.state.digest.unwrap_or_default()
    }

    fn status(&self) -> ServerStatus {
        let usable = self.peers.reachable_servers().filter(|server| !self.histories.has_forked(*server));
        ServerStatus {
            is_founded: self.engine.is_some(),
            role: self.state.role,
            term: self.state.term.unwrap_or(0),
            connected: u32::try_from(usable.count() + 1).unwrap_or(u32::MAX),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_name_that_resolves_to_loopback_gives_a_warning() {
        let said = |host: &str, place: &str| {
            let address = ServerAddress { host: host.to_owned(), port: 8001 };
            unexpectedly_local(&address, format!("{place}:8001").parse().unwrap())
        };
        for (host, place) in [("127.0.0.1", "127.0.0.1"), ("localhost", "127.0.0.1"), ("lab-1", "10.0.0.1")] {
            assert_eq!(said(host, place), None, "{host}");
        }
        assert!(said("lab-1", "127.0.1.1").unwrap().starts_with("lab-1 resolves to 127.0.1.1 on this machine"));
    }

    #[test]
    fn every_address_but_loopback_is_exposed() {
        let local = ["127.0.0.1:1", "127.0.1.1:1", "[::1]:1", "[::ffff:127.0.0.1]:1"].map(|it| it.parse().unwrap());
        assert_eq!(first_exposed(&local), None);
        for exposed in ["0.0.0.0:1", "[::]:1", "10.0.0.1:1"].map(|it| it.parse().unwrap()) {
            assert_eq!(first_exposed(&[local[0], exposed]), Some(exposed));
        }
    }
}
