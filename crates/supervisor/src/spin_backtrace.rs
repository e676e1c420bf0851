//! Says where a thread is that computes without end: at which line if its runtime can print a stack, else in which
//! function.
//!
//! Nothing is prepared for this beforehand, so programs that never loop run as they would without it. The program cannot go
//! on afterwards. While its runtime prints, the kernel carries out none of its calls, so its log stays as it is.

use std::io;

use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::Signal::SIGQUIT;
use nix::unistd::Pid;
use splitbrain_core::base::traceback::running_frame_in;

use crate::registers::Registers;
use crate::state::Supervisor;
use crate::symbols::{function_at, loaded_function};
use crate::tracing::{Signal, WaitStatus, wait_for};

/// The most stops of a thread while it prints stacks, and the most bytes that are read of them.
const MOST_DUMP_STOPS: usize = 100_000;
const MOST_DUMP_BYTES: usize = 256 * 1024;
/// The bytes below the stack pointer that a function may use without moving it (System V ABI, section 3.2.2).
const RED_ZONE: u64 = 128;

impl Supervisor {
    /// Returns the reason with which a program ends whose thread was stopped with these registers.
    pub(super) fn explain_endless_turn(&self, id: i32, registers: Registers) -> String {
        // An error only means that the line stays unknown.
        let line = self.running_line(id, registers).ok().flatten().map(|line| format!("at {line}"));
        let place = line.or_else(|| function_at(self.threads[&id].process, registers.0.rip));
        format!("is computing without ever blocking{}", place.map(|place| format!(", {place}")).unwrap_or_default())
    }

    fn running_line(&self, id: i32, registers: Registers) -> io::Result<Option<String>> {
        let thread = Pid::from_raw(id);
        if self.process_of(id).is_go {
            ptrace::syscall(thread, SIGQUIT)?;
        } else if let Some(function) = loaded_function(self.threads[&id].process, "python", "Py_FatalError") {
            // This function of CPython prints a message and the stacks of all threads. A signal would do so only with
            // `faulthandler`, which programs can see.
            let mut call = registers.answered(0).with(0, self.write_path(id, "endless"));
            // A function expects its return address on a stack that was aligned to 16 bytes.
            (call.0.rip, call.0.rsp) = (function, (registers.0.rsp - RED_ZONE) / 16 * 16 - 8);
            call.store(thread)?;
            ptrace::syscall(thread, None)?;
        } else {
            return Ok(None);
        }
        self.watch.begin_last_turn(id);
        let line = self.read_dump(id);
        self.watch.end_turn();
        line
    }

    /// Collects what a thread writes, until that names the line at which the thread was.
    fn read_dump(&self, id: i32) -> io::Result<Option<String>> {
        let (thread, mut dump, mut was_stopped) = (Pid::from_raw(id), Vec::new(), false);
        for _ in 0..MOST_DUMP_STOPS {
            match wait_for(Some(thread))? {
                WaitStatus::PtraceSyscall(_) | WaitStatus::PtraceEvent(..) => {}
                // The watch repeats its signal until the turn has ended, so one of the turn before may be left.
                WaitStatus::Stopped(_, Signal::SIGSTOP) if !std::mem::replace(&mut was_stopped, true) => {
                    ptrace::syscall(thread, None)?;
                    continue;
                }
                WaitStatus::Stopped(..) | WaitStatus::Exited(..) | WaitStatus::Signaled(..) => break,
            }
            let call = Registers::of(thread)?;
            let [_, address, length, ..] = call.arguments();
            match call.call() {
                libc::SYS_write => {
                    let room = MOST_DUMP_BYTES - dump.len();
                    dump.extend(self.memory_of(id).read(address, usize::try_from(length).unwrap_or(room).min(room)));
                    let line =
                        dump.ends_with(b"\n").then(|| running_frame_in(&String::from_utf8_lossy(&dump))).flatten();
                    if line.is_some() || dump.len() == MOST_DUMP_BYTES {
                        return Ok(line);
                    }
                    call.answered(length.cast_signed()).store(thread)?;
                }
                libc::SYS_exit | libc::SYS_exit_group => break,
                // The exit stop of a system call that was skipped.
                number if number < 0 => {}
                _ => call.answered(0).store(thread)?,
            }
            ptrace::syscall(thread, None)?;
        }
        Ok(None)
    }
}
