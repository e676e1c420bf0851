//! Lends the supervisor's fields to the rest of `spin/`, and applies its decisions.

use std::io;
use std::time::Duration;

use nix::libc;

use crate::abi::Address;
use crate::action::SyscallAction::{self, Return, Throttle};
use crate::ids::Tid;
use crate::registers::Registers;
use crate::run_queue::STOP_COST;
use crate::spin::context::SpinContext;
use crate::spin::counting::LoopHit;
use crate::spin::idling::{self, Wakeup};
use crate::spin::inspection::{self, Computation};
use crate::spin::parking::{LoopVerdict, Suspension};
use crate::spin::runtimes::MissingOption;
use crate::spin::tracer::{ProbeEnd, Tracer};
use crate::spin::{calibration, discovery, fairness, heap_calibration};
use crate::state::{ExitReason, Supervisor};
use crate::tasks::Tasks;
use crate::time::Nanoseconds;
use crate::tracing::{Sequel, TraceEvent, Until, WaitStatus};
use crate::vdso::interrupted_function;
use crate::wait::{Channel, Stop, Wait, WaitReason};
use crate::watchdog::Trigger;

/// Threads that keep waking each other must let time pass, so a park counts towards the end of a step.
const PARK_COST: u64 = 25 * STOP_COST;

/// Loops without a syscall.
impl Supervisor {
    /// Looks for a loop in a thread that the watchdog has interrupted.
    pub fn inspect_computation(
        &mut self,
        tid: Tid,
        registers: &Registers,
        computation: &mut Computation,
    ) -> io::Result<Sequel> {
        let pid = self.tasks[tid].pid;
        if self.watchdog.is_stressing() {
            self.tasks[pid].spin.next_probe = Duration::ZERO;
        }
        let (inspection, verdict) = computation.inspect(self, tid, registers);
        let sequel = self.apply_loop_verdict(tid, verdict)?;
        if matches!(sequel, Sequel::Resume) && inspection.must_preempt(self, pid, tid)? {
            let suspension = self.spin_context().preempt(tid)?;
            return self.suspend_spinner(tid, suspension);
        }
        Ok(sequel)
    }

    /// Returns whether a thread is at the breakpoint that its last park has left.
    pub fn is_at_site(&self, tid: Tid) -> io::Result<bool> {
        let Some(site) = self.tasks[tid].spin.site else { return Ok(false) };
        Ok(Registers::of(tid)?.pc() == site.address)
    }

    /// Parks a thread that has hit its site, if it is in a cycle again.
    pub fn on_site(&mut self, tid: Tid) -> io::Result<Sequel> {
        let scope = inspection::scope_at_site(&self.tasks, &self.clock, tid);
        let verdict = inspection::probe_site(self, tid, scope);
        self.apply_loop_verdict(tid, verdict)
    }

    /// Handles the hit of a known loop's breakpoint. `registers` are those before it.
    pub fn on_loop_breakpoint(&mut self, tid: Tid, registers: Registers) -> io::Result<Sequel> {
        registers.store(tid)?;
        let hit = LoopHit::new(&self.spin, tid, registers.pc(), self.clock.now());
        let verdict = hit.count(self);
        self.apply_loop_verdict(tid, verdict)
    }

    fn apply_loop_verdict(&mut self, tid: Tid, verdict: Result<LoopVerdict, ProbeEnd>) -> io::Result<Sequel> {
        let suspension = match verdict {
            Ok(LoopVerdict::InCycle(cycle, scope)) => self.spin_context().park(tid, cycle, scope)?,
            Ok(LoopVerdict::InKnownLoop { has_worked }) => self.spin_context().pause(tid, has_worked),
            Ok(LoopVerdict::InNewLoop { anchor }) => {
                let read_code = |length| self.tasks.process_of(tid).read_without_breakpoints(anchor, length);
                let location = discovery::location_of(&self.tasks, tid, anchor, read_code);
                self.spin_context().add_found_loop(tid, location)?
            }
            Ok(LoopVerdict::Undecided) | Err(ProbeEnd::NoCycle) => return Ok(Sequel::Resume),
            // Without the probe there would have been no such stop.
            Err(ProbeEnd::Event(TraceEvent::Stop(WaitStatus::PtraceSyscall(_)))) if !self.must_see_netpoll(tid) => {
                return Ok(Sequel::Resume);
            }
            Err(ProbeEnd::Event(event)) => return Ok(Sequel::Handle(event)),
            Err(ProbeEnd::Error(error)) => return Err(error),
        };
        self.suspend_spinner(tid, suspension)
    }

