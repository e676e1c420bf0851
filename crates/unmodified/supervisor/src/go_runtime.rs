//! What the supervisor knows about the runtime of Go, to spare it steps and stops.

use std::io;

use nix::libc;

use crate::arguments::EpollWaitArgs;
use crate::ids::Tid;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::wait::{Wait, WaitReason};

/// How many events the runtime's network poller fetches.
pub const NETPOLL_EVENTS: i32 = 128;

/// Returns whether a syscall looks like the runtime's network poller.
pub fn is_netpoll(syscall: &Registers) -> bool {
    syscall.number() == libc::SYS_epoll_pwait && syscall.decode::<EpollWaitArgs>().room == NETPOLL_EVENTS
}

/// Makes the filter stop the syscall that a thread is entering, if that is the network poller.
pub fn mark_netpoll(tid: Tid) -> io::Result<()> {
    let syscall = Registers::of(tid)?;
    Ok(if syscall.is_at_syscall_entry() && is_netpoll(&syscall) {
        syscall.with_trap_mark().store(tid)
    } else {
        Ok(())
    }?)
}

impl Supervisor {
    /// It is the first thread that the runtime creates.
    pub fn is_sysmon(&self, tid: Tid) -> bool {
        let process = self.tasks.process_of(tid);
        process.is_go && process.threads.get(1) == Some(&tid)
    }

    /// While goroutines keep the CPU busy, only `sysmon` polls the network, and without a timeout. The filter
    /// lets such polls pass. So while sockets have events, that thread has to stop at every syscall. So do other
    /// programs that have inherited the filter.
    pub fn must_see_netpoll(&self, tid: Tid) -> bool {
        self.may_need_netpoll(tid) && self.network.as_ref().is_some_and(|network| network.is_any_epoll_ready())
    }

    /// Returns whether [`Self::must_see_netpoll`] depends on the sockets.
    pub fn may_need_netpoll(&self, tid: Tid) -> bool {
        let process = self.tasks.process_of(tid);
        process.has_go_filter && (!process.is_go || self.is_sysmon(tid))
    }

    /// Go's `sysmon` thread wakes periodically to take the CPU from threads that are busy or blocked in
    /// a syscall. While the runtime has parked all others it has nothing to do, and waking it costs steps.
    pub fn is_idle_sysmon(&self, tid: Tid) -> bool {
        let process = self.tasks.process_of(tid);
        let Some(sleep) =
            self.tasks.wait(tid).filter(|wait| self.is_sysmon(tid) && matches!(wait.reason, WaitReason::Sleep))
        else {
            return false;
        };
        let is_parked = |other: &Tid| self.tasks.wait(*other).is_some_and(|wait| is_parked_by_go(wait, sleep));
        process.threads.iter().filter(|other| **other != tid).all(is_parked)
    }
}

/// Returns whether a wait is the Go runtime's own, and not one of a goroutine or of C code.
fn is_parked_by_go(wait: &Wait, sysmon_sleep: &Wait) -> bool {
    /// The runtime's `futex` and `usleep` are in one small assembly file.
    const MAX_CODE_DISTANCE: u64 = 4_096;
    match wait.syscall.number() {
        libc::SYS_futex => wait.syscall.pc().abs_diff(sysmon_sleep.syscall.pc()) < MAX_CODE_DISTANCE,
        _ => is_netpoll(&wait.syscall),
    }
}
