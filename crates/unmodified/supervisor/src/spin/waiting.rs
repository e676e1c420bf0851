//! Tells a loop that waits from one that computes, by a window of its instructions. It touches no tracee.
//!
//! A computation ends by itself, so it moves through memory, or compares something that changes: a counter with its
//! bound, or a hash with its target. In a loop that waits, every address and every comparison recurs, whatever it
//! counts on the side. The only exception is a counter that moves away from its bound, or is very far from it.
//!
//! This is no proof: a search for 30 heads in a row looks like a wait. Such a thread is paused too often, which is
//! slow, but a schedule that Linux allows.

use std::collections::{BTreeMap, BTreeSet};

use crate::abi::Address;

/// The lengths of windows. A step takes up to 25 µs in a virtual machine, and few loops need more than the second.
pub const MIN_WINDOW: usize = 1 << 9;
pub const SHORT_WINDOW: usize = 1 << 13;
pub const MAX_WINDOW: usize = 1 << 16;
/// A bound that is so many instructions away is not reached within the default step limit.
const HORIZON: i128 = 500_000_000_000;
/// With more values of one instruction that neither recur nor count, no longer window is tried.
const MAX_IRREGULAR_VALUES: usize = 64;
/// One instruction of an interpreter compares all counters of a loop in turn.
pub const MAX_COUNTERS: usize = 8;
/// Fewer values may rise by chance.
const MIN_COUNTER_VALUES: usize = 8;
/// With fewer, a random branch could decide which instruction is the anchor.
const MIN_ANCHOR_HITS: usize = 24;

/// An instruction in one frame. The stack pointer tells the levels of a recursion apart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct CodePosition {
    pub stack: Address,
    pub address: Address,
}

/// How far a comparison is from its other result.
#[derive(Clone, Copy, Debug)]
pub struct Margin {
    pub difference: i128,
    /// Set in a test for equality, which a counter also meets after it has wrapped around.
    pub modulus: Option<i128>,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct ExecutedInstruction {
    pub position: CodePosition,
    /// The addresses of its operands in memory.
    pub accessed: [Option<Address>; 2],
    /// The comparison on which it depends.
    pub margin: Option<Margin>,
    /// Its input and its result, if it drops the low bits of a number, as a mask, a shift or a division does.
    pub reduction: Option<[u64; 2]>,
    /// The address of the bytecode that it reads, in CPython.
    pub bytecode: Option<Address>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum OperandKind {
    Address,
    Margin { modulus: Option<i128> },
}

pub type ValueSource = (CodePosition, OperandKind);

impl ExecutedInstruction {
    pub fn values(&self) -> impl Iterator<Item = (ValueSource, i128)> + use<> {
        let position = self.position;
        let address = (OperandKind::Address, self.accessed[0].unwrap_or_default().into());
        let margin = self.margin.map(|it| (OperandKind::Margin { modulus: it.modulus }, it.difference));
        std::iter::once(address).chain(margin).map(move |(kind, value)| ((position, kind), value))
    }
}

#[derive(Debug)]
pub enum LoopKind {
    Waits(WaitLoop),
    Computes,
    /// Its laps are regular, but too few to show a counter.
    HasLongLaps,
    /// A longer window may tell.
    Unclear,
}

/// All that a loop does while it waits.
#[derive(Debug, Default)]
pub struct WaitLoop {
    recurring: BTreeSet<(ValueSource, i128)>,
    /// The comparisons of its counters.
    counters: BTreeSet<ValueSource>,
    /// In CPython this identifies the loop better, because each new value of a counter is a new object.
    bytecode: BTreeSet<Address>,
    /// Within so many instructions each instruction has recurred.
    pub lap_steps: usize,
    /// For how many instructions the youngest counter has moved away from its bound.
    pub counter_age: Option<i128>,
}

/// Where in a window a value occurs.
pub struct Occurrences {
    pub first: usize,
    last: usize,
    pub count: usize,
    longest_gap: usize,
}

/// How many instructions a counter is away from its bound, in the future and in the past.
struct Trend {
    remaining: Option<i128>,
    age: Option<i128>,
}

/// A value that does not recur, and the step at which it first occurs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Sample {
    step: usize,
    value: i128,
}

/// One execution of an instruction that drops the low bits of its input.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Reduction {
    step: usize,
    input: u64,
    result: u64,
}

