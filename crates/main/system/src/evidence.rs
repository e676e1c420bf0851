//! Collects the evidence that `verify` checks: the operations of clients, and events that leave no trace in the state
//! of nodes.
//!
//! Observers of the trace collect it from the beginning of the run, if a command of the script will need it.

use std::cell::{Ref, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use splitbrain_checker::consistency::may_be_current;
use splitbrain_checker::history::{Call, CallLog, History, Request, on_keys};
use splitbrain_core::base::{NodeName, SystemError, Time, counted};
use splitbrain_core::store::Value;
use splitbrain_core::trace::{
    Event, EventHeader, Interest, Measure, MessageEvent, NodeEvent, Observer, Problem, is_heartbeat,
};
use splitbrain_core::wire::ServerRole;

use splitbrain_orchestrator::SimulatedCluster;

/// The evidence of a run. Clones share it.
#[derive(Clone)]
pub struct Evidence {
    log: Rc<RefCell<CallLog>>,
    /// The operations on keys, and the number of the last log entry that they cover. They are computed again only if
    /// the log has grown.
    on_keys: Rc<RefCell<(u64, Rc<[Call]>)>>,
    /// The events in which the reads of `verify all` began.
    read_back: Rc<RefCell<BTreeSet<u64>>>,
    notes: Rc<RefCell<RunNotes>>,
}

/// The events of a run besides the operations of clients.
#[derive(Default)]
pub struct RunNotes {
    /// The leaders of each term, each with the time at which it first reported that it leads.
    pub leaders: BTreeMap<u64, BTreeMap<NodeName, Time>>,
    /// The counts of messages, by recipient and by type. The types of a recipient are in ascending order.
    messages: BTreeMap<NodeName, Vec<(String, DeliveryCounts)>>,
    /// The last role and term that each server reported in its current incarnation.
    roles: BTreeMap<NodeName, (Option<ServerRole>, Option<u64>)>,
    /// The caller that reads writes back, and the number of messages that it has sent or was sent.
    reader: Option<NodeName>,
    reader_messages: u64,
    /// The number of lost messages, without heartbeats.
    lost: u64,
    deaths: u64,
    pauses: u64,
}

/// The counts of messages of one type to one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DeliveryCounts {
    /// The number of messages that were sent, with duplicates.
    pub sent: u64,
    /// The number of messages that arrived.
    pub arrived: u64,
    /// The number of messages that were lost.
    pub lost: u64,
}

impl Evidence {
    /// Adds the observers that collect the evidence of a run.
    pub(crate) fn begin(cluster: &mut SimulatedCluster) -> Self {
        let (writer, log) = History::in_memory();
        let notes = Rc::<RefCell<RunNotes>>::default();
        cluster.add_observer_for_attempt(Box::new(writer));
        cluster.add_observer_for_attempt(Box::new(NoteTaker(Rc::clone(&notes))));
        Self { log, on_keys: Rc::default(), read_back: Rc::default(), notes }
    }

    /// Returns the operations on keys, in the order in which they began. The reads with which `verify all` has looked
    /// for lost writes are left out: it has judged them, and later checks count only what the script knows of.
    pub fn operations(&self) -> Rc<[Call]> {
        let all = self.operations_with_read_back();
        let read_back = self.read_back.borrow();
        if read_back.is_empty() {
            return all;
        }
        all.iter().filter(|call| !read_back.contains(&call.event)).cloned().collect()
    }

    /// Notes that the call that begins in this event reads a write back. `caller` is the client that exists for that.
    pub(crate) fn note_read_back(&self, event: u64, caller: Option<NodeName>) {
        self.notes.borrow_mut().reader = caller;
        self.read_back.borrow_mut().insert(event);
    }

    /// Returns all operations on keys, including those reads.
    pub fn operations_with_read_back(&self) -> Rc<[Call]> {
        let (last, calls) = &mut *self.on_keys.borrow_mut();
        let log = self.log.borrow();
        if *last < log.last {
            *last = log.last;
            *calls = on_keys(&log.calls).into();
        }
        Rc::clone(calls)
    }

    /// Returns the position of the last entry in the history.
    pub fn position(&self) -> u64 {
        self.log.borrow().last
    }

