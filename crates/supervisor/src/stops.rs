//! Runs one turn of a thread, and dispatches its ptrace stops: syscalls, signals, clones and exits.

use std::io;

use nix::libc;
use nix::sys::ptrace;
use rustix::io::Errno;

use crate::abi::{Plain as _, Rusage};
use crate::ids::{Pid, Tid};
use crate::registers::{Registers, failure};
use crate::run_queue::MAX_STOPS_PER_TURN;
use crate::state::{ExitReason, Supervisor};
use crate::syscalls::handler_of;
use crate::syscalls::read::is_read;
use crate::thread::{OnExit, Resume, SyscallAction, WaitReason};
use crate::time::Nanoseconds;
use crate::tracing::{Signal, WaitStatus, wait_for};

impl Supervisor {
    /// Runs a thread until it blocks, exits or is preempted. Returns how often it has stopped.
    pub fn run_turn(&mut self, mut tid: Tid) -> io::Result<u32> {
        let mut next = self.tasks.thread(tid).is_some().then(|| self.tasks[tid].take_resume());
        let mut stops = 0;
        while let Some(resume) = next {
            if stops == MAX_STOPS_PER_TURN {
                self.make_runnable(tid, resume);
                break;
            }
            self.refresh_vdso_clock(tid);
            resume_thread(tid, &resume)?;
            let status = self.await_stop(tid)?;
            stops += 1;
            self.run_queue.count_stop();
            // A thread that calls `execve` takes over the tid of its leader.
            tid = status.tid();
            next = self.on_stop(status, resume)?;
        }
        Ok(stops)
    }

    /// Handles a stop of the thread that was resumed by `last`. Returns `None` if its turn is over.
    fn on_stop(&mut self, status: WaitStatus, last: Resume) -> io::Result<Option<Resume>> {
        use libc::{
            PTRACE_EVENT_CLONE, PTRACE_EVENT_EXEC, PTRACE_EVENT_FORK, PTRACE_EVENT_SECCOMP, PTRACE_EVENT_VFORK,
        };
        match (status, last) {
            (WaitStatus::PtraceEvent(tid, PTRACE_EVENT_SECCOMP), _) => self.on_syscall_entry(tid),
            (WaitStatus::PtraceSyscall(tid), Resume::ToSyscallStop(syscall, on_exit)) => {
                self.on_syscall_exit(tid, syscall, on_exit)
            }
            (
                WaitStatus::PtraceEvent(tid, event @ (PTRACE_EVENT_CLONE | PTRACE_EVENT_FORK | PTRACE_EVENT_VFORK)),
                _,
            ) => self.on_clone(tid, event),
            (WaitStatus::PtraceEvent(leader, PTRACE_EVENT_EXEC), _) => {
                self.on_exec(leader.as_pid()).map(|()| Some(Resume::Continue))
            }
            (WaitStatus::PtraceSyscall(_) | WaitStatus::PtraceEvent(..), _) => Ok(Some(Resume::Continue)),
            (WaitStatus::Stopped(tid, Signal::SIGTRAP), Resume::IntoHandler(signal)) => {
                self.on_handler_entry(tid, signal).map(|()| Some(Resume::Continue))
            }
            (WaitStatus::Stopped(tid, Signal::SIGSTOP), last) if self.watchdog.take_fired() => match last {
                Resume::ToSyscallStop(..) => Ok(Some(last)),
                _ => self.on_watchdog_stop(tid),
            },
            (WaitStatus::Stopped(tid, Signal::SIGSEGV), _) => match self.emulate_rdtsc(tid)? {
                Some(registers) => Ok(Some(Resume::WithRegisters(registers))),
                None => self.on_signal(tid, Signal::SIGSEGV),
            },
            (WaitStatus::Stopped(tid, signal), _) => self.on_signal(tid, signal),
            (WaitStatus::Exited(tid, _) | WaitStatus::Signaled(tid, _), _) => {
                let pid = self.tasks[tid].pid;
                self.on_thread_death(status);
                if tid != Tid::leader_of(pid) {
                    self.await_exit(pid)?;
                }
                Ok(None)
            }
        }
    }