/// Decides whether the instructions of a window wait. Each of their values must recur, or be a counter far from its
/// bound.
pub fn classify(window: &[ExecutedInstruction]) -> LoopKind {
    if hides_counter(window) {
        return LoopKind::Computes;
    }
    let mut found = WaitLoop::default();
    let mut changing = BTreeMap::<_, Vec<_>>::new();
    for ((source, value), seen) in occurrences(window, ExecutedInstruction::values) {
        if seen.recurs_in(window) {
            found.recurring.insert((source, value));
        } else {
            changing.entry(source).or_default().push(Sample { step: seen.first, value });
        }
    }
    let mut is_unclear = false;
    for (source, mut values) in changing {
        values.sort_unstable();
        let Some(trends) = trends_of(source.1, &values) else {
            if values.len() > MAX_IRREGULAR_VALUES {
                return LoopKind::Computes;
            }
            is_unclear = true;
            continue;
        };
        for Trend { remaining, age } in trends {
            match remaining {
                // A short inner loop may only delay the next check.
                Some(steps) if steps < MAX_WINDOW as i128 / 4 => is_unclear = true,
                Some(..HORIZON) => return LoopKind::Computes,
                _ => found.counter_age = found.counter_age.into_iter().chain(age).min(),
            }
        }
        found.counters.insert(source);
    }
    let positions = occurrences(window, |it| [it.position]);
    found.lap_steps = positions.values().map(|it| it.longest_gap).max().unwrap_or(0);
    found.bytecode = window.iter().filter_map(|it| it.bytecode).collect();
    if !is_unclear {
        return LoopKind::Waits(found);
    }
    let laps = positions.values().map(|it| it.count).min();
    match laps {
        Some(2..=MIN_COUNTER_VALUES) => LoopKind::HasLongLaps,
        _ => LoopKind::Unclear,
    }
}

/// Returns whether an instruction turns a counter into a constant, as `n >> 26` does. That changes after the window.
fn hides_counter(window: &[ExecutedInstruction]) -> bool {
    let mut inputs = BTreeMap::<_, Vec<_>>::new();
    for ((position, [input, result]), seen) in occurrences(window, |it| Some((it.position, it.reduction?))) {
        if !seen.recurs_in(window) {
            inputs.entry(position).or_default().push(Reduction { step: seen.first, input, result });
        }
    }
    inputs.into_values().any(|mut uses| {
        uses.sort_unstable();
        let is_monotonic = uses.is_sorted_by_key(|it| it.input) || uses.iter().rev().is_sorted_by_key(|it| it.input);
        let is_result_constant = uses.iter().all(|it| it.result == uses[0].result);
        uses.len() >= MIN_COUNTER_VALUES && is_monotonic && is_result_constant
    })
}

impl Occurrences {
    fn recurs_in(&self, window: &[ExecutedInstruction]) -> bool {
        self.last - self.first >= window.len() / 4
    }
}

/// Returns where in a window each value occurs that `values_of` finds in its instructions.
pub fn occurrences<T: Ord, I: IntoIterator<Item = T>>(
    window: &[ExecutedInstruction],
    values_of: impl Fn(&ExecutedInstruction) -> I,
) -> BTreeMap<T, Occurrences> {
    let mut all = BTreeMap::new();
    for (step, instruction) in window.iter().enumerate() {
        for value in values_of(instruction) {
            let seen = all.entry(value).or_insert(Occurrences { first: step, last: step, count: 0, longest_gap: 0 });
            seen.count += 1;
            seen.longest_gap = seen.longest_gap.max(step - seen.last);
            seen.last = step;
        }
    }
    all
}

