//! Lets CPU time pass in a Python loop that multiplies its work until the CPU clock shows a difference.
//!
//! `calibration.rs` looks for the amount of work on the stack, but Python keeps it in a new object in each round. So
//! this compares the memory of successive rounds, and looks for a number that is a multiple of the one before.

use std::collections::BTreeSet;

use crate::ids::Tid;
use crate::spin::runtimes::runtime_of;
use crate::spin::snapshot::{MemorySnapshot, written_pages};
use crate::spin::state::{HeapSamples, LoopRuntime};
use crate::tasks::Tasks;
use crate::time::{MILLISECOND, Nanoseconds};

/// Copying memory is slow, so it begins only after so many reads without a syscall, and ends after so many copies.
const FREE_READS: u32 = 6;
const MAX_SAMPLES: u32 = 48;
/// A round has one or two reads.
const READS_PER_SAMPLE: u32 = 2;
const MAX_FACTOR: u32 = 16;
/// Smaller numbers may be multiples of each other by chance.
const MIN_WORK: u32 = 1 << 16;
/// A round that changes more words is no calibration.
const MAX_CHANGED_WORDS: usize = 1 << 14;
/// The pauses grow fourfold with the work, from a millisecond to a second.
const MAX_GROWTHS: u32 = 6;

/// Counts a read of a CPU clock. Returns how long the thread pauses, if so.
pub(super) fn count_cpu_read(tasks: &mut Tasks, tid: Tid) -> Option<Nanoseconds> {
    let spin = &mut tasks.process_of_mut(tid).spin;
    spin.heap_samples.reads = spin.heap_samples.reads.saturating_add(1);
    let reads = spin.heap_samples.reads;
    if reads <= FREE_READS || spin.heap_sample_count == MAX_SAMPLES || *runtime_of(tasks, tid) != LoopRuntime::Cpython {
        return None;
    }
    let process = tasks.process_of_mut(tid);
    if reads.is_multiple_of(READS_PER_SAMPLE) {
        process.spin.heap_sample_count += 1;
        let memory = MemorySnapshot::of(process.memory.as_user(tid), &written_pages(tid)?);
        process.spin.heap_samples.add(memory);
    }
    let earlier_growths = process.spin.heap_samples.growths.checked_sub(1)?;
    Some(MILLISECOND << (2 * earlier_growths))
}

impl HeapSamples {
    fn add(&mut self, memory: MemorySnapshot) {
        // The lowest digit of an integer is in the lower half of a word.
        let changed = self.memory.differences(&memory).take(MAX_CHANGED_WORDS);
        let third: BTreeSet<_> = changed.map(|word| word.new as u32).collect();
        let [first, second] = std::mem::take(&mut self.new_numbers);
        let has_grown_by = |amount: u32, factor: u32| {
            amount.is_multiple_of(factor * factor)
                && second.contains(&(amount / factor))
                && first.contains(&(amount / factor / factor))
        };
        let mut amounts = third.range(MIN_WORK..).filter(|amount| !second.contains(amount));
        let has_grown = amounts.any(|amount| (2..=MAX_FACTOR).any(|factor| has_grown_by(*amount, factor)));
        self.growths = if has_grown { (self.growths + 1).min(MAX_GROWTHS) } else { 0 };
        self.new_numbers = [second, third];
        self.memory = memory;
    }
}
