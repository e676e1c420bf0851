//! Follows a thread with breakpoints and single steps, and reads its state.
//!
//! The breakpoints are debug registers, which leave memory as it is. Where the host has none, single
//! steps stand in for them. Any syscall ends a probe, since a loop with one is not known to be a cycle.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::abi::Address;
use crate::arch::{GeneralRegisters, RED_ZONE, vector_registers};
use crate::ids::Tid;
use crate::process::Process;
use crate::registers::Registers;
use crate::spin::cpython::without_bookkeeping;
use crate::spin::pacing::QUICK_PROBE_AFTER;
use crate::spin::snapshot::{Difference, MemorySnapshot, written_pages};
use crate::spin::tracer::{ProbeEnd, Tracer};
use crate::tasks::Tasks;
use crate::tracing::{Signal, TraceEvent, Until, WaitStatus};
use crate::watchdog::Trigger;

/// The most words that may change in a round of a cycle.
const MAX_CHANGING_WORDS: usize = 64;
/// The most single steps from one hit to the next, on a host without debug registers.
const MAX_STEPS_PER_HIT: usize = 10_000;
/// How far below the red zone the calls of CPython leave data behind.
const DEAD_STACK_BYTES: u64 = 16 * 1024;

/// The memory that a probe compares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemoryScope {
    All,
    HotPages,
}

/// All registers of a thread.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct CpuState {
    pub general: GeneralRegisters,
    vectors: Vec<u8>,
}

impl CpuState {
    pub fn pc(&self) -> Address {
        self.general[0]
    }

    pub fn sp(&self) -> Address {
        self.general[1]
    }
}

/// The differences between two snapshots that a program can tell.
pub struct VisibleChanges {
    pub words: Vec<Difference>,
    /// Whether the bookkeeping of CPython has changed too.
    pub has_bookkeeping: bool,
}

/// A stopped thread that is being followed.
pub(super) struct Probe<'a> {
    pub tracer: &'a mut dyn Tracer,
    pub tid: Tid,
    scope: MemoryScope,
    /// In a large process, the pages that the loop is known to touch. They stand for all memory.
    pub touched_pages: Option<BTreeSet<Address>>,
    /// The addresses at which it stops.
    breakpoints: Vec<Address>,
    has_debug_registers: bool,
    /// Whether a hit of the site has begun it, and not an interrupt.
    is_at_site: bool,
    /// How many more hits the probe may take.
    pub hits_left: usize,
}

impl<'a> Probe<'a> {
    /// Follows a thread that has been interrupted. The caller has to remove the breakpoints in the end.
    pub fn new(tracer: &'a mut dyn Tracer, tid: Tid) -> Self {
        Self {
            tracer,
            tid,
            scope: MemoryScope::All,
            touched_pages: None,
            breakpoints: Vec::new(),
            has_debug_registers: true,
            is_at_site: false,
            hits_left: 0,
        }
    }

    /// Follows a thread from one hit of its site to the next.
    pub fn at_site(tracer: &'a mut dyn Tracer, tid: Tid, scope: MemoryScope) -> Self {
        let site = tracer.tasks()[tid].spin.site.expect("the thread has a site");
        Self {
            scope,
            is_at_site: true,
            breakpoints: vec![site.address],
            hits_left: site.hits_left,
            ..Self::new(tracer, tid)
        }
    }

    /// Replaces the breakpoints of the probe by at most two others.
    pub fn set_breakpoints(&mut self, addresses: &[Address]) {
        self.breakpoints = addresses.to_vec();
        let site = self.site();
        self.has_debug_registers = set_debug_registers(self.tracer.tasks_mut(), self.tid, addresses, site).is_ok();
    }

    pub fn process(&self) -> &Process {
        self.tracer.tasks().process_of(self.tid)
    }

    /// Returns the address of the breakpoint that the thread's last park has left.
    fn site(&self) -> Option<Address> {
        Some(self.tracer.tasks().thread(self.tid)?.spin.site?.address)
    }

    pub fn known_states(&self) -> Vec<GeneralRegisters> {
        self.process().spin.known_states.iter().copied().collect()
    }

    /// Runs to the next hit of a breakpoint, and returns the state there.
    pub fn next_hit(&mut self) -> Result<CpuState, ProbeEnd> {
        self.hits_left = self.hits_left.checked_sub(1).ok_or(ProbeEnd::NoCycle)?;
        if !self.has_debug_registers {
            for _ in 0..MAX_STEPS_PER_HIT {
                let address = self.step()?;
                if self.breakpoints.contains(&address) {
                    return self.state();
                }
            }
            return Err(ProbeEnd::NoCycle);
        }
        let trap = self.run_to_trap(Until::Syscall)?;
        let state = self.state()?;
        let address = state.pc();
        // Every hit of the site has to be counted, whether or not a probe is under way.
        let is_foreign_site = self.site() == Some(address) && !self.is_at_site;
        if self.breakpoints.contains(&address) && !is_foreign_site { Ok(state) } else { Err(ProbeEnd::Event(trap)) }
    }

