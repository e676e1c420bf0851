//! Checks whether the operations on one key are linearizable, and finds the first response that nothing explains.
//!
//! A search is slowest if no order exists, because it then tries them all. So the checks that need no search run
//! first. If they find an invalid result, only the history before that result is searched.

use crate::consistency::key::{Budget, Found, KeyHistory, NumberedKey};
use crate::consistency::operation::{HistoryAction, ModelName};
use crate::consistency::search::search;
use crate::consistency::{counter, ordered, register};

/// Whether an order explains all responses on a key. Operations are named by their indices.
#[derive(Debug)]
pub(super) enum KeyVerdict {
    Order(Vec<usize>),
    /// The response of this operation is the first that nothing explains. With it comes what [`order_before`] returns,
    /// if that was found on the way.
    NoneFor(usize, Option<Vec<usize>>),
    /// Nothing explains all responses up to that of this operation. The budget did not suffice to find the first.
    NoneUpTo(usize),
    TooLarge,
}

/// Checks the operations on a key.
pub(super) fn check_key(key: &NumberedKey<'_>, budget: &Budget<'_>) -> KeyVerdict {
    let all = key.until(u64::MAX);
    let wrong = match infer_order(&all) {
        Some(Found::Order(order)) => return KeyVerdict::Order(original_indices(&all, order)),
        Some(_) => first_inferred_violation(key, &all, budget),
        None if key.model == ModelName::Counter => {
            counter::read_out_of_bounds(&all).map(|read| all.operations[read].index)
        }
        None => match unwritten_read(&all) {
            Some(index) => return KeyVerdict::NoneFor(index, None),
            None => None,
        },
    };
    let Some(wrong) = wrong else {
        return match search(&all, budget) {
            Found::Order(order) => KeyVerdict::Order(original_indices(&all, order)),
            Found::NothingAt(index) => KeyVerdict::NoneFor(all.operations[index].index, None),
            Found::Nothing | Found::TooLarge => KeyVerdict::TooLarge,
        };
    };
    // An earlier response may be wrong in a way that only a search finds.
    let before = key.until(key.end_of(wrong) - 1);
    match find_order(&before, budget) {
        Found::Order(order) => KeyVerdict::NoneFor(wrong, Some(original_indices(&before, order))),
        Found::NothingAt(index) => KeyVerdict::NoneFor(before.operations[index].index, None),
        Found::Nothing | Found::TooLarge => KeyVerdict::NoneUpTo(wrong),
    }
}

/// Returns an order that explains all responses before that of an operation; empty if none is found.
pub(super) fn order_before(key: &NumberedKey<'_>, index: usize, budget: &Budget<'_>) -> Vec<usize> {
    let before = key.until(key.end_of(index) - 1);
    match find_order(&before, budget) {
        Found::Order(order) => original_indices(&before, order),
        Found::Nothing | Found::NothingAt(_) | Found::TooLarge => Vec::new(),
    }
}

/// Searches for an order. Orders are tried only where the responses do not show enough.
pub(super) fn find_order(history: &KeyHistory<'_>, budget: &Budget<'_>) -> Found {
    if budget.is_over_before(history.operations.len()) {
        return Found::TooLarge;
    }
    infer_order(history).unwrap_or_else(|| search(history, budget))
}

/// Turns indices of the operations in a part of a history into those among all operations.
fn original_indices(history: &KeyHistory<'_>, order: Vec<usize>) -> Vec<usize> {
    order.into_iter().map(|index| history.operations[index].index).collect()
}

/// Infers from the results alone an order, or that none exists. Returns `None` if only a search can decide.
fn infer_order(history: &KeyHistory<'_>) -> Option<Found> {
    let found = match history.model {
        ModelName::Register => register::search(history),
        ModelName::Text => register::search(history).or_else(|| ordered::search(history)),
        ModelName::Set => ordered::search(history),
        ModelName::Counter => None,
    }?;
    if found == Found::Nothing {
        return Some(found);
    }
    // The order of a register ignores failed compare-and-sets, which may still contradict it.
    let has_failed_cas =
        history.operations.iter().any(|operation| matches!(operation.action, HistoryAction::Differs(_)));
    if has_failed_cas { None } else { Some(found) }
}

/// Bisects a history that [`infer_order`] rejects. Returns the operation that ends its shortest rejected prefix, or a
/// later one if the time runs out.
fn first_inferred_violation(key: &NumberedKey<'_>, all: &KeyHistory<'_>, budget: &Budget<'_>) -> Option<usize> {
    let mut ends = Vec::new();
    for operation in &all.operations {
        // Any other operation can take effect at its end, whatever came before.
        let observes_state = operation.action.is_read() || matches!(operation.action, HistoryAction::Replace(..));
        if observes_state && let Some(end) = operation.ended {
            ends.push((end, operation.index));
        }
    }
    ends.sort();
    let (_, last) = ends.pop()?;
    let has_order = |(end, _): &(u64, usize)| {
        budget.is_over_before(all.operations.len()) || infer_order(&key.until(*end)) != Some(Found::Nothing)
    };
    // Often only a final read finds a lost write, and that is where each step of a bisection costs most.
    if ends.last().is_none_or(has_order) {
        return Some(last);
    }
    // If a prefix has no order, no longer prefix has one.
    match ends.get(ends.partition_point(has_order)) {
        Some(&(_, first)) => Some(first),
        None => Some(last),
    }
}

/// Returns the first read of a value that nobody had begun to write.
fn unwritten_read(history: &KeyHistory<'_>) -> Option<usize> {
    // The line on which the first write of each value was invoked.
    let mut written = vec![u64::MAX; history.texts.len()];
    for operation in &history.operations {
        match operation.action {
            HistoryAction::Write(value) | HistoryAction::Replace(_, value) => {
                written[*value] = operation.begun.min(written[*value]);
            }
            // These make values that no operation names.
            HistoryAction::Append(_) | HistoryAction::Add(_) => return None,
            HistoryAction::Read(_) | HistoryAction::ReadAll(_) | HistoryAction::Differs(_) => {}
        }
    }
    let unwritten = history.operations.iter().filter(|operation| match (operation.action, operation.ended) {
        (HistoryAction::Read(Some(found)), Some(end)) => written[*found] > end && !history.texts[*found].is_empty(),
        _ => false,
    });
    unwritten.min_by_key(|operation| operation.ended).map(|operation| operation.index)
}
