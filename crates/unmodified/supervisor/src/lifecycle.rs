//! Tracks threads and processes from `clone` or `fork` to their exit.

use std::io;
use std::rc::Rc;

use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::kill;
use splitbrain_core::base::log_target::SCHEDULER;

use crate::abi::{Address, NULL};
use crate::action::{Resume, SyscallAction};
use crate::arch::CLONE_CHILD_TID_ARG;
use crate::ids::{Pid, Tid, VirtualPid};
use crate::process::{Process, real_parent};
use crate::registers::Registers;
use crate::run_queue::STOP_COST;
use crate::state::{ExitReason, Supervisor};
use crate::syscalls::futex::{
    MATCH_ANY, release_robust_futexes, release_robust_futexes_of, shared_futex_key, wake_futex,
};
use crate::thread::Thread;
use crate::timers::Target;
use crate::tracing::{WaitStatus, wait_for};
use crate::wait::{Channel, FutexKey, Stop, WaitReason};

impl Supervisor {
    /// Registers the thread or process that `creator` has just created, and gives it a virtual pid.
    pub fn on_clone(&mut self, creator: Tid, event: i32) -> io::Result<Option<Resume>> {
        let tid = Tid::from_raw(i32::try_from(ptrace::getevent(creator.as_pid())?).map_err(io::Error::other)?);
        if !self.tasks.stopped_early.remove(&tid) {
            wait_for(Some(tid))?;
        }
        let syscall = Registers::of(creator)?;
        self.count_stop(creator, STOP_COST);
        // `fork` and `vfork` have no arguments.
        let flags: u64 = if syscall.number() == libc::SYS_clone { syscall.decode() } else { 0 };
        // Each address is used only with its flag.
        let (_flags, _stack, parent_tid): (u64, Address, Address) = syscall.decode();
        let child_tid: Address = syscall.decode_at(CLONE_CHILD_TID_ARG);
        let has_flag = |flag: i32| flags & flag as u64 != 0;
        let (parent, virtual_tid) = (self.tasks[creator].pid, self.tasks.allocate_virtual_pid());
        let pid = if has_flag(libc::CLONE_THREAD) { parent } else { tid.as_pid() };
        if pid != parent {
            let mut process = self.open_child(pid, virtual_tid)?;
            process.inherit(parent, &self.tasks[parent]);
            if has_flag(libc::CLONE_FILES) {
                process.descriptors = Rc::clone(&self.tasks[parent].descriptors);
            }
            if has_flag(libc::CLONE_PARENT) {
                process.parent = self.tasks[parent].parent;
            }
            self.tasks.add_process(pid, process);
        }
        let clear_child_tid = if has_flag(libc::CLONE_CHILD_CLEARTID) { child_tid } else { NULL };
        self.tasks.add_thread(
            tid,
            Thread { clear_child_tid, nice: self.tasks[creator].nice, ..Thread::new(pid, virtual_tid) },
        );
        for (flag, owner, address) in
            [(libc::CLONE_PARENT_SETTID, creator, parent_tid), (libc::CLONE_CHILD_SETTID, tid, child_tid)]
        {
            if has_flag(flag) {
                // The kernel has stored the real tid there. It ignores a fault, too.
                let _ = self.memory(owner).write(address, &virtual_tid.0);
            }
        }
        if pid == parent {
            self.prepare_stalls_of(tid);
        }
        self.make_runnable(tid, Resume::Continue);
        if event == libc::PTRACE_EVENT_VFORK {
            self.block(creator, syscall, Stop::SyscallExit, WaitReason::Vfork { child: pid }, None);
            return Ok(None);
        }
        Ok(Some(return_from_clone(syscall, virtual_tid)))
    }

