//! Runs one turn of a thread, and dispatches its ptrace stops: syscalls, signals, clones and exits.

use std::io;

use nix::libc;
use splitbrain_core::base::log_target::SCHEDULER;

use crate::abi::Address;
use crate::action::{Handled, OnExit, Resume, SyscallAction};
use crate::arch::{RESTARTS_AFTER_SIGNAL_STOP, SYSCALL};
use crate::go_runtime::mark_netpoll;
use crate::ids::Tid;
use crate::namespaces::autobind::translate_autobound;
use crate::registers::{AfterHandler, Registers, failure};
use crate::run_queue::{MAX_COST_PER_TURN, STOP_COST};
use crate::running::ThreadStop;
use crate::state::{ExitReason, Supervisor};
use crate::syscalls::transfer::unfinished_transfer;
use crate::syscalls::{Class, class_of, cost_of, handle};
use crate::time::Nanoseconds;
use crate::tracing::{Signal, WaitStatus};
use crate::wait::{Channel, Stop, Wait, WaitReason};

impl Supervisor {
    /// Runs a thread until it blocks, exits or is preempted.
    pub fn run_turn(&mut self, mut tid: Tid, first: Resume) -> io::Result<()> {
        let (mut next, start) = (Some(first), self.run_queue.cost);
        log::trace!(target: SCHEDULER, "thread {} runs", self.tasks.log_id(tid));
        self.begin_turn_in_loop(tid);
        if let Some(network) = &mut self.network {
            network.may_have_late_output |= self.tasks.process_of(tid).command.is_some();
        }
        while let Some(resume) = next
            && !self.has_lost_power()
        {
            // Between the handler of a syscall and its end, no other thread may change what the handler has seen.
            let is_over = self.run_queue.cost - start >= MAX_COST_PER_TURN;
            // If another thread took the signal, the kernel would restart a syscall without a stop to repair it.
            let may_pause = |it: &Registers| RESTARTS_AFTER_SIGNAL_STOP || !it.awaits_restart();
            if is_over && matches!(&resume, Resume::WithRegisters(registers) if may_pause(registers)) {
                self.make_runnable(tid, resume);
                break;
            }
            self.refresh_vdso_clock(tid);
            if let Resume::WithRegisters(registers) = &resume {
                self.tasks[tid].control.store(tid, registers)?;
            }
            if self.network.is_none() {
                self.streams.may_have_output = true;
            }
            self.begin_moment(tid, &resume);
            next = match self.await_stop(tid, &resume)? {
                None => break,
                Some(ThreadStop::Syscall(syscall)) if is_over => Some(Resume::WithRegisters(syscall.rewound())),
                Some(ThreadStop::Syscall(syscall)) => self.on_syscall_entry(tid, syscall)?,
                Some(ThreadStop::Other(status)) => {
                    // A thread that calls `execve` takes over the tid of its leader.
                    tid = status.tid();
                    self.on_stop(status, resume)?
                }
            };
        }
        Ok(())
    }

