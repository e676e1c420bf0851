//! Notices changes of watched memory.
//!
//! Contents are compared at every stop, so the writes of syscalls count, and writes of the same value do not. Debug
//! registers only cause a stop right after an instruction has written.

use std::ops::Range;

use splitbrain_container::debug_link::DebugStopCause;

use crate::abi::Address;
use crate::ids::Tid;
use crate::state::Supervisor;

impl Supervisor {
    pub(super) fn stop_if_changed(&mut self, tid: Tid) {
        let ranges = self.read_watched(tid);
        if !ranges.is_empty() {
            let is_before_moment = !self.debugger().has_run_code;
            self.stop_for_debugger(tid, DebugStopCause::Changed { ranges, is_before_moment });
        }
    }

    /// Remembers the watched contents, and returns the ranges that have changed. To be mapped or unmapped is no change.
    pub(super) fn read_watched(&mut self, tid: Tid) -> Vec<Range<Address>> {
        let (mut values, mut changed) = (Vec::new(), Vec::new());
        for (index, range) in self.debugger().plan.watched.iter().enumerate() {
            let value = self.read_without_breakpoints(tid, range.start, (range.end - range.start) as usize);
            if self.debugger().values.get(index).is_some_and(|old| old.len() == value.len() && *old != value) {
                changed.push(range.clone());
            }
            values.push(value);
        }
        self.debugger_mut().values = values;
        changed
    }
}
