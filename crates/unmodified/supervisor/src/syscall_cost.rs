//! The option `cost` of `run`: each clock read and syscall takes a fixed amount of virtual time.
//!
//! A thread waits for that time before its syscall, while other threads run. Clock reads are syscalls then, because the
//! vDSO answers none of them.
//!
//! Deliberately missing: a cost of computing, and of those syscalls whose stops depend on the host or on their arguments.

use crate::ids::Tid;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::time::{MICROSECOND, Nanoseconds};
use crate::wait::{Stop, Wait, WaitReason};

impl Supervisor {
    /// Returns how long a clock read or syscall takes, if it takes any time.
    pub fn cost_of_call(&self) -> Option<Nanoseconds> {
        Some(self.options.cost?.0 * MICROSECOND)
    }

    /// Blocks a thread at the entry of a syscall that it has not paid for. Returns whether it has.
    pub fn charge_for_syscall(&mut self, tid: Tid, syscall: &Registers) -> bool {
        let Some(end) = self.cost_of_call().map(|cost| self.clock.deadline_in(cost)) else { return false };
        // The syscalls of the launcher depend on the host.
        if !self.tasks.process_of(tid).has_execed() {
            return false;
        }
        let thread = &mut self.tasks[tid];
        let is_restarted = thread.interrupted.as_ref().is_some_and(|wait| wait.syscall.is_same_syscall(syscall));
        if is_restarted || std::mem::take(&mut thread.has_paid_for_syscall) {
            return false;
        }
        thread.has_paid_for_syscall = true;
        let rewound = syscall.rewound();
        let wait = Wait {
            syscall: rewound,
            reason: WaitReason::Cost { result: rewound.result() },
            deadline: Some(end),
            ticket: self.run_queue.next_ticket(),
            stop: Stop::SyscallExit,
            transferred: 0,
        };
        self.tasks.block(tid, wait);
        self.charge_cpu_time(tid, self.clock.until(end));
        true
    }
}
