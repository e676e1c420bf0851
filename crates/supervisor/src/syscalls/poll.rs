//! `poll`, `select` and `epoll_wait`.
//!
//! In general the kernel executes them with a zero timeout, again and again (see `blocking.rs`).
//! That is slow with many threads, so the supervisor polls a single fd itself where it can.

use nix::libc;

use crate::abi::{Address, NULL, Plain as _, Pollfd, Timespec, Timeval, field_address};
use crate::ids::{Fd, Tid};
use crate::memory::{UserMemory, access_ok};
use crate::registers::{Registers, failure};
use crate::state::Supervisor;
use crate::streams::is_readable;
use crate::syscalls::blocking::attempt;
use crate::thread::SyscallAction::{Block, PassThrough, Return, Rewrite};
use crate::thread::{AttemptKind, Handled, NonblockingAttempt, OnExit, Patch, Wait, WaitReason};
use crate::time::Nanoseconds;

const NO_READY_FDS: AttemptKind = AttemptKind::WouldBlockIf(0);
/// How many fds of an `fd_set` are saved for a retry.
const MAX_SELECT_FDS: usize = 65_536;

pub fn poll(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [address, count, timeout_ms, ..] = syscall.args();
    let deadline = supervisor.clock.deadline_after_ms(timeout_ms as i32);
    let single = if count == 1 { Some(supervisor.memory(tid).read::<Pollfd>(address)?) } else { None };
    // Runtimes poll one fd for `POLLIN` before they read it with a timeout.
    if let Some(pollfd) = single.filter(|pollfd| pollfd.events == libc::POLLIN) {
        let address = field_address!(address, Pollfd, revents);
        let with_revents = |revents: i16| Patch { address, bytes: revents.to_bytes() };
        if Fd(pollfd.fd) == Fd::STDIN && supervisor.has_node_stdin(tid) {
            return supervisor.poll_stdin(tid, syscall, deadline, [with_revents(libc::POLLIN), with_revents(0)]);
        }
        if deadline.is_none_or(|deadline| deadline > supervisor.clock.now())
            && let Some(dup) = supervisor.pollable_dup(tid, Fd(pollfd.fd))
        {
            if is_readable(&dup) {
                return Ok(PassThrough);
            }
            supervisor.memory(tid).write(address, &0_i16)?;
            return Ok(Block(supervisor.readable(dup), deadline));
        }
    }
    Ok(attempt(syscall.with_arg(2, 0), deadline, NO_READY_FDS))
}

pub fn ppoll(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let deadline = supervisor.read_deadline(tid, syscall.args()[2])?;
    Ok(attempt(syscall.with_arg(2, supervisor.zero_timeout(tid)), deadline, NO_READY_FDS))
}

/// `epoll_wait` and `epoll_pwait`.
pub fn epoll_wait(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [_, events, _, timeout_ms, sigmask, _] = syscall.args();
    access_ok(events)?;
    let deadline = supervisor.clock.deadline_after_ms(timeout_ms as i32);
    // Only the syscall itself can tell whether its mask unblocks a pending signal.
    if syscall.number() == libc::SYS_epoll_pwait && sigmask != NULL {
        // A zero timeout skips the check for signals: use 1 ms.
        return Ok(attempt(syscall.with_arg(3, 1), deadline, NO_READY_FDS));
    }
    // An epoll fd is readable when it has events.
    Ok(match supervisor.pollable_dup(tid, syscall.fd()) {
        Some(dup) if is_readable(&dup) => PassThrough,
        Some(dup) => Block(supervisor.readable(dup), deadline),
        None => attempt(syscall.with_arg(3, 0), deadline, NO_READY_FDS),
    })
}

