//! The end of a program with a network, whose machine lives on: sends the signals of `stop`, and tells the master how
//! the program has ended, and whether somebody had asked for that.

use std::io;

use nix::libc;
use nix::sys::signal::{self, kill};
use nix::unistd::{Pid, getpgid};
use splitbrain_container::WENT_INTO_BACKGROUND;
use splitbrain_core::wire::supervisor::SupervisorEvent;

use crate::state::{End, Supervisor};
use crate::tracing::Signal;

/// The signals that end a program. If a command of the script sends one, the end is expected; SIGABRT and SIGSEGV let
/// the program seem to crash.
const ENDING: [i32; 6] = [libc::SIGINT, libc::SIGQUIT, libc::SIGABRT, libc::SIGKILL, libc::SIGSEGV, libc::SIGTERM];

/// Who has asked the program to end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum EndRequest {
    #[default]
    None,
    /// A command that runs beside the program.
    OfCommand,
    /// The master, who waits until no process of the program is left.
    OfMaster,
}

impl Supervisor {
    /// Returns whether the machine lives on when the program ends. It does not if the program could not be started.
    pub(super) fn outlives_program(&self) -> bool {
        // A process has no scratch memory before its program has begun.
        let has_begun = self.processes.get(&self.program.as_raw()).is_some_and(|program| program.scratch != 0);
        self.network.is_some() && has_begun
    }

    /// Sends a signal to all processes of the program's group.
    pub(super) fn signal_program(&mut self, number: i32) -> io::Result<()> {
        self.end_request = EndRequest::OfMaster;
        let named = signal::Signal::try_from(number)?;
        for process in self.processes_of_program() {
            if named == signal::Signal::SIGKILL {
                self.free_robust_locks_of(process);
            }
            // An error is ignored: the process has ended already.
            let _ = kill(Pid::from_raw(process), named);
            if named == signal::Signal::SIGKILL {
                self.await_end(process)?;
            } else {
                self.interrupt_process(process, Signal(number));
            }
        }
        Ok(())
    }

    fn processes_of_program(&self) -> Vec<i32> {
        let group = self.group_of_program;
        self.processes_where(|id| getpgid(Some(Pid::from_raw(id))).is_ok_and(|own| own == group))
    }

    /// Takes note that a process sends a signal to others. If a command of the script ends the program by it, that end
    /// is expected.
    pub(super) fn note_request(&mut self, from: i32, recipients: &[i32], signal: Signal) {
        let is_of_command = |process: &i32| self.processes.get(process).is_some_and(|own| own.command.is_some());
        let is_request = ENDING.contains(&signal.0) && is_of_command(&from) && !recipients.iter().all(is_of_command);
        if is_request && self.end_request == EndRequest::None {
            self.end_request = EndRequest::OfCommand;
        }
    }

    /// Reports how the program has ended, if it has. After `stop` this waits until no process of the program is left.
    pub(super) fn tell_end_of_program(&mut self) {
        let Some(end) = &self.program_end else { return };
        if self.end_request == EndRequest::OfMaster && !self.processes_of_program().is_empty() {
            return;
        }
        let wait_status = match end {
            End::Exited(code) => i32::from(*code) << 8,
            End::Killed(signal) => signal.0,
            End::GaveUp(_) | End::Endless(_) => 1 << 8,
        };
        let is_expected = self.end_request != EndRequest::None;
        if !is_expected && self.went_into_background(end) {
            eprintln!("{WENT_INTO_BACKGROUND}");
        }
        let network = self.network.as_mut().expect("the machine lives on");
        network.report(SupervisorEvent::ProgramExited { wait_status, is_expected });
        self.program_end = None;
    }
}