    /// Waits until the running thread stops or exits. After `execve`, its leader stops in its place.
    fn await_stop(&mut self, tid: Tid) -> io::Result<WaitStatus> {
        self.streams.expect_output();
        self.watchdog.on_resume(tid);
        let status = loop {
            let status = wait_for(None)?;
            match status {
                _ if status.tid() == tid => break status,
                WaitStatus::PtraceEvent(_, libc::PTRACE_EVENT_EXEC) => break status,
                // A process dies with all its threads, and the kernel reports the leader last.
                WaitStatus::Exited(..) | WaitStatus::Signaled(..) => self.on_thread_death(status),
                _ => self.tasks.note_early_stop(status.tid()),
            }
        };
        self.watchdog.on_stop();
        Ok(status)
    }

    /// Handles a syscall at which the seccomp filter has stopped a thread.
    fn on_syscall_entry(&mut self, tid: Tid) -> io::Result<Option<Resume>> {
        let syscall = Registers::of(tid)?;
        match syscall.number() {
            libc::SYS_exit_group => return self.exit_group(tid, syscall.args()[0] as u8).map(|()| None),
            libc::SYS_exit => return self.exit_thread(tid).map(|()| None),
            _ => {}
        }
        let thread = &mut self.tasks[tid];
        let (action, restarted) = if std::mem::take(&mut thread.read_is_ready) {
            (self.read_without_blocking(tid, &syscall), None)
        } else {
            let restarted = thread.interrupted.take_if(|wait| wait.syscall.is_same_syscall(&syscall));
            let Some(handler) = handler_of(syscall.number()) else { return Ok(Some(Resume::Continue)) };
            (handler(self, tid, &syscall), restarted)
        };
        let mut action = action.unwrap_or_else(|errno| SyscallAction::Return(failure(errno)));
        // A restarted syscall keeps its original deadline.
        match (&mut action, restarted) {
            (SyscallAction::Block(_, deadline), Some(wait)) => *deadline = wait.deadline,
            (SyscallAction::Rewrite(_, OnExit::CheckAttempt(attempt)), Some(wait)) => attempt.deadline = wait.deadline,
            _ => {}
        }
        self.apply(tid, syscall, action)
    }

    fn apply(&mut self, tid: Tid, syscall: Registers, action: SyscallAction) -> io::Result<Option<Resume>> {
        match action {
            SyscallAction::PassThrough => return Ok(Some(Resume::Continue)),
            SyscallAction::Return(result) => return Ok(Some(Resume::WithRegisters(syscall.returning(result)))),
            SyscallAction::Rewrite(rewritten, on_exit) => {
                rewritten.store(tid)?;
                return Ok(Some(Resume::ToSyscallStop(syscall, on_exit)));
            }
            SyscallAction::Block(reason, deadline) => self.block_or_yield(tid, syscall, reason, deadline),
            SyscallAction::Throttle { until, result } => {
                self.block_until(tid, syscall, WaitReason::Throttled, Some(until), result);
            }
            SyscallAction::Unsupported(what) => {
                let reason = format!("the program uses {what}, which virtual time does not support; use --time wall");
                self.end = Some(ExitReason::Unsupported(reason));
            }
        }
        Ok(None)
    }

    fn block_or_yield(&mut self, tid: Tid, syscall: Registers, reason: WaitReason, deadline: Option<Nanoseconds>) {
        if matches!(reason, WaitReason::Sleep) && deadline.is_some_and(|deadline| deadline <= self.clock.now()) {
            return self.make_runnable(tid, Resume::WithRegisters(syscall.returning(0)));
        }
        let timeout_result = match syscall.number() {
            libc::SYS_futex => failure(Errno::TIMEDOUT),
            _ if is_read(&syscall) => failure(Errno::AGAIN),
            _ => 0,
        };
        self.block_until(tid, syscall, reason, deadline, timeout_result);
    }

