//! The supervisor's state, and the transitions of a thread between runnable and blocked.

use std::sync::Arc;

use crate::abi::{Address, Plain, Timespec};
use crate::clock::Clock;
use crate::ids::{Pid, Tid, VirtualPid};
use crate::memory::UserMemory;
use crate::network::Network;
use crate::random::Random;
use crate::registers::Registers;
use crate::run_queue::RunQueue;
use crate::streams::Streams;
use crate::tasks::Tasks;
use crate::thread::{Generation, Resume, State, Wait, WaitReason};
use crate::time::Nanoseconds;
use crate::timers::Timers;
use crate::tracing::{Signal, WaitStatus};
use crate::watchdog::Watchdog;

/// The part of the kernel that is emulated for one node. Each field guards its own invariants.
pub struct Supervisor {
    pub program: Program,
    pub tasks: Tasks,
    pub run_queue: RunQueue,
    pub generation: Generation,
    pub clock: Clock,
    pub timers: Timers,
    pub random: Random,
    pub streams: Streams,
    /// `None` for a program that speaks the node protocol on stdin and stdout.
    pub network: Option<Network>,
    pub watchdog: Arc<Watchdog>,
    /// Why the node cannot continue. The supervisor exits after this step.
    pub end: Option<ExitReason>,
}

/// The node's main process, as opposed to its children and to the script's commands.
pub(crate) struct Program {
    pub virtual_pid: VirtualPid,
    /// `None` if the node has no program, or after the program has exited.
    pub pid: Option<Pid>,
    /// The process group in which it was started.
    pub pgid: Option<Pid>,
    /// How it has ended, until the master has been told.
    pub unreported_end: Option<ExitReason>,
    pub termination_request: Option<TerminationRequest>,
}

/// Who has asked the program to exit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TerminationRequest {
    /// A command of the script, by a signal.
    Command,
    /// The master, which waits until no process of the program is left.
    Master,
}

/// How a process has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExitReason {
    Exited(u8),
    Killed(Signal),
    /// It uses something that virtual time lacks. The text says what.
    Unsupported(String),
    /// A thread computes without ever blocking. The text says where.
    Spinning(String),
}

impl ExitReason {
    pub fn of(status: WaitStatus) -> Self {
        match status {
            WaitStatus::Signaled(_, signal) => Self::Killed(signal),
            WaitStatus::Exited(_, code) => Self::Exited((code & 0xff) as u8),
            _ => Self::Exited(0),
        }
    }
}

impl Supervisor {
    /// Returns the memory to which the syscall arguments of a thread point.
    pub fn memory(&self, tid: Tid) -> UserMemory<'_> {
        self.tasks.process_of(tid).memory.as_user(tid)
    }

    /// For code that only runs on a node with a network.
    pub fn network(&self) -> &Network {
        self.network.as_ref().expect("node has a network")
    }

    pub fn network_mut(&mut self) -> &mut Network {
        self.network.as_mut().expect("node has a network")
    }

    pub fn make_runnable(&mut self, tid: Tid, resume: Resume) {
        self.tasks[tid].state = State::Runnable(resume);
        self.run_queue.push(tid);
    }

    pub fn remove_thread(&mut self, tid: Tid) {
        self.tasks.remove_thread(tid);
        self.run_queue.remove(tid);
    }

    /// Blocks a thread in a syscall without a timeout.
    pub fn block(&mut self, tid: Tid, syscall: Registers, reason: WaitReason) {
        self.block_until(tid, syscall, reason, None, 0);
    }

    /// Blocks a thread in a syscall, which returns `timeout_result` at the deadline.
    pub fn block_until(
        &mut self,
        tid: Tid,
        syscall: Registers,
        reason: WaitReason,
        deadline: Option<Nanoseconds>,
        timeout_result: i64,
    ) {
        if !matches!(reason, WaitReason::Throttled) {
            self.clock.count_block();
        }
        let ticket = self.run_queue.next_ticket();
        self.tasks[tid].state = State::Blocked(Wait { syscall, reason, deadline, timeout_result, ticket });
    }

    /// Blocks a thread until something has happened, and then restarts its syscall.
    pub fn block_for_retry(&mut self, tid: Tid, syscall: Registers) {
        self.block(tid, syscall, WaitReason::Retry { seen: self.generation, fd_sets: Vec::new() });
    }

    /// Wakes a blocked thread, whose syscall returns `result`.
    pub fn wake(&mut self, tid: Tid, result: i64) {
        let registers = self.tasks[tid].wait().map(|wait| wait.syscall.returning(result));
        self.make_runnable(tid, registers.map_or(Resume::Continue, Resume::WithRegisters));
    }

    /// Wakes a blocked thread, which restarts its syscall with the original deadline.
    pub fn restart(&mut self, tid: Tid, wait: Wait) {
        let resume = self.prepare_restart(tid, wait);
        self.make_runnable(tid, resume);
    }

    /// Restores the arguments of a blocked syscall. Returns how to resume the thread to restart it.
    pub fn prepare_restart(&mut self, tid: Tid, wait: Wait) -> Resume {
        let patches = match &wait.reason {
            WaitReason::Retry { fd_sets, .. } => fd_sets.as_slice(),
            WaitReason::StdinPoll { ready } => std::slice::from_ref(ready),
            _ => &[],
        };
        for patch in patches {
            // After a fault here, the restarted syscall fails with `EFAULT`.
            let _ = self.memory(tid).write_bytes(patch.address, &patch.bytes);
        }
        let registers = wait.syscall.rewound();
        self.tasks[tid].interrupted = Some(wait);
        Resume::WithRegisters(registers)
    }

    /// Puts an argument for a rewritten syscall into the scratch area, and returns its address.
    /// The area holds one argument at a time.
    pub fn write_scratch(&self, tid: Tid, bytes: &[u8]) -> Address {
        let process = self.tasks.process_of(tid);
        process.memory.poke_bytes(process.scratch, bytes);
        process.scratch
    }

    pub fn scratch_string(&self, tid: Tid, text: &str) -> Address {
        self.write_scratch(tid, format!("{text}\0").as_bytes())
    }

    /// Returns the address of a zero timeout, which serves as a `timespec` and as a `timeval`.
    pub fn zero_timeout(&self, tid: Tid) -> Address {
        self.write_scratch(tid, &Timespec::zeroed().to_bytes())
    }
}
