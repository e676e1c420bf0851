//! Programs with a network of their own that end while their machines live on: others can still connect there, and are
//! refused. The machine ends with the next start of the program, or when the script kills it.

use std::io;

use nix::sys::signal::Signal;
use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::{Death, Event, NodeEvent};
use splitbrain_core::wire::supervisor::{CRASH_SIGNALS, SupervisorOrder};
use splitbrain_core::wording::CommandFailure;
use splitbrain_protocols::replicated::ReportedStatus;

use crate::disk::NodeState;
use crate::hosts::{HostedProcess, ProgramEnd, ReadinessSigns};
use crate::run_error::RunError;
use crate::runtime::Runtime;
use crate::simulation::node::{DiskExit, NodeExit, SimulatedNode};
use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Returns whether a node is alive, and its program has not ended.
    #[must_use]
    pub fn runs_program(&self, name: NodeName) -> bool {
        self.nodes.get(name).is_some_and(SimulatedNode::runs_program)
    }

    /// Returns whether a program has been asked to exit, and has not done so yet.
    #[must_use]
    pub fn is_stopping(&self, name: NodeName) -> bool {
        self.runs_program(name) && self.was_asked_to_exit(name)
    }

    /// Returns whether the script has signalled a program since its last start.
    #[must_use]
    pub fn was_asked_to_exit(&self, name: NodeName) -> bool {
        self.nodes.get(name).is_some_and(|node| node.stop_signal.is_some())
    }

    /// Returns the signal that asks a node's program to exit.
    ///
    /// # Errors
    /// If its image names a signal that cannot be sent.
    pub fn usual_stop_signal(&self, name: NodeName) -> Result<Signal, RunError> {
        let signal = self.process(name).map_or(Ok(Signal::SIGTERM), HostedProcess::stop_signal);
        signal.map_err(|signal| {
            let why = format!("its image's stop signal {signal:?} is not supported; give `stop` the option `signal=`");
            SystemError::while_trying(|| self.services.render(format_args!("stop {name}")))(io::Error::other(why))
                .into()
        })
    }

    /// Sends a signal to the program of a live node with a network of its own, and outside an image to the processes of
    /// its group. Its end is no surprise then. Returns whether there is such a program.
    ///
    /// # Errors
    /// If the node broke the protocol, or died.
    pub fn signal_program(&mut self, name: NodeName, signal: Signal) -> Result<bool, RunError> {
        let node = self.node(name);
        node.end_is_expected = true;
        node.stop_signal = Some(signal);
        node.crashes.is_provoked = names_crash_signal(signal.as_str());
        if node.is_alive() && node.runtime == Runtime::SupervisedSockets {
            self.order(name, &SupervisorOrder::Signal { number: signal as i32 })?;
            return Ok(true);
        }
        let Some(device) = node.device() else { return Ok(false) };
        device.signal_program(signal);
        Ok(true)
    }

    /// Notes a command that seems to signal the program. In real time the master cannot see who sends a signal.
    pub(super) fn guess_signal_of_command(&mut self, name: NodeName, words: &[String]) {
        let node = self.node(name);
        node.end_is_expected |= words.iter().any(|word| word.contains("kill"));
        let command = words.join(" ").to_uppercase();
        let words: Vec<_> = command.split_whitespace().collect();
        if words.iter().any(|word| ["KILL", "PKILL", "KILLALL"].contains(word)) {
            node.crashes.is_provoked = words.iter().any(|word| names_crash_signal(word));
            node.stop_signal = if node.crashes.is_provoked { None } else { Some(Signal::SIGTERM) };
        }
    }

    /// Sets whether the end of a node's program would be no surprise. Returns what was set before.
    pub fn expect_program_end(&mut self, name: NodeName, is_expected: bool) -> bool {
        let Some(node) = self.nodes.get_mut(name) else { return false };
        std::mem::replace(&mut node.end_is_expected, is_expected)
    }

    /// Returns whether no process of a program is left that was asked to end.
    pub fn has_stopped(&mut self, name: NodeName) -> bool {
        // In virtual time the supervisor reports the end of the program only then.
        !self.runs_program(name)
            && self.node(name).device().is_none_or(|program| program.processes_of_program().is_empty())
    }

    /// Takes note of the crashes in the last step, and of the end of the program if it has ended.
    pub(super) fn find_program_end(&mut self, name: NodeName) -> Result<(), RunError> {
        if let Some(end) = self.node(name).supervisor().and_then(|supervisor| supervisor.program_end.take()) {
            return self.note_program_end(name, &end);
        }
        let crashes = self.judge_crashes(name);
        self.unreported_gaps.extend(crashes.notes);
        Ok(())
    }

    /// Records the exit of a program, and decides whether it fails the run.
    pub(super) fn note_program_end(&mut self, name: NodeName, end: &ProgramEnd) -> Result<(), RunError> {
        if let Some(reason) = self.interruption.early_end() {
            return Err(reason);
        }
        if let Some(full) = self.process(name).and_then(HostedProcess::full_disk) {
            return Err(full.into());
        }
        let node = self.node(name);
        if !node.capabilities().supervisor && !node.crashes.is_provoked {
            node.crashes.pending.extend(end.crash_signal);
        }
        let crashes = self.judge_crashes(name);
        if self.node(name).program_has_ended {
            // A process has outlived its wrapper.
            self.unreported_gaps.extend(crashes.notes);
            return Ok(());
        }
        self.warn_of_exit_code(name, end);
        let now = self.now;
        let node = self.node(name);
        if let Some(readiness) = node.readiness() {
            // The script must not keep waiting for a program that has exited.
            readiness.awaited = ReadinessSigns::default();
        }
        node.program_has_ended = true;
        node.status = ReportedStatus::default();
        node.last_death = Some((Death::Ended, now));
        // A client may just have done its job.
        let is_expected = end.is_expected || node.end_is_expected || (end.code == Some(0) && !name.is_server());
        let log = self.log_since_start(name);
        let event = NodeEvent::Died { death: Death::Ended, losses: &[], files: &[], received: None, unsent: &[] };
        self.record(Event::Node(name, event))?;
        let is_awaited = self.watches.note_death(name);
        let exit = if is_expected || is_awaited || crashes.has_failure {
            self.unreported_gaps.extend(crashes.notes);
            NodeExit::of(name)
        } else {
            // This reports how the program has ended, so an excused crash needs no note.
            self.unexpected_exit(name, end, log)
        };
        self.exits.push(exit);
        Ok(())
    }

    /// Describes an exit that the script has not asked for. It is a failure, unless a disk fault explains it.
    fn unexpected_exit(&mut self, name: NodeName, end: &ProgramEnd, log: Vec<String>) -> NodeExit {
        let how = end.how.clone();
        // A program that refuses its files does not report success.
        let cause = match end.code {
            _ if !self.has_program_disk(name) => None,
            Some(0) => self.node(name).disk.exit_cause(NodeState::Running),
            _ => self.explain_exit(name, NodeState::Running),
        };
        if let Some(cause) = cause {
            let stderr_line = log.last().cloned().unwrap_or_default();
            let disk_exit = DiskExit { cause, how: Some(how), stderr_line, received: None };
            return NodeExit { disk_exit: Some(disk_exit), ..NodeExit::of(name) };
        }
        let failure = if self.responds_to_line(name) {
            CommandFailure::ExitAfterInput(name, how, log)
        } else {
            CommandFailure::UnexpectedExit(name, how, log)
        };
        // A program may exit some time after one of its processes has crashed, which has failed the run already.
        let surprise = self.node(name).crashes.reported.is_empty().then_some(failure);
        NodeExit { surprise, unexpected_end: Some(end.clone()), ..NodeExit::of(name) }
    }

    /// An exit code after the usual stop signal may be that of a panic, but correct programs use such codes too.
    fn warn_of_exit_code(&mut self, name: NodeName, end: &ProgramEnd) {
        if let Some(code @ 1..128) = end.code
            && let Some(signal) = self.node(name).stop_signal
            && (signal == Signal::SIGTERM || self.usual_stop_signal(name).is_ok_and(|usual| usual == signal))
        {
            let message = self.services.render(format_args!(
                "{name} exited with code {code} after {signal}, so its shutdown may have failed; see its log, and exit \
                 with 0 after a clean shutdown"
            ));
            self.unreported_gaps.push(Finding::new(Code::ShutdownExitCode, message));
        }
    }
}

/// Returns whether an uppercase argument of `kill` names a signal of a crash, as `-SEGV`, `-6` and `--SIGNAL=SIGBUS` do.
fn names_crash_signal(argument: &str) -> bool {
    let signal = argument.rsplit(['-', '=']).next().unwrap_or(argument);
    CRASH_SIGNALS
        .iter()
        .any(|(name, number)| signal.trim_start_matches("SIG") == *name || signal.parse() == Ok(*number))
}
