//! Decides when a thread that computes is interrupted, and whether it is then probed, examined or preempted.

use std::io;
use std::time::Duration;

use splitbrain_sys::thread_cpu_time;

use crate::clock::Clock;
use crate::ids::{Pid, Tid};
use crate::registers::Registers;
use crate::spin::cycle::Cycle;
use crate::spin::discovery::LoopSearch;
use crate::spin::pacing::{FIRST_PROBE_AFTER, QUICK_PROBE_AFTER, hits_per_probe, probe_backoff};
use crate::spin::parking::LoopVerdict;
use crate::spin::probe::{MemoryScope, Probe, set_debug_registers};
use crate::spin::state::ProcessSpin;
use crate::spin::tracer::{ProbeEnd, Tracer};
use crate::tasks::Tasks;
use crate::watchdog::{Trigger, user_time_of};

/// The cost of a failed comparison of memory at a site, in hits.
const HITS_PER_FAILED_CHECK: usize = 32;

/// The attempts to find a loop since a thread's last syscall.
#[derive(Default)]
pub struct Computation {
    /// Whether the thread could not be stepped for `polling/`.
    pub(super) has_left_window: bool,
    failed_probes: u32,
    search: Option<Box<LoopSearch>>,
}

/// How an interrupted thread has been followed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Inspection {
    Skipped,
    /// With breakpoints, to prove a cycle.
    Probe,
    /// In single steps, to find a wait without a cycle.
    Examination,
}

impl Computation {
    /// Follows an interrupted thread, if that is due. Returns how, and what it has shown.
    pub(super) fn inspect(
        &mut self,
        tracer: &mut dyn Tracer,
        tid: Tid,
        registers: &Registers,
    ) -> (Inspection, Result<LoopVerdict, ProbeEnd>) {
        let pid = tracer.tasks()[tid].pid;
        let now = user_time_of(pid);
        let search = self.search.get_or_insert_with(|| Box::new(LoopSearch::new(now)));
        let may_follow = !is_in_syscall(registers) && !tracer.is_over_limit();
        if may_follow && search.is_examination_due(tracer, tid) {
            return (Inspection::Examination, search.examine(tracer, tid));
        }
        if may_follow && now >= tracer.tasks()[pid].spin.next_probe {
            let verdict = probe(tracer, tid, hits_per_probe(self.failed_probes));
            // A probe that succeeds ends the computation.
            self.failed_probes += 1;
            return (Inspection::Probe, verdict);
        }
        (Inspection::Skipped, Ok(LoopVerdict::Undecided))
    }
}

impl Inspection {
    /// Returns whether a thread is preempted, after this inspection has found no loop.
    pub fn must_preempt(self, tracer: &dyn Tracer, pid: Pid, tid: Tid) -> io::Result<bool> {
        let is_due = || tracer.is_over_limit() || tracer.tasks()[pid].spin.was_preempted;
        Ok(match self {
            Self::Skipped => is_due(),
            // A probe may have left the thread at the entry of a syscall, where it cannot wait.
            Self::Probe => is_due() && !is_in_syscall(&Registers::of(tid)?),
            Self::Examination => false,
        })
    }
}

impl ProcessSpin {
    /// Returns when the watchdog interrupts a thread of this process that computes.
    pub fn trigger(&self, is_debugged: bool) -> Trigger {
        if self.was_preempted {
            return Trigger { after: QUICK_PROBE_AFTER, not_before: Duration::ZERO };
        }
        if is_debugged {
            // Ctrl-C in gdb is noticed only at a stop.
            return Trigger { after: FIRST_PROBE_AFTER, not_before: Duration::ZERO };
        }
        let after = if self.known_states.is_empty() { FIRST_PROBE_AFTER } else { QUICK_PROBE_AFTER };
        Trigger { after, not_before: self.next_probe }
    }
}

fn is_in_syscall(registers: &Registers) -> bool {
    registers.number() >= 0
}

/// Tries to prove that a thread is in a cycle. A failure delays the next probe in proportion to its cost.
fn probe(tracer: &mut dyn Tracer, tid: Tid, max_hits: usize) -> Result<LoopVerdict, ProbeEnd> {
    let pid = tracer.tasks()[tid].pid;
    let start = thread_cpu_time();
    let mut probe = Probe::new(tracer, tid);
    let proof = probe.prove(max_hits);
    probe.set_breakpoints(&[]);
    if proof.is_err() {
        let cost = thread_cpu_time().saturating_sub(start);
        let spin = &mut tracer.tasks_mut()[pid].spin;
        spin.next_probe = user_time_of(pid) + probe_backoff(cost, spin.known_states.len());
    }
    Ok(LoopVerdict::InCycle(proof?, MemoryScope::All))
}

/// Returns which memory is compared when a thread hits its site.
pub(super) fn scope_at_site(tasks: &Tasks, clock: &Clock, tid: Tid) -> MemoryScope {
    let is_due_by_count = tasks.process_of(tid).spin.checks.is_full_check_due();
    let is_due_by_time = clock.has_passed(tasks[tid].spin.check_at);
    if is_due_by_count || is_due_by_time { MemoryScope::All } else { MemoryScope::HotPages }
}

/// Checks whether a thread that has hit its site is in a cycle again. A site with too many useless hits is removed.
pub(super) fn probe_site(tracer: &mut dyn Tracer, tid: Tid, scope: MemoryScope) -> Result<LoopVerdict, ProbeEnd> {
    let mut probe = Probe::at_site(tracer, tid, scope);
    let end = match find_cycle_at_site(&mut probe) {
        Ok(cycle) => return Ok(LoopVerdict::InCycle(cycle, scope)),
        Err(end) => end,
    };
    let cost = if matches!(end, ProbeEnd::NoCycle) { HITS_PER_FAILED_CHECK } else { 1 };
    let hits_left = probe.hits_left;
    let tasks = tracer.tasks_mut();
    if let Some(site) = &mut tasks[tid].spin.site
        && hits_left >= cost
    {
        site.hits_left = hits_left - cost;
    } else {
        tasks[tid].spin.site = None;
        // This fails only if the thread has been killed.
        let _ = set_debug_registers(tasks, tid, &[], None);
    }
    Err(end)
}

fn find_cycle_at_site(probe: &mut Probe<'_>) -> Result<Cycle, ProbeEnd> {
    // Memory is copied only for registers that are likely to recur.
    probe.await_recurrence()?;
    let cycle = probe.find_cycle()?;
    probe.go_to_least_state(cycle)
}
