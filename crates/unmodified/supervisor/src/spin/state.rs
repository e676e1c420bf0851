//! What the supervisor remembers about the spin loops of a node, a process and a thread.
//!
//! Only the fields that say so depend on real time. They decide when a probe happens, never its result.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use splitbrain_core::wire::loops::KnownLoop;
use splitbrain_core::wire::supervisor::Observation;

use crate::abi::{Address, Plain as _};
use crate::arch::{BreakpointCode, GeneralRegisters};
use crate::ids::Tid;
use crate::run_queue::Ticket;
use crate::spin::pacing::CheckSchedule;
use crate::spin::polling::pace::ThreadPace;
use crate::spin::snapshot::MemorySnapshot;
use crate::spin::waiting::WaitLoop;
use crate::time::Nanoseconds;

#[derive(Default)]
pub struct NodeSpin {
    /// The threads that have been sent an interrupt, and have not stopped for it yet. Depends on real time.
    pub(super) interrupted: BTreeSet<Tid>,
    /// When a thread last did more than idle.
    pub(super) last_activity: Nanoseconds,
    /// When a thread was last parked with memory that other parked threads had not seen.
    pub(super) last_change: Nanoseconds,
    /// When Go's `sysmon` last ran, unless a thread has made a syscall for the program since.
    pub(super) last_sysmon_turn: Option<Nanoseconds>,
    /// The futex waits of idle threads whose deadlines have been postponed.
    pub(super) prolonged: BTreeMap<Tid, ProlongedWait>,
    /// Whether a preemption has been reported.
    pub(super) has_preempted: bool,
    /// How many loops without a syscall have been described.
    pub(super) described_loops: usize,
    /// The loops without a cycle.
    pub(super) known_loops: Vec<KnownLoop>,
    /// What the master has not been told yet.
    pub(super) observations: Vec<Observation>,
    /// The number of the current step.
    pub(super) step: u64,
}

impl NodeSpin {
    /// Begins the first step, with the loops that earlier attempts of the run have found.
    pub fn start(&mut self, known_loops: Vec<KnownLoop>) {
        self.known_loops = known_loops;
        self.step = 1;
    }

    pub fn begin_step(&mut self, step: u64) {
        self.step = step;
    }

    /// Returns whether any loop without a cycle is known, so that code may get its breakpoint.
    pub fn has_known_loops(&self) -> bool {
        !self.known_loops.is_empty()
    }

    /// Removes and returns what the master has not been told yet.
    pub fn take_observations(&mut self) -> impl Iterator<Item = Observation> {
        self.observations.drain(..)
    }

    /// Notes that the watchdog has sent an interrupt to a thread.
    pub fn expect_interrupt(&mut self, tid: Tid) {
        self.interrupted.insert(tid);
    }

    pub fn has_pending_interrupt(&self, tid: Tid) -> bool {
        self.interrupted.contains(&tid)
    }

    /// Forgets the pending interrupt of a thread. Returns whether there was one.
    pub fn take_interrupt(&mut self, tid: Tid) -> bool {
        self.interrupted.remove(&tid)
    }
}

pub(super) struct ProlongedWait {
    /// Tells this wait from later ones of the same thread.
    pub ticket: Ticket,
    pub requested_deadline: Nanoseconds,
}

#[derive(Default)]
pub struct ProcessSpin {
    /// The registers with which its threads have been parked, the latest first.
    pub(super) known_states: VecDeque<GeneralRegisters>,
    /// All its memory at the last park that has compared all.
    pub(super) memory: MemorySnapshot,
    /// Whether it has been parked with too much memory to compare all.
    pub(super) is_large: bool,
    /// The pages that have changed between such parks, or that the loops of a large process touch, and their content at
    /// the last park.
    pub(super) hot_pages: BTreeSet<Address>,
    pub(super) hot_memory: MemorySnapshot,
    pub(super) checks: CheckSchedule,
    /// The user CPU time before which it is not probed, and not examined again. Both depend on real time.
    pub(super) next_probe: Duration,
    pub(super) next_examination: Duration,
    /// Whether one of its threads has been preempted in real time, so that the run may not repeat anyway.
    pub(super) was_preempted: bool,
    pub(super) counting: LoopCounting,
    pub(super) calibration: WorkSamples,
    pub(super) heap_samples: HeapSamples,
    pub(super) heap_sample_count: u32,
    pub(super) runtime: OnceCell<LoopRuntime>,
}

impl ProcessSpin {
    /// A forked child has its parent's code, and so the breakpoints in it.
    pub fn inherit(&mut self, parent: &Self) {
        self.counting = parent.counting.clone();
    }

    /// Returns whether real time has stopped one of its threads at an arbitrary instruction.
    pub fn was_preempted(&self) -> bool {
        self.was_preempted
    }

