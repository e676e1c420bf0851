//! Ends a node's process, and explains an end that the master has not asked for.

use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;
use std::time::Duration;

use nix::poll::PollTimeout;
use nix::sys::signal::Signal;
use splitbrain_core::base::limits;
use splitbrain_core::base::log_target::PROCESSES;
use splitbrain_core::wire::supervisor::crash_signal;
use splitbrain_orchestrator::{Activity, LineProblem, ProtocolError, Quoted, how_it_died};
use splitbrain_os::platform::platform;

use crate::cpus::allowed_cpus;
use crate::listener::ListenerMonitor;
use crate::node_process::NodeProcess;
use crate::pipes::{NodePipes, has_unread};

/// How long a process may take to end after it has closed its pipe, in wall time.
const EXIT_WAIT: Duration = Duration::from_secs(1);
/// How long a killed node may take to end with everything that it has started, in wall time.
const KILL_WAIT: Duration = Duration::from_secs(limits::LEAVE_WALL_SECONDS);
/// The time between the first two checks whether a process has ended. Each further interval is twice as long.
const FIRST_POLL: Duration = Duration::from_micros(100);
/// The longest time between two such checks.
const LONGEST_POLL: Duration = Duration::from_millis(10);

impl NodePipes {
    /// See [`Host::kill`](splitbrain_orchestrator::Host::kill).
    pub fn kill(&mut self) {
        splitbrain_sys::leave_tracee_mode();
        // The node may have died in a step, and the run may continue after that.
        self.watchdog.end();
        // After the end of a process its pid may belong to another one, so only a living one is killed.
        if let Ok(None) = self.child.try_wait() {
            self.process.end();
            if self.wait_for(KILL_WAIT).is_none() {
                // The guard cannot end its program. The master kills that at the end.
                let _ = self.child.kill();
                let _ = self.wait_for(EXIT_WAIT);
            }
        }
        self.interruption.unregister_node(self.process.pid());
        self.log.flush();
    }

    /// See [`Host::close`](splitbrain_orchestrator::Host::close).
    pub fn close(&mut self) {
        if let (NodeProcess::Node(process), Ok(None)) = (self.process, self.child.try_wait()) {
            // The exit of a process takes as long as many steps, and all nodes exit now, so all CPUs help.
            platform().set_cpus(process, allowed_cpus());
            // A built-in node has nothing to finish, because it writes its records before it answers.
            self.process.end();
            self.is_ended = true;
        }
        self.input = None;
    }

    /// See [`Host::wait`](splitbrain_orchestrator::Host::wait).
    pub fn wait(&mut self) -> Result<(), ProtocolError> {
        if self.is_ended {
            self.kill();
            return Ok(());
        }
        let bound = Duration::from_secs(limits::LEAVE_WALL_SECONDS);
        let mut status = self.wait_for(bound);
        if status.is_none() {
            self.process.send(Signal::SIGTERM);
            status = self.wait_for(bound);
        }
        // The check comes first because a process that the node has started may keep the pipe open without writing.
        let stray = if self.is_readable(PollTimeout::ZERO) { self.unexpected_line() } else { None };
        let result = match (stray, status) {
            (Some(line), _) => Err(LineProblem::AfterDone.of(line)),
            (None, None) => Err(ProtocolError::DidNotLeave { signal: Signal::SIGKILL.as_str() }),
            (None, Some(status)) if status.success() => Ok(()),
            (None, Some(status)) if status.signal() == Some(Signal::SIGTERM as i32) => {
                Err(ProtocolError::DidNotLeave { signal: Signal::SIGTERM.as_str() })
            }
            (None, Some(status)) => Err(ProtocolError::DiedAtTheEnd { how: how_it_died(status) }),
        };
        self.kill();
        result
    }

    /// Returns whether a signal has ended the process, other than SIGABRT, which programs raise themselves when they
    /// fail.
    pub fn was_killed_from_outside(&mut self) -> bool {
        let Ok(Some(status)) = self.child.try_wait() else { return false };
        status.signal().is_some_and(|signal| signal != Signal::SIGABRT as i32)
    }

    /// Returns the error of a node whose output ended in the middle of an exchange.
    pub(super) fn explain_end(&mut self) -> ProtocolError {
        match self.wait_for(EXIT_WAIT) {
            Some(status) => self.explain_death(status),
            // A process under a debugger was killed, and ends only when the debugger lets it go.
            None if self.watchdog.has_killed(self.process) => self.step_timeout(),
            None => ProtocolError::ClosedOutput,
        }
    }

    /// Returns the error of a node whose output ended while a line was read, of which a part may have arrived.
    pub(super) fn explain_end_of_line(&mut self) -> ProtocolError {
        let line = Quoted::new(&self.line);
        let mut end = self.explain_end();
        if self.line.is_empty() {
            return end;
        }
        if let ProtocolError::StepTimeout { last, .. } = &mut end {
            *last = Some(line.clone());
        }
        LineProblem::Incomplete(Box::new(end)).of(line)
    }

    /// Returns an error if the node has closed its input and lives on. A dead node is no error here: the master first
    /// reads what the node wrote before, and then finds the end of its output.
    pub(super) fn explain_closed_input(&mut self) -> Result<(), ProtocolError> {
        match self.wait_for(EXIT_WAIT) {
            Some(_) => Ok(()),
            None => Err(ProtocolError::ClosedInput),
        }
    }

    pub(super) fn explain_death(&self, status: ExitStatus) -> ProtocolError {
        let is_killed = status.signal().is_some_and(|signal| self.process.is_ended_by(signal));
        if is_killed && self.watchdog.has_killed(self.process) {
            return self.step_timeout();
        }
        ProtocolError::Died {
            how: how_it_died(status),
            crash_signal: crash_signal(status.into_raw()),
            line: Quoted::of_length(&self.last_input, self.last_input_length),
        }
    }

    fn step_timeout(&self) -> ProtocolError {
        let ignores_init = |monitor: &ListenerMonitor| monitor.ignores_init(has_unread(self.input.as_ref()));
        let activity = self.watchdog.last_activity();
        if activity == Activity::Waits && self.listener.as_ref().is_some_and(ignores_init) {
            // The question whether it flushes would mislead.
            return ProtocolError::InitUnanswered;
        }
        ProtocolError::StepTimeout {
            line: Quoted::of_length(&self.last_input, self.last_input_length),
            seconds: self.watchdog.limit.as_secs(),
            last: None,
            activity,
        }
    }

    /// Waits for the end of the process, at most for `bound`. Returns `None` if the process lives on.
    fn wait_for(&mut self, bound: Duration) -> Option<ExitStatus> {
        let mut interval = FIRST_POLL;
        let mut waited = Duration::ZERO;
        loop {
            match self.child.try_wait() {
                Ok(Some(status)) => {
                    log::info!(target: PROCESSES, "{} has ended, {status}", self.name);
                    return Some(status);
                }
                Ok(None) if waited < bound => std::thread::sleep(interval),
                // After an error the kernel has no exit status of the process, so waiting would not help.
                Ok(None) | Err(_) => return None,
            }
            waited += interval;
            interval = LONGEST_POLL.min(interval * 2);
        }
    }
}

/// Ends the process, so that none outlives the run.
impl Drop for NodePipes {
    fn drop(&mut self) {
        self.kill();
    }
}
