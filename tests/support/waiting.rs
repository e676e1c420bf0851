//! Waits for conditions, so that no test depends on the speed of the machine.

use std::thread;
use std::time::{Duration, Instant};

/// The longest wait: long enough for a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(60);
/// The longest pause between two checks of a condition.
pub const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Polls until the condition holds. Returns false if `timeout` passes first.
pub fn holds_within(timeout: Duration, mut condition: impl FnMut() -> bool) -> bool {
    let start = Instant::now();
    loop {
        // The clock is read first, so that a thread that was descheduled checks once more.
        let waited = start.elapsed();
        if condition() {
            return true;
        }
        if waited > timeout {
            return false;
        }
        thread::sleep(waited.clamp(Duration::from_millis(1), POLL_INTERVAL));
    }
}

/// Waits until the condition holds.
#[track_caller]
pub fn wait_until(what: &str, condition: impl FnMut() -> bool) {
    assert!(holds_within(TIMEOUT, condition), "not within {TIMEOUT:?}: {what}");
}

/// Waits until `poll` returns a value.
#[track_caller]
pub fn wait_for<T>(what: &str, mut poll: impl FnMut() -> Option<T>) -> T {
    let mut found = None;
    wait_until(what, || {
        found = poll();
        found.is_some()
    });
    found.expect("the wait has ended")
}

/// Runs a script that hangs at some point, with a time limit in seconds. Returns the limit and the output.
///
/// A short limit keeps the test fast, but on a busy machine it can expire before the script hangs. So the limit grows
/// until the output contains `reached`, which shows that the run got that far.
#[track_caller]
pub fn with_sufficient_limit(reached: &str, run: impl Fn(&str) -> String) -> (String, String) {
    with_limit_from(1, reached, run)
}

/// Like [`with_sufficient_limit`], for a run that needs a longer limit even on an idle machine.
#[track_caller]
pub fn with_limit_from(seconds: u32, reached: &str, run: impl Fn(&str) -> String) -> (String, String) {
    let mut output = String::new();
    for factor in [1, 5, 25] {
        let seconds = (factor * seconds).to_string();
        output = run(&seconds);
        if output.contains(reached) {
            return (seconds, output);
        }
    }
    panic!("no run reached {reached:?}:\n{output}");
}
