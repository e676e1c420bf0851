//! Remembers when each server first ran without a supervisor, because it may have written any file since then.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use splitbrain_core::base::NodeName;

/// How far the times of files may lag behind the clock: two ticks of a slow kernel.
const MAX_LAG_MS: u32 = 20;

/// The runs of a search share these times, as they share the files outside the nodes.
#[derive(Default)]
pub(super) struct FirstStarts(RefCell<BTreeMap<NodeName, SystemTime>>);

impl FirstStarts {
    /// Notes that a server is about to start. If it `may_be_wiped`, this waits so that none of its files looks older.
    pub fn note(&self, name: NodeName, may_be_wiped: bool) {
        let now = if may_be_wiped { await_file_time } else { SystemTime::now };
        self.0.borrow_mut().entry(name).or_insert_with(now);
    }

    pub fn of(&self, name: NodeName) -> Option<SystemTime> {
        self.0.borrow().get(&name).copied()
    }
}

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
