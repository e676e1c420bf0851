//! Pauses the threads that wait at the place of a known loop. Only counts of hits and of steps decide when.
//!
//! In an interpreter all code passes that place, so a hit alone says nothing. After many hits without a syscall the
//! thread is observed, and the process remembers a loop that waits. A thread that repeats such a loop pauses.
//!
//! The breakpoints are `int3`, because debug registers are few, and make each stop of each thread slower.

use std::io;
use std::rc::Rc;

use nix::libc;
use splitbrain_core::wire::loops::LoopPlace;

use crate::abi::Address;
use crate::ids::{Pid, Tid};
use crate::instructions::INT3;
use crate::maps::code_mappings;
use crate::registers::Registers;
use crate::spin::probe::ProbeEnd;
use crate::spin::state::{CountedLoop, LoopBreakpoint};
use crate::spin::stepping::Stepper;
use crate::spin::waiting::{ExecutedInstruction, LoopKind, WINDOWS, WaitLoop, classify};
use crate::state::Supervisor;
use crate::tracing::Sequel;

/// The hits without a syscall before a thread is first observed, and between later observations.
const FIRST_OBSERVED_HIT: u64 = 512;
const HITS_PER_OBSERVATION: u64 = 4_096;
/// After so many, a thread computes at full speed until its next syscall.
const MAX_HITS: u64 = HITS_PER_OBSERVATION;
/// The same, in a step in which an earlier attempt has found a loop. These take about 15 s.
const MAX_HITS_BEFORE_EXPECTED_LOOP: u64 = 1 << 20;
/// A thread has seen what others have changed after two laps. They are taken in single steps if they are so short.
const MAX_STEPPED_LAP: usize = 400;
/// So many steps of a longer lap show that the thread is still in it.
const STEPS_OF_LONG_LAP: usize = 128;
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
        thread.spin.has_woken_in_loop = std::mem::take(&mut thread.spin.is_paused_in_loop);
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
            let (old, new) = if is_set { (breakpoint.code[0], INT3) } else { (INT3, breakpoint.code[0]) };
            // A JIT compiler may have yet to write the code, or may have replaced it.
            let code = process.memory.peek_bytes(address, breakpoint.code.len());
            let is_same = || code.iter().zip(breakpoint.code).all(|(byte, known)| [known, INT3].contains(byte));
            let is_changed = code.first() == Some(&old) && (!is_set || is_same());
            if is_changed {
                process.memory.poke(address, &new);
            }
            breakpoint.is_set = is_set && is_changed;
        }
    }

    /// Handles the hit of a loop's breakpoint. `registers` are those before it.
    pub fn on_loop_breakpoint(&mut self, tid: Tid, registers: Registers) -> io::Result<Sequel> {
        let (pid, anchor) = (self.tasks[tid].pid, registers.0.rip);
        registers.store(tid)?;
        // A child of `vfork` may have set it.
        self.tasks[pid].spin.counting.breakpoints.entry(anchor).and_modify(|it| it.is_set = true);
        self.set_loop_breakpoints(pid, false);
        self.tasks[tid].spin.hits += 1;
        let is_expected = self.spin.known_loops.iter().any(|it| it.is_expected && it.from_step == self.spin.step);
        if self.tasks[tid].spin.hits > if is_expected { MAX_HITS_BEFORE_EXPECTED_LOOP } else { MAX_HITS } {
            return Ok(Sequel::Resume);
        }
        let sequel = self.pause_if_waiting(tid, anchor);
        self.set_loop_breakpoints(pid, true);
        sequel.or_else(|end| self.after_probe(tid, end))
    }

    fn pause_if_waiting(&mut self, tid: Tid, anchor: Address) -> Result<Sequel, ProbeEnd> {
        self.execute_instruction(tid)?;
        let hits = self.tasks[tid].spin.hits;
        let mut loops = Vec::new();
        if hits == FIRST_OBSERVED_HIT || hits.is_multiple_of(HITS_PER_OBSERVATION) {
            loops.push(self.learn_loop(tid, anchor)?);
        } else if hits.is_power_of_two() {
            let known = &self.tasks.process_of(tid).spin.counting.loops;
            loops.extend(known.iter().filter(|it| it.anchor == anchor && it.min_hits <= hits).cloned());
        }
        // Nothing could end the loop of a lone thread, so it runs into the step limit.
        if loops.is_empty() || self.is_only_thread() {
            return Ok(Sequel::Resume);
        }
        let repeated = self.follow_loops(tid, loops)?;
        let spin = &mut self.tasks[tid].spin;
        if spin.has_woken_in_loop && repeated.min_hits == 0 && hits > 1 {
            // It has left the loop in between.
            spin.idle = None;
        }
        spin.is_paused_in_loop = true;
        let has_worked = spin.idle.is_none();
        self.pause_loop(tid, has_worked)?;
        Ok(Sequel::EndTurn)
    }

    fn learn_loop(&mut self, tid: Tid, anchor: Address) -> Result<Rc<CountedLoop>, ProbeEnd> {
        let (wait, window) = self.observe_wait(tid, |_| true)?;
        let hits = window.iter().filter(|it| it.position.address == anchor).count();
        if hits == 0 {
            return Err(ProbeEnd::NoCycle);
        }
        let (min_hits, min_steps) = match wait.lap_steps {
            steps @ ..=MAX_STEPPED_LAP => (0, 2 * steps),
            steps => (2 + (hits * steps / window.len()) as u64, STEPS_OF_LONG_LAP),
        };
        let learned = Rc::new(CountedLoop { wait, anchor, min_hits: min_hits.min(FIRST_OBSERVED_HIT / 2), min_steps });
        let loops = &mut self.tasks.process_of_mut(tid).spin.counting.loops;
        loops.push_front(Rc::clone(&learned));
        loops.truncate(MAX_COUNTED_LOOPS);
        Ok(learned)
    }

    /// Steps a thread for as long as it stays in one of these loops, until it may pause at the anchor.
    fn follow_loops(&mut self, tid: Tid, mut loops: Vec<Rc<CountedLoop>>) -> Result<Rc<CountedLoop>, ProbeEnd> {
        let (mut stepper, mut steps) = (self.stepper(tid)?, 1);
        while !loops.is_empty() {
            if let Some(repeated) = loops.iter().find(|it| steps >= it.min_steps && it.anchor == stepper.next_address())
            {
                return Ok(Rc::clone(repeated));
            }
            let instruction = stepper.step(self)?;
            steps += 1;
            loops.retain(|it| it.wait.includes(&instruction) && steps <= it.min_steps + it.wait.lap_steps);
        }
        Err(ProbeEnd::NoCycle)
    }

    /// Steps through ever longer windows, until one shows that a thread waits. Returns that one too.
    pub(super) fn observe_wait(
        &mut self,
        tid: Tid,
        is_long_enough: impl Fn(&[ExecutedInstruction]) -> bool,
    ) -> Result<(WaitLoop, Vec<ExecutedInstruction>), ProbeEnd> {
        let mut stepper = self.stepper(tid)?;
        for length in WINDOWS {
            let window = (0..length).map(|_| stepper.step(self)).collect::<Result<Vec<_>, _>>()?;
            match classify(&window) {
                LoopKind::Waits(wait) if is_long_enough(&window) => return Ok((wait, window)),
                LoopKind::Waits(_) | LoopKind::Unclear => {}
                LoopKind::Computes => break,
            }
        }
        Err(ProbeEnd::NoCycle)
    }

    fn stepper(&self, tid: Tid) -> nix::Result<Stepper> {
        Stepper::new(tid, self.tasks[tid].spin.site.map(|site| site.address), self.is_cpython(tid))
    }

    pub(super) fn is_cpython(&self, tid: Tid) -> bool {
        *self.tasks.process_of(tid).spin.is_cpython.get_or_init(|| {
            let executable = std::fs::read_link(format!("/proc/{tid}/exe")).unwrap_or_default();
            executable.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"python"))
        })
    }
}

fn addresses_of(pid: Pid, place: &LoopPlace) -> Vec<Address> {
    let Some(name) = &place.file else { return vec![place.offset] };
    let mut addresses = Vec::new();
    for mapping in code_mappings(pid).iter().filter(|it| it.file_name() == Some(name)) {
        let address = mapping.addresses.start.wrapping_add(place.offset.wrapping_sub(mapping.offset));
        addresses.extend(mapping.addresses.contains(&address).then_some(address));
    }
    addresses
}
