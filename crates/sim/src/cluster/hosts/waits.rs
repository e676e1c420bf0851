//! Tells the user what a run waits for, when that takes seconds of wall time.
//!
//! 1. Nothing is told, and no text is made, before [`Waits::announce`]. No wait changes the run or enters its trace.
//! 2. Of waits within each other only the innermost is told, and only once.
//! 3. Each notice doubles the time before the next one, so that a slow run does not flood the terminal.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::thread::sleep;
use std::time::Duration;

use splitbrain_core::base::SystemError;

/// How long the first wait lasts before it is reported.
const FIRST_NOTICE_DELAY: Duration = Duration::from_secs(3);
/// The interval at which waits are looked at.
const TICK: Duration = Duration::from_millis(250);

/// The waits of a run. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Waits(Arc<OnceLock<Mutex<Notices>>>);

/// A wait that lasts until this is dropped.
#[derive(Debug)]
#[must_use = "the wait ends when this is dropped"]
pub struct OngoingWait(Option<(Waits, u64)>);

#[derive(Debug)]
struct Notices {
    print: fn(&str),
    notice_delay: Duration,
    /// The waits that were not told, by their numbers: what each waits for, and for how long it has.
    unreported: BTreeMap<u64, (String, Duration)>,
    /// The number of waits that have begun.
    begun: u64,
}

impl Waits {
    /// Lets `print` tell long waits from now on. It is called on other threads.
    ///
    /// # Errors
    /// No thread can be started.
    pub fn announce(&self, print: fn(&str)) -> Result<(), SystemError> {
        self.0.get_or_init(|| Mutex::new(Notices::new(print)));
        let shared = Arc::downgrade(&self.0);
        let watch = move || {
            while let Some(waits) = Weak::upgrade(&shared).map(Self) {
                sleep(TICK);
                if let Some(mut notices) = waits.notices() {
                    notices.tick();
                }
            }
        };
        let thread = std::thread::Builder::new().name("waits".to_owned()).spawn(watch);
        thread.map(drop).map_err(SystemError::while_trying(|| "start the thread that reports long waits".to_owned()))
    }

    /// Begins a wait. `awaited` returns the words after "waiting for", with the limit.
    pub fn begin(&self, awaited: impl FnOnce() -> String) -> OngoingWait {
        OngoingWait(self.notices().map(|mut notices| (self.clone(), notices.begin(awaited()))))
    }

    /// Resets the delay before the next notice to that of the first. The prompt does this for each command.
    pub fn reset_notice_delay(&self) {
        if let Some(mut notices) = self.notices() {
            notices.notice_delay = FIRST_NOTICE_DELAY;
        }
    }

    /// Reports a wait whose time the caller measures, if it has lasted long enough. Returns whether it was reported.
    pub fn tell_if_long(&self, waited: Duration, awaited: impl FnOnce() -> String) -> bool {
        let notices = self.notices().filter(|notices| waited >= notices.notice_delay);
        notices.map(|mut notices| notices.tell(&awaited())).is_some()
    }

    fn notices(&self) -> Option<MutexGuard<'_, Notices>> {
        self.0.get().map(|notices| notices.lock().unwrap_or_else(PoisonError::into_inner))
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
        // `>`, and not `>=`: the first tick may come right after the wait began.
        if let Some(innermost) = self.unreported.last_entry().filter(|wait| wait.get().1 > self.notice_delay) {
            let (awaited, _) = innermost.remove();
            self.tell(&awaited);
        }
    }

    fn tell(&mut self, awaited: &str) {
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
    fn the_innermost_wait_is_told_once_and_the_next_one_later() {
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
