//! Parks a thread that is in a cycle, and preempts one that has none.

use std::collections::BTreeSet;
use std::io;

use splitbrain_core::wire::loops::{FoundLoop, KnownLoop, LoopLocation};
use splitbrain_core::wire::supervisor::{Observation, SpinLoop};

use crate::abi::Address;
use crate::arch::GeneralRegisters;
use crate::ids::Tid;
use crate::spin::context::SpinContext;
use crate::spin::cycle::Cycle;
use crate::spin::pacing::CheckSchedule;
use crate::spin::probe::{MemoryScope, set_debug_registers, snapshot_hot_pages, visible_changes};
use crate::spin::snapshot::{MemorySnapshot, page_of};
use crate::spin::state::{ProcessSpin, Site};
use crate::time::Nanoseconds;
use crate::wait::Channel;
use crate::watchdog::cpu_limit_ms;

/// So many useless hits cost about as much as a new proof.
const SITE_HITS: usize = 256;
const MAX_KNOWN_STATES: usize = 32;
const MAX_HOT_PAGES: usize = 512;
const MAX_DESCRIBED_LOOPS: usize = 8;
/// After the first preemption in a process, a thread counts as looping once it has paused so often in a row.
const PAUSES_OF_A_LOOP: u64 = 16;

/// What following a thread has shown.
pub(super) enum LoopVerdict {
    /// Nothing yet, so the thread runs on.
    Undecided,
    /// It is at the first state of a cycle, in which this memory has been compared.
    InCycle(Cycle, MemoryScope),
    /// It waits in a known loop without a cycle.
    InKnownLoop { has_worked: bool },
    /// It waits in a loop without a cycle, in which no breakpoint has paused it.
    InNewLoop { anchor: Address },
}

/// How the turn of a thread in a loop ends.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Suspension {
    Park {
        has_changed_memory: bool,
        deadline: Option<Nanoseconds>,
    },
    /// It blocks until the deadline, or until another thread has run.
    Pause {
        has_worked: bool,
        deadline: Nanoseconds,
    },
    /// The node cannot continue, for this reason.
    GiveUp(String),
}

