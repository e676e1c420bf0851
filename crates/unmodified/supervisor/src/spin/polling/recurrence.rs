//! Checks whether the registers and all memory of a polling thread recur while its clock stands still.
//!
//! Such a thread certainly waits. The check costs a few copies of its memory, which is far less than a whole window does.

use crate::arch::GeneralRegisters;
use crate::ids::Tid;
use crate::memory::UserMemory;
use crate::registers::Registers;
use crate::spin::snapshot::{MemorySnapshot, written_pages};

/// The vDSO stops after so many reads. A round has one to four, so all stops are at the same one.
pub(super) const READS_PER_POLL: u64 = 12;
/// In the first polls, the thread replaces the earlier times that it has stored.
const FIRST_POLL: usize = 16;
const LAST_POLL: usize = 64;
const MAX_COMPARISONS: usize = 4;

#[derive(Default)]
pub(super) struct RecurrenceCheck {
    polls: usize,
    comparisons: usize,
    first: Option<(GeneralRegisters, MemorySnapshot)>,
}

impl RecurrenceCheck {
    /// Adds a stop at a poll. Returns whether the state recurs, once that is decided. `are_equal` compares two
    /// copies of the memory.
    pub fn add_poll(
        &mut self,
        tid: Tid,
        registers: &Registers,
        memory: UserMemory<'_>,
        are_equal: impl Fn(&MemorySnapshot, &MemorySnapshot) -> bool,
    ) -> Option<bool> {
        self.polls += 1;
        if self.polls > LAST_POLL || self.comparisons == MAX_COMPARISONS {
            return Some(false);
        }
        let has_other_registers = self.first.as_ref().is_some_and(|(first, _)| *first != registers.general());
        if self.polls < FIRST_POLL || has_other_registers {
            return None;
        }
        let Some(pages) = written_pages(tid) else { return Some(false) };
        let memory = MemorySnapshot::of(memory, &pages);
        let Some((_, first)) = &self.first else {
            self.first = Some((registers.general(), memory));
            return None;
        };
        self.comparisons += 1;
        are_equal(first, &memory).then_some(true)
    }
}
