//! Finds a loop that waits but has no cycle, and tells the master its location.
//!
//! Real time decides when a thread is examined. A loop that waits never ends, so it is found in every run. An
//! examination of any other changes nothing, unless `waiting.rs` misreads it as a wait.

use std::time::Duration;

use splitbrain_core::base::log_target::SCHEDULER;
use splitbrain_core::wire::loops::LoopLocation;
use splitbrain_sys::thread_cpu_time;

use crate::abi::Address;
use crate::ids::Tid;
use crate::maps::{Mapping, mapping_at, shared_mappings_in};
use crate::spin::pacing::hits_per_probe;
use crate::spin::parking::LoopVerdict;
use crate::spin::probe::Probe;
use crate::spin::runtimes::runtime_of;
use crate::spin::state::LoopRuntime;
use crate::spin::stepping::observe_wait;
use crate::spin::tracer::{ProbeEnd, Tracer};
use crate::spin::waiting::{ExecutedInstruction, MAX_WINDOW, SHORT_WINDOW, WaitLoop, anchor_of};
use crate::tasks::Tasks;
use crate::watchdog::user_time_of;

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
pub(super) struct LoopSearch {
    start: Duration,
    next_examination: Duration,
    suspect: Option<Suspect>,
}

/// A loop that has seemed to wait, until enough examinations agree.
struct Suspect {
    wait: WaitLoop,
    anchor: Address,
    confirmations: u32,
}

impl LoopSearch {
    pub fn new(start: Duration) -> Self {
        Self { start, next_examination: start + FIRST_EXAMINATION_AFTER, suspect: None }
    }

    pub fn is_examination_due(&self, tracer: &dyn Tracer, tid: Tid) -> bool {
        let pid = tracer.tasks()[tid].pid;
        let due = self.next_examination.max(tracer.tasks()[pid].spin.next_examination);
        user_time_of(pid) >= due && may_wait(tracer, tid)
    }

    /// Steps through the loop of an interrupted thread, to see whether it waits.
    pub fn examine(&mut self, tracer: &mut dyn Tracer, tid: Tid) -> Result<LoopVerdict, ProbeEnd> {
        let pid = tracer.tasks()[tid].pid;
        let now = user_time_of(pid);
        let own_start = thread_cpu_time();
        let elapsed = now.saturating_sub(self.start);
        let last_suspect = self.suspect.take();
        self.next_examination = now + elapsed / 2;

        tracer.leave_atomic(tid)?;
        let max_window = if elapsed < LONG_EXAMINATION_AFTER { SHORT_WINDOW } else { MAX_WINDOW };
        let observed = observe_wait(tracer, tid, max_window, |window| anchor_of(window).is_some());
        if observed.is_err() {
            let cost = thread_cpu_time().saturating_sub(own_start);
            tracer.tasks_mut()[pid].spin.next_examination = now + cost * BACKOFF_PER_COST;
        }
        let (wait, window) = observed?;
        let anchor = anchor_of(&window).expect("the window is long enough");
        log::debug!(target: SCHEDULER, "host tid {tid} seems to wait at {anchor:#x}, in laps of {}", wait.lap_steps);
        if wait.counter_age.is_some_and(|age| age < MIN_COUNTER_AGE) {
            return Ok(LoopVerdict::Undecided);
        }
        let confirmations = match last_suspect {
            Some(last) if last.anchor == anchor && last.wait.is_continued_by(&wait) => last.confirmations + 1,
            // The thread has moved on since the last examination.
            Some(_) => return Ok(LoopVerdict::Undecided),
            None => 0,
        };
        self.confirm(tracer, tid, Suspect { wait, anchor, confirmations }, &window)
    }

    /// Accepts a suspect that has been seen often enough, and has no cycle.
    fn confirm(
        &mut self,
        tracer: &mut dyn Tracer,
        tid: Tid,
        suspect: Suspect,
        window: &[ExecutedInstruction],
    ) -> Result<LoopVerdict, ProbeEnd> {
        let pid = tracer.tasks()[tid].pid;
        let may_be_cycle = suspect.wait.counter_age.is_none();
        // A cycle is left to the next probe. Otherwise real time would decide whether it is parked or counted.
        if may_be_cycle && suspect.confirmations > 0 && has_cycle(tracer, tid, window)? {
            tracer.tasks_mut()[pid].spin.next_probe = Duration::ZERO;
            self.next_examination = Duration::MAX;
            return Ok(LoopVerdict::Undecided);
        }
        let may_hide_cycle = may_be_cycle && *runtime_of(tracer.tasks(), tid) == LoopRuntime::Cpython;
        let required = if may_hide_cycle { CONFIRMATIONS_IN_CPYTHON } else { 1 };
        if suspect.confirmations < required {
            self.suspect = Some(suspect);
            self.next_examination = user_time_of(pid) + CONFIRMATION_AFTER;
            return Ok(LoopVerdict::Undecided);
        }
        Ok(LoopVerdict::InNewLoop { anchor: suspect.anchor })
    }
}

/// Returns whether a timer, or another thread that shares its memory, could end the loop of a thread.
fn may_wait(tracer: &dyn Tracer, tid: Tid) -> bool {
    let tasks = tracer.tasks();
    if tasks.process_of(tid).threads.len() > 1 || tracer.has_timers() {
        return true;
    }
    let has_other_processes = tasks.tids().len() > 1;
    let is_writable = |mapping: &Mapping| mapping.access.contains('w');
    has_other_processes && shared_mappings_in(tid.as_pid(), 0..Address::MAX).iter().any(is_writable)
}

/// Returns whether the longest probe finds a cycle, at one of the rarest instructions of a window.
fn has_cycle(tracer: &mut dyn Tracer, tid: Tid, window: &[ExecutedInstruction]) -> Result<bool, ProbeEnd> {
    let path: Vec<_> = window.iter().map(|it| it.position.address).collect();
    let mut probe = Probe::new(tracer, tid);
    let cycle = probe.find_cycle_on(&path, hits_per_probe(u32::MAX));
    probe.set_breakpoints(&[]);
    match cycle {
        Ok(_) => Ok(true),
        Err(ProbeEnd::NoCycle) => Ok(false),
        Err(end) => Err(end),
    }
}

/// Describes an address so that the next attempt finds it. `read_code` returns so many of the original bytes there.
pub(super) fn location_of(
    tasks: &Tasks,
    tid: Tid,
    address: Address,
    read_code: impl FnOnce(usize) -> Vec<u8>,
) -> LoopLocation {
    let has_threads = tasks.process_of(tid).threads.len() > 1;
    let mut location = LoopLocation { file: None, offset: address, code: Default::default(), has_threads };
    let code = read_code(location.code.len());
    location.code[..code.len()].copy_from_slice(&code);
    if let Some(mapping) = mapping_at(tasks[tid].pid, address)
        && let Some(name) = mapping.file_name()
    {
        location.file = Some(name.to_owned());
        location.offset = mapping.offset;
    }
    location
}
