//! Tells the judge which faults are in force.

use splitbrain_core::base::{NodeName, Span, limits};
use splitbrain_system::DELAYS_IN_A_TIMEOUT;

use crate::judge::{ActiveFaults, CheckScope, Excuse};
use crate::state::Experiment;

impl Experiment {
    /// Returns the faults that are in force now.
    pub fn active_faults(&self) -> ActiveFaults {
        let cluster = self.system.cluster();
        // This does not grow with the script's delays, because a user's program may have a fixed timeout.
        let timeout = self.system.settings().timeout.unwrap_or(limits::election_after(limits::DEFAULT_DELAY));
        let tolerated_delay = Span(timeout.0 / DELAYS_IN_A_TIMEOUT);
        let usual_arrival = cluster.now() + self.system.settings().largest_delay() + tolerated_delay;
        let mut links = Vec::new();
        for ((from, to), state) in cluster.link_states() {
            links.extend(state.faults.iter().map(|rule| (from, to, rule.fault)));
        }
        let nodes = cluster.node_names();
        ActiveFaults {
            running: nodes.iter().copied().filter(|node| cluster.is_running(*node)).collect(),
            links,
            clocks: nodes.iter().filter_map(|node| Some((*node, cluster.clock_error(*node)?))).collect(),
            damaged_disks: nodes.iter().copied().filter(|node| cluster.has_damaged_disk(*node)).collect(),
            failing_lookups: nodes.iter().copied().filter(|node| cluster.has_lookup_fault(*node)).collect(),
            has_late_messages: cluster.last_arrival_between_servers().is_some_and(|last| last > usual_arrival),
            timeout,
            tolerated_delay,
        }
    }

    /// Returns a fault that could explain why something in `scope` did not work.
    pub fn find_excuse(&self, scope: CheckScope<'_>) -> Option<Excuse> {
        self.judge.find_excuse(&self.active_faults(), scope)
    }

    /// Returns whether a fault may keep a server from reaching the others. Servers that exit on their own do not excuse
    /// each other.
    pub fn has_active_fault(&self) -> bool {
        let is_away = |server: &NodeName| {
            !self.system.cluster().is_running(*server) || self.system.cluster().was_asked_to_exit(*server)
        };
        self.intercepts.next_due().is_some()
            || self.system.joined_servers().iter().any(is_away)
            || self.active_faults().hinders_servers()
    }
}
