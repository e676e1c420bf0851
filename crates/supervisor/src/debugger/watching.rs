//! Notices changes of watched memory.
//!
//! Contents are compared at every stop, so the writes of syscalls count, and writes of the same value do not. Debug
//! registers only cause a stop right after an instruction has written.

use std::io;
use std::ops::Range;

use splitbrain_container::debug_link::{DebugStopCause, watched_words};

use crate::abi::Address;
use crate::debug_registers::{self, CONTROL, STATUS, enable_bit};
use crate::ids::Tid;
use crate::state::Supervisor;

/// The registers to use, if they are free. `spin/` never uses the first, and the second only in a proven cycle.
const BY_PREFERENCE: [usize; 4] = [3, 1, 2, 0];
/// The type and length in [`CONTROL`] for writes to 8 bytes.
const WRITES_TO_WORD: u64 = 0b1001;

/// The debug registers of a thread, for one resumption.
pub struct WatchRegisters {
    tid: Tid,
    control_of_spin: u64,
    is_changed: bool,
}

impl WatchRegisters {
    pub fn set(tid: Tid, watched: &[Range<Address>], breakpoint: Option<Address>) -> io::Result<Self> {
        // Some sandboxes have no debug registers.
        let control_of_spin = debug_registers::read(tid, CONTROL).unwrap_or(0);
        let mut control = control_of_spin;
        let mut free = BY_PREFERENCE.into_iter().filter(|register| control_of_spin & enable_bit(*register) == 0);
        // Without it, the debugger falls back on single steps.
        if let Some(address) = breakpoint
            && let Some(register) = free.next()
            && debug_registers::write(tid, register, address).is_ok()
        {
            control |= enable_bit(register);
        }
        for (register, word) in free.zip(watched_words(watched)) {
            debug_registers::write(tid, register, word)?;
            control |= enable_bit(register) | WRITES_TO_WORD << (16 + 4 * register);
        }
        let is_changed = control != control_of_spin;
        if is_changed {
            debug_registers::write(tid, CONTROL, control)?;
        }
        Ok(Self { tid, control_of_spin, is_changed })
    }

    /// Restores the registers. Returns whether the thread's last debug exception was at a breakpoint of `spin/`.
    pub fn clear(self) -> io::Result<bool> {
        if self.is_changed {
            debug_registers::write(self.tid, CONTROL, self.control_of_spin)?;
        }
        if self.control_of_spin == 0 {
            return Ok(false);
        }
        let hits = debug_registers::read(self.tid, STATUS)?;
        Ok(BY_PREFERENCE
            .into_iter()
            .any(|register| hits >> register & 1 == 1 && self.control_of_spin & enable_bit(register) != 0))
    }
}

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
