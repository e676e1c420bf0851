//! Says which servers a client could reach, and whether those were enough.
//!
//! Only cuts, deaths and pauses count as obstacles. Other faults may stop messages too, so no sentence claims that a
//! message would have arrived.

use std::collections::BTreeSet;

use splitbrain_core::base::{NodeName, counted, listed};

use crate::explanation::facts::{Explainer, ServersNeeded};
use crate::explanation::journal::{FaultTarget, OperationRecord, RunJournal};

/// The cluster at one event.
struct Topology<'j> {
    journal: &'j RunJournal,
    event: u64,
    cuts: BTreeSet<(NodeName, NodeName)>,
}

impl<'j> Topology<'j> {
    fn at(journal: &'j RunJournal, event: u64) -> Self {
        Self { journal, event, cuts: journal.cut_links(event) }
    }

    /// Returns what keeps a node from exchanging messages with a server.
    fn obstacle(&self, node: NodeName, server: NodeName) -> Option<&'static str> {
        let has_fault = |target| {
            let mut periods = self.journal.periods().iter();
            periods.any(|period| period.target == target && period.overlaps(self.event, self.event))
        };
        if !self.journal.has_started(server, self.event) {
            Some("not started")
        } else if has_fault(FaultTarget::Down(server)) {
            Some("down")
        } else if has_fault(FaultTarget::Paused(server)) {
            Some("paused")
        } else if self.cuts.contains(&(node, server)) || self.cuts.contains(&(server, node)) {
            Some("cut off")
        } else {
            None
        }
    }

    fn reached_by(&self, node: NodeName, servers: &[NodeName]) -> Vec<NodeName> {
        servers.iter().copied().filter(|server| self.obstacle(node, *server).is_none()).collect()
    }

    /// Returns the servers that a node could not reach, by reason: ` (down: s1 s2; cut off: s3)`.
    fn obstacles(&self, node: NodeName, servers: &[NodeName]) -> String {
        let reasons: BTreeSet<_> = servers.iter().filter_map(|server| self.obstacle(node, *server)).collect();
        let describe = |reason: &str| {
            let has_reason = |server: &&NodeName| self.obstacle(node, **server) == Some(reason);
            let names: Vec<_> = servers.iter().filter(has_reason).map(ToString::to_string).collect();
            format!("{reason}: {}", names.join(" "))
        };
        let parts: Vec<_> = reasons.into_iter().map(describe).collect();
        if parts.is_empty() { String::new() } else { format!(" ({})", parts.join("; ")) }
    }
}

impl Explainer<'_> {
    /// Describes what the client of an operation could reach at its `last` event, or else at its `first`.
    pub(super) fn describe_reach(&self, record: &OperationRecord, first: u64, last: u64) -> Vec<String> {
        let at_end = Topology::at(self.journal, last.min(u64::MAX - 1));
        let mut lines = vec![self.find_lack(record, &at_end).unwrap_or_else(|| {
            match self.find_lack(record, &Topology::at(self.journal, first)) {
                Some(lack) => format!("when it began, {lack}"),
                None => self.describe_open_way(record, &at_end),
            }
        })];
        let absent: Vec<_> =
            self.members.iter().copied().filter(|member| !self.journal.has_started(*member, last)).collect();
        if self.needed == ServersNeeded::Quorum && !absent.is_empty() {
            lines.push(format!(
                "a later line starts {}; under consensus, a server is a member from the beginning, and counts toward \
                 the quorum",
                listed(&absent)
            ));
        }
        lines
    }

    /// Returns whether a cut, a death or a pause explains that an operation has no response.
    pub fn lacked_servers(&self, index: usize) -> bool {
        let record = &self.journal.operations()[index];
        let last = record.end.as_ref().map_or(u64::MAX - 1, |end| end.moment.event);
        self.find_lack(record, &Topology::at(self.journal, last)).is_some()
    }

    /// Returns in words that the client has lacked the servers that it needs, if it has.
    fn find_lack(&self, record: &OperationRecord, topology: &Topology<'_>) -> Option<String> {
        let client = record.client;
        if let Some(server) = self.own_server(record) {
            let obstacle = topology.obstacle(client, server)?;
            let other = topology.reached_by(client, &self.members).first().copied();
            let remedy =
                other.map(|other| format!("; `joinClient {client} {other}` would move it")).unwrap_or_default();
            return Some(format!("{client} uses only its own server {server}, which was {obstacle}{remedy}"));
        }
        let reached = topology.reached_by(client, &self.members);
        let obstacles = topology.obstacles(client, &self.members);
        let Some(best) = reached.iter().map(|server| topology.reached_by(*server, &self.members).len()).max() else {
            return Some(format!("{client} could reach no server{obstacles}"));
        };
        if self.needed != ServersNeeded::Quorum || best >= self.quorum() {
            return None;
        }
        let reached = listed(&reached);
        let best = counted(best as u64, "connected server");
        let quorum = self.quorum();
        let members = self.members.len();
        Some(format!(
            "{client} could reach {reached}{obstacles}; that gave it {best}, but the quorum is {quorum} of {members}"
        ))
    }

    fn describe_open_way(&self, record: &OperationRecord, topology: &Topology<'_>) -> String {
        let client = record.client;
        let goal = match self.own_server(record) {
            Some(server) => format!("its server {server}"),
            None if self.needed == ServersNeeded::Quorum => {
                format!("a quorum of {} of the {} members", self.quorum(), self.members.len())
            }
            None => listed(&topology.reached_by(client, &self.members)),
        };
        format!("no cut, death or pause kept {client} from {goal}")
    }

    /// Returns the only server that the client could use, if there is one.
    fn own_server(&self, record: &OperationRecord) -> Option<NodeName> {
        if self.needed == ServersNeeded::OwnServer && self.knows_servers { record.end.as_ref()?.server } else { None }
    }

    fn quorum(&self) -> usize {
        self.members.len() / 2 + 1
    }
}