/// Explains the values of one instruction as the fewest counters that it compares in turn. Returns their trends.
fn trends_of(kind: OperandKind, values: &[Sample]) -> Option<Vec<Trend>> {
    let OperandKind::Margin { modulus } = kind else { return None };
    // An inner loop has started again within the window.
    let restarts = |pair: &[Sample]| pair[0].value.abs() <= 1 && pair[1].value.abs() > MIN_COUNTER_VALUES as i128;
    if values.windows(2).any(restarts) {
        return Some(vec![Trend { remaining: Some(0), age: None }]);
    }
    let max_counters = MAX_COUNTERS.min(values.len() / MIN_COUNTER_VALUES);
    (1..=max_counters).find_map(|counters| {
        let of_counter = |index| values[index..].iter().copied().step_by(counters).collect::<Vec<_>>();
        (0..counters).map(|index| trend_of(&of_counter(index), modulus)).collect()
    })
}

/// Extrapolates the differences between a counter and its bound. Returns `None` if they are not those of a counter.
fn trend_of(values: &[Sample], modulus: Option<i128>) -> Option<Trend> {
    let [first, second, .., last] = *values else { return None };
    let changes = || values.windows(2).map(|pair| pair[1].value - pair[0].value);
    let steps_for = |distance: i128| distance * (last.step - first.step) as i128 / (last.value - first.value).abs();
    let distance = last.value.abs();
    let moves_away = changes().all(|change| change.signum() == last.value.signum());
    if moves_away {
        // It can meet its bound only by wrapping around.
        let remaining = modulus.map(|modulus| steps_for(modulus - distance));
        return Some(Trend { remaining, age: Some(steps_for(distance)) });
    }
    let is_linear = changes().all(|change| change == second.value - first.value);
    if !is_linear {
        return None;
    }
    Some(Trend { remaining: Some(steps_for(distance)), age: None })
}

impl WaitLoop {
    /// Returns whether a thread that has executed this instruction is still in this loop, if the instruction tells.
    pub fn includes(&self, instruction: &ExecutedInstruction) -> Option<bool> {
        if !self.bytecode.is_empty() {
            return instruction.bytecode.map(|address| self.bytecode.contains(&address));
        }
        Some(instruction.values().all(|value| self.recurring.contains(&value) || self.counters.contains(&value.0)))
    }

    /// Returns whether a later window shows the same loop. One that compares `i / 1000` has moved on.
    pub fn is_continued_by(&self, later: &Self) -> bool {
        // A rare value may be missing from either window, but none may have replaced another.
        let with_lost_value: BTreeSet<_> =
            self.recurring.difference(&later.recurring).map(|(source, _)| source).collect();
        let mut new_values = later.recurring.difference(&self.recurring);
        new_values.all(|(source, _)| !with_lost_value.contains(source))
    }
}

