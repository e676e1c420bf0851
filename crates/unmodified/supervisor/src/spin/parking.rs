//! Parks a thread that is in a cycle, and preempts one that has none.

use std::collections::BTreeSet;
use std::io;

use splitbrain_core::wire::supervisor::SpinLoop;

use crate::abi::{Address, MIN_PAGE_BYTES};
use crate::ids::Tid;
use crate::registers::Registers;
use crate::run_queue::STOP_COST;
use crate::spin::cycle::Cycle;
use crate::spin::probe::MemoryScope;
use crate::spin::state::Site;
use crate::state::{ExitReason, Supervisor};
use crate::time::Nanoseconds;
use crate::wait::{Channel, Stop, Wait, WaitReason};
use crate::watchdog::cpu_limit_ms;

/// Threads that keep waking each other must let time pass, so a park counts towards the end of a step.
const PARK_COST: u64 = 25 * STOP_COST;
/// So many useless hits cost about as much as a new proof.
const SITE_HITS: usize = 256;
const MAX_KNOWN_STATES: usize = 32;
const MAX_HOT_PAGES: usize = 512;
const MAX_DESCRIBED_LOOPS: usize = 8;

impl Supervisor {
    /// Blocks a thread at the first state of a cycle, in which this memory has been compared.
    pub(super) fn park(&mut self, tid: Tid, cycle: Cycle, scope: MemoryScope) -> io::Result<()> {
        let state = cycle.states[0].general;
        if self.network.is_none() {
            // Such a program has to read its input. One with a network may well have nothing left to do.
            if self.is_only_thread() {
                return self.give_up_on_loop(tid);
            }
            if self.tasks[tid].spin.site.is_none_or(|site| site.address != state[0]) {
                self.report_loop(tid, SpinLoop::Parked)?;
            }
        }
        let site = Site { address: state[0], hits_left: SITE_HITS + 4 * cycle.states.len() };
        let is_set = self.tasks[tid].spin.site.is_some_and(|old| old.address == site.address)
            || self.set_debug_registers(tid, &[], Some(site.address)).is_ok();
        self.tasks[tid].spin.site = is_set.then_some(site);
        let has_changed_memory = match &cycle.touched_pages {
            Some(pages) => self.remember_touched_pages(tid, pages, state[1]),
            None => self.remember_memory(tid, cycle, scope),
        };
        let spin = &mut self.tasks.process_of_mut(tid).spin;
        spin.known_states.retain(|known| *known != state);
        spin.known_states.push_front(state);
        spin.known_states.truncate(MAX_KNOWN_STATES);
        let check_after = match scope {
            MemoryScope::All => {
                spin.checks.count_full_check();
                self.tasks[tid].spin.last_full_check = self.clock.now();
                None
            }
            MemoryScope::HotPages => Some(spin.checks.count_partial_check()),
        };
        // Otherwise nothing has given the thread work since its last full check.
        let may_have_work = self.tasks[tid].spin.last_full_check <= self.spin.last_activity.max(self.spin.last_change);
        if has_changed_memory {
            self.spin.last_change = self.clock.now();
        }
        let check_at = if may_have_work { check_after.map(|time| self.clock.deadline_in(time)) } else { None };
        self.tasks[tid].spin.check_at = check_at;
        // CPU time passes while the thread is parked, and is charged when it wakes.
        let needs_time = !self.cpu_timers.is_empty();
        let pause_end = self.count_pause(tid, needs_time);
        let deadline = check_at.into_iter().chain(needs_time.then_some(pause_end)).min();
        self.block_spinning(tid, has_changed_memory, deadline)
    }

    /// Keeps the memory of a park, and learns which pages are hot. Returns whether other parked threads have to
    /// see a change since the last park.
    fn remember_memory(&mut self, tid: Tid, cycle: Cycle, scope: MemoryScope) -> bool {
        let (spin, stack) = (&self.tasks.process_of(tid).spin, cycle.states[0].general[1]);
        let last = if scope == MemoryScope::All { &spin.memory } else { &spin.hot_memory };
        let is_awaited = self.tasks.waiters.on(&Channel::Memory).next().is_some();
        let has_changed =
            is_awaited && self.visible_changes(tid, last, &cycle.memory, stack).is_none_or(|it| !it.words.is_empty());
        let spin = &mut self.tasks.process_of_mut(tid).spin;
        if scope == MemoryScope::HotPages {
            spin.hot_memory = cycle.memory;
            return has_changed;
        }
        let mut pages: Vec<_> =
            cycle.words.iter().chain([&stack]).map(|word| word / MIN_PAGE_BYTES * MIN_PAGE_BYTES).collect();
        if !spin.memory.is_empty() {
            pages.extend(spin.memory.changed_pages(&cycle.memory));
        }
        pages.truncate(MAX_HOT_PAGES);
        if spin.hot_pages.len() + pages.iter().filter(|page| !spin.hot_pages.contains(page)).count() > MAX_HOT_PAGES {
            spin.hot_pages.clear();
        }
        spin.hot_pages.extend(pages);
        spin.memory = cycle.memory;
        self.tasks.process_of_mut(tid).spin.hot_memory = self.snapshot_hot_pages(tid);
        has_changed
    }