    fn suspend_spinner(&mut self, tid: Tid, suspension: Suspension) -> io::Result<Sequel> {
        match suspension {
            Suspension::Park { has_changed_memory, deadline } => {
                self.block_spinning(tid, has_changed_memory, deadline)?;
            }
            Suspension::Pause { has_worked, deadline } => {
                self.block_spinning(tid, has_worked, Some(deadline))?;
                // It may have changed memory, but must not wake threads that would wake it in turn.
                idling::wake_parked(&mut self.tasks);
            }
            Suspension::GiveUp(reason) => {
                self.save_last_stacks(tid);
                self.end = Some(ExitReason::Spinning(reason));
            }
        }
        Ok(Sequel::EndTurn)
    }

    fn block_spinning(&mut self, tid: Tid, has_changed_memory: bool, deadline: Option<Nanoseconds>) -> io::Result<()> {
        self.run_queue.cost += PARK_COST;
        let reason = WaitReason::Spinning { since: self.clock.now(), has_changed_memory };
        let syscall = Registers::of(tid)?.returning(0);
        let ticket = self.run_queue.next_ticket();
        self.tasks.block(tid, Wait { syscall, reason, deadline, ticket, stop: Stop::SyscallExit, transferred: 0 });
        Ok(())
    }

    pub(super) fn spin_context(&mut self) -> SpinContext<'_> {
        SpinContext {
            spin: &mut self.spin,
            tasks: &mut self.tasks,
            clock: &self.clock,
            watchdog: &self.watchdog,
            timers: &self.timers,
            has_cpu_timers: !self.cpu_timers.is_empty(),
            has_network: self.network.is_some(),
        }
    }
}

/// Wakeups.
impl Supervisor {
    /// Wakes the threads whose loops the turn of a thread may have ended.
    pub fn wake_spinners_after(&mut self, tid: Tid) {
        let now = self.clock.now();
        if self.tasks.thread(tid).is_some() && self.is_sysmon(tid) {
            self.spin.last_sysmon_turn = Some(now);
        }
        match self.spin.end_turn(&mut self.tasks, tid, now) {
            Wakeup::Nobody => {}
            Wakeup::Parked => idling::wake_parked(&mut self.tasks),
            Wakeup::All => {
                self.tasks.waiters.notify_others(&Channel::Memory, tid);
                // Go reacts to each pause by handing the CPU to another thread, which would end that pause at once.
                let is_handoff = self.spin.last_sysmon_turn == Some(now);
                if !is_handoff && !idling::awaits_lock_in_loop(&self.tasks, tid) {
                    self.wake_pollers();
                }
            }
        }
    }

    /// Ends the pauses of the threads that poll, because what they wait for may have happened.
    pub fn wake_pollers(&mut self) {
        for tid in self.tasks.blocked_on(&Channel::Pause) {
            if self.tasks[tid].spin.pace.is_polling() {
                self.time_out(tid);
            }
        }
    }
}

/// Reads of the clock.
impl Supervisor {
    /// Handles a syscall that the vDSO has made only because of its count of reads. Returns `None` for any other.
    pub fn on_clock_read(&mut self, tid: Tid, syscall: &Registers) -> io::Result<Option<Sequel>> {
        let process = self.tasks.process_of_mut(tid);
        let Some(repeated) = interrupted_function(&process.memory, syscall) else { return Ok(None) };
        process.load_vdso_reads();
        if process.vdso_clock.reads >= process.vdso_clock.max_reads {
            return self.on_last_clock_read(tid, repeated).map(Some);
        }
        self.note_sampled_read(tid, syscall, repeated.pc());
        self.on_sampled_read(tid, repeated).map(Some)
    }

