//! Groups the requests of a run by caller, callee and name.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_commands::InterceptFault;
use splitbrain_core::base::NodeName;
use splitbrain_orchestrator::{CallParty, SeenCall};
use splitbrain_proxy::{CallPurpose, ReplyKind};

use crate::action::SelectedNodes;
use crate::action::intercept::{CallKey, InterceptAction};
use crate::plan::Plan;

/// The services of a plan, as callers and callees.
pub struct Parties {
    /// The name of each node's service, or else the list of the servers that share its `run` line.
    labels: BTreeMap<NodeName, String>,
    dependencies: BTreeSet<NodeName>,
}

/// The requests with one key in one run.
#[derive(Clone)]
pub struct CallGroup {
    pub key: CallKey,
    pub purpose: CallPurpose,
    /// How many faults the run had had before the first one that a fault would hit.
    pub earlier_faults: usize,
    /// The faults that its caller and its callee may get.
    permitted: Vec<&'static InterceptFault>,
    requests: u64,
    /// For each reply of each kind, the number of its request from 1, or 0 if the period has no such request.
    replies: BTreeMap<ReplyKind, Vec<u64>>,
}

/// Which of the requests of a group a fault hits.
#[derive(Clone, Copy)]
pub enum Occurrence {
    /// The rest of the load meets the fault.
    First,
    /// No later request repairs the damage.
    Last,
}

impl Parties {
    /// Has only the nodes that a line at the beginning of the period can name.
    pub fn of(plan: &Plan) -> Self {
        let setup: Plan = plan.lines[..plan.first_slot().position].iter().cloned().collect();
        let services = setup.services();
        let runs = setup.run_numbers();
        let label = |node: NodeName| match services.of(node) {
            Some(service) => service.name.clone(),
            None if node.is_server() => {
                let is_peer =
                    |other: &NodeName| other.is_server() && runs[other] == runs[&node] && services.of(*other).is_none();
                SelectedNodes::Only(runs.keys().copied().filter(is_peer).collect()).to_string()
            }
            None => node.to_string(),
        };
        Self { labels: runs.keys().map(|node| (*node, label(*node))).collect(), dependencies: setup.dependencies() }
    }

    pub fn key_of(&self, call: &SeenCall) -> Option<CallKey> {
        let caller = self.labels.get(&call.caller)?.clone();
        let callee = self.labels.get(&call.callee)?.clone();
        Some(CallKey { caller, callee, name: call.event.name.text.clone() })
    }

    /// Returns the groups of the fault period, those first at which a fault is most likely to do harm.
    pub fn groups(&self, log: &[SeenCall]) -> Vec<CallGroup> {
        let mut groups = Vec::new();
        let mut indexes = BTreeMap::new();
        let mut last_requests = BTreeMap::new();
        for call in log.iter().filter(|call| call.is_in_period) {
            let Some(key) = self.key_of(call) else { continue };
            let index = *indexes.entry(key.clone()).or_insert(groups.len());
            if index == groups.len() {
                groups.push(self.new_group(key, call));
            }
            let group = &mut groups[index];
            let last_request = last_requests.entry((index, call.caller, call.callee)).or_insert(0);
            if let Some(kind) = call.event.reply {
                if group.replies.keys().all(|known| kind < *known) {
                    group.earlier_faults = call.earlier_faults;
                }
                group.replies.entry(kind).or_default().push(*last_request);
            } else {
                group.requests += 1;
                *last_request = group.requests;
            }
        }
        groups.sort_by_key(|group| group.purpose);
        groups
    }

    fn new_group(&self, key: CallKey, first: &SeenCall) -> CallGroup {
        let is_permitted = |fault: &&InterceptFault| {
            let Some(victim) = fault.victim().map(|party| first.node(party)) else { return true };
            victim.is_server() && !(fault.is_abrupt() && self.dependencies.contains(&victim))
        };
        CallGroup {
            key,
            purpose: first.event.name.purpose,
            earlier_faults: first.earlier_faults,
            permitted: InterceptFault::ALL.into_iter().filter(is_permitted).collect(),
            requests: 0,
            replies: BTreeMap::new(),
        }
    }
}

impl CallGroup {
    /// Returns whether the known groups lack this call, or have it only as a poll that finds nothing.
    pub fn adds_to(&self, known: &[Self]) -> bool {
        let has_data = |group: &Self| group.replies.contains_key(&ReplyKind::Data);
        !known.iter().any(|other| other.key == self.key && (has_data(other) || !has_data(self)))
    }

    /// Returns the line for a fault, unless it cannot happen here. It avoids polls that have found nothing.
    pub fn intercept(&self, fault: &'static InterceptFault, occurrence: Occurrence) -> Option<InterceptAction> {
        if !self.permitted.contains(&fault) {
            return None;
        }
        let best = self.replies.first_key_value();
        let (first, last, reply) = if fault.sender == CallParty::Callee {
            let (kind, replies) = best?;
            (1, replies.len() as u64, (self.replies.len() > 1).then_some(*kind))
        } else {
            let answered = best.iter().flat_map(|(_, requests)| requests.iter().copied()).filter(|number| *number > 0);
            (answered.clone().min().unwrap_or(1), answered.max().unwrap_or(self.requests), None)
        };
        let nth = match occurrence {
            Occurrence::First => first,
            Occurrence::Last => last,
        };
        (last > 0).then(|| InterceptAction { call: self.key.clone(), fault, nth, reply })
    }
}
