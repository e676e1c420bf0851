//! Says which servers a client could reach, and whether those were enough.
//!
//! Only cuts, deaths and pauses count as obstacles. Other faults may stop messages too, so no sentence claims that a
//! message would have arrived.

use std::collections::BTreeSet;

use splitbrain_core::base::{NodeName, Time, counted, listed};
use splitbrain_core::trace::EventHeader;

use crate::explanation::facts::{Explainer, ServersNeeded};
use crate::explanation::fault_record::{FaultRecord, FaultTarget};
use crate::explanation::journal::OperationRecord;

/// The most changes of the topology during one operation that are examined. Each reads all faults.
const MAX_TOPOLOGY_CHANGES: usize = 100;

/// A part of an operation's time in which its client has lacked the servers that it needs.
struct Shortage {
    description: String,
    begun: Time,
    ended: Time,
}

/// The cluster at one event.
struct Topology<'j> {
    faults: &'j FaultRecord,
    event: u64,
    cuts: BTreeSet<(NodeName, NodeName)>,
}

impl<'j> Topology<'j> {
    fn at(faults: &'j FaultRecord, event: u64) -> Self {
        Self { faults, event, cuts: faults.cut_links(event) }
    }

    /// Returns what keeps a node from exchanging messages with a server.
    fn obstacle(&self, node: NodeName, server: NodeName) -> Option<&'static str> {
        let has_fault = |target| {
            let mut periods = self.faults.periods().iter();
            periods.any(|period| period.target == target && period.overlaps(self.event, self.event))
        };
        if !self.faults.has_started(server, self.event) {
            Some("not started")
        } else if has_fault(FaultTarget::Down(server)) {
            Some("down")
        } else if has_fault(FaultTarget::Paused(server)) {
            Some("paused")
        } else if self.cuts.contains(&(node, server)) {
            Some("cut off")
        } else if self.cuts.contains(&(server, node)) {
            Some("cut off for responses")
        } else {
            None
        }
    }

    fn reached_by(&self, node: NodeName, servers: &[NodeName]) -> Vec<NodeName> {
        servers.iter().copied().filter(|server| self.obstacle(node, *server).is_none()).collect()
    }

    /// Returns the servers that a node could reach itself, or through other servers.
    fn reached_indirectly_by(&self, node: NodeName, servers: &[NodeName]) -> Vec<NodeName> {
        let mut reached = self.reached_by(node, servers);
        let mut next = 0;
        while let Some(&server) = reached.get(next) {
            let mut further = self.reached_by(server, servers);
            further.retain(|other| !reached.contains(other));
            reached.append(&mut further);
            next += 1;
        }
        reached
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
    /// Describes what the client of an operation could reach since it `begun`.
    pub(super) fn describe_reach(&self, record: &OperationRecord, begun: EventHeader) -> Vec<String> {
        let last = record.last_event();
        let mut lines = Vec::from_iter(self.describe_servers(record, begun));
        let mut absent = self.members.clone();
        absent.retain(|member| !self.journal.faults.has_started(*member, last));
        if self.needed == ServersNeeded::Quorum && !absent.is_empty() {
            lines.push(format!(
                "a later line starts {}; under consensus, a server is a member from the beginning, and counts toward \
                 the quorum",
                listed(&absent)
            ));
        }
        lines
    }

    /// Returns whether a cut, a death or a pause explains that an operation has no response at its end.
    pub fn lacked_servers(&self, index: usize) -> bool {
        let record = &self.journal.operations()[index];
        self.describe_missing_servers(record, &self.topology_at(record.last_event())).is_some()
    }

    /// Describes the longest time in which the client has lacked servers, or else that it had enough.
    fn describe_servers(&self, record: &OperationRecord, begun: EventHeader) -> Option<String> {
        let mut moments = self.journal.faults.topology_changes(begun.event, record.last_event());
        if moments.len() > MAX_TOPOLOGY_CHANGES {
            return None;
        }
        moments.insert(0, begun);
        let end = record.end.as_ref().map_or(self.now, |end| end.moment.at);
        let mut shortages: Vec<Shortage> = Vec::new();
        for (index, moment) in moments.iter().enumerate() {
            let Some(description) = self.describe_missing_servers(record, &self.topology_at(moment.event)) else {
                continue;
            };
            let ended = moments.get(index + 1).map_or(end, |next| next.at);
            match shortages.last_mut() {
                Some(last) if last.description == description && last.ended == moment.at => last.ended = ended,
                Some(_) | None => shortages.push(Shortage { description, begun: moment.at, ended }),
            }
        }
        Some(match shortages.into_iter().max_by_key(|shortage| shortage.ended.0 - shortage.begun.0) {
            // Such a fault may have stopped all messages, too.
            None if self.journal.faults.has_other_link_fault(begun.event, record.last_event()) => return None,
            None => self.describe_available_servers(record, &self.topology_at(record.last_event())),
            Some(shortage) if shortage.begun == begun.at && shortage.ended == end => shortage.description,
            Some(Shortage { description, begun, ended }) => {
                format!("from {} to {}, {description}", begun.in_words(), ended.in_words())
            }
        })
    }

    /// Returns in words that the client has lacked the servers that it needs, if it has.
    fn describe_missing_servers(&self, record: &OperationRecord, topology: &Topology<'_>) -> Option<String> {
        let client = record.client;
        let reached = topology.reached_by(client, &self.members);
        if let Some(server) = self.own_server(record) {
            let obstacle = topology.obstacle(client, server)?;
            let remedy = reached.first().map(|other| format!("; `joinClient {client} {other}` would move it"));
            let remedy = remedy.unwrap_or_default();
            return Some(format!("{client} uses only its own server {server}, which was {obstacle}{remedy}"));
        }
        let obstacles = topology.obstacles(client, &self.members);
        // Servers may forward requests, so any server of the component may be the one with a quorum.
        let component = topology.reached_indirectly_by(client, &self.members);
        let Some(best) = component.iter().map(|server| topology.reached_by(*server, &self.members).len()).max() else {
            return Some(format!("{client} could reach no server{obstacles}"));
        };
        if self.needed != ServersNeeded::Quorum || best >= self.quorum {
            return None;
        }
        let has_inner_cuts = best < reached.len();
        let reached = listed(&reached);
        let best = counted(best as u64, "connected server");
        let outcome = if has_inner_cuts { "cuts between those left it" } else { "that gave it" };
        let quorum = self.quorum;
        let members = self.members.len();
        Some(format!(
            "{client} could reach {reached}{obstacles}; {outcome} {best}, but the quorum is {quorum} of {members}"
        ))
    }

    fn describe_available_servers(&self, record: &OperationRecord, topology: &Topology<'_>) -> String {
        let client = record.client;
        let reached = topology.reached_by(client, &self.members);
        let goal = match self.own_server(record) {
            Some(server) => format!("its server {server}"),
            None if self.needed == ServersNeeded::Quorum => {
                format!("a quorum ({} of {} members)", self.quorum, self.members.len())
            }
            None => listed(&reached),
        };
        if self.needed == ServersNeeded::Quorum && reached.len() < self.quorum {
            let obstacles = topology.obstacles(client, &self.members);
            return format!("{client} could reach {}{obstacles}, and {goal} only through forwarding", listed(&reached));
        }
        let may_have_chosen_badly = !self.knows_servers && reached.len() < self.members.len();
        let caveat = if may_have_chosen_badly { ", but its program chooses which servers it asks" } else { "" };
        format!("{client} was not cut off from {goal}{caveat}")
    }

    /// Returns the only server that the client could use, if there is one.
    fn own_server(&self, record: &OperationRecord) -> Option<NodeName> {
        if self.needed != ServersNeeded::OwnServer || !self.knows_servers {
            return None;
        }
        record.end.as_ref().and_then(|end| end.server).or(record.joined)
    }

    fn topology_at(&self, event: u64) -> Topology<'_> {
        Topology::at(&self.journal.faults, event)
    }
}
