//! The process of a node, and the signals that it understands.

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use splitbrain_container as container;
use splitbrain_core::base::log_target::PROCESSES;
use splitbrain_orchestrator::Interruption;

/// The process that the master has for a node. It leads a process group without other members, so that the signals of a
/// terminal do not reach it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NodeProcess {
    /// A built-in node, which starts no processes.
    Node(Pid),
    /// The guard of a user program. It ends the program with everything that the program has started.
    Guard(Pid),
}

impl NodeProcess {
    /// Returns the pid.
    pub fn pid(self) -> Pid {
        let (Self::Node(process) | Self::Guard(process)) = self;
        process
    }

    /// Has the node killed if the run is interrupted.
    pub fn end_with(self, interruption: &Interruption) {
        match self {
            Self::Node(process) => interruption.register_node(process, |process| Self::Node(process).end()),
            Self::Guard(process) => interruption.register_node(process, |process| Self::Guard(process).end()),
        }
    }

    /// Sends a signal. A guard passes it on to its program.
    pub fn send(self, signal: Signal) {
        log::debug!(target: PROCESSES, "pid {} is sent {signal}", self.pid());
        // An error is ignored: the process has ended by itself.
        let _ = kill(self.pid(), signal);
    }

    /// Ends the node at once, with everything that it has started.
    pub fn end(self) {
        match self {
            Self::Node(_) => self.send(Signal::SIGKILL),
            Self::Guard(_) => {
                self.send(container::END);
                // A stopped guard handles the signal above only when it continues.
                self.send(Signal::SIGCONT);
            }
        }
    }

    /// Returns whether this is a built-in program. Such programs write nothing between two steps, and no other
    /// process has their pipes.
    #[must_use]
    pub fn is_built_in(self) -> bool {
        matches!(self, Self::Node(_))
    }

    /// Returns whether [`end`](Self::end) kills the process by this signal.
    #[must_use]
    pub fn is_ended_by(self, signal: i32) -> bool {
        match self {
            Self::Node(_) => signal == Signal::SIGKILL as i32,
            // A guard kills itself after the processes below it. `END` kills a guard that has not started any yet.
            Self::Guard(_) => [Signal::SIGKILL, container::END].map(|end| end as i32).contains(&signal),
        }
    }
}