impl SpinContext<'_> {
    /// Decides how long a thread stays at the first state of a cycle, in which this memory has been compared.
    pub fn park(&mut self, tid: Tid, cycle: Cycle, scope: MemoryScope) -> io::Result<Suspension> {
        let registers = cycle.states[0].general;
        let anchor = cycle.states[0].pc();
        let is_same_site = self.tasks[tid].spin.site.is_some_and(|site| site.address == anchor);
        // Such a program has to read its input. One with a network may well have nothing left to do.
        if !self.has_network && self.is_only_thread() {
            return self.give_up(tid);
        }
        if !is_same_site && self.spin.described_loops < MAX_DESCRIBED_LOOPS {
            let location = self.report_wait(tid)?;
            if !self.has_network {
                self.spin.observations.push(Observation::SpinLoop(SpinLoop::Parked(location)));
            }
        }

        // On a host without debug registers there is no site, and each park needs a new proof.
        let has_site = is_same_site || set_debug_registers(self.tasks, tid, &[], Some(anchor)).is_ok();
        let site = Site { address: anchor, hits_left: SITE_HITS + 4 * cycle.states.len() };
        self.tasks[tid].spin.site = has_site.then_some(site);

        let has_changed_memory = match &cycle.touched_pages {
            Some(pages) => self.remember_touched_pages(tid, pages, cycle.states[0].sp()),
            None => self.remember_memory(tid, cycle, scope),
        };
        self.tasks.process_of_mut(tid).spin.remember_state(registers);
        let check_at = self.count_check(tid, scope);
        self.tasks[tid].spin.check_at = check_at;
        if has_changed_memory {
            self.spin.last_change = self.clock.now();
        }

        // CPU time passes while the thread is parked, and is charged when it wakes.
        let needs_time = self.has_cpu_timers;
        let pause_end = self.tasks[tid].spin.count_pause(self.clock, needs_time);
        let deadline = match check_at {
            _ if !needs_time => check_at,
            Some(check_at) => Some(check_at.min(pause_end)),
            None => Some(pause_end),
        };
        Ok(Suspension::Park { has_changed_memory, deadline })
    }

    /// Counts a park's comparison of memory. Returns when the thread must wake to compare all memory, if it must.
    fn count_check(&mut self, tid: Tid, scope: MemoryScope) -> Option<Nanoseconds> {
        let checks = &mut self.tasks.process_of_mut(tid).spin.checks;
        if scope == MemoryScope::All {
            checks.count_full_check();
            self.tasks[tid].spin.last_full_check = self.clock.now();
            return None;
        }
        let delay = checks.count_partial_check();
        let last_event = self.spin.last_activity.max(self.spin.last_change);
        if self.tasks[tid].spin.last_full_check > last_event {
            // Nothing has given the thread work since then.
            return None;
        }
        Some(self.clock.deadline_in(delay))
    }

    /// Keeps the memory of a park, and learns which pages are hot. Returns whether other parked threads have to
    /// see a change since the last park.
    fn remember_memory(&mut self, tid: Tid, cycle: Cycle, scope: MemoryScope) -> bool {
        let is_awaited = self.tasks.waiters.on(&Channel::Memory).next().is_some();
        let process = self.tasks.process_of_mut(tid);
        let stack = cycle.states[0].sp();
        let last = if scope == MemoryScope::All { &process.spin.memory } else { &process.spin.hot_memory };
        let has_changed =
            is_awaited && visible_changes(process, last, &cycle.memory, stack).is_none_or(|it| !it.words.is_empty());
        if scope == MemoryScope::HotPages {
            process.spin.hot_memory = cycle.memory;
        } else {
            process.spin.learn_hot_pages(&cycle);
            process.spin.memory = cycle.memory;
            process.spin.hot_memory = snapshot_hot_pages(process, tid);
        }
        has_changed
    }

    /// Replaces [`Self::remember_memory`] in a large process. Its parked threads can see a change only in the pages
    /// that their loops touch.
    fn remember_touched_pages(&mut self, tid: Tid, pages: &BTreeSet<Address>, stack: Address) -> bool {
        let pid = self.tasks[tid].pid;
        let process = &mut self.tasks[pid];
        let changes = visible_changes(process, &process.spin.hot_memory, &snapshot_hot_pages(process, tid), stack);
        let spin = &mut process.spin;
        let starts_over = !spin.is_large || spin.hot_pages.union(pages).count() > MAX_HOT_PAGES;
        let has_changed = starts_over || changes.is_none_or(|it| !it.words.is_empty());
        if starts_over {
            spin.hot_pages.clear();
            spin.memory = MemorySnapshot::default();
            // The next parks are full checks, which find the pages of the other loops.
            spin.checks = CheckSchedule::default();
        }
        spin.is_large = true;
        spin.hot_pages.extend(pages);
        process.spin.hot_memory = snapshot_hot_pages(process, tid);
        // The loop of another process may read shared memory that has not been compared.
        self.tasks.blocked_on(&Channel::Memory).into_iter().any(|other| has_changed || self.tasks[other].pid != pid)
    }

    /// Decides about a thread that has no cycle, wherever real time has stopped it.
    pub fn preempt(&mut self, tid: Tid) -> io::Result<Suspension> {
        let was_preempted = self.tasks.process_of(tid).spin.was_preempted;
        // A CPU limit asks for a result that does not depend on load.
        if cpu_limit_ms().is_some() || (self.is_only_thread() && !was_preempted) {
            return self.give_up(tid);
        }
        self.tasks.process_of_mut(tid).spin.was_preempted = true;
        let thread = &mut self.tasks[tid].spin;
        // A thread that only works for a moment is preempted too now, and has no loop to report.
        let is_looping = !was_preempted || thread.idle.is_some_and(|idle| idle.pauses >= PAUSES_OF_A_LOOP);
        if is_looping && !thread.is_reported {
            thread.is_reported = true;
            // The first preemption is always reported, because the run may not repeat.
            if !self.spin.has_preempted || self.spin.described_loops < MAX_DESCRIBED_LOOPS {
                self.spin.has_preempted = true;
                let location = self.report_wait(tid)?;
                self.spin.observations.push(Observation::SpinLoop(SpinLoop::Preempted(location)));
            }
        }
        Ok(self.pause(tid, false))
    }

    /// Decides how long a thread pauses in a loop without a cycle.
    pub fn pause(&mut self, tid: Tid, has_worked: bool) -> Suspension {
        let deadline = self.tasks[tid].spin.count_pause(self.clock, true);
        Suspension::Pause { has_worked, deadline }
    }

    /// Reports a loop without a cycle. The node continues, because the master may be unable to start the run again.
    pub fn add_found_loop(&mut self, tid: Tid, location: LoopLocation) -> io::Result<Suspension> {
        let known = KnownLoop { place: location.clone(), from_step: self.spin.step, is_expected: true };
        if self.spin.known_loops.contains(&known) {
            // Its breakpoint could not be set, or was used up before the loop.
            return self.preempt(tid);
        }
        let description = self.describe_location(tid)?;
        self.spin.observations.push(Observation::FoundLoop(FoundLoop { place: location, description }));
        self.spin.known_loops.push(known);
        Ok(self.pause(tid, false))
    }

    /// Returns whether nothing in the node could end a loop of the running thread.
    fn is_only_thread(&self) -> bool {
        self.tasks.tids().len() == 1 && self.timers.next().is_none() && !self.has_cpu_timers
    }

    fn give_up(&self, tid: Tid) -> io::Result<Suspension> {
        let location = self.describe_location(tid)?;
        let suffix = location.map(|location| format!(", {location}")).unwrap_or_default();
        Ok(Suspension::GiveUp(format!("is computing without ever blocking{suffix}")))
    }

    /// Tells the master where a thread waits, and returns that place.
    fn report_wait(&mut self, tid: Tid) -> io::Result<Option<String>> {
        self.spin.described_loops += 1;
        let location = self.describe_location(tid)?;
        self.spin.observations.extend(location.clone().map(Observation::BusyWait));
        Ok(location)
    }
}

impl ProcessSpin {
    /// Moves the registers of a park to the front of the known states.
    fn remember_state(&mut self, registers: GeneralRegisters) {
        self.known_states.retain(|known| *known != registers);
        self.known_states.push_front(registers);
        self.known_states.truncate(MAX_KNOWN_STATES);
    }

    /// Adds the pages that change within a cycle, or have changed since the last full check, to the hot pages.
    fn learn_hot_pages(&mut self, cycle: &Cycle) {
        let stack = cycle.states[0].sp();
        let mut pages: Vec<_> = cycle.words.iter().copied().chain([stack]).map(page_of).collect();
        if !self.memory.is_empty() {
            pages.extend(self.memory.changed_pages(&cycle.memory));
        }
        pages.truncate(MAX_HOT_PAGES);
        let new_pages = pages.iter().filter(|page| !self.hot_pages.contains(page)).count();
        if self.hot_pages.len() + new_pages > MAX_HOT_PAGES {
            self.hot_pages.clear();
        }
        self.hot_pages.extend(pages);
    }
}
