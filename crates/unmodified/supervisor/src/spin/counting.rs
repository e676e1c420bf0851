//! Pauses the threads that wait at the place of a known loop. Only counts of hits and of steps decide when.
//!
//! In an interpreter all code passes that place, so a hit alone says nothing. After many hits without a syscall the
//! thread is observed, and the process remembers a loop that waits. A thread that repeats such a loop pauses.
//!
//! The breakpoints are instructions, because debug registers are few, and make each stop of each thread slower.

use std::io;
use std::rc::Rc;

use nix::libc;
use splitbrain_core::base::log_target::SCHEDULER;
use splitbrain_core::wire::loops::LoopLocation;

use crate::abi::{Address, Plain as _};
use crate::arch::{BREAKPOINT, BreakpointCode};
use crate::ids::{Pid, Tid};
use crate::maps::code_mappings;
use crate::registers::Registers;
use crate::spin::probe::ProbeEnd;
use crate::spin::state::{CountedLoop, LoopBreakpoint, LoopPhase};
use crate::spin::stepping::Stepper;
use crate::spin::waiting::{ExecutedInstruction, LoopKind, MAX_WINDOW, MIN_WINDOW, SHORT_WINDOW, WaitLoop, classify};
use crate::state::Supervisor;
use crate::time::{MILLISECOND, Nanoseconds};
use crate::tracing::Sequel;

/// The hits without a syscall between two observations. A counter in CPython has outgrown the cached integers by then.
const HITS_PER_OBSERVATION: u64 = 1_100;
/// After so many, a thread computes at full speed until its next syscall.
const MAX_HITS: u64 = 2 * HITS_PER_OBSERVATION;
/// The most hits in a step in which an earlier attempt has found a loop. These take up to 10 s.
const MAX_HITS_BEFORE_EXPECTED_LOOP: u64 = 1 << 17;
/// A thread has seen what others have changed after two laps. They are taken in single steps if they are so short.
const MAX_STEPPED_LAP: usize = 48;
/// So many steps of a longer lap show that the thread is still in its loop.
const STEPS_OF_LONG_LAP: usize = 24;
/// Only a whole lap shows whether the loop has found work. One is stepped through at most so often.
const WHOLE_LAP_INTERVAL: Nanoseconds = 100 * MILLISECOND;
const MAX_STEPS_OF_WHOLE_LAP: usize = 1_000;
const MAX_COUNTED_LOOPS: usize = 16;

impl Supervisor {
    /// Sets the breakpoints of known loops, before a thread continues after a stop that comes in every run.
    pub(super) fn begin_counting(&mut self, tid: Tid) {
        if self.spin.known_loops.is_empty() {
            return;
        }
        let thread = &mut self.tasks[tid];
        let (pid, is_mapping) = (thread.pid, thread.last_syscall == libc::SYS_mmap);
        thread.spin.hits = 0;
        thread.spin.phase = if thread.spin.phase == LoopPhase::Paused { LoopPhase::Woken } else { LoopPhase::Unknown };
        let process = &mut self.tasks[pid];
        let has_threads = process.threads.len() > 1;
        let counting = &mut process.spin.counting;
        if std::mem::replace(&mut counting.has_new_code, is_mapping) {
            counting.searched.clear();
        }
        for (index, known) in self.spin.known_loops.iter().enumerate() {
            let is_due = known.from_step <= self.spin.step && (has_threads || !known.place.has_threads);
            if is_due && counting.searched.insert(index) {
                for address in addresses_of(pid, &known.place) {
                    counting
                        .breakpoints
                        .entry(address)
                        .or_insert(LoopBreakpoint { code: known.place.code, is_set: false });
                }
            }
        }
        self.set_loop_breakpoints(pid, true);
    }

