//! Finds a loop that waits but has no cycle, and tells the master its place.
//!
//! Real time decides when a thread is examined. A loop that waits never ends, so it is found in every run. An
//! examination of any other changes nothing, unless `waiting.rs` mistakes it for a wait.

use std::io;
use std::time::Duration;

use splitbrain_core::base::log_target::SCHEDULER;
use splitbrain_core::wire::loops::{FoundLoop, KnownLoop, LoopLocation};
use splitbrain_sys::thread_cpu_time;

use crate::abi::Address;
use crate::ids::Tid;
use crate::maps::{Mapping, mapping_at, shared_mappings_in};
use crate::spin::pacing::hits_per_probe;
use crate::spin::probe::{Probe, ProbeEnd};
use crate::spin::state::LoopRuntime;
use crate::spin::waiting::{ExecutedInstruction, MAX_WINDOW, SHORT_WINDOW, WaitLoop, anchor_of};
use crate::state::Supervisor;
use crate::tracing::Sequel;

/// How long a thread computes before its first examination, and between two that have to agree.
const FIRST_EXAMINATION_AFTER: Duration = Duration::from_millis(250);
const CONFIRMATION_AFTER: Duration = Duration::from_millis(80);
/// From then on, an examination may take a second.
const LONG_EXAMINATION_AFTER: Duration = Duration::from_secs(2);
/// A process computes for so many times the supervisor's cost of a failed examination, before it gets another.
const BACKOFF_PER_COST: u32 = 16;
/// A younger counter starts again and again, as `n % 1000000` does. The loop may check its flag only then.
const MIN_COUNTER_AGE: i128 = 200_000_000;
/// At some instructions CPython has its bookkeeping in a register, so one failed search for a cycle says little.
const CONFIRMATIONS_IN_CPYTHON: u32 = 3;

/// The examinations of a thread since its last stop. The times are user CPU times of its process.
pub struct LoopSearch {
    start: Duration,
    next_examination: Duration,
    suspect: Option<Suspect>,
}

struct Suspect {
    wait: WaitLoop,
    anchor: Address,
    confirmations: u32,
}

impl LoopSearch {
    pub fn new(start: Duration) -> Self {
        Self { start, next_examination: start + FIRST_EXAMINATION_AFTER, suspect: None }
    }
}

impl Supervisor {
    pub(super) fn is_examination_due(&self, tid: Tid, search: &LoopSearch) -> bool {
        let due = search.next_examination.max(self.tasks.process_of(tid).spin.next_examination);
        self.user_time_of(tid) >= due && self.may_wait(tid)
    }

    /// Returns whether a timer, or another thread that shares its memory, could end the loop of a thread.
    fn may_wait(&self, tid: Tid) -> bool {
        let is_writable = |mapping: &Mapping| mapping.access.contains('w');
        self.tasks.process_of(tid).threads.len() > 1
            || self.timers.next().is_some()
            || !self.cpu_timers.is_empty()
            || self.tasks.tids().len() > 1 && shared_mappings_in(tid.as_pid(), 0..Address::MAX).iter().any(is_writable)
    }

    /// Examines an interrupted thread.
    pub(super) fn examine_loop(&mut self, tid: Tid, search: &mut LoopSearch) -> Result<Sequel, ProbeEnd> {
        let (pid, now, start) = (self.tasks[tid].pid, self.user_time_of(tid), thread_cpu_time());
        let (elapsed, last) = (now.saturating_sub(search.start), search.suspect.take());
        search.next_examination = now + elapsed / 2;
        self.leave_atomic(tid)?;
        let max_window = if elapsed < LONG_EXAMINATION_AFTER { SHORT_WINDOW } else { MAX_WINDOW };
        let is_long_enough = |window: &[_]| anchor_of(window).is_some();
        let (wait, window) = self.observe_wait(tid, max_window, is_long_enough).inspect_err(|_| {
            self.tasks[pid].spin.next_examination = now + thread_cpu_time().saturating_sub(start) * BACKOFF_PER_COST;
        })?;
        let anchor = anchor_of(&window).expect("the window is long enough");
        log::debug!(target: SCHEDULER, "host tid {tid} seems to wait at {anchor:#x}, in laps of {}", wait.lap_steps);
        if wait.counter_age.is_some_and(|age| age < MIN_COUNTER_AGE) {
            return Ok(Sequel::Resume);
        }
        let confirmations = match last {
            Some(last) if last.anchor == anchor && last.wait.is_continued_by(&wait) => last.confirmations + 1,
            Some(_) => return Ok(Sequel::Resume),
            None => 0,
        };
        let may_be_cycle = wait.counter_age.is_none();
        // Otherwise real time would decide whether a cycle is parked or counted.
        if may_be_cycle && confirmations > 0 && self.has_cycle(tid, &window)? {
            self.tasks.process_of_mut(tid).spin.next_probe = Duration::ZERO;
            search.next_examination = Duration::MAX;
            return Ok(Sequel::Resume);
        }
        if confirmations
            < if may_be_cycle && *self.runtime_of(tid) == LoopRuntime::Cpython { CONFIRMATIONS_IN_CPYTHON } else { 1 }
        {
            search.suspect = Some(Suspect { wait, anchor, confirmations });
            search.next_examination = self.user_time_of(tid) + CONFIRMATION_AFTER;
            return Ok(Sequel::Resume);
        }
        Ok(self.report_found_loop(tid, anchor)?)
    }

    /// Returns whether the longest probe finds a cycle, at one of the rarest instructions of a window.
    fn has_cycle(&mut self, tid: Tid, window: &[ExecutedInstruction]) -> Result<bool, ProbeEnd> {
        let path: Vec<_> = window.iter().map(|it| it.position.address).collect();
        let mut probe = Probe::new(self, tid);
        let cycle = probe.find_cycle_on(&path, hits_per_probe(u32::MAX));
        probe.set_breakpoints(&[]);
        match cycle {
            Ok(_) => Ok(true),
            Err(ProbeEnd::NoCycle) => Ok(false),
            Err(end) => Err(end),
        }
    }

    /// The node continues, because the master may be unable to start the run again.
    fn report_found_loop(&mut self, tid: Tid, anchor: Address) -> io::Result<Sequel> {
        let (place, from_step) = (self.place_at(tid, anchor), self.spin.step);
        let known = KnownLoop { place: place.clone(), from_step, is_expected: true };
        if self.spin.known_loops.contains(&known) {
            // Its breakpoint could not be set, or was used up before the loop.
            self.preempt(tid)?;
        } else {
            let description = self.place_of_loop(tid)?;
            self.spin.found_loops.push(FoundLoop { place, description });
            self.spin.known_loops.push(known);
            self.pause_loop(tid, false)?;
        }
        Ok(Sequel::EndTurn)
    }

    fn place_at(&self, tid: Tid, address: Address) -> LoopLocation {
        let has_threads = self.tasks.process_of(tid).threads.len() > 1;
        let mut place = LoopLocation { file: None, offset: address, code: Default::default(), has_threads };
        let code = self.read_without_breakpoints(tid, address, place.code.len());
        place.code[..code.len()].copy_from_slice(&code);
        if let Some(mapping) = mapping_at(self.tasks[tid].pid, address)
            && let Some(name) = mapping.file_name()
        {
            (place.file, place.offset) = (Some(name.to_owned()), mapping.offset);
        }
        place
    }
}