    /// Counts a read of a clock without the vDSO. Returns the end of a pause, if the thread has to make one.
    pub fn pace_calibration(&mut self, tid: Tid, syscall: &Registers) -> Option<Nanoseconds> {
        let pause = calibration::count_read(self.tasks.process_of_mut(tid), syscall)?;
        Some(self.clock.deadline_in(pause))
    }

    /// Counts a read of a CPU clock. Returns the end of a pause, if the thread has to make one.
    pub fn pace_cpu_calibration(&mut self, tid: Tid) -> Option<Nanoseconds> {
        let pause = heap_calibration::count_cpu_read(&mut self.tasks, tid)?;
        Some(self.clock.deadline_in(pause))
    }

    /// Takes the sample, and lets the thread repeat its read, at once or after a pause.
    fn on_sampled_read(&mut self, tid: Tid, repeated: Registers) -> io::Result<Sequel> {
        let process = self.tasks.process_of_mut(tid);
        let pause = calibration::sample_work(process, &repeated);
        process.schedule_sample();
        let Some(pause) = pause else {
            repeated.store(tid)?;
            return Ok(Sequel::Resume);
        };
        self.throttle(tid, repeated, Stop::SyscallExit, self.clock.deadline_in(pause), repeated.result());
        Ok(Sequel::EndTurn)
    }
}

/// Syscalls.
impl Supervisor {
    /// Notes that a thread has stopped at a syscall.
    pub fn note_syscall_of_spinner(&mut self, tid: Tid, number: i64) {
        self.tasks[tid].spin.note_syscall(number);
        if !matches!(number, libc::SYS_futex | libc::SYS_nanosleep | libc::SYS_epoll_pwait) {
            self.spin.last_sysmon_turn = None;
        }
        calibration::note_syscall(self.tasks.process_of_mut(tid), number);
    }

    /// Notes that a thread blocks on a futex without a timeout.
    pub fn count_lock_wait(&mut self, tid: Tid, address: Address) {
        self.tasks[tid].spin.count_lock_wait(address);
    }

    /// Returns how a `FUTEX_WAKE` ends that has woken so many threads.
    pub fn after_futex_wake(&mut self, tid: Tid, address: Address, woken: i64) -> SyscallAction {
        let last_woken = if woken > 0 { self.run_queue.last() } else { None };
        let must_yield = fairness::note_futex_wake(&mut self.tasks, tid, address, last_woken);
        if must_yield { Throttle { until: self.clock.now(), result: woken } } else { Return(woken) }
    }

    /// Returns an `execve` of the program at `path` with the option that makes its loops cycles, if it needs one.
    pub fn with_runtime_option(&self, tid: Tid, syscall: &Registers, path: &[u8]) -> Option<Registers> {
        if !self.is_on_localhost() || syscall.number() != libc::SYS_execve {
            return None;
        }
        let (_path, argv): (Address, Address) = syscall.decode();
        let missing = MissingOption::find(self.memory(tid), path, argv)?;
        let new_argv = self.scratch(tid);
        // If this fails, the program starts without the option.
        self.memory(tid).write_bytes(new_argv, &missing.encode_at(new_argv)).ok()?;
        Some(syscall.with_arg(1, new_argv))
    }
}

impl Tracer for Supervisor {
    fn tasks(&self) -> &Tasks {
        &self.tasks
    }

    fn tasks_mut(&mut self) -> &mut Tasks {
        &mut self.tasks
    }

    fn run(&mut self, tid: Tid, until: Until, trigger: Option<Trigger>) -> io::Result<TraceEvent> {
        self.await_event(tid, until.into(), trigger)
    }

    fn has_hit_breakpoint_instruction(&self, tid: Tid) -> io::Result<bool> {
        self.tasks.process_of(tid).is_at_breakpoint(tid)
    }

    fn is_over_limit(&self) -> bool {
        self.watchdog.is_over_limit()
    }

    fn has_timers(&self) -> bool {
        self.timers.next().is_some() || !self.cpu_timers.is_empty()
    }
}