/// Returns the instruction at which a thread pauses, if the window is long enough to tell: the first of the most
/// frequent ones in the outermost frame. There, the functions that the loop calls hold no lock.
pub fn anchor_of(window: &[ExecutedInstruction]) -> Option<Address> {
    // Only whole laps count, so that the ends of the window do not matter.
    let rarest = occurrences(window, |it| [it.position]).into_values().min_by_key(|it| it.count)?;
    let mut counts = BTreeMap::<_, usize>::new();
    let outermost = window.iter().map(|it| it.position.stack).max()?;
    for instruction in window[rarest.first..rarest.last].iter().filter(|it| it.position.stack == outermost) {
        *counts.entry(instruction.position.address).or_default() += 1;
    }
    let most = *counts.values().max()?;
    let has_enough_laps = most >= MIN_ANCHOR_HITS && rarest.count > MIN_COUNTER_VALUES;
    if !has_enough_laps && window.len() != MAX_WINDOW {
        return None;
    }
    // A rare round may take another path.
    let tolerance = most / 16;
    counts.into_iter().find(|(_, count)| count + tolerance >= most).map(|(address, _)| address)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(stack: Address, address: Address) -> ExecutedInstruction {
        ExecutedInstruction {
            position: CodePosition { stack, address },
            accessed: [None; 2],
            margin: None,
            reduction: None,
            bytecode: None,
        }
    }

    fn comparing(modulus: Option<i128>, margin_in_round: impl Fn(i128) -> i128) -> LoopKind {
        let margin = |round| Some(Margin { difference: margin_in_round(round), modulus });
        classify(&Vec::from_iter((0..1_024).map(|round| ExecutedInstruction { margin: margin(round), ..at(0, 1) })))
    }

    fn scrambled(round: i128) -> i128 {
        (round + 1_000).pow(5) % 1_000_000_007
    }

    #[test]
    fn a_loop_waits_if_no_comparison_gets_anywhere() {
        let loops: [fn(i128) -> i128; 6] = [
            |_| 1,
            |round| round % 50 - 49,
            |round| scrambled(round) % 3,
            |round| 5 + round,
            |round| round - 2 * HORIZON,
            |round| 5 + round + round % 2 * 9_000,
        ];
        for (index, margins) in loops.into_iter().enumerate() {
            assert!(matches!(comparing(None, margins), LoopKind::Waits(_)), "loop {index}");
        }
    }

    #[test]
    fn bounds_and_searches_are_computations() {
        let loops: [fn(i128) -> i128; 6] = [
            |round| round - 10_000_000_000,
            |round| 1_000_000 - round / 4,
            |round| round * round - (1 << 62),
            scrambled,
            |round| if round % 10 == 0 { round - 1_000_000 } else { round % 10 },
            |round| if round % 2 == 0 { round + 5 } else { round - 1_000_000 },
        ];
        for (index, margins) in loops.into_iter().enumerate() {
            assert!(matches!(comparing(None, margins), LoopKind::Computes), "loop {index}");
        }
        assert!(matches!(comparing(Some(1 << 32), |round| 5 + round), LoopKind::Computes));
    }

    #[test]
    fn an_inner_loop_or_a_rare_value_needs_a_longer_window() {
        let loops: [fn(i128) -> i128; 3] = [
            |round| round - 2_000,
            |round| (round + 1_500) % 2_000 - 1_999,
            |round| (round + 1).trailing_zeros().into(),
        ];
        for (index, margins) in loops.into_iter().enumerate() {
            assert!(matches!(comparing(None, margins), LoopKind::Unclear), "loop {index}");
        }
    }

    #[test]
    fn a_counter_that_a_shift_hides_is_a_computation() {
        let reducing = |reduce: fn(u64) -> u64| {
            let step = |count| ExecutedInstruction { reduction: Some([count, reduce(count)]), ..at(0, 1) };
            classify(&Vec::from_iter((0..1_024).map(step)))
        };
        assert!(matches!(reducing(|count| count >> 26), LoopKind::Computes));
        assert!(matches!(reducing(|count| count % 4), LoopKind::Waits(_)));
    }

    #[test]
    fn a_scan_of_memory_is_a_computation() {
        let scan = (0..1_024).map(|address| ExecutedInstruction { accessed: [Some(address), None], ..at(0, 1) });
        assert!(matches!(classify(&Vec::from_iter(scan)), LoopKind::Computes));
    }

    #[test]
    fn a_value_that_changes_between_two_windows_is_progress() {
        let [LoopKind::Waits(first), LoopKind::Waits(same), LoopKind::Waits(other)] =
            [7, 7, 6].map(|margin| comparing(None, |_| margin))
        else {
            panic!("a constant comparison waits")
        };
        assert!(first.is_continued_by(&same) && !first.is_continued_by(&other));
    }

    #[test]
    fn the_anchor_is_the_same_wherever_a_window_begins() {
        let two_rounds = [at(9, 30), at(1, 2), at(1, 2), at(9, 20), at(9, 10), at(9, 30), at(1, 2), at(9, 20)];
        let path = two_rounds.repeat(200);
        for start in 0..two_rounds.len() {
            assert_eq!(anchor_of(&path[start..][..1_021]), Some(20));
        }
        assert_eq!(anchor_of(&path[..80]), None);
    }
}
