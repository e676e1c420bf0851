//! Blocking syscalls that only the kernel can decide: waits for children, signals, locks and IPC.
//!
//! The kernel executes a form of the syscall that does not block. If that finds nothing, the thread
//! blocks in the supervisor, and repeats the attempt whenever something else has happened.

use nix::libc;
use nix::sys::signal::kill;
use rustix::io::Errno;

use crate::abi::{NULL, Plain as _, Rusage, Sembuf, SiginfoHead, Timespec};
use crate::ids::{Pid, Tid, VirtualPid};
use crate::registers::{Registers, failure};
use crate::state::Supervisor;
use crate::thread::SyscallAction::{self, PassThrough, Rewrite};
use crate::thread::{AttemptKind, Handled, NonblockingAttempt, OnExit, Resume, WaitReason};
use crate::time::{ClockId, Nanoseconds};

const WNOHANG: u64 = libc::WNOHANG as u64;

/// Lets the kernel execute `nonblocking` in place of the program's syscall.
pub fn attempt(nonblocking: Registers, deadline: Option<Nanoseconds>, kind: AttemptKind) -> SyscallAction {
    Rewrite(nonblocking, OnExit::CheckAttempt(NonblockingAttempt { deadline, fd_sets: Vec::new(), kind }))
}

/// `rt_sigtimedwait`, on which `sigwait` and `sigwaitinfo` are built.
pub fn sigtimedwait(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let deadline = supervisor.read_deadline(tid, syscall.args()[2])?;
    Ok(attempt(syscall.with_arg(2, supervisor.zero_timeout(tid)), deadline, AttemptKind::Sigtimedwait))
}

pub fn flock(_: &mut Supervisor, _: Tid, syscall: &Registers) -> Handled {
    const LOCK_NB: u64 = libc::LOCK_NB as u64;
    let operation = syscall.args()[1];
    if operation & LOCK_NB != 0 {
        return Ok(PassThrough);
    }
    Ok(attempt(syscall.with_arg(1, operation | LOCK_NB), None, AttemptKind::WouldBlockIf(failure(Errno::AGAIN))))
}

/// `semop` and `semtimedop`.
pub fn semop(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    const SEMOPM: u32 = 500;
    let [semid, sops, nsops, timeout, ..] = syscall.args();
    let Ok(operations) = supervisor.memory(tid).read_array::<Sembuf>(sops, SEMOPM.min(nsops as u32) as usize) else {
        // The kernel fails at once, and knows whether another error comes before `EFAULT`.
        return Ok(PassThrough);
    };
    if operations.iter().any(|operation| i32::from(operation.sem_flg) & libc::IPC_NOWAIT != 0) {
        return Ok(PassThrough);
    }
    let deadline = supervisor.read_deadline(tid, if syscall.number() == libc::SYS_semop { NULL } else { timeout })?;
    let nonblocking =
        syscall.replaced_by(libc::SYS_semtimedop, [semid, sops, nsops, supervisor.zero_timeout(tid), 0, 0]);
    Ok(attempt(nonblocking, deadline, AttemptKind::WouldBlockIf(failure(Errno::AGAIN))))
}

/// `mq_timedsend` and `mq_timedreceive`, whose timeout is a date.
pub fn mq_timed(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let date = supervisor.memory(tid).read_optional::<Timespec>(syscall.args()[4])?;
    let deadline = date.map(|date| supervisor.clock.deadline_at(ClockId::REALTIME, date));
    let nonblocking = syscall.with_arg(4, supervisor.zero_timeout(tid));
    Ok(attempt(nonblocking, deadline, AttemptKind::WouldBlockIf(failure(Errno::TIMEDOUT))))
}

pub fn wait4(supervisor: &mut Supervisor, _: Tid, syscall: &Registers) -> Handled {
    let [pid, _, options, ..] = syscall.args();
    let translated = match VirtualPid::from_arg(pid) {
        VirtualPid(-1 | 0) => *syscall,
        id => syscall.with_pid(0, supervisor.tasks.real_pid_or_group(id).ok_or(Errno::CHILD)?),
    };
    let deadline = (options & WNOHANG != 0).then_some(supervisor.clock.now());
    Ok(attempt(translated.with_arg(2, options | WNOHANG).with_arg(3, NULL), deadline, AttemptKind::Wait4))
}

