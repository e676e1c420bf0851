//! Logs the syscalls, signals and exits of a node, for `master show --syscalls`.
//!
//! A thread then stops at the entry and exit of every syscall, and the rest of the supervisor never learns of these
//! stops. The entry comes before the seccomp filter, so it has the program's own arguments. The result is read only
//! when the thread is about to run its own code again, so no restart or rewrite in between shows.
//!
//! | file | job |
//! |---|---|
//! | `state.rs` | the file, and the syscalls in progress |
//! | `signatures.rs`, `constants.rs` | the kinds of each syscall's arguments, and the names of flags |
//! | `decoding.rs`, `files.rs` | turn arguments, results, fds and socket addresses into text |
//!
//! Deliberately missing: reads of the clock through the vDSO, which are no syscalls, and the fields of most structs.

mod constants;
mod decoding;
mod files;
mod signatures;
pub mod state;

use std::io;

use nix::libc;
use splitbrain_container::SyscallRecordKind::{Entry, Event, Exit};

use crate::arch::{SYSCALL, is_of_entry_code};
use crate::ids::{Pid, Tid, VirtualPid};
use crate::process::{has_handler, is_blocked};
use crate::registers::Registers;
use crate::state::{ExitReason, Supervisor};
use crate::syscall_log::constants::signal_name;
use crate::syscall_log::decoding::SyscallDecoder;
use crate::syscall_log::state::{PendingSyscall, SyscallLog};
use crate::syscalls::name_of;
use crate::tracing::{Resumption, Signal, Until, WaitStatus, is_in_syscall, pending_signals};
use crate::vdso::interrupted_function;

impl Supervisor {
    /// Does the job of [`Supervisor::run_thread`] on a node with a log.
    pub fn run_logging_syscalls(&mut self, tid: Tid, resumption: Resumption) -> io::Result<WaitStatus> {
        let (pid, thread) = (self.tasks[tid].pid, self.tasks[tid].virtual_tid);
        let status = if !self.tasks[pid].has_execed() {
            self.run_launcher(tid, resumption)?
        } else if resumption.until == Until::Instruction {
            self.step_logging_syscalls(tid, resumption)?
        } else {
            self.continue_logging_syscalls(tid, resumption)?
        };
        let log = self.syscall_log_mut();
        if let WaitStatus::PtraceEvent(_, libc::PTRACE_EVENT_EXEC) = status {
            log.finish(thread, "0");
            log.abandon_syscalls_of(pid);
        }
        log.take_error().map(|()| status)
    }

    pub fn log_thread_exit(&mut self, tid: Tid) {
        if let Some(log) = &mut self.syscall_log {
            log.finish(self.tasks[tid].virtual_tid, "?");
        }
    }

    pub fn log_process_exit(&mut self, pid: Pid, end: &ExitReason) {
        let Some(log) = &mut self.syscall_log else { return };
        let text = match end {
            ExitReason::Exited(code) => format!("+++ exited with {code} +++"),
            ExitReason::Killed(signal) => format!("+++ killed by {} +++", signal_name(signal.0)),
            ExitReason::Unsupported(_) | ExitReason::Spinning(_) => return,
        };
        log.abandon_syscalls_of(pid);
        log.write(self.tasks[pid].virtual_pid, Event, text);
    }

    /// The launcher is not the user's program, and searches the host's `PATH`. So only its successful `execve` shows.
    fn run_launcher(&mut self, tid: Tid, resumption: Resumption) -> io::Result<WaitStatus> {
        let status = self.run_to_ptrace_stop(tid, resumption)?;
        if let WaitStatus::PtraceEvent(_, libc::PTRACE_EVENT_SECCOMP) = status {
            let (thread, syscall) = (self.tasks[tid].virtual_tid, Registers::of(tid)?);
            self.syscall_log_mut().pending.remove(&thread);
            if syscall.number() == libc::SYS_execve {
                self.begin_logged_syscall(tid, &syscall);
            }
        }
        Ok(status)
    }

    fn continue_logging_syscalls(&mut self, tid: Tid, resumption: Resumption) -> io::Result<WaitStatus> {
        let Resumption { until, mut signal } = resumption;
        self.log_result_if_final(tid);
        self.log_signal(self.tasks[tid].virtual_tid, signal);
        loop {
            let status = self.run_to_ptrace_stop(tid, Resumption { until: Until::Syscall, signal })?;
            let WaitStatus::PtraceSyscall(_) = status else { return Ok(status) };
            if is_in_syscall(tid) {
                self.log_entry(tid, &Registers::of(tid)?);
            } else if until == Until::Event && !self.may_restart_transfer(tid) {
                self.log_result_if_final(tid);
            }
            if until == Until::Syscall {
                return Ok(status);
            }
            signal = Signal::NONE;
        }
    }