    fn set_loop_breakpoints(&mut self, pid: Pid, is_set: bool) {
        if !self.tasks.is_alive(pid) {
            return;
        }
        let process = &mut self.tasks[pid];
        for (&address, breakpoint) in process.spin.counting.breakpoints.iter_mut().filter(|it| it.1.is_set != is_set) {
            let replaced = BreakpointCode::decode(&breakpoint.code);
            let (old, new) = if is_set { (replaced, BREAKPOINT) } else { (BREAKPOINT, replaced) };
            // A JIT compiler may have yet to write the code, or may have replaced it.
            let code = process.memory.peek_bytes(address, breakpoint.code.len());
            let mut pairs = code.chunks(BREAKPOINT.len()).zip(breakpoint.code.chunks(BREAKPOINT.len()));
            let is_changed =
                code.starts_with(&old) && (!is_set || pairs.all(|(it, known)| it == known || it == BREAKPOINT));
            if is_changed {
                process.memory.poke(address, &new);
            }
            breakpoint.is_set = is_set && is_changed;
        }
    }

    /// Handles the hit of a loop's breakpoint. `registers` are those before it.
    pub fn on_loop_breakpoint(&mut self, tid: Tid, registers: Registers) -> io::Result<Sequel> {
        let (pid, anchor) = (self.tasks[tid].pid, registers.pc());
        registers.store(tid)?;
        let spin = &mut self.tasks[tid].spin;
        if spin.phase == LoopPhase::Waiting {
            spin.phase = LoopPhase::Paused;
            let has_worked = spin.idle.is_none();
            return self.pause_loop(tid, has_worked).map(|()| Sequel::EndTurn);
        }
        // A child of `vfork` may have set it.
        self.tasks[pid].spin.counting.breakpoints.entry(anchor).and_modify(|it| it.is_set = true);
        self.set_loop_breakpoints(pid, false);
        self.tasks[tid].spin.hits += 1;
        let is_expected = self.spin.known_loops.iter().any(|it| it.is_expected && it.from_step == self.spin.step);
        if self.tasks[tid].spin.hits > if is_expected { MAX_HITS_BEFORE_EXPECTED_LOOP } else { MAX_HITS } {
            return Ok(Sequel::Resume);
        }
        let checked = self.check_for_wait(tid, is_expected);
        self.set_loop_breakpoints(pid, true);
        checked.map_or_else(|end| self.after_probe(tid, end), |()| Ok(Sequel::Resume))
    }

    /// Steps over a breakpoint. If the thread turns out to wait, it pauses at its next hit.
    fn check_for_wait(&mut self, tid: Tid, is_expected: bool) -> Result<(), ProbeEnd> {
        self.execute_instruction(tid)?;
        let hits = self.tasks[tid].spin.hits;
        let observations = if hits.is_multiple_of(HITS_PER_OBSERVATION) { hits / HITS_PER_OBSERVATION } else { 0 };
        // Nothing could end the loop of a lone thread, so it runs into the step limit.
        if !(hits.is_power_of_two() || observations.is_power_of_two()) || self.is_only_thread() {
            return Ok(());
        }
        let has_left_loop = if hits.is_power_of_two() {
            self.follow_known_loops(tid)?.min_hits == 0 && hits > 1
        } else {
            self.learn_loop(tid, if is_expected { MAX_WINDOW } else { SHORT_WINDOW })?;
            true
        };
        let spin = &mut self.tasks[tid].spin;
        if std::mem::replace(&mut spin.phase, LoopPhase::Waiting) == LoopPhase::Woken && has_left_loop {
            spin.idle = None;
        }
        Ok(())
    }

    fn learn_loop(&mut self, tid: Tid, max_window: usize) -> Result<(), ProbeEnd> {
        let (wait, window) = self.observe_wait(tid, max_window, |_| true)?;
        let breakpoints = &self.tasks.process_of(tid).spin.counting.breakpoints;
        let hits = window.iter().filter(|it| breakpoints.contains_key(&it.position.address)).count();
        if hits == 0 {
            return Err(ProbeEnd::NoCycle);
        }
        log::debug!(target: SCHEDULER, "thread {} waits in laps of {}", self.tasks.log_id(tid), wait.lap_steps);
        let min_hits = match wait.lap_steps {
            ..=MAX_STEPPED_LAP => 0,
            steps => (1 + (2 * hits * steps / window.len()) as u64).min(HITS_PER_OBSERVATION / 2),
        };
        let loops = &mut self.tasks.process_of_mut(tid).spin.counting.loops;
        loops.push_front(Rc::new(CountedLoop { wait, min_hits }));
        loops.truncate(MAX_COUNTED_LOOPS);
        Ok(())
    }

