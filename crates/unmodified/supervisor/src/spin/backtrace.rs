//! Says where a thread spins: at which line if its runtime can print a backtrace, and otherwise in
//! which function.
//!
//! Nothing is set up in advance, so programs that do not spin are unaffected. A runtime cannot
//! continue after it has printed, so a forked copy of the thread does that. All syscalls of the copy
//! are skipped, so the program and its log stay unchanged.

use std::io;
use std::time::Duration;

use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::Signal::{SIGKILL, SIGQUIT};
use nix::sys::signal::kill;
use splitbrain_logs::running_frame_in;
use splitbrain_sys::ptrace::{set_sigmask, sigmask};

use crate::abi::Address;
use crate::arch::{RED_ZONE, SYSCALL};
use crate::arguments::TransferArgs;
use crate::code::symbols::{function_at, loaded_function};
use crate::ids::Tid;
use crate::memory::AddressSpace;
use crate::registers::Registers;
use crate::spin::context::SpinContext;
use crate::tracing::{WaitStatus, wait_for};
use crate::watchdog::Trigger;

const MAX_BACKTRACE_STOPS: usize = 100_000;
const MAX_BACKTRACE_BYTES: usize = 256 * 1024;
/// The CPU time that the copy gets for each part of its backtrace.
const BACKTRACE_LIMIT: Trigger = Trigger { after: Duration::from_millis(200), not_before: Duration::ZERO };

/// How a runtime is made to print the stack of the running thread.
#[derive(Clone, Copy)]
enum StackDump {
    Go,
    /// `Py_FatalError` is at this address. A signal would work only with `faulthandler`, which programs can see.
    Python(Address),
}

impl SpinContext<'_> {
    /// Returns where a stopped thread is, as in `at loop.py:12 in handle` or `in wait_for_flag of node`.
    pub(super) fn describe_location(&self, tid: Tid) -> io::Result<Option<String>> {
        self.describe_loop_at(tid, Registers::of(tid)?.pc())
    }

    /// Likewise, but without a line it names the function at `address`.
    pub(super) fn describe_loop_at(&self, tid: Tid, address: Address) -> io::Result<Option<String>> {
        let pid = self.tasks[tid].pid;
        let registers = Registers::of(tid)?;
        let dump = match self.tasks[pid].is_go {
            true => Some(StackDump::Go),
            false => loaded_function(pid, "python", "Py_FatalError").map(StackDump::Python),
        };
        if let Some(dump) = dump
            && let Some(copy) = self.fork_thread(tid, registers)?
        {
            self.watchdog.on_resume(copy.as_pid(), copy);
            // An error only means that the line stays unknown.
            let line = self.running_line(copy, registers, dump).ok().flatten();
            self.watchdog.on_stop();
            kill_and_reap(copy);
            if let Some(line) = line {
                return Ok(Some(format!("at {line}")));
            }
        }
        Ok(function_at(pid, address))
    }

    /// Makes a thread fork, and leaves it as it was. Returns the child, which is stopped. The child has no exit signal,
    /// so an ordinary `wait` does not see it.
    fn fork_thread(&self, tid: Tid, registers: Registers) -> io::Result<Option<Tid>> {
        let instruction = self.tasks[tid].last_syscall_address;
        let is_usable = self.tasks.process_of(tid).memory.peek(instruction) == Some(SYSCALL);
        // A `SIGSTOP` cannot be blocked, and the kernel restarts an interrupted syscall only from this stop.
        let has_stop_pending =
            self.spin.interrupted.contains(&tid) || !self.tasks.process_of(tid).expired_timers.is_empty();
        if !is_usable || has_stop_pending || registers.was_interrupted() {
            return Ok(None);
        }
        let mask = sigmask(tid.as_pid())?;
        set_sigmask(tid.as_pid(), u64::MAX)?;
        registers.with_args([0; 6]).about_to_call(libc::SYS_clone, instruction).store(tid)?;
        let mut child = None;
        // One at the entry of `clone`, and one at its exit.
        let mut syscall_stops = 0;
        while syscall_stops < 2 {
            ptrace::syscall(tid.as_pid(), None)?;
            match wait_for(Some(tid))? {
                WaitStatus::PtraceSyscall(_) => syscall_stops += 1,
                WaitStatus::PtraceEvent(_, libc::PTRACE_EVENT_CLONE) => {
                    child = Some(Tid::from_raw(ptrace::getevent(tid.as_pid())? as i32));
                }
                WaitStatus::PtraceEvent(..) | WaitStatus::Stopped(..) => {}
                WaitStatus::Exited(..) | WaitStatus::Signaled(..) => {
                    return Err(io::Error::other("the program was killed"));
                }
            }
        }
        registers.store(tid)?;
        set_sigmask(tid.as_pid(), mask)?;
        if let Some(child) = child {
            wait_for(Some(child))?;
            set_sigmask(child.as_pid(), mask)?;
        }
        Ok(child)
    }

    /// Makes the forked copy of a thread print its stack, and returns the line at which it was.
    fn running_line(&self, copy: Tid, mut registers: Registers, dump: StackDump) -> io::Result<Option<String>> {
        let memory = AddressSpace::open(copy.as_pid())?;
        if let StackDump::Python(function) = dump {
            // The argument goes below the red zone, and keeps the stack aligned for the call.
            let message = (registers.sp() - RED_ZONE) / 16 * 16 - 16;
            memory.poke_bytes(message, b"spinning\0");
            registers = registers.returning(0).with_arg(0, message).calling(function, message);
        }
        registers.store(copy)?;
        ptrace::syscall(copy.as_pid(), matches!(dump, StackDump::Go).then_some(SIGQUIT))?;
        self.capture_backtrace(copy, &memory)
    }

    /// Collects what a thread writes, until that names the line at which the thread was.
    fn capture_backtrace(&self, tid: Tid, memory: &AddressSpace) -> io::Result<Option<String>> {
        let mut text = Vec::new();
        for _ in 0..MAX_BACKTRACE_STOPS {
            let (status, _) = self.watchdog.allowing_interrupt(Some(BACKTRACE_LIMIT), || wait_for(Some(tid)));
            match status? {
                WaitStatus::PtraceSyscall(_) | WaitStatus::PtraceEvent(..) => {}
                WaitStatus::Stopped(..) | WaitStatus::Exited(..) | WaitStatus::Signaled(..) => break,
            }
            let syscall = Registers::of(tid)?;
            let TransferArgs { pointer: buffer, count: length, .. } = syscall.decode();
            match syscall.number() {
                libc::SYS_write => {
                    let room = MAX_BACKTRACE_BYTES - text.len();
                    text.extend(memory.peek_bytes(buffer, room.min(length as usize)));
                    let line =
                        if text.ends_with(b"\n") { running_frame_in(&String::from_utf8_lossy(&text)) } else { None };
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

fn kill_and_reap(copy: Tid) {
    // Killing and waiting fail only if the copy is gone.
    let _ = kill(copy.as_pid(), SIGKILL);
    while let Ok(status) = wait_for(Some(copy)) {
        if matches!(status, WaitStatus::Exited(..) | WaitStatus::Signaled(..)) {
            break;
        }
    }
}