    /// A single step has no stop at the entry of a syscall, so this looks at the instruction.
    fn step_logging_syscalls(&mut self, tid: Tid, resumption: Resumption) -> io::Result<WaitStatus> {
        let (pid, thread) = (self.tasks[tid].pid, self.tasks[tid].virtual_tid);
        // The kernel queues the signal of a timer again if it is blocked.
        let signal = if is_blocked(tid, resumption.signal) { Signal::NONE } else { resumption.signal };
        self.log_result_if_final(tid);
        let before = Registers::of(tid)?;
        if signal != Signal::NONE && has_handler(pid, signal) {
            let status = self.run_to_ptrace_stop(tid, resumption)?;
            if let WaitStatus::Stopped(_, Signal::SIGTRAP) = status {
                self.log_interruption(tid, &Registers::of(tid)?);
            }
            self.log_signal(thread, signal);
            return Ok(status);
        }
        self.log_signal(thread, signal);
        let is_syscall = self.tasks[pid].memory.peek(before.pc()) == Some(SYSCALL);
        let status = self.run_to_ptrace_stop(tid, resumption)?;
        // A thread that has died has no registers to read.
        if is_syscall && Registers::of(tid).is_ok_and(|after| !after.has_same_pc_and_sp(&before)) {
            self.log_entry(tid, &before.entering_syscall());
        }
        Ok(status)
    }

    fn log_entry(&mut self, tid: Tid, syscall: &Registers) {
        let is_restart = self.pending_syscall(tid).is_some_and(|it| it.registers.has_same_pc_and_sp(syscall));
        let is_of_vdso = interrupted_function(&self.tasks.process_of(tid).memory, syscall).is_some();
        if is_restart || is_of_entry_code(syscall) || is_of_vdso && !self.clock.has_cost {
            return;
        }
        let thread = self.tasks[tid].virtual_tid;
        // The handler of a signal such as `SIGSEGV` is entered without a stop.
        self.syscall_log_mut().finish(thread, "? (interrupted by a signal)");
        if let Some(text) = self.begin_logged_syscall(tid, syscall) {
            self.syscall_log_mut().write(thread, Entry, text);
        }
    }

    /// Decodes a syscall and returns its text, unless the log leaves it out.
    fn begin_logged_syscall(&mut self, tid: Tid, syscall: &Registers) -> Option<String> {
        let log = self.syscall_log.as_ref()?;
        let name = match name_of(syscall.number()) {
            "unknown" => format!("syscall_{}", syscall.number()),
            name => name.to_owned(),
        };
        if !log.options.syscalls.is_empty() && !log.options.syscalls.contains(&name) {
            return None;
        }
        let arguments = SyscallDecoder { supervisor: self, log, tid, syscall, result: None }.arguments();
        let pending = PendingSyscall { pid: self.tasks[tid].pid, registers: *syscall, name, arguments };
        let (thread, text) = (self.tasks[tid].virtual_tid, pending.to_string());
        self.syscall_log_mut().pending.insert(thread, pending);
        Some(text)
    }

    /// Returns whether the watchdog may have cut short a read or write. The supervisor resumes that at the next stop.
    fn may_restart_transfer(&self, tid: Tid) -> bool {
        self.pending_syscall(tid).is_some_and(|it| it.registers.can_have_trap_mark())
            && Signal::SIGSTOP.is_in(pending_signals(tid))
    }

    /// Logs the result of a thread that is about to be resumed, unless it is still in its syscall or will restart it.
    fn log_result_if_final(&mut self, tid: Tid) {
        // A thread whose registers cannot be read has died, and its syscall has no result.
        if let Some(pending) = self.pending_syscall(tid)
            && !is_in_syscall(tid)
            && let Ok(now) = Registers::of(tid)
        {
            let is_after = now.has_same_pc_and_sp(&pending.registers) && !now.awaits_restart();
            if is_after || pending.registers.number() == libc::SYS_rt_sigreturn {
                self.log_result(tid, now.result());
            }
        }
    }

    /// At the entry of a signal handler, its `ucontext_t` shows whether the kernel has chosen `EINTR` or a restart.
    fn log_interruption(&mut self, tid: Tid, handler: &Registers) {
        let Some(pending) = self.pending_syscall(tid) else { return };
        match handler.context_of_handler(&self.tasks.process_of(tid).memory) {
            Some(saved) if saved.pc == pending.registers.pc() => self.log_result(tid, saved.result),
            _ => {
                let thread = self.tasks[tid].virtual_tid;
                self.syscall_log_mut().finish(thread, "? (restarts after the signal handler)");
            }
        }
    }

    fn log_result(&mut self, tid: Tid, result: i64) {
        let thread = self.tasks[tid].virtual_tid;
        let Some(mut pending) = self.syscall_log_mut().pending.remove(&thread) else { return };
        let Some(log) = &self.syscall_log else { return };
        let decoder = SyscallDecoder { supervisor: self, log, tid, syscall: &pending.registers, result: Some(result) };
        decoder.update_outputs(&mut pending.arguments);
        let text = format!("{pending} = {}", decoder.outcome(result));
        self.syscall_log_mut().write(thread, Exit, text);
    }

    fn log_signal(&mut self, thread: VirtualPid, signal: Signal) {
        if signal != Signal::NONE {
            self.syscall_log_mut().write(thread, Event, format!("--- {} ---", signal_name(signal.0)));
        }
    }

    fn pending_syscall(&self, tid: Tid) -> Option<&PendingSyscall> {
        self.syscall_log.as_ref()?.pending.get(&self.tasks[tid].virtual_tid)
    }

    fn syscall_log_mut(&mut self) -> &mut SyscallLog {
        self.syscall_log.as_mut().expect("node has a syscall log")
    }
}
