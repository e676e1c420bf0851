//! Lets time pass in a loop that multiplies its work until the clock shows a difference, as the start of .NET does.
//!
//! Computing takes no time, so the work would grow without end. Every few reads of the clock, the thread's registers
//! and the top of its stack are sampled. A number there that grows by a constant factor, with no syscall in between,
//! is the amount of work. The samples count as no stop, so other programs keep their schedule.
//!
//! Deliberately missing: factors that are no whole numbers, and amounts on the heap; but see `heap_calibration.rs`.

use nix::libc;
use splitbrain_sys::syscall_hook::SAMPLED_STACK_BYTES;

use crate::abi::Address;
use crate::process::Process;
use crate::registers::Registers;
use crate::spin::state::{GrowingWork, HeapSamples, HookSampling, ProcessSpin, StackSample, WorkSamples};
use crate::time::{MILLISECOND, Nanoseconds};

/// Programs mostly calibrate at their start, so the first samples of a process are closer together.
const EARLY_SAMPLES: u64 = 128;
const READS_PER_EARLY_SAMPLE: u64 = 4;
/// A round has one to four reads, so all samples are at the same one.
const READS_PER_SAMPLE: u64 = 12;
/// A loop with more samples and no syscall only polls the clock.
const MAX_SAMPLES_IN_A_ROW: u64 = 32;
/// Backoffs double too, but stop below this.
const MIN_WORK: u32 = 1 << 18;
/// Benchmarks also time growing sizes, but end by themselves. Up to this amount they still take no time.
const MAX_FREE_WORK: u32 = 1 << 22;
/// The pauses grow fourfold with the work, from a millisecond to a second.
const MAX_GROWTHS: u32 = 5;
/// A calibration is mostly repeated, so the pauses continue for so many reads, if these come from nearby frames.
const READS_AFTER_GROWTH: u32 = 64;
const MAX_STACK_DISTANCE: u64 = 256;

impl ProcessSpin {
    /// Returns after how many reads of the clock the next sample is taken.
    pub fn reads_per_sample(&self, is_go: bool) -> u64 {
        match self.calibration.work {
            Some(_) => 1,
            None if self.has_stopped_sampling() => u64::MAX,
            None if self.calibration.samples < EARLY_SAMPLES => READS_PER_EARLY_SAMPLE,
            // Its scheduler reads the clock so often that samples would cost a tenth of a run.
            None if is_go => u64::MAX,
            None => READS_PER_SAMPLE,
        }
    }

    /// Returns whether there are no more samples until the next syscall.
    pub fn has_stopped_sampling(&self) -> bool {
        self.calibration.samples_in_a_row >= MAX_SAMPLES_IN_A_ROW
    }
}

impl Process {
    /// Returns `None` unless the next sample is certain to cause no pause, and to keep the interval between samples.
    pub fn hook_sampling(&self) -> Option<HookSampling> {
        let calibration = &self.spin.calibration;
        // Growth shows only in the third sample.
        let cannot_pause = calibration.work.is_none() && calibration.samples_in_a_row < 2;
        let has_fixed_interval = calibration.samples >= EARLY_SAMPLES && !self.is_go;
        let sampling = HookSampling { reads_per_sample: READS_PER_SAMPLE, max_reads: self.vdso_clock.max_reads };
        (cannot_pause && has_fixed_interval).then_some(sampling)
    }

    /// Adds a sample that the program has taken after so many reads. Returns `false` if it was not allowed to.
    pub fn add_sample_of_hook(&mut self, reads: u64, sample: &StackSample) -> bool {
        if self.hook_sampling().is_none() {
            return false;
        }
        self.spin.calibration.add(sample.stack, sample.words());
        self.vdso_clock.reads = reads;
        self.vdso_clock.next_sample = reads.saturating_add(READS_PER_SAMPLE);
        true
    }
}

impl StackSample {
    fn words(&self) -> Vec<u32> {
        let registers = self.callee_saved.iter().map(|value| *value as u32);
        registers.chain(self.top.as_chunks().0.iter().map(|word| u32::from_le_bytes(*word))).collect()
    }
}

impl WorkSamples {
    /// Adds a sample. Returns how long the thread pauses, if so.
    fn add(&mut self, stack: Address, sample: Vec<u32>) -> Option<Nanoseconds> {
        self.samples += 1;
        self.samples_in_a_row += 1;
        if let Some(work) = &mut self.work {
            if work.reads_left > 0 {
                return work.pause_at(stack, &sample);
            }
            *self = Self::default();
        }
        let [first, second] = std::mem::take(&mut self.last_samples);
        let amounts = first.iter().zip(&second).zip(&sample);
        let index = amounts.map(|((first, second), third)| [*first, *second, *third]).position(is_growing);
        self.work = index.map(|index| GrowingWork {
            index,
            amount: sample[index],
            stack,
            growths: 0,
            is_excessive: sample[index] > MAX_FREE_WORK,
            has_just_grown: true,
            reads_left: READS_AFTER_GROWTH,
        });
        self.last_samples = [second, sample];
        self.work.as_ref()?.is_excessive.then_some(MILLISECOND)
    }
}

