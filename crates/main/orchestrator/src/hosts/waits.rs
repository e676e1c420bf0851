//! Tells the user where a run is and what it waits for, when that takes seconds of wall time.
//!
//! 1. Nothing is formatted or printed before [`Waits::announce`]. No wait changes the run or enters its trace.
//! 2. Of nested waits only the innermost is reported, and only once.
//! 3. Each notice doubles the time before the next one, so that a slow run does not flood the terminal.
//! 4. Progress is drawn only while an [`OngoingRun`] exists, and is erased before its drop returns.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::thread::sleep;
use std::time::Duration;

use splitbrain_core::base::{NodeName, SystemError, Time};

/// How long the first wait lasts before it is reported.
const FIRST_NOTICE_DELAY: Duration = Duration::from_secs(3);
/// How long a run lasts before it shows progress.
const PROGRESS_DELAY: Duration = Duration::from_secs(2);
/// The interval at which waits are polled.
const TICK: Duration = Duration::from_millis(250);

/// The waits of a run. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Waits(Arc<WaitState>);

#[derive(Debug, Default)]
struct WaitState {
    line: AtomicUsize,
    now_us: AtomicU64,
    notices: OnceLock<Mutex<Notices>>,
    progress: OnceLock<Mutex<RunProgress>>,
}

/// How far a run has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunPosition {
    /// The line of the current command, or 0 before the first command and after the last.
    pub line: usize,
    /// The time of the run.
    pub now: Time,
}

/// A script, or a command at the prompt, that runs until this is dropped.
#[derive(Debug)]
#[must_use = "progress is shown until this is dropped"]
pub struct OngoingRun(Waits);

#[derive(Debug)]
struct RunProgress {
    draw: fn(&[String]),
    /// `None` without an [`OngoingRun`].
    lasted: Option<Duration>,
    computing: Option<NodeName>,
    /// The time up to which the run repeats an earlier attempt.
    rerun_until: Option<Time>,
}

/// A wait that lasts until this is dropped.
#[derive(Debug)]
#[must_use = "the wait ends when this is dropped"]
pub struct OngoingWait(Option<(Waits, u64)>);

#[derive(Debug)]
struct Notices {
    print: fn(&str),
    notice_delay: Duration,
    /// The waits that were not reported, by their numbers: what each waits for, and for how long it has.
    unreported: BTreeMap<u64, (String, Duration)>,
    /// The number of waits that have begun.
    begun: u64,
}

impl Waits {
    /// Lets `print` report long waits from now on. It is called on other threads.
    ///
    /// # Errors
    /// No thread can be started.
    pub fn announce(&self, print: fn(&str)) -> Result<(), SystemError> {
        self.0.notices.get_or_init(|| Mutex::new(Notices::new(print)));
        let shared = Arc::downgrade(&self.0);
        // The weak reference lets the thread end with the run.
        let monitor = move || {
            while let Some(waits) = Weak::upgrade(&shared).map(Self) {
                sleep(TICK);
                if let Some(mut notices) = waits.notices() {
                    notices.tick();
                }
                waits.tick_progress();
            }
        };
        let thread = std::thread::Builder::new().name("waits".to_owned()).spawn(monitor);
        thread.map(drop).map_err(SystemError::while_trying(|| "start the thread that reports long waits".to_owned()))
    }

    /// Begins a wait. `awaited` returns the words after "waiting for", with the limit.
    pub fn begin(&self, awaited: impl FnOnce() -> String) -> OngoingWait {
        let Some(mut notices) = self.notices() else { return OngoingWait(None) };
        let number = notices.begin(awaited());
        OngoingWait(Some((self.clone(), number)))
    }

    /// Resets the delay before the next notice to that of the first. The prompt does this for each command.
    pub fn reset_notice_delay(&self) {
        if let Some(mut notices) = self.notices() {
            notices.notice_delay = FIRST_NOTICE_DELAY;
        }
    }

    /// Reports a wait whose time the caller measures, if it has lasted long enough. Returns whether it was reported.
    pub fn tell_if_long(&self, waited: Duration, awaited: impl FnOnce() -> String) -> bool {
        let Some(mut notices) = self.notices() else { return false };
        if waited < notices.notice_delay {
            return false;
        }
        notices.report(&awaited());
        true
    }

