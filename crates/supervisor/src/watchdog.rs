//! A thread that sends `SIGSTOP` to the running tracee if that exceeds its time limit, or sleeps in
//! the kernel. The latter happens only on a device, on a standard stream of a program without a
//! network, or where the supervisor may not duplicate fds.
//!
//! No other tracee runs meanwhile, so nothing else could end such a sleep or spin loop.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use std::{fs, thread};

use nix::sys::signal::{Signal, kill};
use splitbrain_container::TURN_SECONDS;
use splitbrain_core::base::parse_decimal;
use splitbrain_core::base::thread_status::ThreadStatus;

use crate::ids::Tid;

/// The CPU time that a spinning thread gets to print its backtrace.
const BACKTRACE_CPU_MS: u64 = 200;
/// How often the watchdog polls while a tracee runs. Otherwise it backs off to the maximum.
const POLL_INTERVAL: Duration = Duration::from_millis(4);
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(64);
const NO_THREAD: i32 = 0;

/// The state that the supervisor shares with the watchdog's thread.
#[derive(Debug, Default)]
pub(crate) struct Watchdog {
    /// The tid of the running tracee, or [`NO_THREAD`].
    running: AtomicI32,
    /// How often a tracee has been resumed.
    resumes: AtomicU64,
    has_fired: AtomicBool,
    was_over_limit: AtomicBool,
    /// Whether [`BACKTRACE_CPU_MS`] is the limit.
    is_printing_backtrace: AtomicBool,
}

impl Watchdog {
    /// Starts the thread. A tracee may run for `limit_ms` of real time without a ptrace stop.
    pub fn start(limit_ms: u64) -> Arc<Self> {
        let watchdog = Arc::new(Self::default());
        let shared = Arc::clone(&watchdog);
        thread::spawn(move || shared.monitor(Duration::from_millis(limit_ms)));
        watchdog
    }

    pub fn on_resume(&self, tid: Tid) {
        self.resumes.fetch_add(1, Ordering::Relaxed);
        self.running.store(tid.as_raw(), Ordering::Release);
    }

    /// Begins the short, final turn in which a thread prints its backtrace.
    pub fn on_resume_for_backtrace(&self, tid: Tid) {
        self.is_printing_backtrace.store(true, Ordering::Relaxed);
        self.on_resume(tid);
    }

    pub fn on_stop(&self) {
        self.running.store(NO_THREAD, Ordering::Release);
    }

    /// Returns whether the watchdog has sent a `SIGSTOP` since this was last asked.
    pub fn take_fired(&self) -> bool {
        self.has_fired.swap(false, Ordering::AcqRel)
    }

    /// Returns whether the last `SIGSTOP` was for exceeding a limit, and not for sleeping.
    pub fn was_over_limit(&self) -> bool {
        self.was_over_limit.load(Ordering::Relaxed)
    }

    fn monitor(&self, limit: Duration) {
        let (mut last, mut interval, mut turn_start) = ((NO_THREAD, 0), POLL_INTERVAL, Instant::now());
        let (cpu_limit_ms, mut first_cpu_ms) = (cpu_limit_ms(), None);
        loop {
            thread::sleep(interval);
            let seen = (self.running.load(Ordering::Acquire), self.resumes.load(Ordering::Relaxed));
            let (running, _) = seen;
            interval = if running == NO_THREAD { MAX_POLL_INTERVAL.min(interval * 2) } else { POLL_INTERVAL };
            if seen != last {
                (turn_start, first_cpu_ms) = (Instant::now(), None);
            } else if running != NO_THREAD {
                let tid = Tid::from_raw(running);
                let status = status_of(tid);
                let used_ms = status.map_or(0, |ThreadStatus { processor_ms: cpu_ms, .. }| {
                    cpu_ms.saturating_sub(*first_cpu_ms.get_or_insert(cpu_ms))
                });
                let is_printing = self.is_printing_backtrace.load(Ordering::Relaxed);
                let max_ms = if is_printing { Some(BACKTRACE_CPU_MS) } else { cpu_limit_ms };
                let is_over_limit = turn_start.elapsed() > limit || max_ms.is_some_and(|max_ms| used_ms >= max_ms);
                if is_over_limit || status.is_some_and(|status| status.state == 'S') {
                    self.was_over_limit.store(is_over_limit, Ordering::Relaxed);
                    self.fire(tid);
                }
            }
            last = seen;
        }
    }

    fn fire(&self, tid: Tid) {
        self.has_fired.store(true, Ordering::Release);
        // This fails only if the thread has exited.
        let _ = kill(tid.as_pid(), Signal::SIGSTOP);
    }
}

/// Returns the limit on CPU time that [`TURN_SECONDS`] sets, if that is a positive number.
pub fn cpu_limit_ms() -> Option<u64> {
    parse_decimal(&std::env::var(TURN_SECONDS).ok()?, 3).filter(|limit| *limit > 0)
}

fn status_of(tid: Tid) -> Option<ThreadStatus> {
    ThreadStatus::parse(&fs::read_to_string(format!("/proc/{tid}/task/{tid}/stat")).ok()?)
}
