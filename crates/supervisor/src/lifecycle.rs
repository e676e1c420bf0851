//! Tracks threads and processes from `clone` or `fork` to their exit.

use std::io;

use nix::libc;
use nix::sys::ptrace;

use crate::abi::{CloneArgs, NULL, Plain as _};
use crate::ids::{Pid, Tid};
use crate::network::Network;
use crate::process::Process;
use crate::registers::Registers;
use crate::state::{ExitReason, Supervisor};
use crate::syscalls::futex::MATCH_ANY;
use crate::thread::{OnExit, Resume, Thread, WaitReason};
use crate::tracing::{WaitStatus, wait_for};

impl Supervisor {
    /// Registers the thread or process that `creator` has just created, and gives it a virtual pid.
    pub fn on_clone(&mut self, creator: Tid, event: i32) -> io::Result<Option<Resume>> {
        let tid = Tid::from_raw(i32::try_from(ptrace::getevent(creator.as_pid())?).map_err(io::Error::other)?);
        if !self.tasks.take_early_stop(tid) {
            wait_for(Some(tid))?;
        }
        let syscall = Registers::of(creator)?;
        let args = self.clone_args(creator, &syscall);
        let has_flag = |flag: i32| args.flags & flag as u64 != 0;
        let (parent, virtual_tid) = (self.tasks[creator].pid, self.tasks.allocate_virtual_pid());
        let pid = if has_flag(libc::CLONE_THREAD) { parent } else { tid.as_pid() };
        if pid != parent {
            let process = Process::new(pid, virtual_tid)?.forked_from(parent, &self.tasks[parent]);
            self.tasks.add_process(pid, process);
        }
        let clear_child_tid = if has_flag(libc::CLONE_CHILD_CLEARTID) { args.child_tid } else { NULL };
        self.tasks.add_thread(tid, Thread { clear_child_tid, ..Thread::new(pid, virtual_tid) });
        for (flag, owner, address) in
            [(libc::CLONE_PARENT_SETTID, creator, args.parent_tid), (libc::CLONE_CHILD_SETTID, tid, args.child_tid)]
        {
            if has_flag(flag) {
                // The kernel has stored the real tid there. It ignores a fault, too.
                let _ = self.memory(owner).write(address, &virtual_tid.0);
            }
        }
        self.make_runnable(tid, Resume::Continue);
        if event == libc::PTRACE_EVENT_VFORK {
            self.block(creator, syscall, WaitReason::Vfork { child: pid });
            return Ok(None);
        }
        Ok(Some(Resume::ToSyscallStop(syscall, OnExit::Return(virtual_tid.into()))))
    }

    fn clone_args(&self, tid: Tid, syscall: &Registers) -> CloneArgs {
        let [first, _, parent_tid, child_tid, ..] = syscall.args();
        match syscall.number() {
            libc::SYS_clone3 => self.memory(tid).read(first).unwrap_or_else(|_| CloneArgs::zeroed()),
            libc::SYS_clone => CloneArgs { flags: first, pidfd: NULL, child_tid, parent_tid },
            // `fork` and `vfork` have no arguments.
            _ => CloneArgs::zeroed(),
        }
    }

    /// Wakes the thread that has created this process with `vfork`, if any.
    pub fn release_vfork_parent(&mut self, pid: Pid) {
        for tid in self.tasks.blocked_on(|reason| matches!(reason, WaitReason::Vfork { child } if *child == pid)) {
            let syscall = self.tasks[tid].wait().expect("the thread is blocked").syscall;
            self.make_runnable(tid, Resume::ToSyscallStop(syscall, OnExit::Return(self.tasks[pid].virtual_pid.into())));
        }
    }

    /// Handles `exit`: lets a thread exit, and wakes the thread that joins it.
    pub fn exit_thread(&mut self, tid: Tid) -> io::Result<()> {
        self.release_robust_futexes(tid);
        let Thread { pid, clear_child_tid, .. } = self.tasks[tid];
        // The joiner must find the word cleared. The kernel would not do that in time for a leader.
        let is_cleared = clear_child_tid != NULL && self.memory(tid).write(clear_child_tid, &0_u32).is_ok();
        let key = is_cleared.then(|| self.shared_futex_key(tid, clear_child_tid));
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
            self.wake_futex(&key, MATCH_ANY, 1);
        }
        Ok(())
    }

    /// Handles `exit_group`.
    pub fn exit_group(&mut self, tid: Tid, code: u8) -> io::Result<()> {
        let pid = self.tasks[tid].pid;
        if self.program.pid == Some(pid) && !self.outlives_program() {
            self.end = Some(ExitReason::Exited(code));
            return Ok(());
        }
        self.release_robust_futexes_of(pid);
        ptrace::cont(tid.as_pid(), None)?;
        self.await_exit(pid)
    }

    /// Handles a thread that has died with its process.
    pub fn on_thread_death(&mut self, status: WaitStatus) {
        let tid = status.tid();
        let Some(&Thread { pid, .. }) = self.tasks.thread(tid) else { return };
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
        if self.program.pid == Some(pid) {
            if !self.outlives_program() {
                self.end = Some(end);
                return;
            }
            // The kernel may reuse the pid.
            self.program.pid = None;
            self.program.unreported_end = Some(end.clone());
        }
        self.on_command_exit(pid, &end);
        self.network.iter_mut().for_each(Network::forget_closed_listeners);
        self.generation.advance();
        self.release_vfork_parent(pid);
        self.timers.disarm_all_of(pid);
        self.tasks[pid].is_zombie = true;
        self.notify_parent(pid);
    }
}
