//! Notices changes of watched memory.
//!
//! Contents are compared at every stop, so the writes of syscalls count, and writes of the same value do not. Debug
//! registers only cause a stop right after an instruction has written.

use std::ops::Range;

use splitbrain_container::debug_link::DebugStopCause;

use crate::abi::Address;
use crate::debugger::state::Debugger;
use crate::debugger::view::NodeView;
use crate::ids::Tid;

impl Debugger {
    pub(super) fn stop_if_changed(&mut self, node: &NodeView<'_>, tid: Tid) {
        let ranges = self.update_watched(|range| node.read(tid, range));
        if !ranges.is_empty() {
            let is_before_moment = !self.has_run_code;
            self.stop(node, tid, DebugStopCause::Changed { ranges, is_before_moment });
        }
    }

    /// Remembers the watched contents, and returns the ranges that have changed. To be mapped or unmapped is no change.
    pub(super) fn update_watched(&mut self, read: impl Fn(&Range<Address>) -> Vec<u8>) -> Vec<Range<Address>> {
        let mut values = Vec::new();
        let mut changed = Vec::new();
        for (index, range) in self.plan.watched.iter().enumerate() {
            let value = read(range);
            if self.values.get(index).is_some_and(|old| old.len() == value.len() && *old != value) {
                changed.push(range.clone());
            }
            values.push(value);
        }
        self.values = values;
        changed
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixStream;

    use super::*;

    #[test]
    fn only_a_new_value_of_mapped_memory_is_a_change() {
        let mut debugger = Debugger::new(UnixStream::pair().unwrap().0, 0);
        debugger.plan.watched.push(8..9);
        let contents = [vec![1], vec![1], vec![2], vec![], vec![3]];
        let changes = contents.map(|content| debugger.update_watched(|_| content.clone()).len());
        assert_eq!(changes, [0, 0, 1, 0, 0]);
    }
}
