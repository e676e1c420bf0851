//! Pauses the threads that wait at the location of a known loop. Only counts of hits and of steps decide when.
//!
//! In an interpreter all code passes that location, so a hit alone says nothing. After many hits without a syscall the
//! thread is observed, and the process remembers a loop that waits. A thread that repeats such a loop pauses.
//!
//! The breakpoints are instructions, because debug registers are few, and make each stop of each thread slower.

use std::rc::Rc;

use nix::libc;
use splitbrain_core::base::log_target::SCHEDULER;
use splitbrain_core::wire::loops::LoopLocation;

use crate::abi::{Address, Plain as _};
use crate::arch::{BREAKPOINT, BreakpointCode};
use crate::ids::{Pid, Tid};
use crate::maps::code_mappings;
use crate::memory::AddressSpace;
use crate::spin::parking::LoopVerdict;
use crate::spin::state::{CountedLoop, LoopBreakpoint, LoopPhase, NodeSpin};
use crate::spin::stepping::{Stepper, observe_wait};
use crate::spin::tracer::{ProbeEnd, Tracer};
use crate::spin::waiting::{MAX_WINDOW, SHORT_WINDOW};
use crate::tasks::Tasks;
use crate::time::{MILLISECOND, Nanoseconds};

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

impl NodeSpin {
    /// Sets the breakpoints of known loops, before a thread continues after a stop that comes in every run.
    pub fn begin_counting(&self, tasks: &mut Tasks, tid: Tid) {
        if self.known_loops.is_empty() {
            return;
        }
        let thread = &mut tasks[tid];
        let pid = thread.pid;
        let is_mapping = thread.last_syscall == libc::SYS_mmap;
        thread.spin.hits = 0;
        thread.spin.phase = if thread.spin.phase == LoopPhase::Paused { LoopPhase::Woken } else { LoopPhase::Unknown };

        let has_threads = tasks[pid].threads.len() > 1;
        let counting = &mut tasks[pid].spin.counting;
        if counting.has_new_code {
            counting.searched.clear();
        }
        // The mapping exists only at the next stop.
        counting.has_new_code = is_mapping;
        for (index, known) in self.known_loops.iter().enumerate() {
            let is_due = known.from_step <= self.step && (has_threads || !known.place.has_threads);
            if is_due && counting.searched.insert(index) {
                let breakpoint = LoopBreakpoint { code: known.place.code, is_set: false };
                for address in addresses_of(pid, &known.place) {
                    counting.breakpoints.entry(address).or_insert(breakpoint);
                }
            }
        }
        change_breakpoints(tasks, pid, LoopBreakpoint::set);
    }
}

fn change_breakpoints(tasks: &mut Tasks, pid: Pid, change: fn(&mut LoopBreakpoint, &AddressSpace, Address)) {
    if !tasks.is_alive(pid) {
        return;
    }
    let process = &mut tasks[pid];
    for (&address, breakpoint) in &mut process.spin.counting.breakpoints {
        change(breakpoint, &process.memory, address);
    }
}

impl LoopBreakpoint {
    /// Writes the breakpoint, if the loop's code is there. A JIT compiler may have yet to write that.
    fn set(&mut self, memory: &AddressSpace, address: Address) {
        if self.is_set {
            return;
        }
        let code = memory.peek_bytes(address, self.code.len());
        let mut pairs = code.chunks(BREAKPOINT.len()).zip(self.code.chunks(BREAKPOINT.len()));
        // Later instructions may have breakpoints of their own.
        let is_same_code = pairs.all(|(found, known)| found == known || found == BREAKPOINT);
        if is_same_code && code.starts_with(&BreakpointCode::decode(&self.code)) {
            memory.poke(address, &BREAKPOINT);
            self.is_set = true;
        }
    }

    /// Restores the loop's code, unless a JIT compiler has replaced it.
    fn clear(&mut self, memory: &AddressSpace, address: Address) {
        if !self.is_set {
            return;
        }
        if memory.peek_bytes(address, self.code.len()).starts_with(&BREAKPOINT) {
            memory.poke(address, &BreakpointCode::decode(&self.code));
        }
        self.is_set = false;
    }
}

/// A thread's hit of the breakpoint of a known loop.
pub(super) struct LoopHit {
    tid: Tid,
    anchor: Address,
    now: Nanoseconds,
    /// When a thread of the node last did more than idle.
    last_activity: Nanoseconds,
    /// Whether an earlier attempt has found a loop in this step.
    is_expected: bool,
}

impl LoopHit {
    pub fn new(node: &NodeSpin, tid: Tid, anchor: Address, now: Nanoseconds) -> Self {
        let is_expected = node.known_loops.iter().any(|known| known.is_expected && known.from_step == node.step);
        Self { tid, anchor, now, last_activity: node.last_activity, is_expected }
    }

    /// Counts the hit, and decides whether the thread pauses here.
    pub fn count(&self, tracer: &mut dyn Tracer) -> Result<LoopVerdict, ProbeEnd> {
        let tasks = tracer.tasks_mut();
        let pid = tasks[self.tid].pid;
        let spin = &mut tasks[self.tid].spin;
        if spin.phase == LoopPhase::Waiting {
            spin.phase = LoopPhase::Paused;
            return Ok(LoopVerdict::InKnownLoop { has_worked: spin.idle.is_none() });
        }
        spin.hits += 1;
        // A child of `vfork` may have set it.
        tasks[pid].spin.counting.breakpoints.entry(self.anchor).and_modify(|it| it.is_set = true);
        change_breakpoints(tasks, pid, LoopBreakpoint::clear);
        let max_hits = if self.is_expected { MAX_HITS_BEFORE_EXPECTED_LOOP } else { MAX_HITS };
        if tasks[self.tid].spin.hits > max_hits {
            // The thread computes, so it runs without breakpoints until its next stop.
            return Ok(LoopVerdict::Undecided);
        }
        let checked = self.check_for_wait(tracer);
        change_breakpoints(tracer.tasks_mut(), pid, LoopBreakpoint::set);
        checked?;
        Ok(LoopVerdict::Undecided)
    }

