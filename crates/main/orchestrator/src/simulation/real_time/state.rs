//! The state of a real-time run: its clock, and the programs that send messages whenever they want to.
//!
//! A program is read when its pipe or its network device is ready. Ready programs take turns.

use std::collections::VecDeque;

use splitbrain_core::base::{NodeMap, NodeName, Span, Time};

use crate::hosts::{ProgramOutput, WallClock};
use crate::protocol_error::ProtocolError;
use crate::simulation::node::SimulatedNode;

/// The most outputs that are read before all programs are polled again. Without this limit, a program that writes
/// lines without end would keep the others from being read.
const READS_PER_SCAN: usize = 100;

/// The clock of a real-time run, and the programs to read next.
pub(crate) struct WallClockRun {
    clock: WallClock,
    /// The programs that may have written something, in the order in which they are read. Each is read once, and then
    /// waits for its next turn.
    readable_programs: VecDeque<NodeName>,
    /// How many outputs were read since all programs were last polled.
    reads_since_full_scan: usize,
    /// The time of the next readiness probe.
    next_probe: Time,
    /// The interval between the last readiness probe and the next one.
    probe_interval: Span,
}

impl WallClockRun {
    /// Lets the time of a run continue from `now` in real time.
    pub fn from(now: Time) -> Self {
        Self {
            clock: WallClock::from(now),
            readable_programs: VecDeque::new(),
            reads_since_full_scan: 0,
            next_probe: now,
            probe_interval: Span(0),
        }
    }

    /// Returns the time of the run.
    pub fn now(&self) -> Time {
        self.clock.now()
    }

    /// Notes that a program has started, so that its readiness is probed soon.
    pub fn note_start(&mut self) {
        self.next_probe = Time(0);
        self.probe_interval = Span(0);
    }

    /// Probes the first program that is not ready, if it is time to do so. Returns whether that program has become
    /// ready, or has begun or ceased to listen only on loopback.
    pub fn probe_readiness(&mut self, nodes: &mut NodeMap<SimulatedNode>) -> bool {
        let now = self.now();
        if now < self.next_probe {
            return false;
        }
        let Some(readiness) = nodes.values_mut().find_map(SimulatedNode::readiness) else {
            self.next_probe = Time(u64::MAX);
            return false;
        };
        let was_loopback_only = readiness.listens_for_itself();
        readiness.check();
        let is_ready = readiness.is_ready();
        let has_changed = is_ready || readiness.listens_for_itself() != was_loopback_only;
        // Programs start together, so another one is probably ready too.
        self.probe_interval = if is_ready { Span(0) } else { next_interval(self.probe_interval) };
        self.next_probe = now + self.probe_interval;
        has_changed
    }

    /// Reads the next output of a program, or its error.
    pub fn read_programs(
        &mut self,
        nodes: &mut NodeMap<SimulatedNode>,
    ) -> Option<(NodeName, Result<ProgramOutput, ProtocolError>)> {
        if self.reads_since_full_scan >= READS_PER_SCAN {
            self.reads_since_full_scan = 0;
            for (name, node) in nodes.iter() {
                let runs_in_real_time = node.is_alive() && !node.capabilities().virtual_time;
                if runs_in_real_time && !self.readable_programs.contains(&name) {
                    self.readable_programs.push_back(name);
                }
            }
        }
        while let Some(name) = self.readable_programs.pop_front() {
            let Some(program) = nodes.get_mut(name).and_then(|node| node.real_time()) else { continue };
            if let Some(output) = program.read_output().transpose() {
                self.reads_since_full_scan += 1;
                self.readable_programs.push_back(name);
                return Some((name, output));
            }
        }
        None
    }

    /// Waits until a program has written something, or can take input that waits for it, but not longer than until
    /// `until`. Returns whether that time was reached.
    pub fn wait(&mut self, nodes: &mut NodeMap<SimulatedNode>, until: Time) -> bool {
        let wake = until.min(self.next_probe);
        let mut names = Vec::new();
        let mut poll_fds = Vec::new();
        for (name, node) in nodes.iter_mut() {
            let Some(program) = node.real_time() else { continue };
            for poll_fd in program.poll_fds() {
                names.push(name);
                poll_fds.push(poll_fd);
            }
        }
        let has_timed_out = self.clock.wait(&mut poll_fds, wake);
        for (name, poll_fd) in names.into_iter().zip(&poll_fds) {
            // `None` stands for events that nix does not know, which are worth a read too.
            if poll_fd.any() != Some(false) {
                self.readable_programs.push_back(name);
            }
        }
        has_timed_out && wake == until
    }
}

/// Returns the interval between two readiness probes, from the one before. A probe holds up all packets, so the
/// intervals grow while a program is not ready.
fn next_interval(last: Span) -> Span {
    last.times(2).clamp(Span::milliseconds(10), Span::milliseconds(100))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probes_become_rare_while_a_program_is_not_ready() {
        let mut interval = Span(0);
        let intervals = [0; 6].map(|_| {
            interval = next_interval(interval);
            interval.0 / 1_000
        });
        assert_eq!(intervals, [10, 20, 40, 80, 100, 100]);
    }
}
