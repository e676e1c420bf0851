//! Decides which syscalls count as hits, before which a thread can be held.

use nix::libc;
use splitbrain_core::fault::{SYSCALL_PREFIX, Stall};

use crate::ids::Tid;
use crate::process::Process;
use crate::registers::Registers;
use crate::stalls::callers::calling_function;
use crate::stalls::node::Stalls;
use crate::stalls::policy::{HitDecision, PlaceName};
use crate::tasks::Tasks;

/// What happens to a thread at the entry of a syscall.
pub(super) enum SyscallDecision {
    Pass,
    /// It passes, but `unheld.rs` has to learn which file it writes.
    TrackWrite,
    Hold(Stall),
}

impl Stalls {
    /// Decides whether a thread is held before the syscall at whose entry it has stopped.
    pub(super) fn on_syscall(&mut self, tasks: &mut Tasks, tid: Tid, syscall: &Registers) -> SyscallDecision {
        let pid = tasks[tid].pid;
        self.follow_mappings(pid, &mut tasks[pid], syscall.number());
        let is_counted = tasks[tid].stalls.take_counted(syscall.syscall_address());
        let Some(name) = name_of_io(syscall.number()) else { return SyscallDecision::Pass };
        if !may_race(&tasks[pid]) {
            let is_write = matches!(name, "write" | "pwrite");
            let is_tracked = is_write && self.rival_writers.is_some() && tasks[pid].command.is_some();
            return if is_tracked { SyscallDecision::TrackWrite } else { SyscallDecision::Pass };
        }
        if is_counted || tasks[tid].is_retrying(syscall) {
            return SyscallDecision::Pass;
        }

        let place = PlaceName::from(format!("{SYSCALL_PREFIX}{name}"));
        let decision = self.count_hit(&mut tasks[tid], &place);
        let is_random = matches!(decision, HitDecision::Random(_));
        let (HitDecision::Scripted(command) | HitDecision::Random(command)) = decision else {
            return SyscallDecision::Pass;
        };
        let (function, code) = calling_function(&mut self.files, pid, &tasks[pid].memory, syscall).unzip();
        let thread = tasks[tid].stalls.number();
        SyscallDecision::Hold(Stall { command, is_random, thread, function, code, next: Some(name.to_owned()) })
    }
}

/// A command with one thread races with nothing but the network, which has its own faults.
fn may_race(process: &Process) -> bool {
    process.has_execed() && (process.breakpoints.created_threads > 0 || process.command.is_none())
}

/// Names the syscalls that other threads or nodes can observe. Variants of one share its name. Futexes and polls are
/// left out, because runtimes make them for their own purposes.
fn name_of_io(number: i64) -> Option<&'static str> {
    use libc::*;

    use crate::arch::{SYS_creat, SYS_mkdir, SYS_open, SYS_rename, SYS_rmdir, SYS_unlink};
    #[expect(non_upper_case_globals, reason = "libc names them so")]
    Some(match number {
        SYS_read | SYS_readv | SYS_recvfrom | SYS_recvmsg | SYS_recvmmsg => "read",
        SYS_write | SYS_writev | SYS_sendto | SYS_sendmsg | SYS_sendmmsg | SYS_sendfile => "write",
        SYS_pwrite64 | SYS_pwritev | SYS_pwritev2 => "pwrite",
        SYS_fsync | SYS_fdatasync | SYS_sync_file_range => "fsync",
        SYS_open | SYS_openat | SYS_creat => "open",
        SYS_close => "close",
        SYS_rename | SYS_renameat | SYS_renameat2 => "rename",
        SYS_unlink | SYS_unlinkat | SYS_rmdir => "unlink",
        SYS_mkdir | SYS_mkdirat => "mkdir",
        SYS_truncate | SYS_ftruncate => "truncate",
        SYS_flock => "flock",
        SYS_accept | SYS_accept4 => "accept",
        SYS_connect => "connect",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use splitbrain_core::base::{Draw, NodeName, Time};
    use splitbrain_core::fault::{STALLED_SYSCALLS, ThreadPlan};

    use super::*;
    use crate::ids::{Pid, VirtualPid};
    use crate::thread::Thread;

    /// Returns random stalls, and a process with one thread that has left the launcher.
    fn node() -> (Stalls, Tasks, Tid) {
        let plan = ThreadPlan { is_random: true, commands: Vec::new() };
        let pid = Pid::this();
        let tid = Tid::leader_of(pid);
        let mut tasks = Tasks::default();
        tasks.add_process(pid, Process::new(pid, VirtualPid(2), 0).unwrap());
        tasks.add_thread(tid, Thread::new(pid, VirtualPid(2)));
        tasks[pid].scratch = 0x1000;
        (Stalls::new(NodeName::server(1), &plan, Draw::of(1), 0, Time(0)), tasks, tid)
    }

    fn write() -> Registers {
        Registers::zeroed().with_number(libc::SYS_write).with_pc(0x100)
    }

    #[test]
    fn syscall_repeated_after_a_stall_is_not_counted_again() {
        let (mut stalls, mut tasks, tid) = node();
        tasks[tid].stalls.mark_counted(write().rewound().pc());
        stalls.on_syscall(&mut tasks, tid, &write());
        assert!(tasks[tid].stalls.hits.is_empty());
        stalls.on_syscall(&mut tasks, tid, &write());
        assert_eq!(tasks[tid].stalls.hits["syscall write"], 1);
    }

    #[test]
    fn write_of_a_single_threaded_command_is_tracked_but_never_held() {
        let (mut stalls, mut tasks, tid) = node();
        tasks.process_of_mut(tid).command = Some(1);
        assert!(matches!(stalls.on_syscall(&mut tasks, tid, &write()), SyscallDecision::TrackWrite));
        assert!(tasks[tid].stalls.hits.is_empty());
    }

    #[test]
    fn scripts_can_name_exactly_the_syscalls_that_have_stalls() {
        assert_eq!((0..512).filter_map(name_of_io).collect::<BTreeSet<_>>(), BTreeSet::from(STALLED_SYSCALLS));
    }
}
