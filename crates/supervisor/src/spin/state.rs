//! What the supervisor remembers about the spin loops of a node, a process and a thread.
//!
//! Only the fields that say so depend on real time. They decide when a probe happens, never its result.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use splitbrain_core::wire::supervisor::SpinLoop;

use crate::abi::Address;
use crate::ids::Tid;
use crate::run_queue::Ticket;
use crate::spin::pacing::CheckSchedule;
use crate::spin::snapshot::MemorySnapshot;
use crate::time::Nanoseconds;

/// The general-purpose registers that a loop can change. The instruction pointer is first, then the stack pointer.
pub type GeneralRegisters = [u64; 18];

#[derive(Default)]
pub struct NodeSpin {
    /// The threads that have been sent an interrupt, and have not stopped for it yet. Depends on real time.
    pub interrupted: BTreeSet<Tid>,
    /// When a thread last did more than idle.
    pub last_activity: Nanoseconds,
    /// When a thread was last parked with memory that other parked threads had not seen.
    pub last_change: Nanoseconds,
    /// The waits that have been prolonged, with the deadlines that the program has asked for.
    pub prolonged: BTreeMap<Tid, (Ticket, Nanoseconds)>,
    /// Whether a preemption has been reported.
    pub has_preempted: bool,
    /// How many loops have been described, and those of which the master has not been told.
    pub described_loops: usize,
    pub unreported_loops: Vec<SpinLoop>,
}

#[derive(Default)]
pub struct ProcessSpin {
    /// The registers with which its threads have been parked, the latest first.
    pub known_states: VecDeque<GeneralRegisters>,
    /// All its memory at the last park that has compared all.
    pub memory: MemorySnapshot,
    /// The pages that have changed between such parks, and their content at the last park.
    pub hot_pages: BTreeSet<Address>,
    pub hot_memory: MemorySnapshot,
    pub checks: CheckSchedule,
    pub has_poller: bool,
    /// The user CPU time before which it is not probed again. Depends on real time.
    pub next_probe: Duration,
    /// Whether one of its threads has been preempted in real time, so that the run may not repeat anyway.
    pub was_preempted: bool,
}

#[derive(Default)]
pub struct ThreadSpin {
    pub site: Option<Site>,
    /// Set while it has only used futexes and the clock since it was parked, preempted or throttled.
    pub idle: Option<Idle>,
    pub lock_waits: LockWaits,
    pub syscall_loop: SyscallLoop,
    /// Whether it has once polled the clock for long.
    pub is_poller: bool,
    /// How often it has read the TSC since its last intercepted syscall or pause.
    pub tsc_reads: u64,
    /// Whether it has once been paused for that.
    pub polls_tsc: bool,
    /// When all memory has to be compared, if its last park has compared only the hot pages.
    pub check_at: Option<Nanoseconds>,
    pub last_full_check: Nanoseconds,
    /// Whether the master has been told that it is preempted.
    pub is_reported: bool,
}

/// The futex on which a thread has waited without a timeout, and how often in a row.
#[derive(Clone, Copy, Default)]
pub struct LockWaits {
    pub address: Address,
    pub count: u32,
}

/// What a thread has done since it last made progress.
#[derive(Debug, Default)]
pub struct SyscallLoop {
    pub failures: u64,
    pub pauses: u64,
    pub first_pause: Option<Nanoseconds>,
    /// How many syscalls in a row have asked about paths, and the last of these paths.
    pub lookups: u64,
    pub last_path: Option<Vec<u8>>,
}

/// The breakpoint that stays in a thread's last cycle.
#[derive(Clone, Copy)]
pub struct Site {
    pub address: Address,
    /// How many more hits it may have without a park, before it is removed.
    pub hits_left: usize,
}

#[derive(Clone, Copy)]
pub struct Idle {
    pub since: Nanoseconds,
    /// How often it has been parked, preempted or throttled, and when last.
    pub pauses: u64,
    pub last_pause: Nanoseconds,
    /// Whether it has to run after some time, even if no other thread does.
    pub needs_time: bool,
    /// Its futex waits since the last pause.
    pub waits: usize,
}
