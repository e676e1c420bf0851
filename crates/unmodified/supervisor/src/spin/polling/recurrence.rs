//! Checks whether the registers and all memory of a polling thread recur while its clock stands still.
//!
//! Such a thread certainly waits. The check costs a few copies of its memory, which is far less than a whole window does.

use crate::arch::GeneralRegisters;
use crate::ids::Tid;
use crate::process::{Process, SCRATCH_BYTES};
use crate::registers::Registers;
use crate::spin::probe::visible_changes;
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
    /// Adds a stop at a poll. Returns whether the state recurs, once that is decided.
    pub fn add_poll(&mut self, process: &Process, tid: Tid, registers: &Registers) -> Option<bool> {
        self.polls += 1;
        if self.polls > LAST_POLL || self.comparisons == MAX_COMPARISONS {
            return Some(false);
        }
        let has_other_registers = self.first.as_ref().is_some_and(|(first, _)| *first != registers.general());
        if self.polls < FIRST_POLL || has_other_registers {
            return None;
        }
        let Some(pages) = written_pages(tid) else { return Some(false) };
        let memory = MemorySnapshot::of(process.memory.as_user(tid), &pages);
        let Some((_, first)) = &self.first else {
            self.first = Some((registers.general(), memory));
            return None;
        };
        self.comparisons += 1;
        // The vDSO counts its reads there.
        let scratch = process.scratch..process.scratch + SCRATCH_BYTES;
        let changes = visible_changes(process, first, &memory, registers.sp());
        changes.is_some_and(|it| it.words.iter().all(|word| scratch.contains(&word.address))).then_some(true)
    }
}