    fn notices(&self) -> Option<MutexGuard<'_, Notices>> {
        self.0.notices.get().map(|notices| notices.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Position and progress.
impl Waits {
    /// Returns where the run is. Any thread may ask at any time, but the runs of a search have no common position.
    #[must_use]
    pub fn position(&self) -> RunPosition {
        RunPosition { line: self.0.line.load(Ordering::Relaxed), now: Time(self.0.now_us.load(Ordering::Relaxed)) }
    }

    /// Lets `draw` show the progress of slow runs, if waits are [announced](Self::announce). It gets the most important
    /// part first, and no parts to erase the line.
    pub fn show_progress_with(&self, draw: fn(&[String])) {
        self.0
            .progress
            .get_or_init(|| Mutex::new(RunProgress { draw, lasted: None, computing: None, rerun_until: None }));
    }

    /// Notes which node is in a step.
    pub fn note_computing(&self, node: Option<NodeName>) {
        if let Some(mut progress) = self.progress() {
            progress.computing = node;
        }
    }

    /// Notes up to which time the run repeats an earlier attempt, if it does.
    pub(crate) fn note_rerun(&self, until: Option<Time>) {
        if let Some(mut progress) = self.progress() {
            progress.rerun_until = until;
        }
    }

    /// Notes the script line of the current command, or 0 if there is none.
    pub fn note_line(&self, line: usize) {
        self.0.line.store(line, Ordering::Relaxed);
    }

    /// Notes the time of the run.
    pub fn note_time(&self, now: Time) {
        self.0.now_us.store(now.0, Ordering::Relaxed);
    }

    /// Begins a run, whose progress is shown once it has lasted long enough.
    pub fn begin_run(&self) -> OngoingRun {
        if let Some(mut progress) = self.progress() {
            progress.lasted = Some(Duration::ZERO);
        }
        OngoingRun(self.clone())
    }

    fn tick_progress(&self) {
        let Some(mut progress) = self.progress() else { return };
        let Some(lasted) = &mut progress.lasted else { return };
        *lasted += TICK;
        if *lasted > PROGRESS_DELAY {
            let RunPosition { line, now } = self.position();
            let position = if line == 0 { "to the end".to_owned() } else { format!("line {line}") };
            let mut parts = vec![format!("running {position}"), format!("at {now} s")];
            if let Some(until) = progress.rerun_until {
                parts.push(format!("repeating up to a spin loop at {until} s"));
            }
            if let Some(node) = progress.computing {
                parts.push(format!("{node} is computing"));
            }
            (progress.draw)(&parts);
        }
    }

    fn progress(&self) -> Option<MutexGuard<'_, RunProgress>> {
        self.0.progress.get().map(|progress| progress.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Drop for OngoingRun {
    fn drop(&mut self) {
        if let Some(mut progress) = self.0.progress() {
            progress.lasted = None;
            (progress.draw)(&[]);
        }
    }
}

impl Drop for OngoingWait {
    fn drop(&mut self) {
        if let Some((waits, number)) = &self.0
            && let Some(mut notices) = waits.notices()
        {
            notices.unreported.remove(number);
        }
    }
}

impl Notices {
    fn new(print: fn(&str)) -> Self {
        Self { print, notice_delay: FIRST_NOTICE_DELAY, unreported: BTreeMap::new(), begun: 0 }
    }

    fn begin(&mut self, awaited: String) -> u64 {
        self.begun += 1;
        self.unreported.insert(self.begun, (awaited, Duration::ZERO));
        self.begun
    }

    fn tick(&mut self) {
        for (_, waited) in self.unreported.values_mut() {
            *waited += TICK;
        }
        let Some(innermost) = self.unreported.last_entry() else { return };
        let (_, waited) = innermost.get();
        // `>`, and not `>=`: the first tick may come right after the wait began.
        if *waited > self.notice_delay {
            let (awaited, _) = innermost.remove();
            self.report(&awaited);
        }
    }

    fn report(&mut self, awaited: &str) {
        (self.print)(&format!("note: waiting for {awaited}"));
        self.unreported.clear();
        self.notice_delay = self.notice_delay.saturating_mul(2);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    static PRINTED: Mutex<Vec<String>> = Mutex::new(Vec::new());

    #[test]
    fn progress_is_drawn_only_during_a_slow_run() {
        static DRAWN: Mutex<Vec<String>> = Mutex::new(Vec::new());
        let waits = Waits::default();
        waits.show_progress_with(|parts| DRAWN.lock().unwrap().push(parts.join(", ")));
        let drawn_within = |ticks| {
            for _ in 0..ticks {
                waits.tick_progress();
            }
            std::mem::take(&mut *DRAWN.lock().unwrap())
        };
        let run = waits.begin_run();
        waits.note_line(4);
        waits.note_time(Time(1_500_000));
        assert_eq!(drawn_within(8), [""; 0]);
        assert_eq!(drawn_within(1), ["running line 4, at 1.500000 s"]);
        drop(run);
        assert_eq!(drawn_within(100), [""]);
    }

    #[test]
    fn innermost_wait_is_reported_once_with_backoff() {
        let mut notices = Notices::new(|line| PRINTED.lock().unwrap().push(line.to_owned()));
        let printed_within = |notices: &mut Notices, seconds: u32| {
            for _ in 0..seconds * 4 {
                notices.tick();
            }
            std::mem::take(&mut *PRINTED.lock().unwrap())
        };
        notices.begin("the command".to_owned());
        notices.begin("s1".to_owned());
        assert_eq!(printed_within(&mut notices, 3), [""; 0]);
        assert_eq!(printed_within(&mut notices, 100), ["note: waiting for s1"]);
        notices.begin("s2".to_owned());
        assert_eq!(printed_within(&mut notices, 6), [""; 0]);
        assert_eq!(printed_within(&mut notices, 1), ["note: waiting for s2"]);
    }
}