    pub fn has_breakpoints(&self) -> bool {
        !self.counting.breakpoints.is_empty()
    }

    pub fn is_breakpoint_set(&self, address: Address) -> bool {
        self.counting.breakpoints.get(&address).is_some_and(|breakpoint| breakpoint.is_set)
    }

    /// Returns the code that a loop's breakpoint replaces, if there can be one at this address.
    pub fn replaced_code(&self, address: Address) -> Option<BreakpointCode> {
        let breakpoint = self.counting.breakpoints.get(&address)?;
        Some(BreakpointCode::decode(&breakpoint.code))
    }
}

/// A runtime that does something in each round which says nothing about the program's loop.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum LoopRuntime {
    Cpython,
    /// `select` shuffles its cases in this code, so no window has all its paths.
    Go {
        select: Range<Address>,
    },
    Other,
}

/// The known loops in an address space.
#[derive(Clone, Default)]
pub(super) struct LoopCounting {
    pub breakpoints: BTreeMap<Address, LoopBreakpoint>,
    /// The indices of the known loops that have been looked up in its mappings, and whether there are new mappings.
    pub searched: BTreeSet<usize>,
    pub has_new_code: bool,
    /// The loops in which its threads have waited, the latest first.
    pub loops: VecDeque<Rc<CountedLoop>>,
}

#[derive(Clone, Copy)]
pub(super) struct LoopBreakpoint {
    /// The original code from there on.
    pub code: [u8; 16],
    pub is_set: bool,
}

pub(super) struct CountedLoop {
    pub wait: WaitLoop,
    /// The hits that a thread takes before it pauses; 0 if it takes single steps instead.
    pub min_hits: u64,
}

/// Where a thread is with respect to the known loops.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum LoopPhase {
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
pub(super) struct WorkSamples {
    pub samples: u64,
    pub samples_in_a_row: u64,
    pub reads_by_syscall: u64,
    pub last_samples: [Vec<u32>; 2],
    pub work: Option<GrowingWork>,
}

/// The registers and the top of the stack of a thread that reads the clock.
pub struct StackSample {
    /// The stack pointer.
    pub stack: Address,
    pub callee_saved: Vec<u64>,
    pub top: Vec<u8>,
}

/// How the program may take its next sample itself, without a stop.
#[derive(Clone, Copy)]
pub struct HookSampling {
    /// After how many reads of the clock the sample after that one is due.
    pub reads_per_sample: u64,
    /// It must be due by this count of reads.
    pub max_reads: u64,
}

/// The samples of a process that has read a CPU clock several times since its last other syscall.
#[derive(Default)]
pub(super) struct HeapSamples {
    pub reads: u32,
    pub memory: MemorySnapshot,
    /// The numbers that were new in each of the last two samples.
    pub new_numbers: [BTreeSet<u32>; 2],
    /// In how many samples in a row the amount of work has grown.
    pub growths: u32,
}

/// The number in a sample that says how much work a round does.
pub(super) struct GrowingWork {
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
    pub(super) site: Option<Site>,
    /// Set while it has only used futexes and the clock since it was parked, preempted or throttled.
    pub(super) idle: Option<Idle>,
    pub(super) lock_waits: LockWaits,
    pub(super) pace: ThreadPace,
    /// The start and the deadline of the wait on a futex from which it has yet to run.
    pub(super) futex_wait: Option<(Nanoseconds, Option<Nanoseconds>)>,
    /// When its last pause for polling ends at the latest.
    pub(super) paused_until: Nanoseconds,
    /// Its hits of known loops since its last stop.
    pub(super) hits: u64,
    pub(super) phase: LoopPhase,
    /// When it was last stepped through a whole lap of one, unless it has been seen elsewhere since.
    pub(super) last_whole_lap: Option<Nanoseconds>,
    /// When all memory has to be compared, if its last park has compared only the hot pages.
    pub(super) check_at: Option<Nanoseconds>,
    pub(super) last_full_check: Nanoseconds,
    /// Whether the master has been told that it is preempted.
    pub(super) is_reported: bool,
}

/// The futex on which a thread has waited without a timeout, and how often in a row.
#[derive(Clone, Copy, Default)]
pub(super) struct LockWaits {
    pub address: Address,
    pub count: u32,
}

/// The breakpoint that stays in a thread's last cycle.
#[derive(Clone, Copy)]
pub(super) struct Site {
    pub address: Address,
    /// How many more hits it may have without a park, before it is removed.
    pub hits_left: usize,
}

#[derive(Clone, Copy)]
pub(super) struct Idle {
    pub since: Nanoseconds,
    /// How often it has been parked, preempted or throttled, and when last.
    pub pauses: u64,
    pub last_pause: Nanoseconds,
    /// Whether it has to run after some time, even if no other thread does.
    pub needs_time: bool,
    /// Its futex waits since the last pause.
    pub waits: usize,
}