    /// Finishes a rewritten syscall. `syscall` has the registers with which the program made it.
    fn on_syscall_exit(&mut self, tid: Tid, syscall: Registers, on_exit: OnExit) -> io::Result<Option<Resume>> {
        let mut exit = Registers::of(tid)?.with_args(syscall.args());
        let result = exit.result();
        match on_exit {
            OnExit::RestoreArgs => {}
            OnExit::Return(result) => exit = exit.returning(result),
            OnExit::TranslatePid => {
                if let Ok(pid @ 1..) = i32::try_from(result) {
                    exit = exit.returning(self.tasks.virtual_pid(Pid::from_raw(pid)).into());
                }
            }
            OnExit::RestoreMemory(patch) => self.tasks.process_of(tid).memory.poke_bytes(patch.address, &patch.bytes),
            OnExit::SanitizeSysinfo { uptime_seconds } if result == 0 => {
                self.sanitize_sysinfo(tid, &syscall, uptime_seconds);
            }
            OnExit::ZeroRusage(address) if result == 0 => {
                if let Err(errno) = self.memory(tid).write_optional(address, &Rusage::zeroed()) {
                    exit = exit.returning(failure(errno));
                }
            }
            OnExit::SanitizeSysinfo { .. } | OnExit::ZeroRusage(_) => {}
            OnExit::FillFile(content) => self.fill_file(tid, result, &content),
            OnExit::PatchCode { offset, code } => {
                if let Ok(mapping) = u64::try_from(result) {
                    self.tasks.process_of(tid).memory.poke_bytes(mapping + offset, code);
                }
            }
            OnExit::EnterWrite { written } => return self.enter_write(tid, syscall, written),
            OnExit::FinishWrite { written } => return self.finish_write(tid, syscall, written, exit).map(Some),
            OnExit::RegisterTimerfd => self.register_timerfd(tid, &syscall, result),
            OnExit::RegisterSocket => self.register_socket(tid, &syscall, result),
            OnExit::RegisterAccepted { room } => self.register_accepted(tid, &syscall, room, result),
            OnExit::ReportSender { msg_name } => {
                exit = exit.returning(self.report_sender(tid, &syscall, msg_name, result).unwrap_or_else(failure));
            }
            OnExit::AwaitExit(pids) => pids.into_iter().try_for_each(|pid| self.await_exit(pid))?,
            OnExit::CheckAttempt(attempt) => return Ok(self.check_attempt(tid, syscall, attempt, exit)),
            OnExit::ReadIfReady => return Ok(self.read_if_ready(tid, syscall, result)),
        }
        Ok(Some(Resume::WithRegisters(exit)))
    }

    /// Handles a thread that the watchdog has stopped: it spins, or it sleeps in a syscall that is
    /// not in the table, such as a `write` to a full pipe.
    fn on_watchdog_stop(&mut self, tid: Tid) -> io::Result<Option<Resume>> {
        let registers = Registers::of(tid)?;
        if let Some(written) = self.partial_write(tid, &registers) {
            return self.continue_write(tid, registers, written).map(Some);
        }
        if registers.was_interrupted() {
            self.block_for_retry(tid, registers);
        } else if self.watchdog.was_over_limit() {
            self.end = Some(ExitReason::Spinning(self.describe_spin(tid, registers)));
        } else {
            return Ok(Some(Resume::Continue));
        }
        Ok(None)
    }
}

fn resume_thread(tid: Tid, resume: &Resume) -> io::Result<()> {
    match resume {
        Resume::Continue => ptrace::cont(tid.as_pid(), None)?,
        Resume::WithRegisters(registers) => {
            registers.store(tid)?;
            ptrace::cont(tid.as_pid(), None)?;
        }
        Resume::WithSignal(signal) => signal.deliver(tid)?,
        Resume::IntoHandler(signal) => signal.deliver_and_step(tid)?,
        Resume::ToSyscallStop(..) => ptrace::syscall(tid.as_pid(), None)?,
    }
    Ok(())
}
