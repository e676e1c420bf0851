//! Decides whether servers serve a workload: whether its reads and its writes succeed.

use std::collections::BTreeSet;
use std::fmt::{self, Display, Formatter};

use serde_json::Value as Json;
use splitbrain_checker::history::{Call, CallOutcome};
use splitbrain_core::base::{NodeName, Time};

use crate::state::workload::WorkloadRun;

/// After this many requests of its own choice without a read, or without a write, a workload is taken to have none.
const SAMPLE: usize = 32;

/// The requests that each server must serve. For the others, one server is enough.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EachServes {
    /// Every server responds, but may reject requests.
    Responses,
    /// Replicas serve reads, and only some servers take writes.
    Reads,
    /// Every server serves reads and writes.
    All,
}

impl EachServes {
    /// All values, the weakest first.
    pub const VALUES: [Self; 3] = [Self::Responses, Self::Reads, Self::All];

    /// Returns the word in scripts.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Responses => "responds",
            Self::Reads => "reads",
            Self::All => "all",
        }
    }
}

/// The service that is expected of some servers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServiceGoal {
    /// `None` for all servers of the workload.
    pub servers: Option<Vec<NodeName>>,
    /// `None` if one server is enough for any request.
    pub each: Option<EachServes>,
}

impl ServiceGoal {
    /// Returns whether this server could give a service that is missing.
    pub fn could_give(&self, server: NodeName, missing: MissingService) -> bool {
        match missing.server {
            Some(owing) => owing == server,
            None => self.servers.as_ref().is_none_or(|servers| servers.contains(&server)),
        }
    }
}

/// The part of a workload by which a probe is judged.
#[derive(Clone, Copy, Debug)]
pub struct ProbePeriod {
    /// The index of its first request in `operations`.
    pub first: usize,
    /// When half of its time has passed. A later request that is still open at the end says nothing against a server.
    pub halfway: Time,
}

/// Requests that have not succeeded yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MissingService {
    /// `None` for a response of any kind.
    pub is_read: Option<bool>,
    /// `None` if no server has served them.
    pub server: Option<NodeName>,
}

impl Display for MissingService {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let what = match self.is_read {
            Some(true) => "no read succeeded",
            Some(false) => "no write succeeded",
            None => "no request was served or rejected",
        };
        match self.server {
            Some(server) if server.is_server() => write!(f, "{what} on {server}"),
            Some(client) => write!(f, "{what} through the driver of {client}"),
            None => write!(f, "{what} on any server"),
        }
    }
}

impl WorkloadRun {
    /// Returns whether a request only reads. A transaction does if all of its micro-operations are reads.
    pub(super) fn is_read(&self, request: &Json) -> bool {
        let steps = request["txn"].as_array();
        self.workload.changes_nothing(request) || steps.is_some_and(|steps| steps.iter().all(|step| step[0] == "r"))
    }

    /// Returns the servers that get requests before the final ones.
    pub fn servers(&self) -> BTreeSet<NodeName> {
        self.active_clients().map(|(_, client)| client.server).collect()
    }

    /// Returns the servers at which a read (a write, if `is_read` is false) has succeeded among `operations[first..]`.
    pub fn serving(&self, first: usize, is_read: bool) -> BTreeSet<NodeName> {
        self.served(first, is_read).map(Call::asked).collect()
    }

    /// Returns the reads (the writes, if `is_read` is false) that have succeeded among `operations[first..]`.
    pub fn served(&self, first: usize, is_read: bool) -> impl Iterator<Item = &Call> {
        self.operations.iter().skip(first).filter(move |call| {
            // A server that cannot write may still refuse a compare-and-set.
            let is_served = if is_read { call.shows_state() } else { call.succeeded().is_some() };
            is_served && self.is_read(call.body()) == is_read
        })
    }

    /// Returns what `operations[first..]` lack for a goal, writes first.
    pub fn missing_service(&self, first: usize, goal: &ServiceGoal) -> Vec<MissingService> {
        let servers = match &goal.servers {
            Some(servers) => servers.iter().copied().collect(),
            None => self.servers(),
        };
        let owing = &servers - &self.optional_servers;
        // One driver that works must not hide another that is stuck.
        let each = if self.has_drivers() { Some(EachServes::All) } else { goal.each };
        let has_sample = self.operations.len() - self.loaded_writes >= SAMPLE;
        let mut missing = Vec::new();
        for is_read in [false, true] {
            let is_sent = self.operations.iter().any(|call| self.is_read(call.body()) == is_read);
            if !is_sent && has_sample || is_read && self.workload.only_writes() {
                continue;
            }
            let each_must_serve = match each {
                Some(EachServes::All) => true,
                Some(EachServes::Reads) => is_read,
                Some(EachServes::Responses) | None => false,
            };
            let serving = self.serving(first, is_read);
            if serving.is_disjoint(&servers) && (owing.is_empty() || !self.has_drivers()) {
                missing.push(MissingService { is_read: Some(is_read), server: None });
            } else if each_must_serve {
                for &server in owing.difference(&serving) {
                    missing.push(MissingService { is_read: Some(is_read), server: Some(server) });
                }
            }
        }
        if each == Some(EachServes::Responses) {
            for &server in &owing {
                if !self.has_responded(first, server) {
                    missing.push(MissingService { is_read: None, server: Some(server) });
                }
            }
        }
        missing
    }

    /// Returns whether a probe has made no request for a missing service in time, although its servers have served
    /// others.
    pub fn is_untried(&self, probe: ProbePeriod, goal: &ServiceGoal, missing: MissingService) -> bool {
        let Some(is_read) = missing.is_read else { return false };
        let is_relevant = |call: &&Call| goal.could_give(call.asked(), missing);
        let has_had_time = |call: &&Call| call.ended.is_some() || call.begun.at <= probe.halfway;
        let mut requests = self.operations[probe.first..].iter().filter(is_relevant).filter(has_had_time);
        let is_tried = requests.any(|call| self.is_read(call.body()) == is_read);
        !is_tried && self.served(probe.first, !is_read).any(|call| is_relevant(&call))
    }

    /// Returns whether a server has served or rejected any of `operations[first..]`.
    fn has_responded(&self, first: usize, server: NodeName) -> bool {
        let mut calls = self.operations.iter().skip(first);
        calls.any(|call| call.asked() == server && call.outcome != CallOutcome::Unknown)
    }
}