    /// Steps over the breakpoint. If the thread turns out to wait, it pauses at its next hit.
    fn check_for_wait(&self, tracer: &mut dyn Tracer) -> Result<(), ProbeEnd> {
        tracer.execute_instruction(self.tid)?;
        // Single steps are slow, so the intervals between both kinds of check double.
        let hits = tracer.tasks()[self.tid].spin.hits;
        let is_comparison_due = hits.is_power_of_two();
        let is_observation_due =
            hits.is_multiple_of(HITS_PER_OBSERVATION) && (hits / HITS_PER_OBSERVATION).is_power_of_two();
        if !is_comparison_due && !is_observation_due {
            return Ok(());
        }
        // Nothing could end the loop of a lone thread, so it runs into the step limit.
        if tracer.tasks().tids().len() == 1 && !tracer.has_timers() {
            return Ok(());
        }
        let has_left_loop = if is_comparison_due {
            let repeated = self.follow_known_loops(tracer)?;
            // A thread that had stayed in a short loop would have been recognized at its first hit.
            repeated.min_hits == 0 && hits > 1
        } else {
            self.learn_loop(tracer)?;
            true
        };
        let spin = &mut tracer.tasks_mut()[self.tid].spin;
        if spin.phase == LoopPhase::Woken && has_left_loop {
            spin.idle = None;
        }
        spin.phase = LoopPhase::Waiting;
        Ok(())
    }

    /// Observes the thread. If it waits in a loop that has a breakpoint, its process remembers that loop.
    fn learn_loop(&self, tracer: &mut dyn Tracer) -> Result<(), ProbeEnd> {
        let tid = self.tid;
        let max_window = if self.is_expected { MAX_WINDOW } else { SHORT_WINDOW };
        let (wait, window) = observe_wait(tracer, tid, max_window, |_| true)?;
        let breakpoints = &tracer.tasks().process_of(tid).spin.counting.breakpoints;
        let hits = window.iter().filter(|it| breakpoints.contains_key(&it.position.address)).count();
        if hits == 0 {
            return Err(ProbeEnd::NoCycle);
        }
        log::debug!(target: SCHEDULER, "thread {} waits in laps of {}", tracer.tasks().log_id(tid), wait.lap_steps);
        let min_hits = match wait.lap_steps {
            ..=MAX_STEPPED_LAP => 0,
            steps => {
                let hits_in_two_laps = (2 * hits * steps / window.len()) as u64;
                (1 + hits_in_two_laps).min(HITS_PER_OBSERVATION / 2)
            }
        };
        let loops = &mut tracer.tasks_mut().process_of_mut(tid).spin.counting.loops;
        loops.push_front(Rc::new(CountedLoop { wait, min_hits }));
        loops.truncate(MAX_COUNTED_LOOPS);
        Ok(())
    }

    /// Steps a thread until it is known to be in a loop in which a thread has waited before. Returns that loop.
    fn follow_known_loops(&self, tracer: &mut dyn Tracer) -> Result<Rc<CountedLoop>, ProbeEnd> {
        let Self { tid, now, last_activity, .. } = *self;
        let spin = &tracer.tasks()[tid].spin;
        let is_stale = |last: Nanoseconds| last <= last_activity && now >= last + WHOLE_LAP_INTERVAL;
        let takes_whole_lap = spin.last_whole_lap.is_none_or(is_stale);
        let required_steps = |known: &CountedLoop| match known.min_hits {
            0 => 2 * known.wait.lap_steps,
            _ if takes_whole_lap => known.wait.lap_steps.min(MAX_STEPS_OF_WHOLE_LAP),
            _ => STEPS_OF_LONG_LAP,
        };
        let mut loops = tracer.tasks().process_of(tid).spin.counting.loops.clone();
        let has_all_candidates = loops.iter().all(|it| it.min_hits <= spin.hits);
        loops.retain(|it| it.min_hits <= spin.hits);
        let Some(longest) = loops.iter().map(|it| it.wait.lap_steps).max() else { return Err(ProbeEnd::NoCycle) };
        let mut stepper = Stepper::for_thread(tracer.tasks(), tid)?;
        for steps in 1..=3 * longest {
            let instruction = stepper.step(tracer)?;
            loops.retain(|it| it.wait.includes(&instruction) != Some(false));
            if loops.is_empty() {
                break;
            }
            if let Some(repeated) =
                loops.iter().find(|it| steps >= required_steps(it) && it.wait.includes(&instruction).is_some())
            {
                if takes_whole_lap {
                    tracer.tasks_mut()[tid].spin.last_whole_lap = Some(now);
                }
                return Ok(Rc::clone(repeated));
            }
        }
        // Before that, the loop may only have been too long to be a candidate.
        if has_all_candidates {
            tracer.tasks_mut()[tid].spin.last_whole_lap = None;
        }
        Err(ProbeEnd::NoCycle)
    }
}

/// Returns the addresses at which a process has mapped the code of a loop.
fn addresses_of(pid: Pid, location: &LoopLocation) -> Vec<Address> {
    let Some(name) = &location.file else { return vec![location.offset] };
    let mut addresses = Vec::new();
    for mapping in code_mappings(pid).iter().filter(|it| it.file_name() == Some(name)) {
        let address = mapping.addresses.start.wrapping_add(location.offset.wrapping_sub(mapping.offset));
        if mapping.addresses.contains(&address) {
            addresses.push(address);
        }
    }
    addresses
}
