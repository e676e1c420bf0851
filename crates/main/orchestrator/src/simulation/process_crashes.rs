//! Decides what it means when a process of a program dies of its own crash signal.
//!
//! A crash fails the run, once for each signal and incarnation, unless the program is not under test or a disk fault
//! excuses it. Nothing that the script says about exits covers a crash.
//!
//! Deliberately missing: without a supervisor, the crashes that the exit status of the program does not show.

use nix::sys::signal::Signal;
use splitbrain_core::base::NodeName;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::wording::CommandFailure;

use crate::disk::NodeState;
use crate::simulation::state::SimulatedCluster;

/// A program may abort when a write fails, and gets `SIGBUS` for a mapped page that the disk cannot provide.
const DISK_FAULT_SIGNALS: [Signal; 2] = [Signal::SIGABRT, Signal::SIGBUS];

/// What the pending crashes of a node mean.
#[derive(Default)]
pub(super) struct JudgedCrashes {
    pub has_failure: bool,
    /// The notes about those that are no failures.
    pub notes: Vec<Finding>,
}

impl SimulatedCluster {
    /// Returns whether a bug in a node's program fails the run. Clients and dependencies are not under test.
    pub(super) fn is_under_test(&self, name: NodeName) -> bool {
        name.is_server() && !self.spec_of(name).is_some_and(|spec| spec.is_dependency)
    }

    /// Judges the pending crashes of a node, and defers their failures. The disk calls of the step must be known.
    pub(super) fn judge_crashes(&mut self, name: NodeName) -> JudgedCrashes {
        let mut judged = JudgedCrashes::default();
        for number in std::mem::take(&mut self.node(name).crashes.pending) {
            let Ok(signal) = Signal::try_from(number) else { continue };
            if let Some(excuse) = self.excuse_of_crash(name, number) {
                let message = self
                    .services
                    .render(format_args!("a process of {name} crashed with {signal}, but {excuse}; see its log"));
                judged.notes.push(Finding::new(Code::ExcusedCrash, message));
                continue;
            }
            judged.has_failure = true;
            if self.node(name).crashes.reported.insert(signal) {
                let log = self.log_of_crash(name);
                self.unreported_failures.push(CommandFailure::ProgramCrashed(name, signal.as_str(), log));
            }
        }
        judged
    }

    fn excuse_of_crash(&mut self, name: NodeName, signal: i32) -> Option<String> {
        if !self.is_under_test(name) {
            return Some("its program is not under test".to_owned());
        }
        let has_disk = self.has_program_disk(name) || self.capabilities(name).node_protocol;
        if !has_disk || !may_follow_from_disk_fault(signal) {
            return None;
        }
        let cause = self.explain_exit(name, NodeState::Running)?;
        Some(format!("the disk fault of line {} excuses that", cause.line))
    }

    fn log_of_crash(&mut self, name: NodeName) -> Vec<String> {
        if self.capabilities(name).network {
            return self.log_since_start(name);
        }
        self.host(name).map(|host| host.last_stderr_lines()).unwrap_or_default()
    }
}

/// Returns whether a correct program may die of this crash signal when its disk fails.
pub(super) fn may_follow_from_disk_fault(signal: i32) -> bool {
    Signal::try_from(signal).is_ok_and(|signal| DISK_FAULT_SIGNALS.contains(&signal))
}
