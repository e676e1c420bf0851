//! A thread that stops the running tracee if that computes for long, or sleeps in the kernel. The
//! latter happens only on a device, on a standard stream of a program without a network, or where
//! the supervisor may not duplicate fds. No other tracee runs meanwhile, so nothing else could end
//! such a sleep or a spin loop.
//!
//! Both stops use `SIGSTOP`, which no program can block. That for a sleep goes to the process. An
//! *interrupt* goes to the thread, so it never merges with the `SIGSTOP` that stands for a timer.
//!
//! The thread also bounds how long `master_pipe.rs` holds lines back.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use splitbrain_container::TURN_SECONDS;
use splitbrain_core::base::log_target::SCHEDULER;
use splitbrain_core::base::parse_decimal;
use splitbrain_core::base::thread_status::ThreadStatus;
use splitbrain_sys::{ptrace, spawn_periodic, user_cpu_time};

use crate::ids::{Pid, Tid};
use crate::master_pipe;
use crate::process::proc_text;

/// How often the watchdog polls while a tracee runs. Otherwise it backs off to the maximum.
const POLL_INTERVAL: Duration = Duration::from_millis(4);
/// The interval until a tracee first has to be stopped, which most never do. Each poll costs several ptrace stops' time.
const FIRST_POLL_INTERVAL: Duration = Duration::from_millis(16);
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(64);
/// The most that [`Trigger::not_before`] delays an interrupt, because not only probes need one.
const MAX_INTERRUPT_DELAY: Duration = Duration::from_millis(80);
/// A spin loop that gdb steps through uses almost no user CPU time, and would not be probed for long.
const DEBUGGER_STOPS_PER_INTERRUPT: u64 = 5_000;

/// When a thread that runs is interrupted. Both are user CPU times of its process, so that a long
/// syscall, which a signal might cut short, is left alone.
#[derive(Clone, Copy, Debug)]
pub struct Trigger {
    /// How long it may run since it was resumed, or last interrupted.
    pub after: Duration,
    /// How much the process must have used in all.
    pub not_before: Duration,
}

impl Trigger {
    /// Returns the user CPU time at which to interrupt a thread that has run since `start`.
    fn due_at(self, start: Duration) -> Duration {
        let backoff_end = self.not_before.min(start + MAX_INTERRUPT_DELAY);
        backoff_end.max(start + self.after)
    }
}

/// The state that the supervisor shares with the watchdog's thread.
#[derive(Default)]
pub(crate) struct Watchdog(Mutex<Watched>);

#[derive(Default)]
struct Watched {
    running: Option<(Pid, Tid)>,
    /// How often a tracee has been resumed, not counting the stops of `spin/`.
    resumes: u64,
    /// That number at the last poll.
    polled_resumes: u64,
    /// Set only while the supervisor waits for the tracee, and cleared by an interrupt.
    trigger: Option<Trigger>,
    /// While this is set, any trigger is due.
    is_urgent: Arc<AtomicBool>,
    has_interrupted: bool,
    has_ended_sleep: bool,
    has_ever_stopped_tracee: bool,
    is_over_limit: bool,
    is_paused: bool,
    long_run: Option<LongRun>,
    stress_interval: Option<Duration>,
}

/// What the watchdog's thread knows about a tracee that runs without a stop.
struct LongRun {
    start: Instant,
    first_cpu_ms: Option<u64>,
    /// The user CPU time at the last poll.
    last_user_time: Duration,
    /// The user CPU time from which [`Trigger::after`] counts.
    user_time: Duration,
    /// How often a debugger has stopped it since then.
    debugger_stops: u64,
}

impl Watchdog {
    /// Starts the thread. A tracee may run for `limit_ms` of real time without a ptrace stop.
    pub fn start(self: &Arc<Self>, limit_ms: u64) -> io::Result<()> {
        let shared = Arc::clone(self);
        let limit = Duration::from_millis(limit_ms);
        let cpu_limit_ms = cpu_limit_ms();
        spawn_periodic(FIRST_POLL_INTERVAL, move |interval| {
            master_pipe::flush();
            shared.lock().poll(interval, limit, cpu_limit_ms)
        })?;
        let stress_interval = self.lock().stress_interval;
        stress_interval.map_or(Ok(()), |interval| self.start_stress(interval))
    }

    /// Must be called before [`Self::start`].
    pub fn set_stress_interval(&self, interval: Option<Duration>) {
        self.lock().stress_interval = interval;
    }

    pub fn is_stressing(&self) -> bool {
        self.lock().stress_interval.is_some()
    }

    /// Starts a thread that interrupts without a reason, at points where only a slow or busy host would.
    fn start_stress(self: &Arc<Self>, interval: Duration) -> io::Result<()> {
        let shared = Arc::clone(self);
        spawn_periodic(interval, move |interval| {
            let mut watched = shared.lock();
            if let Some((pid, tid)) = watched.running
                && !watched.is_paused
                && watched.trigger.take().is_some()
            {
                log::debug!(target: SCHEDULER, "host tid {tid} is interrupted, as a stress test");
                watched.has_interrupted = ptrace::stop_thread(pid, tid.as_pid()).is_ok();
            }
            interval
        })
    }

    pub fn on_resume(&self, pid: Pid, tid: Tid) {
        let mut watched = self.lock();
        watched.running = Some((pid, tid));
        watched.is_over_limit = false;
        watched.resumes += 1;
    }