    /// Returns whether a key may hold this value now, or has been overwritten for certain.
    pub fn may_be_current(&self, key: &Value, found: Option<&Value>) -> bool {
        may_be_current(self.log.borrow().calls.iter().rev(), key, found)
    }

    /// Returns the operations of clients that the script has joined.
    pub fn operations_of_joined_clients(&self) -> Vec<Call> {
        let log = self.log.borrow();
        log.calls.iter().filter(|call| matches!(call.request, Request::Operation(_))).cloned().collect()
    }

    /// Returns the operations on the keys that no workload has used. A workload judges its keys itself.
    pub fn operations_outside_workloads(&self) -> Vec<Call> {
        let all = self.operations();
        let of_workloads = all.iter().filter(|call| call.workload.is_some());
        let taken: BTreeSet<_> = of_workloads.map(|call| call.operation().key()).collect();
        all.iter().filter(|call| !taken.contains(call.operation().key())).cloned().collect()
    }

    /// Returns whether a server has got a request that is no operation on a key, and whose effect is therefore unknown.
    pub fn has_other_requests(&self) -> bool {
        self.operations_with_read_back().len() < self.log.borrow().calls.len()
    }

    /// Returns whether a workload has sent a request.
    pub fn has_workload(&self) -> bool {
        self.log.borrow().calls.iter().any(|call| call.workload.is_some())
    }

    /// Returns the events besides the operations.
    pub fn notes(&self) -> Ref<'_, RunNotes> {
        self.notes.borrow()
    }
}

impl RunNotes {
    /// Returns the number of faults and leaders in the run, in words. A check that passed without any proves little.
    pub fn exercised(&self) -> String {
        let leaders = self.leaders.values().map(BTreeMap::len).sum::<usize>() as u64;
        let counts = [(self.lost, "lost message"), (self.deaths, "death"), (self.pauses, "pause"), (leaders, "leader")];
        let happened: Vec<_> = counts.iter().filter(|(count, _)| *count > 0).collect();
        if happened.is_empty() {
            return "no faults".to_owned();
        }
        happened.iter().map(|(count, what)| counted(*count, what)).collect::<Vec<_>>().join(", ")
    }
}

struct NoteTaker(Rc<RefCell<RunNotes>>);

impl Observer for NoteTaker {
    fn observe(&mut self, header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        let notes = &mut *self.0.borrow_mut();
        match event {
            Event::Node(node, NodeEvent::Step { changes, .. }) if changes.role.is_some() || changes.term.is_some() => {
                let (role, term) = notes.roles.entry(*node).or_default();
                // A step reports only what it has changed, so the role and the term may come from different steps.
                *role = changes.role.or(*role);
                *term = changes.term.or(*term);
                if let (Some(ServerRole::Leader), Some(term)) = (*role, *term) {
                    notes.leaders.entry(term).or_default().entry(*node).or_insert(header.at);
                }
            }
            Event::Node(node, NodeEvent::Died { .. }) => {
                notes.deaths += 1;
                notes.roles.remove(node);
            }
            Event::Node(_, NodeEvent::Paused) => notes.pauses += 1,
            Event::Message(message, MessageEvent::Lost(_)) => {
                if !is_heartbeat(message.kind) {
                    notes.lost += 1;
                }
                notes.note_message(message.to, message.kind, |counts| counts.lost += 1);
            }
            Event::Message(message, MessageEvent::Duplicated { .. }) => {
                notes.note_message(message.to, message.kind, |counts| counts.sent += 1);
            }
            _ => {}
        }
        Ok(())
    }

    fn measure(&mut self, _at: Time, measure: &Measure<'_>) {
        let mut notes = self.0.borrow_mut();
        match measure {
            Measure::Sent { message, .. } => {
                let is_of_reader = notes.reader.is_some_and(|reader| [message.from, message.to].contains(&reader));
                notes.reader_messages += u64::from(is_of_reader);
                notes.note_message(message.to, message.kind, |counts| counts.sent += 1);
            }
            Measure::Arrived { message } => notes.note_message(message.to, message.kind, |counts| counts.arrived += 1),
            Measure::Leads { .. } | Measure::Packet { .. } | Measure::Closed { .. } | Measure::WallClock => {}
        }
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Measures]
    }
}