    /// Executes one instruction, and returns the address of the next.
    pub fn step(&mut self) -> Result<Address, ProbeEnd> {
        self.run_to_trap(Until::Instruction)?;
        let registers = Registers::of(self.tid)?;
        let address = registers.pc();
        if registers.has_stepped_over_syscall(self.tid) || self.site() == Some(address) {
            Err(ProbeEnd::NoCycle)
        } else {
            Ok(address)
        }
    }

    /// Runs to a `SIGTRAP` of a debug register or a single step. Any other stop ends the probe.
    fn run_to_trap(&mut self, until: Until) -> Result<TraceEvent, ProbeEnd> {
        let trigger = Trigger { after: QUICK_PROBE_AFTER, not_before: Duration::ZERO };
        // The first interrupt may be for the time that earlier hits have taken.
        for _ in 0..2 {
            match self.tracer.run(self.tid, until, Some(trigger))? {
                trap @ TraceEvent::Stop(WaitStatus::Stopped(_, Signal::SIGTRAP)) => {
                    let is_counted = self.tracer.has_hit_breakpoint_instruction(self.tid)?;
                    return if is_counted { Err(ProbeEnd::Event(trap)) } else { Ok(trap) };
                }
                TraceEvent::Interrupt if !self.tracer.is_over_limit() => {}
                event => return Err(ProbeEnd::Event(event)),
            }
        }
        Err(ProbeEnd::NoCycle)
    }

    pub fn state(&self) -> Result<CpuState, ProbeEnd> {
        Ok(CpuState { general: Registers::of(self.tid)?.general(), vectors: vector_registers(self.tid)? })
    }

    pub fn word_at(&self, address: Address) -> Option<u64> {
        self.process().memory.peek(address)
    }

    /// Copies the memory that this probe compares.
    pub fn snapshot(&mut self) -> MemorySnapshot {
        if self.scope == MemoryScope::HotPages {
            return snapshot_hot_pages(self.process(), self.tid);
        }
        let is_large = self.touched_pages.is_some() || self.process().spin.is_large;
        if !is_large && let Some(pages) = written_pages(self.tid) {
            return MemorySnapshot::of(self.process().memory.as_user(self.tid), &pages);
        }
        // There is too much to copy, so from now on only the pages that the loop touches are compared.
        let pages: Vec<_> = self.touched_pages.get_or_insert_default().iter().copied().collect();
        MemorySnapshot::of(self.process().memory.as_user(self.tid), &pages)
    }

    /// Runs `work` without the breakpoint at which the thread is. The thread is there again if that succeeds.
    /// `work` gets the address at which it has to stop.
    pub fn without_breakpoint<T>(
        &mut self,
        work: impl FnOnce(&mut dyn Tracer, Option<Address>) -> Result<T, ProbeEnd>,
    ) -> Result<T, ProbeEnd> {
        let own = if self.is_at_site { Vec::new() } else { self.breakpoints.clone() };
        let foreign_site = if self.is_at_site { None } else { self.site() };
        // These fail if the host has no debug registers, or the thread has been killed.
        let _ = set_debug_registers(self.tracer.tasks_mut(), self.tid, &[], None);
        let result = work(self.tracer, foreign_site);
        let site = self.site();
        let _ = set_debug_registers(self.tracer.tasks_mut(), self.tid, &own, site);
        if result.is_ok() {
            self.tracer.tasks_mut()[self.tid].control.pass_breakpoint(self.tid)?;
        }
        result
    }
}

/// Makes a thread trap before it executes the instructions at these addresses, and at no others.
pub(super) fn set_debug_registers(
    tasks: &mut Tasks,
    tid: Tid,
    of_probe: &[Address],
    site: Option<Address>,
) -> nix::Result<()> {
    tasks.thread(tid).ok_or(nix::Error::ESRCH)?;
    tasks[tid].control.set_breakpoints(tid, of_probe, site)
}

pub(super) fn snapshot_hot_pages(process: &Process, tid: Tid) -> MemorySnapshot {
    let pages: Vec<_> = process.spin.hot_pages.iter().copied().collect();
    MemorySnapshot::of(process.memory.as_user(tid), &pages)
}

/// Compares two snapshots of a thread with this stack pointer. Returns `None` if too much differs.
pub(super) fn visible_changes(
    process: &Process,
    old: &MemorySnapshot,
    new: &MemorySnapshot,
    stack: Address,
) -> Option<VisibleChanges> {
    let dead_stack = stack.saturating_sub(RED_ZONE + DEAD_STACK_BYTES)..stack.saturating_sub(RED_ZONE);
    let is_dead = |word: &Difference| dead_stack.contains(&word.address);
    let live: Vec<_> = old.differences(new).filter(|word| !is_dead(word)).take(MAX_CHANGING_WORDS + 1).collect();
    if live.len() > MAX_CHANGING_WORDS {
        return None;
    }
    let memory = &process.memory;
    let read = |address, length| memory.peek_bytes(address, length);
    let mut words = without_bookkeeping(&live, &read);
    let has_bookkeeping = words.len() < live.len();
    // Bookkeeping decides which functions CPython calls. In other programs, such as those in Go, a stack may be small,
    // and have live data below it.
    if !has_bookkeeping {
        words.extend(old.differences(new).filter(is_dead));
        words.sort_unstable_by_key(|word| word.address);
    }
    Some(VisibleChanges { words, has_bookkeeping })
}
