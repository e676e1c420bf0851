//! The exit of a program with a network, whose node keeps running: sends the signals of `stop`, and
//! tells the master how the program has exited, and whether that was requested.

use std::io;

use nix::libc;
use nix::sys::signal::{self, kill};
use splitbrain_container::WENT_INTO_BACKGROUND;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::wire::supervisor::{SupervisorEvent, crash_signal};

use crate::ids::Pid;
use crate::state::{ExitReason, Supervisor, TerminationRequest};
use crate::syscalls::futex::release_robust_futexes_of;
use crate::tracing::Signal;

/// If a command of the script sends one of these or a crash signal, the program's exit is expected.
const TERMINATING_SIGNALS: [i32; 4] = [libc::SIGINT, libc::SIGQUIT, libc::SIGKILL, libc::SIGTERM];

impl Supervisor {
    /// Returns whether the node keeps running when the program exits. It does not if `execve` failed.
    pub fn outlives_program(&self) -> bool {
        let program = self.program.pid.and_then(|pid| self.tasks.process(pid));
        self.network.is_some() && program.is_some_and(|program| program.has_execed())
    }

    /// Sends a signal to the program, on behalf of the master. In an image, only `SIGKILL` reaches more than the main
    /// process.
    pub fn signal_program(&mut self, signal: Signal) -> io::Result<()> {
        let is_first_request =
            self.program.termination_request.replace(TerminationRequest::Master) != Some(TerminationRequest::Master);
        let recipients = if self.is_in_image && signal != Signal::SIGKILL {
            Vec::from_iter(self.program.pid)
        } else {
            self.program_processes()
        };
        for pid in &recipients {
            let is_provoked = &mut self.tasks[*pid].is_crash_provoked;
            // The process has survived whatever was sent to it before.
            *is_provoked &= !is_first_request;
            *is_provoked |= crash_signal(signal.0).is_some();
        }
        self.signal_each(recipients, signal)
    }

    /// Kills what is left of an image whose main process the master has stopped, as the end of a container does.
    /// Returns whether anything was left.
    pub fn kill_rest_of_image(&mut self) -> io::Result<bool> {
        let was_stopped = self.program.termination_request == Some(TerminationRequest::Master);
        if !self.is_in_image || !was_stopped || self.program.pid.is_some() {
            return Ok(false);
        }
        let rest = self.program_processes();
        if rest.is_empty() {
            return Ok(false);
        }
        if let Some(ExitReason::Killed(signal)) = self.program.unreported_end
            && crash_signal(signal.0).is_none()
        {
            let node = self.hostname();
            let message = format!(
                "the main process of {node} has no handler for the stop signal, so its other processes were killed \
                 without one; if it is a start script, let it `exec` the server"
            );
            self.unreported_gaps.push(Finding::new(Code::NoStopHandler, message));
        }
        self.signal_each(rest, Signal::SIGKILL)?;
        Ok(true)
    }

    fn signal_each(&mut self, recipients: Vec<Pid>, signal: Signal) -> io::Result<()> {
        let standard = signal::Signal::try_from(signal.0)?;
        for pid in recipients {
            if signal == Signal::SIGKILL {
                release_robust_futexes_of(self, pid);
            }
            // This fails only if the process has exited.
            let _ = kill(pid, standard);
            if signal == Signal::SIGKILL {
                self.await_exit(pid)?;
            } else {
                self.interrupt_process(pid, signal);
            }
        }
        Ok(())
    }

    /// Returns the program's process group. In an image, returns all processes except those of commands.
    fn program_processes(&self) -> Vec<Pid> {
        if self.is_in_image {
            let mut processes = self.tasks.live_processes();
            processes.retain(|pid| self.tasks[*pid].command.is_none());
            return processes;
        }
        self.program.pgid.map(|pgid| self.tasks.process_group(pgid)).unwrap_or_default()
    }

    /// Records a signal between processes, if a command of the script terminates the program by it.
    pub fn note_termination_request(&mut self, sender: Pid, recipients: &[Pid], signal: Signal) {
        let is_command = |pid: &Pid| self.tasks.process(*pid).is_some_and(|process| process.command.is_some());
        let is_terminating = TERMINATING_SIGNALS.contains(&signal.0) || crash_signal(signal.0).is_some();
        if is_terminating && is_command(&sender) && !recipients.iter().all(is_command) {
            self.program.termination_request.get_or_insert(TerminationRequest::Command);
        }
    }

    /// Reports the program's exit, if any. After `stop`, this waits until its process group is empty.
    pub fn report_program_exit(&mut self) {
        let Some(end) = &self.program.unreported_end else { return };
        if self.program.termination_request == Some(TerminationRequest::Master) && !self.program_processes().is_empty()
        {
            return;
        }
        let wait_status = match end {
            ExitReason::Exited(code) => libc::W_EXITCODE(i32::from(*code), 0),
            ExitReason::Killed(signal) => libc::W_EXITCODE(0, signal.0),
            ExitReason::Unsupported(_) | ExitReason::Spinning(_) => libc::W_EXITCODE(1, 0),
        };
        let is_expected = self.program.termination_request.is_some();
        if !is_expected && self.has_daemonized(end) {
            eprintln!("{WENT_INTO_BACKGROUND}");
        }
        self.network_mut().report(SupervisorEvent::ProgramExited { wait_status, is_expected });
        self.program.unreported_end = None;
    }
}
