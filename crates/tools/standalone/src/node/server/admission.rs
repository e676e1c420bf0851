//! Admits or refuses nodes that have introduced themselves, and handles frames about the founding and about links.

use crate::node::bounds;
use crate::node::cluster::servers_in_words;
use crate::node::connection::ConnectionId;
use crate::node::engine::FatalError;
use crate::node::founding::{Founding, Quorum};
use crate::node::frame::{Frame, PeerLink};
use crate::node::handshake::{Handshake, HandshakeError};
use crate::node::server::RunningServer;
use splitbrain_core::base::NodeName;

impl RunningServer {
    /// Handles the introduction of a node that belongs to this cluster.
    pub(super) fn admit_or_refuse(&mut self, id: ConnectionId, other: &Handshake) -> Result<(), FatalError> {
        let is_dialed = self.peers.dialed(id).is_some();
        if let Err(error) = self.check_admission(is_dialed, other) {
            self.peers.refuse(id, Some(other.node), &error);
            return Ok(());
        }
        if let (Some(founders), Some(standing)) = (&mut self.founders, &other.standing) {
            match founders.hear(other.node, standing) {
                Ok(changed) => {
                    // The other server may found the cluster with this disk even if this server stops right now.
                    self.folder.save_members()?;
                    self.note_founding(changed)?;
                }
                Err(conflict) => {
                    self.peers.refuse(id, Some(other.node), &HandshakeError(conflict.to_string()));
                    return Ok(());
                }
            }
        }
        if !is_dialed {
            self.peers.introduce_self(id);
        }
        if let Some(session) = other.session
            && self.sessions.insert(other.node, session) != Some(session)
        {
            // If an earlier session of this client is still connected, this frame reaches it, because the new
            // connection is not admitted yet.
            self.peers.tell(other.node, &Frame::Refused(replaced(other.node)));
        }
        self.peers.admit(id, other.node);
        // This precedes the status, with which a client would begin to use this server.
        if self.peers.is_cut(other.node) {
            self.peers.tell(other.node, &Frame::Link(PeerLink::Cut));
        }
        if other.node.is_server() {
            self.greet_server(other);
        } else {
            let status = self.status();
            self.peers.tell(other.node, &Frame::Status(status));
        }
        Ok(())
    }

    /// Refuses a server that should have been dialed by this one, so that two servers have only one connection. Refuses
    /// a client if a later session with its name is connected, or if there are too many clients.
    fn check_admission(&self, is_dialed: bool, other: &Handshake) -> Result<(), HandshakeError> {
        if !is_dialed && other.node.is_server() && other.node < self.options.node {
            return Err(HandshakeError("the server with the higher id must open the connection".to_owned()));
        }
        match self.sessions.get(&other.node) {
            Some(session) if Some(*session) > other.session => Err(HandshakeError(replaced(other.node))),
            None if !other.node.is_server() && self.sessions.len() >= bounds::CLIENTS => {
                Err(HandshakeError(format!("the server has reached its limit of {} clients", bounds::CLIENTS)))
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Returns whether the machine knows a later session of a connected client, and so would ignore its requests. This is
    /// not known at the client's admission if this server is behind the others.
    pub(super) fn is_outdated(&mut self, client: NodeName) -> bool {
        let machine = self.engine.as_mut().and_then(|engine| engine.shell.machine.as_standalone());
        let latest = machine.and_then(|machine| machine.latest_session(client));
        self.sessions.get(&client).is_some_and(|session| Some(*session) < latest)
    }

    /// Tells an outdated client to exit. It cannot take a later session, because its request may already have taken effect.
    pub(super) fn refuse_outdated(&mut self, client: NodeName) {
        let why = format!(
            "a process that started later has sent requests as {}, or this one's clock is behind that one's; use another \
             id, or correct the clock",
            client.in_words()
        );
        self.peers.tell(client, &Frame::Refused(why.clone()));
        self.peers.disconnect(client, &why);
    }

    /// Sends to a newly admitted server what it may have missed.
    fn greet_server(&mut self, other: &Handshake) {
        self.forget_connection(other.node);
        // The founding record may have changed after the introductions were sent.
        let own = self.founders.as_ref().and_then(|founders| founders.standing.founding.clone());
        let theirs = other.standing.as_ref().and_then(|standing| standing.founding.as_ref());
        if let Some(founding) = own.filter(|own| theirs != Some(own)) {
            self.peers.tell(other.node, &Frame::Founding(founding));
        }
        self.peers.announce_head(other.node);
        self.peers.tell(other.node, &Frame::Digest(self.digest()));
        (self.remarks)(&format!("connected to {}", other.node.in_words()));
        self.remark_missing_founders();
    }

    /// Handles a new founding record from another server.
    pub(super) fn handle_founding(&mut self, from: NodeName, founding: Founding) -> Result<(), FatalError> {
        let Some(founders) = &mut self.founders else { return Ok(()) };
        let mut standing = founders.standing.clone();
        standing.founding = Some(founding);
        match founders.hear(from, &standing) {
            Ok(changed) => self.note_founding(changed),
            Err(conflict) => {
                self.peers.disconnect(from, &conflict.to_string());
                Ok(())
            }
        }
    }

    /// Saves a founding record that has changed, and sends it to the other servers. Starts the machine if the cluster
    /// is founded.
    pub(super) fn note_founding(&mut self, changed: Option<Founding>) -> Result<(), FatalError> {
        if let Some(founding) = changed {
            self.folder.save_founding(&founding)?;
            let servers: Vec<_> = self.peers.servers().collect();
            for server in servers {
                self.peers.tell(server, &Frame::Founding(founding.clone()));
            }
        }
        self.peers.own.standing = self.founders.as_ref().map(|founders| founders.standing.clone());
        let is_founded = self.founders.as_ref().is_none_or(|founders| founders.standing.founding.is_some());
        if is_founded && self.engine.is_none() { self.start_machine() } else { Ok(()) }
    }

    /// Prints for which servers this one waits, as long as the cluster is not founded.
    pub(super) fn remark_missing_founders(&self) {
        let (Some(founders), None) = (&self.founders, &self.engine) else { return };
        let missing = servers_in_words(&founders.missing());
        (self.remarks)(&match founders.quorum {
            Quorum::All => format!("waiting for {missing}: all servers must be connected to bootstrap the cluster"),
            Quorum::Majority => {
                format!("waiting for a majority to bootstrap the cluster; not connected yet: {missing}")
            }
        });
    }

    /// Handles a cut or mended link at the other end.
    pub(super) fn handle_link(&mut self, node: NodeName, link: PeerLink) {
        self.pulls.abort(node);
        if self.peers.set_link(node, link) {
            let what = if link == PeerLink::Cut { "cut" } else { "restored" };
            (self.remarks)(&format!("{node} has {what} the link {node} {}", self.options.node));
        }
    }
}

/// Returns the reason for which a client is refused if a later session has its name.
fn replaced(client: NodeName) -> String {
    format!("another process has connected as {}; each running client needs a unique id", client.in_words())
}