/// `select`, whose timeout is a `timeval`, and `pselect6`, whose timeout is a `timespec`.
pub fn select(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [nfds, readfds, writefds, exceptfds, timeout, sigmask] = syscall.args();
    let memory = supervisor.memory(tid);
    let deadline = match syscall.number() {
        libc::SYS_select => (memory.read_optional::<Timeval>(timeout)?)
            .map(|timeout| supervisor.clock.now().saturating_add(timeout.to_nanoseconds())),
        _ => supervisor.read_deadline(tid, timeout)?,
    };
    // A fault is left to the kernel, which reads no further than the process's highest fd.
    let length = (nfds as usize).min(MAX_SELECT_FDS).div_ceil(u64::BITS as usize) * size_of::<u64>();
    let addresses = [readfds, writefds, exceptfds].into_iter().filter(|address| *address != NULL);
    let fd_sets: Vec<_> =
        addresses.map(|address| Patch { address, bytes: memory.read_prefix(address, length) }).collect();
    let has_sigmask = syscall.number() == libc::SYS_pselect6 && sigmask != NULL;
    // The kernel accesses at least one word of each set.
    let is_writable = |memory: UserMemory<'_>, set: &Patch| {
        set.bytes.len() >= size_of::<u64>() && memory.write_bytes(set.address, &set.bytes).is_ok()
    };
    if !has_sigmask
        && selects_only_stdin(readfds, &fd_sets)
        && supervisor.has_node_stdin(tid)
        && fd_sets[1..].iter().all(|set| is_writable(supervisor.memory(tid), set))
    {
        let empty = Patch { address: readfds, bytes: vec![0; fd_sets[0].bytes.len()] };
        return supervisor.poll_stdin(tid, syscall, deadline, [fd_sets[0].clone(), empty]);
    }
    let attempt = NonblockingAttempt { deadline, fd_sets, kind: NO_READY_FDS };
    Ok(Rewrite(syscall.with_arg(4, supervisor.zero_timeout(tid)), OnExit::CheckAttempt(attempt)))
}

/// Returns whether fd 0 in `readfds` is the only member of the sets.
fn selects_only_stdin(readfds: Address, fd_sets: &[Patch]) -> bool {
    let has_stdin = |set: &Patch| set.address == readfds && set.bytes.first().is_some_and(|byte| byte & 1 == 1);
    let members: u32 = fd_sets.iter().flat_map(|set| &set.bytes).map(|byte| byte.count_ones()).sum();
    fd_sets.first().is_some_and(has_stdin) && members == 1
}

impl Supervisor {
    /// Emulates a `poll` or `select` of stdin alone, which reports by `ready` or by `empty`.
    fn poll_stdin(
        &mut self,
        tid: Tid,
        syscall: &Registers,
        deadline: Option<Nanoseconds>,
        [ready, empty]: [Patch; 2],
    ) -> Handled {
        if self.streams.has_input() {
            self.memory(tid).write_bytes(ready.address, &ready.bytes)?;
            self.update_select_timeout(tid, syscall, deadline);
            return Ok(Return(1));
        }
        self.memory(tid).write_bytes(empty.address, &empty.bytes)?;
        if deadline.is_none_or(|deadline| deadline > self.clock.now()) {
            return Ok(Block(WaitReason::StdinPoll { ready }, deadline));
        }
        Ok(self.clock.count_empty_polls(1).map_or(Return(0), |until| Block(WaitReason::Throttled, Some(until))))
    }

    /// Wakes a thread that polls stdin, now that a line has arrived.
    pub fn finish_stdin_poll(&mut self, tid: Tid, wait: &Wait, ready: &Patch) {
        let result = self.memory(tid).write_bytes(ready.address, &ready.bytes).map_or_else(failure, |()| 1);
        self.update_select_timeout(tid, &wait.syscall, wait.deadline);
        self.wake(tid, result);
    }

    /// Writes the remaining time into the timeout of a `select`. Does nothing for other syscalls.
    pub fn update_select_timeout(&self, tid: Tid, syscall: &Registers, deadline: Option<Nanoseconds>) {
        let Some(remaining) = deadline.map(|deadline| self.clock.until(deadline)) else { return };
        let timeout = syscall.args()[4];
        // Linux ignores a fault here, so that the timeout may be in read-only memory.
        let _ = match syscall.number() {
            libc::SYS_select => self.memory(tid).write(timeout, &Timeval::from_nanoseconds(remaining)),
            libc::SYS_pselect6 => self.memory(tid).write(timeout, &Timespec::from_nanoseconds(remaining)),
            _ => Ok(()),
        };
    }
}