impl RunNotes {
    fn note_message(&mut self, to: NodeName, kind: &str, note: impl Fn(&mut DeliveryCounts)) {
        // A node gets few types of messages, so a linear search is fast. Most comparisons end at the length of the
        // text.
        let of_node = self.messages.entry(to).or_default();
        if let Some((_, counts)) = of_node.iter_mut().find(|(known, _)| known == kind) {
            note(counts);
            return;
        }
        let mut counts = DeliveryCounts::default();
        note(&mut counts);
        let index = of_node.partition_point(|(known, _)| known.as_str() < kind);
        of_node.insert(index, (kind.to_owned(), counts));
    }

    /// Returns why the counts of messages are inconsistent, if they are. `in_transit` is the number of messages that
    /// are in flight or held.
    pub fn miscounted_messages(&self, in_transit: u64) -> Option<String> {
        let mut left = 0;
        for (to, kind, DeliveryCounts { sent, arrived, lost }) in self.counts() {
            let gone = arrived + lost;
            if gone > *sent {
                return Some(format!(
                    "{to} received {arrived} `{kind}` messages and {lost} more were lost, but only \
                    {sent} were sent to it"
                ));
            }
            left += sent - gone;
        }
        if left == in_transit {
            return None;
        }
        Some(format!("{left} sent messages were neither delivered nor lost, but {in_transit} are in flight"))
    }

    fn counts(&self) -> impl Iterator<Item = (&NodeName, &String, &DeliveryCounts)> {
        self.messages.iter().flat_map(|(to, kinds)| kinds.iter().map(move |(kind, counts)| (to, kind, counts)))
    }

    /// Returns the number of messages that were sent, without those of the caller that reads writes back.
    pub fn messages(&self) -> u64 {
        self.counts().map(|(_, _, counts)| counts.sent).sum::<u64>() - self.reader_messages
    }

    /// Returns the leaders of a term that had several, with the time at which the last of them began to lead.
    pub fn rival_leaders(&self) -> Option<Problem> {
        let (term, leaders) = self.leaders.iter().find(|(_, leaders)| leaders.len() > 1)?;
        let at = leaders.values().max().copied();
        let leaders: Vec<_> = leaders.iter().map(|(server, at)| format!("{server} (from {at} s)")).collect();
        Some(Problem { at, ..format!("{} were each leader in term {term}", leaders.join(" and ")).into() })
    }

    /// Returns the number of terms with a leader, and the number of servers that led.
    pub fn leader_counts(&self) -> (usize, usize) {
        let servers: BTreeSet<_> = self.leaders.values().flat_map(BTreeMap::keys).collect();
        (self.leaders.len(), servers.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn notes(messages: &[(u64, u64, u64)]) -> RunNotes {
        let counts = |(number, (sent, arrived, lost)): (u32, &(u64, u64, u64))| {
            let counts = DeliveryCounts { sent: *sent, arrived: *arrived, lost: *lost };
            (NodeName::server(number), vec![("write".to_owned(), counts)])
        };
        RunNotes { messages: (1..).zip(messages).map(counts).collect(), ..RunNotes::default() }
    }

    #[test]
    fn inconsistent_message_counts_are_reported() {
        assert_eq!(notes(&[(5, 3, 1), (2, 2, 0)]).miscounted_messages(1), None);
        let violation = notes(&[(5, 3, 1), (2, 3, 0)]).miscounted_messages(1).unwrap();
        assert_eq!(violation, "s2 received 3 `write` messages and 0 more were lost, but only 2 were sent to it");
        assert!(notes(&[(5, 3, 1)]).miscounted_messages(0).unwrap().starts_with("1 sent messages"));
    }

    #[test]
    fn two_leaders_in_one_term_are_reported() {
        let one = |term, server, at| (term, BTreeMap::from([(NodeName::server(server), Time(at))]));
        let mut notes = RunNotes { leaders: BTreeMap::from([one(1, 1, 5), one(2, 2, 9)]), ..RunNotes::default() };
        assert_eq!((notes.rival_leaders(), notes.leader_counts()), (None, (2, 2)));
        notes.leaders.entry(1).or_default().insert(NodeName::server(3), Time(1_000_000));
        assert_eq!(
            notes.rival_leaders().unwrap().text,
            "s1 (from 0.000005 s) and s3 (from 1.000000 s) were each leader in term 1"
        );
    }
}