pub fn waitid(supervisor: &mut Supervisor, _: Tid, syscall: &Registers) -> Handled {
    let [idtype, id, infop, options, rusage, _] = syscall.args();
    let mut translated = syscall.with_arg(4, NULL);
    if [libc::P_PID, libc::P_PGID].contains(&(idtype as u32)) && id != 0 {
        translated = translated.with_pid(1, supervisor.tasks.real_pid(VirtualPid::from_arg(id)).ok_or(Errno::CHILD)?);
    }
    if infop == NULL {
        // With a null `infop` we cannot tell whether a child has exited, so the kernel has to wait.
        let on_exit = if options & WNOHANG == 0 { OnExit::ZeroRusage(rusage) } else { OnExit::RestoreArgs };
        return Ok(Rewrite(translated, on_exit));
    }
    let deadline = (options & WNOHANG != 0).then_some(supervisor.clock.now());
    Ok(attempt(translated.with_arg(3, options | WNOHANG), deadline, AttemptKind::Waitid))
}

impl Supervisor {
    /// Handles the exit of an attempt: returns its result to the program, or blocks the thread.
    pub fn check_attempt(
        &mut self,
        tid: Tid,
        syscall: Registers,
        NonblockingAttempt { deadline, fd_sets, kind }: NonblockingAttempt,
        exit: Registers,
    ) -> Option<Resume> {
        let empty_result = match kind {
            AttemptKind::WouldBlockIf(result) => result,
            AttemptKind::Wait4 | AttemptKind::Waitid => 0,
            AttemptKind::Sigtimedwait => failure(Errno::AGAIN),
        };
        let has_child = || self.memory(tid).read::<SiginfoHead>(syscall.args()[2]).is_ok_and(|info| info.si_pid != 0);
        let is_empty = exit.result() == empty_result && !(kind == AttemptKind::Waitid && has_child());
        self.update_select_timeout(tid, &syscall, deadline);
        if !is_empty {
            let finished = self.finish_attempt(tid, kind, exit);
            return Some(Resume::WithRegisters(finished.unwrap_or_else(|errno| exit.returning(failure(errno)))));
        }
        if deadline.is_none_or(|deadline| deadline > self.clock.now()) {
            self.block_until(
                tid,
                syscall,
                WaitReason::Retry { seen: self.generation, fd_sets },
                deadline,
                empty_result,
            );
        } else if let Some(until) = self.clock.count_empty_polls(1) {
            self.block_until(tid, syscall, WaitReason::Throttled, Some(until), empty_result);
        } else {
            return Some(Resume::WithRegisters(exit));
        }
        None
    }

    /// Translates the pids that an attempt has found. Returns the registers for the program.
    fn finish_attempt(&mut self, tid: Tid, kind: AttemptKind, exit: Registers) -> Result<Registers, Errno> {
        let (args, result) = (exit.args(), exit.result());
        match kind {
            AttemptKind::Wait4 if result > 0 => {
                let child = Pid::from_raw(result as i32);
                let virtual_pid = self.tasks.virtual_pid(child);
                self.tasks.reap(child);
                // `rusage` is not deterministic: zero it.
                self.memory(tid).write_optional(args[3], &Rusage::zeroed())?;
                return Ok(exit.returning(virtual_pid.into()));
            }
            AttemptKind::Waitid if result == 0 => {
                let child = self.translate_si_pid(tid, args[2])?;
                if args[3] & libc::WNOWAIT as u64 == 0 {
                    self.tasks.reap(child);
                }
                self.memory(tid).write_optional(args[4], &Rusage::zeroed())?;
            }
            AttemptKind::Wait4 | AttemptKind::Waitid if result == failure(Errno::FAULT) => self.reap_vanished(tid),
            AttemptKind::Sigtimedwait if result >= 0 && args[1] != NULL => {
                self.translate_si_pid(tid, args[1])?;
            }
            _ => {}
        }
        Ok(exit)
    }

    /// A wait that fails with `EFAULT` has reaped a child without saying which: find it.
    fn reap_vanished(&mut self, tid: Tid) {
        let parent = Some(self.tasks[tid].pid);
        let children = self.tasks.processes().filter(|(_, process)| process.parent == parent).map(|(pid, _)| pid);
        let vanished: Vec<_> = children.filter(|pid| kill(*pid, None) == Err(nix::Error::ESRCH)).collect();
        vanished.into_iter().for_each(|pid| self.tasks.reap(pid));
    }
}
