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
    /// Whether its name does not tell operations apart.
    pub is_position: bool,
    /// The faults that its caller, its callee and its protocol allow.
    permitted: Vec<&'static InterceptFault>,
    requests: u64,
    /// The IDs of its requests, with those that began before the period, and of its pushes.
    ids: BTreeSet<u64>,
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
    /// The one with this number, from 1.
    Nth(usize),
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
            group.ids.insert(call.event.id);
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

    /// Returns the writes that servers make only after the fault period. Those of health checks also come before it.
    pub fn late_writes(&self, log: &[SeenCall]) -> Vec<CallKey> {
        let (earlier, later) = split_after_period(log);
        let known: BTreeSet<_> = earlier.iter().filter_map(|call| self.key_of(call)).collect();
        let writes =
            later.iter().filter(|call| call.caller.is_server() && call.event.name.purpose == CallPurpose::Write);
        writes.filter_map(|call| self.key_of(call)).filter(|key| !known.contains(key)).collect()
    }

    /// Returns the calls of a part of a log, as a report has them.
    pub fn names(&self, log: &[SeenCall]) -> BTreeSet<String> {
        log.iter().filter_map(|call| self.key_of(call)).map(|key| key.to_string()).collect()
    }

    /// Returns which request of its group the last fault at this call has hit, from 1.
    pub fn trapped_request(&self, log: &[SeenCall], key: &CallKey) -> Option<u64> {
        let of_group = || log.iter().filter(|call| call.is_in_period && self.key_of(call).as_ref() == Some(key));
        let trapped = of_group().rfind(|call| call.is_trapped)?;
        let ids: BTreeSet<_> = of_group().map(|call| call.event.id).collect();
        Some(ids.range(..=trapped.event.id).count() as u64)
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
            is_position: first.event.name.is_position,
            permitted: InterceptFault::ALL
                .into_iter()
                .filter(is_permitted)
                .filter(|it| it.applies_to(&first.event))
                .collect(),
            ids: BTreeSet::new(),
            requests: 0,
            replies: BTreeMap::new(),
        }
    }
}

/// Splits a log after its last call in the fault period.
pub fn split_after_period(log: &[SeenCall]) -> (&[SeenCall], &[SeenCall]) {
    log.split_at(log.iter().rposition(|call| call.is_in_period).map_or(log.len(), |last| last + 1))
}

impl CallGroup {
    pub fn request_count(&self) -> u64 {
        self.ids.len() as u64
    }

    /// Returns whether a fault at this group would hit the same operation in a round in which the group is `other`.
    pub fn hits_alike(&self, other: &Self, action: &InterceptAction) -> bool {
        let has_same_kinds = self.replies.keys().eq(other.replies.keys());
        if action.fault.sender == CallParty::Caller {
            // Which poll finds something depends on the moment at which the round begins.
            let is_poll = self.replies.len() > 1;
            return !is_poll && has_same_kinds && self.requests == other.requests;
        }
        let count = |group: &Self| -> usize {
            let matching = group.replies.iter().filter(|(kind, _)| action.reply.is_none_or(|wanted| wanted == **kind));
            matching.map(|(_, replies)| replies.len()).sum()
        };
        count(self) == count(other) && (action.reply.is_some() || has_same_kinds)
    }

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
        } else if matches!(occurrence, Occurrence::Nth(_)) {
            numbers.extend(1..=self.requests);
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
            Occurrence::Nth(nth) => *numbers.get(nth - 1)?,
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
        for (id, &(callee, text, purpose, kind)) in (0..).zip(calls) {
            log.extend([None, Some(kind)].map(|reply| SeenCall {
                caller: NodeName::server(1),
                callee: NodeName::server(callee),
                event: CallEvent {
                    name: CallName { text: text.into(), purpose, is_position: false },
                    reply,
                    id,
                    request: text.into(),
                    expects_http_response: false,
                    truncated_length: 0,
                },
                is_trapped: false,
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
