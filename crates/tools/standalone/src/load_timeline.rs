//! Builds the timeline of a load from its operations, and from what a client notices about the servers.
//!
//! Deliberately missing: links between servers. A client sees only its own connections.

use std::collections::BTreeMap;

use crate::node::client::ServerNotice;
use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_diagram::{TimedOutcome, Timeline};

/// The timeline of a load in progress. All that happens before the first operation has the time 0.
#[derive(Clone, Default)]
pub(super) struct LoadTimeline {
    timeline: Timeline,
    /// The servers without a connection, each with the time since when.
    absent: BTreeMap<NodeName, Time>,
    /// The greatest term in which a server has claimed to lead.
    term: Option<u64>,
    /// The leader at the time 0. Earlier leaders are not drawn.
    first_leader: Option<NodeName>,
}

impl LoadTimeline {
    pub fn add_operation(&mut self, ended: Time, latency: Span, outcome: TimedOutcome) {
        self.timeline.add_operation(ended, latency, outcome);
    }

    pub fn take_notice(&mut self, at: Time, notice: ServerNotice) {
        match notice {
            ServerNotice::Absent(server) => {
                self.absent.entry(server).or_insert(at);
            }
            ServerNotice::Connected(server) => {
                if let Some(since) = self.absent.remove(&server)
                    && at > Time(0)
                {
                    self.add_absence(server, since, at);
                }
            }
            ServerNotice::Delay(_) => {}
            // A leader repeats its claim, and one that was replaced may not know it yet.
            ServerNotice::Leads(_, term) if Some(term) <= self.term => {}
            ServerNotice::Leads(server, term) => {
                self.term = Some(term);
                match at {
                    Time(0) => self.first_leader = Some(server),
                    _ => self.add_leader(server, at),
                }
            }
        }
    }

    /// Returns the timeline of a load that ends now, with so many operations that have no answer.
    pub fn until(&self, end: Time, unanswered: u64) -> Timeline {
        let mut ended = self.clone();
        if let Some(leader) = self.first_leader {
            ended.add_leader(leader, Time(0));
        }
        for (server, since) in &self.absent {
            ended.add_absence(*server, *since, end);
        }
        for _ in 0..unanswered {
            ended.add_operation(end, Span(0), TimedOutcome::Unknown);
        }
        ended.timeline
    }

    fn add_leader(&mut self, server: NodeName, at: Time) {
        self.timeline.add_leader(at, &format!("{} is leader", server.in_words()));
    }

    fn add_absence(&mut self, server: NodeName, from: Time, to: Time) {
        self.timeline.add_fault(from, to, &format!("{} not connected", server.in_words()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ServerNotice::{Absent, Connected, Leads};

    #[test]
    fn only_changes_during_the_load_are_drawn() {
        let [one, two, three] = [1, 2, 3].map(NodeName::server);
        let mut timeline = LoadTimeline::default();
        let before = [Absent(three), Connected(three), Leads(three, 1), Leads(one, 2)].map(|notice| (0, notice));
        let during = [(1, Leads(one, 2)), (2, Absent(one)), (3, Absent(one)), (4, Leads(two, 3)), (5, Connected(one))];
        for (second, notice) in before.into_iter().chain(during).chain([(5, Leads(one, 2)), (7, Absent(three))]) {
            timeline.take_notice(Time(second * 1_000_000), notice);
        }
        let chart = timeline.until(Time(9_000_000), 0).chart(Time(9_000_000));
        let items = chart.split("<li>").skip(1).filter_map(|item| item.split_once("</i>")?.1.split('<').next());
        let expected = [
            "0 s: server 1 is leader",
            "2–5 s: server 1 not connected",
            "4 s: server 2 is leader",
            "7–9 s: server 3 not connected",
        ];
        assert_eq!(items.collect::<Vec<_>>(), expected);
    }
}
