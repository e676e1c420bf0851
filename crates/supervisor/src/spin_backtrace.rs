//! Says where a thread spins: at which line if its runtime can print a backtrace, and otherwise in
//! which function.
//!
//! Nothing is set up in advance, so programs that do not spin are unaffected. The program cannot
//! continue afterwards. All its syscalls are skipped while it prints, so its log stays unchanged.

use std::io;

use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::Signal::SIGQUIT;
use splitbrain_core::base::traceback::running_frame_in;

use crate::ids::Tid;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::symbols::{function_at, loaded_function};
use crate::tracing::{Signal, WaitStatus, wait_for};

const MAX_BACKTRACE_STOPS: usize = 100_000;
const MAX_BACKTRACE_BYTES: usize = 256 * 1024;
/// The bytes below the stack pointer that a function may use (System V ABI, section 3.2.2).
const RED_ZONE: u64 = 128;

impl Supervisor {
    /// Returns the message for a spinning thread that was stopped with these registers.
    pub fn describe_spin(&self, tid: Tid, registers: Registers) -> String {
        // An error only means that the line stays unknown.
        let line = self.running_line(tid, registers).ok().flatten().map(|line| format!("at {line}"));
        let location = line.or_else(|| function_at(self.tasks[tid].pid, registers.0.rip));
        let location = location.map(|location| format!(", {location}")).unwrap_or_default();
        format!("is computing without ever blocking{location}")
    }

    fn running_line(&self, tid: Tid, registers: Registers) -> io::Result<Option<String>> {
        if self.tasks.process_of(tid).is_go {
            ptrace::syscall(tid.as_pid(), SIGQUIT)?;
        } else if let Some(function) = loaded_function(self.tasks[tid].pid, "python", "Py_FatalError") {
            // This function of CPython prints a message and the stacks of all threads. A signal
            // would do so only with `faulthandler`, which programs can see.
            let mut call = registers.returning(0).with_arg(0, self.scratch_string(tid, "spinning"));
            // A function expects its return address on a stack that was aligned to 16 bytes.
            (call.0.rip, call.0.rsp) = (function, (registers.0.rsp - RED_ZONE) / 16 * 16 - 8);
            call.store(tid)?;
            ptrace::syscall(tid.as_pid(), None)?;
        } else {
            return Ok(None);
        }
        self.watchdog.on_resume_for_backtrace(tid);
        let line = self.capture_backtrace(tid);
        self.watchdog.on_stop();
        line
    }

    /// Collects what a thread writes, until that names the line at which the thread was.
    fn capture_backtrace(&self, tid: Tid) -> io::Result<Option<String>> {
        let (mut text, mut was_stopped) = (Vec::new(), false);
        for _ in 0..MAX_BACKTRACE_STOPS {
            match wait_for(Some(tid))? {
                WaitStatus::PtraceSyscall(_) | WaitStatus::PtraceEvent(..) => {}
                // The watchdog repeats its signal until a turn ends, so one may still be pending.
                WaitStatus::Stopped(_, Signal::SIGSTOP) if !std::mem::replace(&mut was_stopped, true) => {
                    ptrace::syscall(tid.as_pid(), None)?;
                    continue;
                }
                WaitStatus::Stopped(..) | WaitStatus::Exited(..) | WaitStatus::Signaled(..) => break,
            }
            let syscall = Registers::of(tid)?;
            let [_, buffer, length, ..] = syscall.args();
            match syscall.number() {
                libc::SYS_write => {
                    let room = MAX_BACKTRACE_BYTES - text.len();
                    text.extend(self.memory(tid).read_prefix(buffer, room.min(length as usize)));
                    let line =
                        text.ends_with(b"\n").then(|| running_frame_in(&String::from_utf8_lossy(&text))).flatten();
                    if line.is_some() || text.len() == MAX_BACKTRACE_BYTES {
                        return Ok(line);
                    }
                    syscall.returning(length.cast_signed()).store(tid)?;
                }
                libc::SYS_exit | libc::SYS_exit_group => break,
                // The exit stop of a syscall that was skipped.
                number if number < 0 => {}
                _ => syscall.returning(0).store(tid)?,
            }
            ptrace::syscall(tid.as_pid(), None)?;
        }
        Ok(None)
    }
}
