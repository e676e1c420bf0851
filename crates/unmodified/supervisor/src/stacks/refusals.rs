//! Notices a process that dies right after the supervisor has refused one of its syscalls.
//!
//! Many programs probe for a feature and do without it. So a refusal is forgotten as soon as the process carries on.

use nix::libc;

use crate::diagnostics::shown_result;
use crate::ids::{Pid, Tid};
use crate::stacks::state::RefusedSyscall;
use crate::state::Supervisor;
use crate::syscalls::name_of;
use crate::time::{MILLISECOND, Nanoseconds};

/// How many emulated syscalls and how much time it may take to report an error and exit.
const MAX_LATER_SYSCALLS: u32 = 100;
const MAX_DELAY: Nanoseconds = 10 * MILLISECOND;
/// A process that makes one of these is not on its way out.
const SIGNS_OF_PROGRESS: [i64; 7] = [
    libc::SYS_socket,
    libc::SYS_bind,
    libc::SYS_epoll_ctl,
    libc::SYS_io_setup,
    libc::SYS_execve,
    libc::SYS_fsync,
    // A new thread begins with this.
    libc::SYS_set_robust_list,
];

impl Supervisor {
    pub fn note_refusal(&mut self, tid: Tid, number: i64, result: i64) {
        let Some(stacks) = &mut self.stacks else { return };
        let refusal = RefusedSyscall { number, result, time: self.clock.now(), later_syscalls: 0 };
        stacks.refusals.retain(|_, earlier| refusal.time - earlier.time <= MAX_DELAY);
        stacks.refusals.insert(self.tasks.process_of(tid).virtual_pid, refusal);
    }

    /// Counts an emulated syscall against the last refusal in its process.
    pub fn age_refusal(&mut self, tid: Tid, number: i64) {
        let Some(stacks) = self.stacks.as_mut().filter(|stacks| !stacks.refusals.is_empty()) else { return };
        let process = self.tasks.process_of(tid).virtual_pid;
        let Some(refusal) = stacks.refusals.get_mut(&process) else { return };
        refusal.later_syscalls += 1;
        if refusal.later_syscalls > MAX_LATER_SYSCALLS || SIGNS_OF_PROGRESS.contains(&number) {
            stacks.refusals.remove(&process);
        }
    }

    /// Returns the words to append to the death of a process, if a refusal may have caused that.
    pub(super) fn take_refusal(&mut self, pid: Pid) -> Option<String> {
        let refusal = self.stacks.as_mut()?.refusals.remove(&self.tasks[pid].virtual_pid)?;
        let (name, errno) = (name_of(refusal.number), shown_result(refusal.result));
        let is_recent = self.clock.now() - refusal.time <= MAX_DELAY;
        is_recent.then(|| format!(" right after splitbrain refused its syscall {name} with {errno}"))
    }
}
