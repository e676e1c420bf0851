//! Checks registers whose writes all have different values. A read then shows which write it found, a compare-and-set
//! shows which one it replaced, and no order has to be tried.
//!
//! A write, the compare-and-sets that follow on it and the reads of their values are a chain: they take effect in a
//! known order, with nothing between them. If one of them has ended before another one began, the register certainly
//! held the chain from the first end to the last invocation, and no two such intervals may overlap. Otherwise there is
//! a time at which all of them were in progress, and a part of that time must lie outside the intervals of other
//! chains. Source: Gibbons and Korach 1997, "Testing Shared Memories".
//!
//! Deliberately missing: compare-and-sets that failed. They do not show which value they found.

use crate::consistency::key::{Candidate, Found, KeyHistory};
use crate::consistency::operation::HistoryAction;

/// What operations do with one value.
#[derive(Clone, Default)]
struct ValueUse {
    /// The operation that writes the value.
    writer: Option<usize>,
    /// Whether that has certainly taken effect.
    is_held: bool,
    /// The value that replaces this one by a compare-and-set.
    successor: Option<usize>,
    /// The first read of the value: the head of a linked list, which continues in `next_read`.
    first_read: Option<usize>,
}

/// A chain, with its operations as a range of a list.
struct Chain {
    operations: std::ops::Range<usize>,
    /// The line of the first end among these operations; `None` for the initial value, which was there before
    /// everything else.
    first_end: Option<u64>,
    /// The line of the last invocation among these operations.
    last_begin: Option<u64>,
}

impl Chain {
    /// Returns whether the register certainly held the chain for some time: from the first end to the last invocation.
    fn is_held(&self) -> bool {
        self.first_end <= self.last_begin
    }
}

/// Searches for an order of all operations but the compare-and-sets that failed. Returns `None` if there are appends or
/// additions, or writes of the same value: then another search must check them.
pub(super) fn search(history: &KeyHistory<'_>) -> Option<Found> {
    let operations = history.operations.as_slice();
    // The last entry is that of the initial value.
    let initial = history.texts.len();
    let mut uses = vec![ValueUse::default(); initial + 1];
    for (index, operation) in operations.iter().enumerate() {
        match operation.action {
            HistoryAction::Write(value) | HistoryAction::Replace(_, value) => {
                if uses[*value].writer.is_some() {
                    return None;
                }
                uses[*value].writer = Some(index);
            }
            HistoryAction::Read(_) | HistoryAction::Differs(_) => {}
            HistoryAction::ReadAll(_) | HistoryAction::Append(_) | HistoryAction::Add(_) => return None,
        }
    }
    // Prepending the reads in reverse leaves the list of each value in the order of invocations.
    let mut next_read = vec![None; operations.len()];
    for (index, operation) in operations.iter().enumerate().rev() {
        let HistoryAction::Read(found) = operation.action else { continue };
        let value = match *found {
            Some(value) if !history.texts[value].is_empty() => value,
            // An empty text may be the initial value or a written one, so this read does not show which.
            Some(empty) if uses[empty].writer.is_some() => return None,
            Some(_) | None => initial,
        };
        next_read[index] = uses[value].first_read;
        uses[value].first_read = Some(index);
    }
    match linearize(operations, &mut uses, &next_read) {
        Some(order) => Some(Found::Order(order)),
        None => Some(Found::Nothing),
    }
}

/// Returns a valid order of the operations, if there is one. The last entry of `uses` is that of the initial value.
fn linearize(operations: &[Candidate<'_>], uses: &mut [ValueUse], next_read: &[Option<usize>]) -> Option<Vec<usize>> {
    let initial = uses.len() - 1;
    link(operations, &mut uses[..initial])?;
    let (chains, list) = chains(operations, uses, next_read)?;
    order(chains, &list)
}

/// Records which values were certainly held, and their successors. A write of unknown outcome whose value nobody found
/// may never have taken effect. Returns `None` if a value was found that nobody wrote, or was replaced twice.
fn link(operations: &[Candidate<'_>], uses: &mut [ValueUse]) -> Option<()> {
    for mut value in 0..uses.len() {
        let is_acknowledged = uses[value].writer.is_some_and(|writer| operations[writer].ended.is_some());
        if !is_acknowledged && uses[value].first_read.is_none() {
            continue;
        }
        // If a compare-and-set wrote the value, then the register also held the value that it replaced.
        while !uses[value].is_held {
            uses[value].is_held = true;
            let writer = uses[value].writer?;
            let HistoryAction::Replace(from, _) = operations[writer].action else { break };
            if uses[*from].successor.is_some() {
                return None;
            }
            uses[*from].successor = Some(value);
            value = *from;
        }
    }
    Some(())
}

/// Returns all chains, and the list of their operations. Returns `None` if the order within a chain contradicts real
/// time, or if compare-and-sets replace each other's values in a cycle.
fn chains(
    operations: &[Candidate<'_>],
    uses: &[ValueUse],
    next_read: &[Option<usize>],
) -> Option<(Vec<Chain>, Vec<usize>)> {
    let mut chains = Vec::new();
    let mut list = Vec::with_capacity(operations.len());
    let mut unchained = uses.iter().filter(|value| value.is_held).count();
    for (number, first) in uses.iter().enumerate() {
        let is_initial = number == uses.len() - 1;
        let is_written = first.writer.is_some_and(|one| matches!(operations[one].action, HistoryAction::Write(_)));
        let starts_chain = is_initial || (first.is_held && is_written);
        if !starts_chain {
            continue;
        }
        let start = list.len();
        for value in std::iter::successors(Some(first), |value| Some(&uses[value.successor?])) {
            if value.is_held {
                unchained -= 1;
            }
            if let Some(writer) = value.writer {
                list.push(writer);
            }
            list.extend(std::iter::successors(value.first_read, |read| next_read[*read]));
        }
        // Only the initial value keeps `None`, which is less than every line.
        let mut first_end = if is_initial { None } else { Some(u64::MAX) };
        let mut last_begin = None;
        for operation in list[start..].iter().map(|index| &operations[*index]) {
            let end = Some(operation.ended.unwrap_or(u64::MAX));
            if end < last_begin {
                return None;
            }
            first_end = first_end.min(end);
            last_begin = last_begin.max(Some(operation.begun));
        }
        chains.push(Chain { operations: start..list.len(), first_end, last_begin });
    }
    // A value that was held, and that no chain reaches, comes from a cycle of compare-and-sets.
    if unchained > 0 {
        return None;
    }
    Some((chains, list))
}

/// Returns an order of the operations of these chains, if there is one.
fn order(chains: Vec<Chain>, list: &[usize]) -> Option<Vec<usize>> {
    let (mut held, mut others): (Vec<_>, Vec<_>) = chains.into_iter().partition(Chain::is_held);
    held.sort_by_key(|chain| chain.first_end);
    // The register cannot hold two values at once.
    if held.windows(2).any(|pair| pair[1].first_end < pair[0].last_begin) {
        return None;
    }
    others.sort_by_key(|chain| chain.last_begin);
    let mut order = Vec::with_capacity(list.len());
    let mut held = held.into_iter().peekable();
    let mut held_until = None;
    for chain in others {
        while let Some(earlier) = held.next_if(|held| held.first_end < chain.last_begin) {
            held_until = earlier.last_begin;
            order.extend(&list[earlier.operations]);
        }
        // While this chain could take effect, the register always held another one.
        if chain.first_end < held_until {
            return None;
        }
        order.extend(&list[chain.operations]);
    }
    order.extend(held.flat_map(|chain| &list[chain.operations]));
    Some(order)
}
