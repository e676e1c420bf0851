//! Waits for a condition, with a limit.

use std::thread;
use std::time::{Duration, Instant};

/// The longest wait: long enough for a busy machine.
pub const PATIENCE: Duration = Duration::from_secs(60);
/// The pause between two checks of a condition.
pub const LOOK_AGAIN: Duration = Duration::from_millis(20);

/// Waits until `look` returns something.
#[track_caller]
pub fn wait_for<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let until = Instant::now() + PATIENCE;
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(Instant::now() < until, "{what}: not within {PATIENCE:?}");
        thread::sleep(LOOK_AGAIN);
    }
}

/// Waits until the condition holds.
#[track_caller]
pub fn eventually(what: &str, mut is_so: impl FnMut() -> bool) {
    wait_for(what, || is_so().then_some(()));
}