    /// Stands for [`Self::remember_memory`] in a large process. Its
    /// parked threads can see a change only in the pages that their loops touch.
    fn remember_touched_pages(&mut self, tid: Tid, pages: &BTreeSet<Address>, stack: Address) -> bool {
        let pid = self.tasks[tid].pid;
        let spin = &self.tasks[pid].spin;
        let changes = self.visible_changes(tid, &spin.hot_memory, &self.snapshot_hot_pages(tid), stack);
        let starts_over = !spin.is_large || spin.hot_pages.union(pages).count() > MAX_HOT_PAGES;
        let has_changed = starts_over || changes.is_none_or(|it| !it.words.is_empty());
        let spin = &mut self.tasks[pid].spin;
        if starts_over {
            // The next parks are full checks, which find the pages of the other loops.
            (spin.hot_pages, spin.memory, spin.checks) = Default::default();
        }
        spin.is_large = true;
        spin.hot_pages.extend(pages);
        self.tasks[pid].spin.hot_memory = self.snapshot_hot_pages(tid);
        self.tasks.blocked_on(&Channel::Memory).into_iter().any(|other| has_changed || self.tasks[other].pid != pid)
    }

    /// Blocks a thread that has no cycle, wherever real time has stopped it.
    pub(super) fn preempt(&mut self, tid: Tid) -> io::Result<()> {
        let was_preempted = self.tasks.process_of(tid).spin.was_preempted;
        // A CPU limit asks for a result that does not depend on load.
        if cpu_limit_ms().is_some() || (self.is_only_thread() && !was_preempted) {
            return self.give_up_on_loop(tid);
        }
        self.tasks.process_of_mut(tid).spin.was_preempted = true;
        // A thread that only works for a moment is preempted too now, and has no loop to report.
        let is_looping = !was_preempted || self.tasks[tid].spin.idle.is_some_and(|idle| idle.pauses >= 16);
        if is_looping && !std::mem::replace(&mut self.tasks[tid].spin.is_reported, true) {
            self.report_loop(tid, SpinLoop::Preempted)?;
        }
        self.pause_loop(tid, false)
    }

    /// Blocks a thread in a loop without a cycle, for some time or until another thread has run.
    pub(super) fn pause_loop(&mut self, tid: Tid, has_worked: bool) -> io::Result<()> {
        let deadline = self.count_pause(tid, true);
        self.block_spinning(tid, has_worked, Some(deadline))?;
        // It may have changed memory, but must not wake threads that would wake it in turn.
        self.wake_spinners(|idle| !idle.needs_time);
        Ok(())
    }

    /// Returns whether nothing in the node could end a loop of the running thread.
    pub(super) fn is_only_thread(&self) -> bool {
        self.tasks.tids().len() == 1 && self.timers.next().is_none() && self.cpu_timers.is_empty()
    }

    fn give_up_on_loop(&mut self, tid: Tid) -> io::Result<()> {
        let place = self.place_of_loop(tid)?.map(|place| format!(", {place}")).unwrap_or_default();
        self.save_last_stacks(tid);
        self.end = Some(ExitReason::Spinning(format!("is computing without ever blocking{place}")));
        Ok(())
    }

    fn report_loop(&mut self, tid: Tid, kind: fn(Option<String>) -> SpinLoop) -> io::Result<()> {
        let is_first_preemption = !self.spin.has_preempted && matches!(kind(None), SpinLoop::Preempted(_));
        if self.spin.described_loops < MAX_DESCRIBED_LOOPS || is_first_preemption {
            self.spin.described_loops += 1;
            self.spin.has_preempted |= is_first_preemption;
            let place = self.place_of_loop(tid)?;
            self.spin.unreported_loops.push(kind(place));
        }
        Ok(())
    }

    fn block_spinning(&mut self, tid: Tid, has_changed_memory: bool, deadline: Option<Nanoseconds>) -> io::Result<()> {
        self.count_stop(tid, PARK_COST);
        let reason = WaitReason::Spinning { since: self.clock.now(), has_changed_memory };
        let (syscall, ticket) = (Registers::of(tid)?.returning(0), self.run_queue.next_ticket());
        self.tasks.block(tid, Wait { syscall, reason, deadline, ticket, stop: Stop::SyscallExit, transferred: 0 });
        Ok(())
    }
}
