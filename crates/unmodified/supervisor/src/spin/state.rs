//! What the supervisor remembers about the spin loops of a node, a process and a thread.
//!
//! Only the fields that say so depend on real time. They decide when a probe happens, never its result.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use splitbrain_core::wire::loops::{FoundLoop, KnownLoop};
use splitbrain_core::wire::supervisor::SpinLoop;

use crate::abi::Address;
use crate::arch::GeneralRegisters;
use crate::ids::Tid;
use crate::run_queue::Ticket;
use crate::spin::pacing::CheckSchedule;
use crate::spin::snapshot::MemorySnapshot;
use crate::spin::waiting::WaitLoop;
use crate::time::Nanoseconds;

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
    /// The loops without a cycle, and those of which the master has not been told.
    pub known_loops: Vec<KnownLoop>,
    pub found_loops: Vec<FoundLoop>,
    /// The number of the current step.
    pub step: u64,
}

#[derive(Default)]
pub struct ProcessSpin {
    /// The registers with which its threads have been parked, the latest first.
    pub known_states: VecDeque<GeneralRegisters>,
    /// All its memory at the last park that has compared all.
    pub memory: MemorySnapshot,
    /// Whether it has been parked with too much memory to compare all.
    pub is_large: bool,
    /// The pages that have changed between such parks, or that the loops of a large process touch, and their content at
    /// the last park.
    pub hot_pages: BTreeSet<Address>,
    pub hot_memory: MemorySnapshot,
    pub checks: CheckSchedule,
    pub has_poller: bool,
    /// The user CPU time before which it is not probed, and not examined again. Both depend on real time.
    pub next_probe: Duration,
    pub next_examination: Duration,
    /// Whether one of its threads has been preempted in real time, so that the run may not repeat anyway.
    pub was_preempted: bool,
    pub counting: LoopCounting,
    pub calibration: WorkSamples,
    pub runtime: OnceCell<LoopRuntime>,
}

/// A runtime that does something in each round which says nothing about the program's loop.
#[derive(Clone, PartialEq, Eq)]
pub enum LoopRuntime {
    Cpython,
    /// `select` shuffles its cases in this code, so no window has all its paths.
    Go {
        select: Range<Address>,
    },
    Other,
}

/// The known loops in an address space.
#[derive(Clone, Default)]
pub struct LoopCounting {
    pub breakpoints: BTreeMap<Address, LoopBreakpoint>,
    /// The indices of the known loops that have been looked up in its mappings, and whether there are new mappings.
    pub searched: BTreeSet<usize>,
    pub has_new_code: bool,
    /// The loops in which its threads have waited, the latest first.
    pub loops: VecDeque<Rc<CountedLoop>>,
}

#[derive(Clone, Copy)]
pub struct LoopBreakpoint {
    /// The original code from there on.
    pub code: [u8; 16],
    pub is_set: bool,
}

pub struct CountedLoop {
    pub wait: WaitLoop,
    /// The hits that a thread takes before it pauses; 0 if it takes single steps instead.
    pub min_hits: u64,
}

/// Where a thread is with respect to the known loops.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum LoopPhase {
    #[default]
    Unknown,
    /// It pauses at its next hit.
    Waiting,
    Paused,
    /// Its last stop was a pause.
    Woken,
}

/// The samples of a process that reads the clock. A syscall resets all but their total and the work.
#[derive(Default)]
pub struct WorkSamples {
    pub samples: u64,
    pub samples_in_a_row: u64,
    pub reads_by_syscall: u64,
    pub last_samples: [Vec<u32>; 2],
    pub work: Option<GrowingWork>,
}

/// The number in a sample that says how much work a round does.
pub struct GrowingWork {
    pub index: usize,
    pub amount: u32,
    /// The stack pointer at the loop's reads of the clock.
    pub stack: Address,
    /// How often in a row the amount has grown in spite of the pauses.
    pub growths: u32,
    /// Whether the amount has become large enough for pauses.
    pub is_excessive: bool,
    pub has_just_grown: bool,
    pub reads_left: u32,
}

#[derive(Default)]
pub struct ThreadSpin {
    pub site: Option<Site>,
    /// Set while it has only used futexes and the clock since it was parked, preempted or throttled.
    pub idle: Option<Idle>,
    pub lock_waits: LockWaits,
    pub syscall_loop: SyscallLoop,
    pub event_loop: EventLoop,
    /// Its hits of known loops since its last stop.
    pub hits: u64,
    pub phase: LoopPhase,
    /// When it was last stepped through a whole lap of one, unless it has been seen elsewhere since.
    pub last_whole_lap: Option<Nanoseconds>,
    /// Whether it has once polled the clock for long.
    pub is_poller: bool,
    /// How often it has read the CPU's counter since its last intercepted syscall or pause.
    pub counter_reads: u64,
    /// Whether it has once been paused for that.
    pub polls_counter: bool,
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

/// How a thread uses `epoll_wait`.
#[derive(Debug, Default)]
pub struct EventLoop {
    /// How often in a row it has found nothing with a zero timeout, and how often it has paused for that.
    pub empty_polls: u64,
    pub pauses: u64,
    pub last_poll: Nanoseconds,
    pub polls_at_that_time: u64,
    /// The deadline of its last wait with a timeout.
    pub last_deadline: Option<Nanoseconds>,
    /// Whether it has once polled until a timer was due.
    pub rounds_down: bool,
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
