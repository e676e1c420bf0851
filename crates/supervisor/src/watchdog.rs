//! Finds a thread that the kernel blocks in a call without a row in the table of calls, or that computes without end, and
//! stops it. Without that the supervisor would wait for ever, since no other thread runs that could end the wait.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use std::{fs, thread};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use splitbrain_container::TURN_SECONDS;
use splitbrain_core::base::parse_decimal;
use splitbrain_core::base::thread_status::ThreadStatus;

/// The processor time in which a thread that was over its limit has to print its stack.
const LAST_TURN_MS: u64 = 200;
/// How often the watch looks at a thread that runs, and how often it looks whether there is one.
const NEXT_LOOK: Duration = Duration::from_millis(4);
const LONGEST_PAUSE: Duration = Duration::from_millis(64);

/// What the supervisor and the watch tell each other.
#[derive(Debug, Default)]
pub(super) struct Watch {
    /// The thread that runs; 0 for none.
    running: AtomicI32,
    /// How many turns have begun.
    turns: AtomicU64,
    /// Whether the watch has stopped a thread.
    has_stopped: AtomicBool,
    /// Whether it was stopped because it has run for too long.
    is_over_limit: AtomicBool,
    /// Whether the turn is limited to [`LAST_TURN_MS`].
    is_last_turn: AtomicBool,
}

impl Watch {
    /// Looks at the threads of the program from now on. A turn may take this many milliseconds.
    pub fn start(limit: u64) -> Arc<Self> {
        let watch = Arc::new(Self::default());
        let own = Arc::clone(&watch);
        thread::spawn(move || own.look_for_ever(Duration::from_millis(limit)));
        watch
    }

    pub fn begin_turn(&self, thread: i32) {
        self.turns.fetch_add(1, Ordering::Relaxed);
        self.running.store(thread, Ordering::Release);
    }

    /// Begins the short turn in which a thread prints its stack.
    pub fn begin_last_turn(&self, thread: i32) {
        self.is_last_turn.store(true, Ordering::Relaxed);
        self.begin_turn(thread);
    }

    pub fn end_turn(&self) {
        self.running.store(0, Ordering::Release);
    }

    /// Returns whether the watch has stopped a thread. Asked again, the answer is no.
    pub fn has_stopped(&self) -> bool {
        self.has_stopped.swap(false, Ordering::AcqRel)
    }

    /// Returns whether the thread that was stopped last had run for too long.
    pub fn is_over_limit(&self) -> bool {
        self.is_over_limit.load(Ordering::Relaxed)
    }

    fn look_for_ever(&self, limit: Duration) {
        let (mut last, mut pause, mut begun) = ((0, 0), NEXT_LOOK, Instant::now());
        let (processor_limit_ms, mut first_processor_ms) = (processor_limit_ms(), None);
        loop {
            thread::sleep(pause);
            let seen = (self.running.load(Ordering::Acquire), self.turns.load(Ordering::Relaxed));
            let (running, _) = seen;
            pause = if running == 0 { LONGEST_PAUSE.min(pause * 2) } else { NEXT_LOOK };
            if seen != last {
                (begun, first_processor_ms) = (Instant::now(), None);
            } else if running != 0 {
                let status = status_of(running);
                let used_ms = status.map_or(0, |ThreadStatus { processor_ms, .. }| {
                    processor_ms.saturating_sub(*first_processor_ms.get_or_insert(processor_ms))
                });
                let most_ms =
                    if self.is_last_turn.load(Ordering::Relaxed) { Some(LAST_TURN_MS) } else { processor_limit_ms };
                let is_over_limit = begun.elapsed() > limit || most_ms.is_some_and(|most_ms| used_ms >= most_ms);
                // Only another thread could wake one that sleeps in a call, and none runs.
                if is_over_limit || status.is_some_and(|status| status.state == 'S') {
                    self.is_over_limit.store(is_over_limit, Ordering::Relaxed);
                    self.stop(running);
                }
            }
            last = seen;
        }
    }

    fn stop(&self, thread: i32) {
        self.has_stopped.store(true, Ordering::Release);
        // An error is ignored: the thread has ended.
        let _ = kill(Pid::from_raw(thread), Signal::SIGSTOP);
    }
}

/// Returns the limit that [`TURN_SECONDS`] sets, if it is a positive number.
pub(super) fn processor_limit_ms() -> Option<u64> {
    parse_decimal(&std::env::var(TURN_SECONDS).ok()?, 3).filter(|limit| *limit > 0)
}

fn status_of(thread: i32) -> Option<ThreadStatus> {
    ThreadStatus::parse(&fs::read_to_string(format!("/proc/{thread}/task/{thread}/stat")).ok()?)
}