    /// Handles a non-seccomp stop of the thread that was resumed by `last`. Returns `None` if its turn is over.
    fn on_stop(&mut self, status: WaitStatus, last: Resume) -> io::Result<Option<Resume>> {
        use libc::{PTRACE_EVENT_CLONE, PTRACE_EVENT_EXEC, PTRACE_EVENT_FORK, PTRACE_EVENT_VFORK};
        match (status, last) {
            (WaitStatus::PtraceSyscall(tid), Resume::ToSyscallExit(syscall, on_exit)) => {
                self.on_syscall_exit(tid, syscall, on_exit)
            }
            (WaitStatus::PtraceSyscall(tid), Resume::ToUncountedExit(syscall, after)) => {
                let exit = Registers::of(tid)?.at_exit_of(&syscall);
                after(self, exit.result());
                self.tasks[tid].control.store(tid, &exit)?;
                Ok(Some(Resume::Continue))
            }
            (
                WaitStatus::PtraceEvent(tid, event @ (PTRACE_EVENT_CLONE | PTRACE_EVENT_FORK | PTRACE_EVENT_VFORK)),
                _,
            ) => self.on_clone(tid, event),
            (WaitStatus::PtraceEvent(leader, PTRACE_EVENT_EXEC), _) => {
                self.on_exec(leader.as_pid()).map(|()| Some(Resume::Continue))
            }
            (WaitStatus::PtraceSyscall(tid), _) => mark_netpoll(tid).map(|()| Some(Resume::Continue)),
            (WaitStatus::PtraceEvent(..), _) => Ok(Some(Resume::Continue)),
            (WaitStatus::Stopped(tid, Signal::SIGTRAP), Resume::IntoHandler(signal)) => {
                self.tasks.process_of(tid).undo_breakpoint(tid)?;
                self.on_handler_entry(tid, signal).map(|()| Some(Resume::Continue))
            }
            (WaitStatus::Stopped(tid, Signal::SIGSTOP), last) if self.watchdog.take_ended_sleep() => match last {
                Resume::ToSyscallExit(..) | Resume::ToUncountedExit(..) => Ok(Some(last)),
                _ => self.on_watchdog_stop(tid),
            },
            (WaitStatus::Stopped(tid, Signal::SIGSEGV), _) => match self.emulate_instruction(tid)? {
                Some((registers, None)) => Ok(Some(Resume::WithRegisters(registers))),
                // The instruction is over, as a syscall is at its exit, and the register for results has to keep its value.
                Some((registers, Some(pause))) => {
                    self.pause_poller(tid, registers, pause);
                    Ok(None)
                }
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

    /// Counts a stop towards the limits of the turn and of the step. Those of the launcher depend on `PATH`.
    pub fn count_stop(&mut self, tid: Tid, cost: u64) {
        if self.tasks.process_of(tid).has_execed() {
            self.run_queue.cost += cost;
        }
    }

    /// Handles a seccomp stop if it must not count, because it does not occur on every host or in every run.
    pub fn handle_if_uncounted(&mut self, tid: Tid, syscall: &Registers) -> io::Result<bool> {
        self.restore_process_name(tid);
        self.learn_file_call(tid, syscall);
        if !matches!(class_of(syscall.number()), Some(Class::Namespaced(_) | Class::Observed(_) | Class::Deny(_))) {
            if self.buffering.on_seccomp_stop(syscall) {
                return self.keep_log_appending(tid, syscall).map(|()| true);
            }
            return self.handle_uncounted_isatty(tid, syscall);
        }
        if let SyscallAction::Return(result) = action_of(handle(self, tid, syscall)) {
            syscall.returning(result).store(tid)?;
        }
        Ok(true)
    }

    /// Handles a syscall at which the seccomp filter has stopped a thread.
    fn on_syscall_entry(&mut self, tid: Tid, mut syscall: Registers) -> io::Result<Option<Resume>> {
        if let Some(original) = syscall.without_trap_mark() {
            original.store(tid)?;
            syscall = original;
        }
        if self.charge_for_syscall(tid, &syscall) || self.stall_before_syscall(tid, syscall)? {
            return Ok(None);
        }
        if self.pause_before_syscall(tid, &syscall) {
            return Ok(None);
        }
        self.note_syscall(tid, syscall.number(), syscall.syscall_address());
        match syscall.number() {
            libc::SYS_exit_group => {
                let status: i32 = syscall.decode();
                self.exit_group(tid, status as u8).map(|()| None)
            }
            libc::SYS_exit => self.exit_thread(tid).map(|()| None),
            _ => self.dispatch(tid, syscall),
        }
    }

    /// Counts a syscall that a thread has made at an address, with a stop or in its buffer.
    pub fn note_syscall(&mut self, tid: Tid, number: i64, address: Address) {
        let thread = &mut self.tasks[tid];
        (thread.last_syscall, thread.last_syscall_address) = (number, address);
        self.note_syscall_of_spinner(tid, number);
        self.age_refusal(tid, number);
        self.count_stop(tid, cost_of(number));
    }

    /// Runs the handler of the syscall at whose entry a thread is stopped.
    pub fn dispatch(&mut self, tid: Tid, syscall: Registers) -> io::Result<Option<Resume>> {
        if self.has_closed_fds {
            self.collect_edges();
        }
        let resume = self.run_handler(tid, syscall);
        // This comes last, because the thread may now wait for what its own syscall has caused.
        self.pass_on_wakeups();
        resume
    }

    fn run_handler(&mut self, tid: Tid, syscall: Registers) -> io::Result<Option<Resume>> {
        self.tasks[tid].interrupted.take_if(|wait| !wait.syscall.is_same_syscall(&syscall));
        let action = action_of(handle(self, tid, &syscall));
        let action = self.emulate_namespaces(tid, &syscall, action);
        let action = self.placing_mapping(tid, &syscall, action);
        let action = translate_autobound(self, tid, &syscall, action);
        let resume = match action {
            SyscallAction::PassThrough => Resume::Continue,
            SyscallAction::Return(result) => {
                self.note_result_in_loop(tid, syscall.number(), result);
                self.note_bufferable(tid, &syscall, result);
                Resume::WithRegisters(syscall.returning(result))
            }
            SyscallAction::PassAs(rewritten, after) => {
                rewritten.store(tid)?;
                Resume::ToUncountedExit(syscall, after)
            }
            SyscallAction::Execute(rewritten, on_exit) => {
                self.replace_syscall(tid, &syscall, &rewritten)?;
                return Ok(Some(Resume::ToSyscallExit(syscall, on_exit)));
            }
            action => return Ok(self.defer(tid, syscall, Stop::SyscallEntry, action)),
        };
        self.tasks[tid].interrupted = None;
        Ok(Some(resume))
    }

    /// Finishes a syscall that the kernel has executed. `syscall` has the registers with which the program made it.
    fn on_syscall_exit(&mut self, tid: Tid, syscall: Registers, on_exit: OnExit) -> io::Result<Option<Resume>> {
        self.count_stop(tid, cost_of(syscall.number()));
        let mut exit = Registers::of(tid)?.at_exit_of(&syscall);
        match action_of(on_exit(self, exit.result())) {
            SyscallAction::PassThrough => {}
            SyscallAction::Return(result) => exit = exit.returning(result),
            SyscallAction::AwaitExit(pids) => {
                for pid in pids {
                    self.await_exit(pid)?;
                }
                self.deliver_kernel_signals()?;
                if self.tasks.thread(tid).is_none() {
                    return Ok(None);
                }
            }
            action => return Ok(self.defer(tid, syscall, Stop::SyscallExit, action)),
        }
        // If no handler runs, the kernel restarts an interrupted syscall. That must keep its deadline.
        if !exit.was_interrupted() {
            self.tasks[tid].interrupted = None;
        }
        Ok(Some(Resume::WithRegisters(exit)))
    }

    /// Applies an action after which the syscall has no result yet.
    fn defer(&mut self, tid: Tid, syscall: Registers, stop: Stop, action: SyscallAction) -> Option<Resume> {
        match action {
            SyscallAction::Block(reason, deadline) => self.block(tid, syscall, stop, reason, deadline),
            SyscallAction::BlockPartway { reason, deadline, transferred } => {
                let wait = self.wait_of(tid, syscall, stop, reason, deadline);
                self.tasks.block(tid, Wait { transferred, ..wait });
            }
            SyscallAction::Throttle { until, result } => self.throttle(tid, syscall, stop, until, result),
            SyscallAction::Restart { transferred } => return Some(self.restart_at_once(tid, syscall, transferred)),
            SyscallAction::Unsupported(what) => {
                let reason = format!("the program uses {what}, which virtual time does not support; use --time wall");
                self.save_last_stacks(tid);
                self.end = Some(ExitReason::Unsupported(reason));
            }
            SyscallAction::PassThrough
            | SyscallAction::PassAs(..)
            | SyscallAction::Return(_)
            | SyscallAction::Execute(..)
            | SyscallAction::AwaitExit(_) => unreachable!("the action does not fit the stop {stop:?}"),
        }
        None
    }

    pub fn block(
        &mut self,
        tid: Tid,
        syscall: Registers,
        stop: Stop,
        reason: WaitReason,
        deadline: Option<Nanoseconds>,
    ) {
        let kept = self.tasks[tid].interrupted.as_ref().filter(|wait| wait.syscall.is_same_syscall(&syscall));
        if matches!(reason, WaitReason::Sleep)
            && self.clock.has_passed(kept.and_then(|wait| wait.deadline).or(deadline))
        {
            self.tasks[tid].interrupted = None;
            return self.make_runnable(tid, Resume::WithRegisters(syscall.returning(0)));
        }
        let wait = self.wait_of(tid, syscall, stop, reason, deadline);
        self.tasks.block(tid, wait);
    }

    /// Pauses a thread that busy-waits. It then continues as if a syscall had returned `result`.
    pub fn throttle(&mut self, tid: Tid, registers: Registers, stop: Stop, until: Nanoseconds, result: i64) {
        let reason = WaitReason::Throttled { since: self.clock.now(), result };
        self.tasks[tid].interrupted = None;
        self.block(tid, registers, stop, reason, Some(until));
    }

    /// Returns the wait of a thread that blocks now. A restarted syscall keeps its deadline and its progress.
    fn wait_of(
        &mut self,
        tid: Tid,
        syscall: Registers,
        stop: Stop,
        reason: WaitReason,
        deadline: Option<Nanoseconds>,
    ) -> Wait {
        let previous = self.tasks[tid].interrupted.take().filter(|wait| wait.syscall.is_same_syscall(&syscall));
        let deadline = previous.as_ref().and_then(|wait| wait.deadline).or(deadline);
        self.note_block_in_loop(tid, syscall.number(), &reason, deadline);
        // An attempt that finds nothing does not send the thread to the back.
        let ticket = match (&previous, &reason) {
            (Some(wait), WaitReason::Event(_)) => wait.ticket,
            _ => self.run_queue.next_ticket(),
        };
        let transferred = previous.map_or(0, |wait| wait.transferred);
        self.tasks[tid].blocked_at = self.clock.now();
        Wait { syscall, reason, deadline, ticket, stop, transferred }
    }

    pub fn restart_at_once(&mut self, tid: Tid, syscall: Registers, transferred: u64) -> Resume {
        let deadline = self.tasks[tid].interrupted.take().and_then(|wait| wait.deadline);
        let (reason, ticket) = (WaitReason::on(Channel::Anything), self.run_queue.next_ticket());
        self.prepare_restart(tid, Wait { syscall, reason, deadline, ticket, stop: Stop::SyscallExit, transferred })
    }

    /// Handles a thread that the watchdog has stopped because it sleeps in a syscall that the
    /// filter lets pass for speed, such as a write to a full stdout.
    fn on_watchdog_stop(&mut self, tid: Tid) -> io::Result<Option<Resume>> {
        let mut registers = Registers::of(tid)?;
        if !RESTARTS_AFTER_SIGNAL_STOP && self.tasks.process_of(tid).memory.peek(registers.pc()) == Some(SYSCALL) {
            registers = registers.entering_syscall().interrupted(AfterHandler::MayRestart);
        }
        if let Some(transferred) = unfinished_transfer(self, tid, &registers) {
            self.count_stop(tid, STOP_COST);
            return Ok(Some(self.restart_at_once(tid, registers, transferred)));
        }
        if !registers.was_interrupted() {
            return Ok(Some(Resume::Continue));
        }
        self.block(tid, registers, Stop::SyscallExit, WaitReason::on(Channel::Anything), None);
        Ok(None)
    }
}

fn action_of(handled: Handled) -> SyscallAction {
    handled.unwrap_or_else(|errno| SyscallAction::Return(failure(errno)))
}
