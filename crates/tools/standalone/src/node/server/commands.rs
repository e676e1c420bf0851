//! Commands from the console of a server. They run on the server's thread, between two turns.

use std::collections::BTreeSet;

use tokio::sync::{mpsc, oneshot};

use crate::node::engine::Engine;
use crate::node::frame::{Frame, PeerLink};
use crate::node::nomination::Nominee;
use crate::node::server::RunningServer;
use splitbrain_core::base::{NodeName, Verdict, limits};
use splitbrain_core::ledger::BlockRecord;
use splitbrain_core::wire::ServerRole;
use splitbrain_core::wire::control::{Inspect, InspectOk, Part};
use splitbrain_protocols::node::log::LogError;

/// A command, as a function that the server's thread calls.
pub(super) type ServerTask = Box<dyn FnOnce(&mut RunningServer) + Send>;

/// Sends commands to a server from other threads. The server continues when all handles are dropped.
#[derive(Clone)]
pub struct ServerHandle(pub(super) mpsc::Sender<ServerTask>);

impl ServerHandle {
    /// Runs `question` on the server's thread, and waits for the answer. Returns `None` if the server has left.
    pub fn ask<T: Send + 'static>(&self, question: impl FnOnce(&mut RunningServer) -> T + Send + 'static) -> Option<T> {
        let (answer, answered) = oneshot::channel();
        // The caller may have stopped waiting.
        let command = move |server: &mut RunningServer| drop(answer.send(question(server)));
        self.0.blocking_send(Box::new(command)).ok()?;
        answered.blocking_recv().ok()
    }
}

/// The other nodes, as a server sees them. Each list is in ascending order, and no node is in two of them.
#[derive(Debug)]
pub struct PeerStates {
    /// The servers and clients that are connected over links that are not cut.
    pub connected: Vec<NodeName>,
    /// The servers without a connection, which are dialed or awaited.
    pub not_connected: Vec<NodeName>,
    /// The nodes to which the link is cut.
    pub cut: Vec<NodeName>,
}

impl RunningServer {
    /// Ends the server after this turn. The process then ends with this verdict.
    pub fn leave(&mut self, verdict: Verdict) {
        self.verdict = Some(verdict);
    }

    /// Returns the next decided blocks after the first `skip`, up to the height `end`: so few that reading them does not
    /// hold up the server.
    /// They end before a block that is damaged or cannot be read, and the error follows. The server can continue.
    pub fn blocks(&mut self, skip: u64, end: u64) -> (Vec<BlockRecord>, Result<(), LogError>) {
        let Some(Engine { shell, .. }) = &mut self.engine else { return (Vec::new(), Ok(())) };
        let chain = shell.machine.as_standalone().expect("all built-in servers can run standalone").chain();
        let records = (skip + 1..).zip(chain.read(skip, end)).map(|(height, block)| block.record(height));
        (limits::piece(records, BlockRecord::encoded_bytes).0, shell.check_archive())
    }

    /// Returns the entries of a part of the machine's state after the first `skip`. They must all be in memory.
    ///
    /// # Errors
    /// The protocol has no such part, or the cluster is not founded. The reason is given in words.
    pub(crate) fn inspect<T>(
        &self,
        part: Part,
        skip: u64,
        entries: impl Fn(InspectOk) -> Option<Vec<T>>,
    ) -> Result<Vec<T>, String> {
        let mut all = Vec::new();
        loop {
            let question = Inspect { msg_id: 0, part, skip: skip + all.len() as u64 };
            let piece = self.engine.as_ref().and_then(|engine| engine.shell.machine.inspect(&question));
            let piece = piece.ok_or_else(|| self.nothing_to_show())?;
            let has_more = piece.more;
            all.extend(entries(piece).ok_or_else(|| self.nothing_to_show())?);
            if !has_more {
                return Ok(all);
            }
        }
    }

    /// Returns the role of the server, its term or the number of its ballot, and how many requests and blocks wait at it
    /// to be decided.
    ///
    /// # Errors
    /// The protocol has no roles, or the cluster is not founded. The reason is given in words.
    pub(crate) fn role(&self) -> Result<(ServerRole, u64, u64), String> {
        let role = self.state.role.ok_or_else(|| self.nothing_to_show())?;
        Ok((role, self.state.term.unwrap_or(0), self.state.queued.unwrap_or(0)))
    }

    /// Returns the number of blocks in the server's chain.
    ///
    /// # Errors
    /// The cluster is not founded. The reason is given in words.
    pub(crate) fn depth(&self) -> Result<u64, String> {
        self.state.length.ok_or_else(|| self.nothing_to_show())
    }

    /// Returns the reason for which a part of the state cannot be shown.
    fn nothing_to_show(&self) -> String {
        match self.engine {
            None => "nothing to show: the cluster is not bootstrapped yet".to_owned(),
            Some(_) => {
                let protocol = self.options.protocol.name;
                format!("nothing to show: {protocol} servers do not keep this kind of state")
            }
        }
    }

    /// Returns the nodes to which the link is cut.
    #[must_use]
    pub fn cut_links(&self) -> Vec<NodeName> {
        self.peers.cut_nodes().collect()
    }

    /// Cuts or restores the link to a server or client, in both directions. Returns whether that is a change.
    pub fn set_link(&mut self, other: NodeName, link: PeerLink) -> bool {
        self.peers.tell(other, &Frame::Link(link));
        if !other.is_server() {
            // A client forgets the status of a server that cuts the link, and needs it to use that server again.
            self.peers.tell(other, &Frame::Status(self.status()));
        }
        self.pulls.abort(other);
        self.peers.set_link(other, link)
    }

    /// Cuts the links to `but`, and restores all others. Returns which nodes are connected then.
    pub fn connect(&mut self, but: &BTreeSet<NodeName>) -> PeerStates {
        let own = self.options.node;
        for other in but.iter().filter(|other| **other != own) {
            self.set_link(*other, PeerLink::Cut);
        }
        for other in self.cut_links().into_iter().filter(|other| !but.contains(other)) {
            self.set_link(other, PeerLink::Open);
        }
        let mut others: BTreeSet<_> = self.options.cluster.servers().chain(self.peers.clients()).collect();
        others.retain(|other| *other != own && !self.peers.is_cut(*other));
        let (connected, not_connected) = others.into_iter().partition(|other| self.peers.is_connected(*other));
        PeerStates { connected, not_connected, cut: self.cut_links() }
    }

    /// Asks a server to lead, which may be this one. Returns the reason if it cannot be asked.
    pub fn nominate(&mut self, server: NodeName) -> Option<String> {
        let is_own = server == self.options.node;
        let nominee = Nominee {
            server,
            is_connected: is_own || self.peers.is_connected(server),
            is_cut: self.peers.is_cut(server),
            is_founded: self.engine.is_some(),
            // Only the role of this server is known here. Another server that cannot lead ignores the request.
            role: if is_own { self.state.role } else { None },
        };
        let objection = nominee.objection(self.options.protocol);
        match objection {
            Some(_) => {}
            None if is_own => self.is_nominated = true,
            None => self.peers.tell(server, &Frame::Nominate),
        }
        objection
    }
}