impl GrowingWork {
    /// Follows the amount of work in a sample with this stack pointer. Returns how long the thread pauses, if so.
    fn pause_at(&mut self, stack: Address, sample: &[u32]) -> Option<Nanoseconds> {
        self.reads_left -= 1;
        if stack.abs_diff(self.stack) > MAX_STACK_DISTANCE {
            return None;
        }
        if stack == self.stack {
            let amount = *sample.get(self.index)?;
            let has_grown = amount / 2 >= self.amount.max(MIN_WORK);
            if has_grown && self.is_excessive {
                self.growths = (self.growths + 1).min(MAX_GROWTHS);
            } else if !has_grown && !self.has_just_grown {
                // A long pause covers one round. What the thread does after the loop must not get any.
                self.growths = 0;
            }
            self.amount = amount;
            self.has_just_grown = has_grown;
            self.is_excessive |= self.has_just_grown && amount > MAX_FREE_WORK;
        }
        self.is_excessive.then_some(MILLISECOND << (2 * self.growths))
    }
}

/// Returns whether three amounts grow by the same whole factor, to more than a backoff would.
fn is_growing([first, second, third]: [u32; 3]) -> bool {
    let factor = second.checked_div(first).unwrap_or(0);
    first > 1
        && factor >= 4
        && third >= MIN_WORK
        && first * factor == second
        && second.checked_mul(factor) == Some(third)
}

/// Counts a read of a clock without the vDSO. Returns how long the thread pauses, if so.
pub(super) fn count_read(process: &mut Process, syscall: &Registers) -> Option<Nanoseconds> {
    process.spin.calibration.reads_by_syscall += 1;
    let interval = process.spin.reads_per_sample(process.is_go);
    if !process.spin.calibration.reads_by_syscall.is_multiple_of(interval) {
        return None;
    }
    sample_work(process, syscall)
}

/// Samples the registers and the top of the stack. Returns how long the thread pauses, if so.
pub(super) fn sample_work(process: &mut Process, registers: &Registers) -> Option<Nanoseconds> {
    let stack = if process.is_go { registers.goroutine_sp() } else { registers.sp() };
    let top = process.memory.peek_bytes(stack, SAMPLED_STACK_BYTES);
    let sample = StackSample { stack, callee_saved: registers.callee_saved(), top };
    process.spin.calibration.add(stack, sample.words())
}

/// Starts the samples again at any syscall but a read of a clock.
pub(super) fn note_syscall(process: &mut Process, number: i64) {
    if matches!(number, libc::SYS_clock_gettime | libc::SYS_gettimeofday | libc::SYS_getrusage) {
        return;
    }
    if process.spin.heap_samples.reads > 0 {
        process.spin.heap_samples = HeapSamples::default();
    }
    let had_stopped = process.spin.has_stopped_sampling();
    // Threads that poll the clock pass the GIL around.
    if had_stopped && number == libc::SYS_futex {
        return;
    }
    let calibration = &mut process.spin.calibration;
    calibration.samples_in_a_row = 0;
    calibration.reads_by_syscall = 0;
    calibration.last_samples = Default::default();
    // Pauses continue, because a JIT compiler may run between two calibrations.
    calibration.work.take_if(|work| !work.is_excessive);
    if had_stopped {
        process.load_vdso_reads();
        process.schedule_sample();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pauses_ms(amounts: &[u32]) -> Vec<u64> {
        let mut calibration = WorkSamples::default();
        amounts.iter().map(|amount| calibration.add(0, vec![7, *amount]).unwrap_or(0) / MILLISECOND).collect()
    }

    #[test]
    fn pauses_grow_until_the_work_starts_anew() {
        let amounts = [100, 10_000, 1_000_000, 1_000_000, 10_000_000, 10_000_000, 100_000_000, 10, 10];
        assert_eq!(pauses_ms(&amounts), [0, 0, 0, 0, 1, 1, 4, 4, 1]);
    }

    #[test]
    fn small_constant_linear_and_irregular_amounts_cause_no_pause() {
        for amounts in [[4, 64, 1_024], [1 << 24; 3], [1 << 24, 2 << 24, 3 << 24], [1_000, 100_000, 10_000_001], [0; 3]]
        {
            assert_eq!(pauses_ms(&amounts), [0; 3]);
        }
    }
}