    /// The child of an undumpable process is undumpable too, so only root could open its memory.
    fn open_child(&self, pid: Pid, virtual_pid: VirtualPid) -> io::Result<Process> {
        match Process::new(pid, virtual_pid, self.clock.now()) {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                self.inject_into_child(pid)?.syscall(libc::SYS_prctl, &[libc::PR_SET_DUMPABLE as u64, 1])?;
                Process::new(pid, virtual_pid, self.clock.now())
            }
            result => result,
        }
    }

    /// Wakes the thread that has created this process with `vfork`, if any.
    pub fn release_vfork_parent(&mut self, pid: Pid) {
        for tid in self.tasks.blocked_on(&Channel::Vfork(pid)) {
            let syscall = self.tasks.wait(tid).expect("the thread is blocked").syscall;
            self.make_runnable(tid, return_from_clone(syscall, self.tasks[pid].virtual_pid));
        }
    }

    /// Handles `exit`: lets a thread exit, and wakes the thread that joins it.
    pub fn exit_thread(&mut self, tid: Tid) -> io::Result<()> {
        self.log_thread_exit(tid);
        release_robust_futexes(self, tid);
        let Thread { pid, clear_child_tid, .. } = self.tasks[tid];
        // The joiner must find the word cleared. The kernel would not do that in time for a leader.
        let is_cleared = clear_child_tid != NULL && self.memory(tid).write(clear_child_tid, &0_u32).is_ok();
        // Looking up the mapping is slow, and matters only if a thread waits in shared memory.
        let key = is_cleared.then(|| match self.tasks.waiters.has_shared_futexes() {
            true => shared_futex_key(&self.tasks, tid, clear_child_tid),
            false => FutexKey::Private(pid, clear_child_tid),
        });
        self.remove_thread(tid);
        if tid != Tid::leader_of(pid) {
            ptrace::cont(tid.as_pid(), None)?;
            wait_for(Some(tid))?;
        }
        // The leader stays stopped until the last thread has exited, because `pidfd_getfd` needs its fd table.
        if self.tasks.threads_of(pid).is_empty() {
            ptrace::cont(pid, None)?;
            return self.await_exit(pid);
        }
        if let Some(key) = key {
            wake_futex(self, &key, MATCH_ANY, 1);
        }
        Ok(())
    }

    /// Handles `exit_group`.
    pub fn exit_group(&mut self, tid: Tid, code: u8) -> io::Result<()> {
        self.debug_exit(tid, code);
        self.save_stack_if_refused(tid, code);
        let pid = self.tasks[tid].pid;
        if self.program.pid == Some(pid) && !self.outlives_program() {
            self.log_process_exit(pid, &ExitReason::Exited(code));
            self.end = Some(ExitReason::Exited(code));
            return Ok(());
        }
        release_robust_futexes_of(self, pid);
        ptrace::cont(tid.as_pid(), None)?;
        self.await_exit(pid)
    }

    /// Handles a thread that has died with its process.
    pub fn on_thread_death(&mut self, status: WaitStatus) {
        let tid = status.tid();
        // A leader that has called `pthread_exit` has left the table, but reports for its process.
        let leader_of = Some(tid.as_pid()).filter(|pid| self.tasks.is_alive(*pid));
        let Some(pid) = self.tasks.thread(tid).map(|thread| thread.pid).or(leader_of) else { return };
        self.remove_thread(tid);
        if tid == Tid::leader_of(pid) {
            self.on_process_exit(pid, ExitReason::of(status));
        }
    }

    /// Waits in real time until a process that is exiting, or was killed, is gone.
    pub fn await_exit(&mut self, pid: Pid) -> io::Result<()> {
        if !self.tasks.is_alive(pid) {
            return Ok(());
        }
        let leader = Tid::leader_of(pid);
        for tid in self.tasks.threads_of(pid) {
            if tid != leader {
                wait_for(Some(tid))?;
            }
            self.remove_thread(tid);
        }
        let status = loop {
            let status = wait_for(Some(leader))?;
            // Another signal may have stopped the process before the fatal one arrived.
            if matches!(status, WaitStatus::Exited(..) | WaitStatus::Signaled(..)) {
                break status;
            }
        };
        self.on_process_exit(pid, ExitReason::of(status));
        Ok(())
    }

    fn on_process_exit(&mut self, pid: Pid, end: ExitReason) {
        log::info!(target: SCHEDULER, "process {} has ended: {end:?}", self.tasks[pid].virtual_pid);
        self.log_process_exit(pid, &end);
        self.note_crash(pid, &end);
        if self.program.pid == Some(pid) {
            if !self.outlives_program() {
                self.end = Some(end);
                return;
            }
            // The kernel may reuse the pid.
            self.program.pid = None;
            self.program.unreported_end = Some(end.clone());
        }
        // The supervisor's duplicates would keep its files open.
        self.tasks[pid].descriptors = Rc::default();
        self.on_command_exit(pid, &end);
        self.has_closed_fds = self.network.is_some();
        for channel in &[Channel::Anything, Channel::Ipc, Channel::FileSystem] {
            self.tasks.waiters.notify(channel);
        }
        self.kernel_signals.is_check_due = true;
        self.release_vfork_parent(pid);
        // Its timerfds may be open in other processes.
        self.disarm_timers(|target| matches!(target, Target::Signal(owner, ..) if owner == pid));
        self.tasks[pid].is_zombie = true;
        self.reparent_children_of(pid);
        self.hand_to_parent(pid);
    }

    /// Follows the kernel, which has given the children of a process to a subreaper.
    fn reparent_children_of(&mut self, pid: Pid) {
        for child in self.tasks.processes_where(|process| process.parent == Some(pid)) {
            self.tasks[child].parent = real_parent(child).filter(|parent| self.tasks.is_alive(*parent));
            if self.tasks[child].is_zombie {
                self.hand_to_parent(child);
            }
        }
    }

    /// Lets the parent of a zombie notice it. Forgets the zombie if no tracee is going to reap it.
    fn hand_to_parent(&mut self, zombie: Pid) {
        self.notify_parent(zombie);
        // The kernel reaps the children of a process that ignores `SIGCHLD`.
        if self.tasks[zombie].parent.is_none() || kill(zombie, None) == Err(nix::Error::ESRCH) {
            self.tasks.reap(zombie);
        }
    }
}

fn return_from_clone(syscall: Registers, child: VirtualPid) -> Resume {
    Resume::ToSyscallExit(syscall, Box::new(move |_, _| Ok(SyscallAction::Return(child.into()))))
}