    /// Steps a thread until it is known to be in a loop in which a thread has waited before. Returns that loop.
    fn follow_known_loops(&mut self, tid: Tid) -> Result<Rc<CountedLoop>, ProbeEnd> {
        let (spin, now) = (&self.tasks[tid].spin, self.clock.now());
        let is_stale = |last: Nanoseconds| last <= self.spin.last_activity && now >= last + WHOLE_LAP_INTERVAL;
        let takes_whole_lap = spin.last_whole_lap.is_none_or(is_stale);
        let steps_in = |known: &CountedLoop| match known.min_hits {
            0 => 2 * known.wait.lap_steps,
            _ if takes_whole_lap => known.wait.lap_steps.min(MAX_STEPS_OF_WHOLE_LAP),
            _ => STEPS_OF_LONG_LAP,
        };
        let mut loops = self.tasks.process_of(tid).spin.counting.loops.clone();
        let has_all_candidates = loops.iter().all(|it| it.min_hits <= spin.hits);
        loops.retain(|it| it.min_hits <= spin.hits);
        let Some(longest) = loops.iter().map(|it| it.wait.lap_steps).max() else { return Err(ProbeEnd::NoCycle) };
        let mut stepper = self.stepper(tid)?;
        for steps in 1..=3 * longest {
            let instruction = stepper.step(self)?;
            loops.retain(|it| it.wait.includes(&instruction) != Some(false));
            if loops.is_empty() {
                break;
            }
            if let Some(repeated) =
                loops.iter().find(|it| steps >= steps_in(it) && it.wait.includes(&instruction).is_some())
            {
                if takes_whole_lap {
                    self.tasks[tid].spin.last_whole_lap = Some(now);
                }
                return Ok(Rc::clone(repeated));
            }
        }
        // Before that, the loop may only have been too long to be a candidate.
        if has_all_candidates {
            self.tasks[tid].spin.last_whole_lap = None;
        }
        Err(ProbeEnd::NoCycle)
    }

    /// Steps through an ever longer window, until it shows that a thread waits. Returns the window too.
    pub(super) fn observe_wait(
        &mut self,
        tid: Tid,
        mut max_window: usize,
        is_long_enough: impl Fn(&[ExecutedInstruction]) -> bool,
    ) -> Result<(WaitLoop, Vec<ExecutedInstruction>), ProbeEnd> {
        let (mut stepper, mut window) = (self.stepper(tid)?, Vec::new());
        while window.len() < max_window {
            for _ in 0..window.len().max(MIN_WINDOW) {
                window.push(stepper.step(self)?);
            }
            match classify(&window) {
                LoopKind::Waits(wait) if is_long_enough(&window) => return Ok((wait, window)),
                LoopKind::Waits(_) | LoopKind::HasLongLaps => {
                    max_window = max_window.max(2 * window.len()).min(MAX_WINDOW);
                }
                LoopKind::Unclear => {}
                LoopKind::Computes => break,
            }
        }
        Err(ProbeEnd::NoCycle)
    }

    fn stepper(&self, tid: Tid) -> nix::Result<Stepper> {
        Stepper::new(tid, self.tasks[tid].spin.site.map(|site| site.address), self.runtime_of(tid).clone())
    }
}

fn addresses_of(pid: Pid, place: &LoopLocation) -> Vec<Address> {
    let Some(name) = &place.file else { return vec![place.offset] };
    let mut addresses = Vec::new();
    for mapping in code_mappings(pid).iter().filter(|it| it.file_name() == Some(name)) {
        let address = mapping.addresses.start.wrapping_add(place.offset.wrapping_sub(mapping.offset));
        addresses.extend(mapping.addresses.contains(&address).then_some(address));
    }
    addresses
}
