//! Looks for progress in the instructions of a few rounds of a loop. It touches no tracee.
//!
//! `waiting.rs` has to be sure that a loop waits, and steps through as many rounds as that takes. Rounds with syscalls
//! are too long for that, so this file ranks what six of them show.

use std::collections::BTreeMap;

use crate::spin::waiting::{ExecutedInstruction, MAX_COUNTERS, OperandKind, ValueSource, occurrences};

/// Fewer values of one instruction may be new because the window is short, or because the clock has moved.
const MIN_NEW_VALUES: usize = 4;
/// A shorter loop may be one pass over the sockets or files for which the thread waits.
const MIN_ROUNDS_OF_WORK: i128 = 64;
/// Go's allocator counts up to this.
const MAX_OBJECTS_PER_GO_SPAN: i128 = 1_024;
/// V8 keeps a small integer in the upper half of a word.
const ONE_IN_V8: i128 = 1 << 32;
/// A bound that is so many instructions away ends no loop in practice.
const HORIZON: i128 = 100_000_000_000;

/// What a window shows, from the least sign of progress to the greatest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Evidence {
    /// All addresses and comparisons recur, except for counters without a bound.
    #[default]
    Waits,
    /// Nothing changes that the allocator of a garbage collector would not change too.
    Allocates,
    /// The loop uses new memory, or compares new values.
    Changes,
    /// A pointer or another value approaches a bound, which may be the end of one buffer of many.
    Approaches,
    /// It counts its rounds towards a bound, or computes for long between two polls.
    Works,
}

/// Where a program puts the objects that it needs for one round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Heap {
    /// In the memory that the last round has freed.
    Reused,
    /// In new memory, until a garbage collection.
    Collected,
    Go,
}

impl Heap {
    /// Returns what is left of evidence that an allocator could have caused.
    fn discount(self, evidence: Evidence) -> Evidence {
        if self == Self::Reused { evidence } else { Evidence::Allocates }
    }
}

/// A value that occurs only once at its instruction.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct NewValue {
    step: usize,
    value: i128,
}

/// Returns the greatest evidence in a window.
pub(super) fn evidence_in(window: &[ExecutedInstruction], heap: Heap) -> Evidence {
    let mut new_values = BTreeMap::<ValueSource, Vec<NewValue>>::new();
    for ((source, value), seen) in occurrences(window, ExecutedInstruction::values) {
        if seen.count == 1 {
            new_values.entry(source).or_default().push(NewValue { step: seen.first, value });
        }
    }
    let mut greatest = Evidence::Waits;
    for ((_, kind), mut values) in new_values {
        values.sort_unstable();
        // An inner loop that runs once, as in a garbage collection, says nothing about the outer one.
        let span = values[values.len() - 1].step - values[0].step;
        if values.len() < MIN_NEW_VALUES || span < window.len() / 2 {
            continue;
        }
        let evidence = match kind {
            OperandKind::Address => heap.discount(Evidence::Changes),
            OperandKind::Margin { .. } => evidence_of_comparison(&values, heap),
        };
        greatest = greatest.max(evidence);
    }
    greatest
}

/// Explains the margins of one instruction as the fewest counters that it compares in turn, as an interpreter does.
fn evidence_of_comparison(margins: &[NewValue], heap: Heap) -> Evidence {
    let max_counters = MAX_COUNTERS.min(margins.len() / MIN_NEW_VALUES);
    for counters in 1..=max_counters {
        let of_counter = |index: usize| {
            let margins: Vec<_> = margins[index..].iter().copied().step_by(counters).collect();
            evidence_of_counter(&margins, heap)
        };
        if let Some(all) = (0..counters).map(of_counter).collect::<Option<Vec<_>>>() {
            return all.into_iter().max().unwrap_or_default();
        }
    }
    Evidence::Changes
}

/// Returns `None` unless the margins change by a constant.
fn evidence_of_counter(margins: &[NewValue], heap: Heap) -> Option<Evidence> {
    let [first, second, .., last] = *margins else { return None };
    let change = second.value - first.value;
    if margins.windows(2).any(|pair| pair[1].value - pair[0].value != change) {
        return None;
    }
    let remaining_steps = -last.value * (last.step - first.step) as i128 / (last.value - first.value);
    if !(0..HORIZON).contains(&remaining_steps) {
        return Some(Evidence::Waits);
    }
    let counts_rounds = change.abs() == 1 || change.abs() == ONE_IN_V8;
    let min_rounds = if heap == Heap::Go { MAX_OBJECTS_PER_GO_SPAN } else { MIN_ROUNDS_OF_WORK };
    if counts_rounds && -last.value / change > min_rounds {
        return Some(Evidence::Works);
    }
    let is_far = -last.value / change > MIN_ROUNDS_OF_WORK;
    Some(heap.discount(if is_far { Evidence::Approaches } else { Evidence::Changes }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spin::waiting::Margin;

    fn comparing(margin_at: fn(i128) -> i128) -> Vec<ExecutedInstruction> {
        let margin = |step| Some(Margin { difference: margin_at(step), modulus: None });
        (0..10).map(|step| ExecutedInstruction { margin: margin(step), ..ExecutedInstruction::default() }).collect()
    }

    fn evidence(margin_at: fn(i128) -> i128) -> Evidence {
        evidence_in(&comparing(margin_at), Heap::Reused)
    }

    #[test]
    fn recurring_values_and_counters_without_a_bound_are_no_progress() {
        assert_eq!(evidence(|step| step % 3), Evidence::Waits);
        assert_eq!(evidence(|step| step + 5), Evidence::Waits);
        assert_eq!(evidence(|step| step - 2 * HORIZON), Evidence::Waits);
    }

    #[test]
    fn a_counter_with_a_bound_is_work_also_among_others() {
        assert_eq!(evidence(|step| step - 500), Evidence::Works);
        assert_eq!(evidence(|step| if step % 2 == 0 { step } else { 500 - step / 2 }), Evidence::Works);
    }

    #[test]
    fn what_an_allocator_does_too_is_weak_evidence() {
        assert_eq!(evidence(|step| 16 * (step - 109)), Evidence::Approaches);
        assert_eq!(evidence_in(&comparing(|step| step - 109), Heap::Go), Evidence::Allocates);
        assert_eq!(evidence_in(&comparing(|step| 16 * (step - 109)), Heap::Collected), Evidence::Allocates);
        assert_eq!(evidence(|step| step.pow(5)), Evidence::Changes);
        let access =
            |address| ExecutedInstruction { accessed: [Some(address), None], ..ExecutedInstruction::default() };
        assert_eq!(evidence_in(&Vec::from_iter((0..5).map(access)), Heap::Reused), Evidence::Changes);
    }

    #[test]
    fn an_inner_loop_that_runs_once_is_no_evidence() {
        assert_eq!(evidence(|step| (step - 4).min(0)), Evidence::Waits);
    }
}
