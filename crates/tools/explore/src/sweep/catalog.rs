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
    /// Whether its caller goes on to write to another service. No transaction covers both calls.
    pub is_handover: bool,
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
    /// Each fault of a schedule hits another operation of the load, if there are enough.
    Spread,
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
        for key in self.handovers(log) {
            groups[indexes[&key]].is_handover = true;
        }
        groups.sort_by_key(|group| group.purpose);
        groups
    }

    /// Returns the calls of the period whose replies are followed by a write of their caller to another service.
    fn handovers(&self, log: &[SeenCall]) -> BTreeSet<CallKey> {
        let mut handovers = BTreeSet::new();
        let mut last_answered = BTreeMap::new();
        for call in log.iter().filter(|call| call.is_in_period && call.event.name.purpose != CallPurpose::Session) {
            let Some(key) = self.key_of(call) else { continue };
            if call.event.reply == Some(ReplyKind::Data) {
                last_answered.insert(call.caller, key);
            } else if call.event.reply.is_none()
                && let Some(previous) = last_answered.remove(&call.caller)
                && previous.callee != key.callee
                && call.event.name.purpose == CallPurpose::Write
            {
                handovers.insert(previous);
            }
        }
        handovers
    }

    /// Returns a write that a server makes only after the fault period. Those of health checks also come before it.
    pub fn first_late_write(&self, log: &[SeenCall]) -> Option<CallKey> {
        let period_end = log.iter().rposition(|call| call.is_in_period)?;
        let (earlier, later) = log.split_at(period_end + 1);
        let known: BTreeSet<_> = earlier.iter().filter_map(|call| self.key_of(call)).collect();
        let writes =
            later.iter().filter(|call| call.caller.is_server() && call.event.name.purpose == CallPurpose::Write);
        writes.filter_map(|call| self.key_of(call)).find(|key| !known.contains(key))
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
            is_handover: false,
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
    /// `index` is its position in the schedule.
    pub fn intercept(
        &self,
        fault: &'static InterceptFault,
        occurrence: Occurrence,
        index: usize,
    ) -> Option<InterceptAction> {
        if !self.permitted.contains(&fault) {
            return None;
        }
        let best = self.replies.first_key_value();
        let mut numbers = Vec::new();
        let mut reply = None;
        if fault.sender == CallParty::Callee {
            let (kind, replies) = best?;
            numbers.extend(1..=replies.len() as u64);
            reply = (self.replies.len() > 1).then_some(*kind);
        } else {
            numbers.extend(best.iter().flat_map(|(_, requests)| *requests).filter(|number| **number > 0));
            numbers.sort_unstable();
            if numbers.is_empty() {
                numbers.extend(1..=self.requests);
            }
        }
        let nth = match occurrence {
            Occurrence::First => *numbers.first()?,
            Occurrence::Last => *numbers.last()?,
            Occurrence::Spread => numbers[index.checked_rem(numbers.len())?],
        };
        Some(InterceptAction { call: self.key.clone(), fault, nth, reply })
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_proxy::{CallEvent, CallName};

    use super::*;

    /// Returns the groups of calls that s1 makes in turn, each given by its callee, name, purpose and reply.
    fn groups_of(calls: &[(u32, &str, CallPurpose, ReplyKind)]) -> Vec<CallGroup> {
        let mut log = Vec::new();
        for &(callee, text, purpose, kind) in calls {
            log.extend([None, Some(kind)].map(|reply| SeenCall {
                caller: NodeName::server(1),
                callee: NodeName::server(callee),
                event: CallEvent { name: CallName { text: text.into(), purpose, is_position: false }, reply },
                is_in_period: true,
                earlier_faults: 0,
            }));
        }
        let labels = (1..=3).map(NodeName::server).map(|node| (node, node.to_string())).collect();
        Parties { labels, dependencies: BTreeSet::new() }.groups(&log)
    }

    #[test]
    fn a_handover_has_data_and_precedes_a_write_to_another_service() {
        use CallPurpose::{Read, Session, Write};
        let groups = groups_of(&[
            (2, "pop", Write, ReplyKind::Data),
            (3, "begin", Session, ReplyKind::Data),
            (3, "insert", Write, ReplyKind::Data),
            (3, "commit", Write, ReplyKind::Data),
            (2, "poll", Read, ReplyKind::Empty),
            (3, "delete", Write, ReplyKind::Data),
        ]);
        let handovers = groups.iter().filter(|group| group.is_handover).map(|group| &*group.key.name);
        assert_eq!(Vec::from_iter(handovers), ["pop"]);
    }

    #[test]
    fn spread_faults_take_turns_among_the_requests_with_data() {
        let replies = [ReplyKind::Empty, ReplyKind::Data, ReplyKind::Empty, ReplyKind::Data];
        let groups = groups_of(&replies.map(|reply| (2, "pop", CallPurpose::Write, reply)));
        let nth = |index| groups[0].intercept(&InterceptFault::SLOW_REQUEST, Occurrence::Spread, index).unwrap().nth;
        assert_eq!([0, 1, 2].map(nth), [2, 4, 2]);
    }
}
