//! Reads the time in a way that can be compared with the times of files.

use std::time::{Duration, SystemTime};

/// How far the times of files may lag behind the clock: two ticks of a slow kernel.
const MAX_LAG_MS: u32 = 20;

/// Returns the time of the call, once new files get later times than that.
pub(super) fn await_file_time() -> SystemTime {
    let now = SystemTime::now();
    let time_of_new_file = || tempfile::tempfile()?.metadata()?.modified();
    for _ in 0..MAX_LAG_MS {
        if time_of_new_file().is_ok_and(|time| time > now) {
            break;
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    now
}