    /// Lets a flag bring the next interrupt forward.
    pub fn interrupt_while(&self, flag: &Arc<AtomicBool>) {
        self.lock().is_urgent = Arc::clone(flag);
    }

    pub fn on_stop(&self) {
        self.lock().running = None;
    }

    /// Leaves the running tracee alone until [`Self::restart_limit`].
    pub fn pause(&self) {
        self.lock().is_paused = true;
    }

    /// Gives the running tracee its whole limit again, because a debugger has taken some of it.
    pub fn restart_limit(&self) {
        let mut watched = self.lock();
        watched.is_paused = false;
        if let Some(run) = &mut watched.long_run {
            run.start = Instant::now();
            run.debugger_stops += 1;
        }
    }

    /// Allows one interrupt while `wait` runs. Returns its result, and whether the interrupt was sent.
    pub fn allowing_interrupt<T>(&self, trigger: Option<Trigger>, wait: impl FnOnce() -> T) -> (T, bool) {
        self.lock().trigger = trigger;
        let result = wait();
        let mut watched = self.lock();
        watched.trigger = None;
        (result, std::mem::take(&mut watched.has_interrupted))
    }

    /// Returns whether the watchdog has stopped a sleeping tracee since this was last asked.
    pub fn take_ended_sleep(&self) -> bool {
        std::mem::take(&mut self.lock().has_ended_sleep)
    }

    /// Returns whether the running tracee has exceeded a limit.
    pub fn is_over_limit(&self) -> bool {
        self.lock().is_over_limit
    }

    fn lock(&self) -> MutexGuard<'_, Watched> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Watched {
    /// Checks the running tracee after an interval, and returns the next interval.
    fn poll(&mut self, interval: Duration, limit: Duration, cpu_limit_ms: Option<u64>) -> Duration {
        let has_resumed = self.resumes != self.polled_resumes;
        self.polled_resumes = self.resumes;
        match self.running {
            Some(_) if self.is_paused && !has_resumed => {}
            Some((pid, tid)) if !has_resumed => self.check(pid, tid, limit, cpu_limit_ms),
            _ => self.long_run = None,
        }
        match self.running {
            None => MAX_POLL_INTERVAL.min(interval * 2),
            Some(_) if self.has_ever_stopped_tracee => POLL_INTERVAL,
            Some(_) => FIRST_POLL_INTERVAL,
        }
    }

    /// Stops a tracee that has run since the last poll, if there is a reason.
    fn check(&mut self, pid: Pid, tid: Tid, limit: Duration, cpu_limit_ms: Option<u64>) {
        let user_time = user_time_of(pid);
        let run = self.long_run.get_or_insert_with(|| LongRun {
            start: Instant::now(),
            first_cpu_ms: None,
            last_user_time: user_time,
            user_time,
            debugger_stops: 0,
        });
        // Reading `/proc` would cost a program that computes several percent, and such a program does not sleep.
        let has_computed = user_time != run.last_user_time;
        run.last_user_time = user_time;
        let status = if !has_computed || cpu_limit_ms.is_some() { status_of(tid) } else { None };
        let used_ms = status.map(|status| {
            let first_cpu_ms = *run.first_cpu_ms.get_or_insert(status.processor_ms);
            status.processor_ms.saturating_sub(first_cpu_ms)
        });
        // A limit of CPU time asks for a result that does not depend on load, so it replaces that of real time.
        self.is_over_limit = cpu_limit_ms.map_or_else(|| run.start.elapsed() > limit, |max_ms| used_ms >= Some(max_ms));
        let is_urgent = self.is_over_limit
            || self.is_urgent.load(Ordering::Relaxed)
            || run.debugger_stops >= DEBUGGER_STOPS_PER_INTERRUPT;
        let is_due = |trigger: &mut Trigger| is_urgent || user_time >= trigger.due_at(run.user_time);
        // Sending fails only if the thread has exited.
        if status.is_some_and(|status| status.state == 'S') {
            log::debug!(target: SCHEDULER, "host tid {tid} is stopped, because it sleeps in the kernel");
            self.has_ended_sleep = true;
            self.has_ever_stopped_tracee = true;
            let _ = kill(tid.as_pid(), Signal::SIGSTOP);
        } else if self.trigger.take_if(is_due).is_some() {
            log::debug!(target: SCHEDULER, "host tid {tid} is interrupted, because it computes for long");
            self.has_interrupted = ptrace::stop_thread(pid, tid.as_pid()).is_ok();
            self.has_ever_stopped_tracee = true;
            run.user_time = user_time;
            run.debugger_stops = 0;
        }
    }
}

/// Returns the limit on CPU time that [`TURN_SECONDS`] sets, if that is a positive number.
pub fn cpu_limit_ms() -> Option<u64> {
    parse_decimal(&std::env::var(TURN_SECONDS).ok()?, 3).filter(|limit| *limit > 0)
}

/// Returns the user CPU time of a process. It is zero if the process is gone, which its next stop shows anyway.
pub fn user_time_of(pid: Pid) -> Duration {
    user_cpu_time(pid).unwrap_or_default()
}

fn status_of(tid: Tid) -> Option<ThreadStatus> {
    ThreadStatus::parse(&proc_text(&format!("/proc/{tid}/task/{tid}/stat"))?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backoff_delays_an_interrupt_up_to_a_bound() {
        let ms = Duration::from_millis;
        let due_at = |not_before| Trigger { after: ms(40), not_before: ms(not_before) }.due_at(ms(100));
        assert_eq!([0, 150, 9_000].map(due_at), [140, 150, 180].map(ms));
    }
}
