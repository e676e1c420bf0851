//! Judges whether the operations on one key are linearizable, and finds the first answer that nothing explains.
//!
//! Trying orders takes longest where there is none, because then all are tried. So the answers are asked first: where
//! they show a wrong one, only the part before it is searched.

use crate::consistency::key::{Budget, Found, KeyHistory, NumberedKey};
use crate::consistency::operation::{HistoryAction, ModelName};
use crate::consistency::search::search;
use crate::consistency::{counter, ordered, register};

/// Whether an order explains all answers on a key. Operations are named by their indices.
#[derive(Debug)]
pub(super) enum KeyVerdict {
    Order(Vec<usize>),
    /// The answer of this operation is the first that nothing explains. With it comes what [`order_before`] returns,
    /// if that was found on the way.
    NoneFor(usize, Option<Vec<usize>>),
    /// Nothing explains all answers up to that of this operation. The budget did not suffice to find the first.
    NoneUpTo(usize),
    TooLarge,
}

/// Judges the operations on a key.
pub(super) fn judge_key(key: &NumberedKey<'_>, budget: &Budget<'_>) -> KeyVerdict {
    let all = key.until(u64::MAX);
    let wrong = match shown_order(&all) {
        Some(Found::Order(order)) => return KeyVerdict::Order(places(&all, order)),
        Some(_) => first_shown_wrong(key, &all, budget),
        None if key.model == ModelName::Counter => counter::read_out_of_bounds(&all).map(|at| all.operations[at].place),
        None => match unwritten_read(&all) {
            Some(place) => return KeyVerdict::NoneFor(place, None),
            None => None,
        },
    };
    let Some(wrong) = wrong else {
        return match search(&all, budget) {
            Found::Order(order) => KeyVerdict::Order(places(&all, order)),
            Found::NothingAt(index) => KeyVerdict::NoneFor(all.operations[index].place, None),
            Found::Nothing | Found::TooLarge => KeyVerdict::TooLarge,
        };
    };
    // An earlier answer may be wrong in a way that only a search finds.
    let before = key.until(key.end_of(wrong) - 1);
    match find_order(&before, budget) {
        Found::Order(order) => KeyVerdict::NoneFor(wrong, Some(places(&before, order))),
        Found::NothingAt(index) => KeyVerdict::NoneFor(before.operations[index].place, None),
        Found::Nothing | Found::TooLarge => KeyVerdict::NoneUpTo(wrong),
    }
}

/// Returns an order that explains all answers before that of an operation; empty if none is found.
pub(super) fn order_before(key: &NumberedKey<'_>, place: usize, budget: &Budget<'_>) -> Vec<usize> {
    let before = key.until(key.end_of(place) - 1);
    if let Found::Order(order) = find_order(&before, budget) { places(&before, order) } else { Vec::new() }
}

/// Searches for an order. Orders are tried only where the answers do not show enough.
pub(super) fn find_order(history: &KeyHistory<'_>, budget: &Budget<'_>) -> Found {
    if budget.is_over_before(history.operations.len()) {
        return Found::TooLarge;
    }
    shown_order(history).unwrap_or_else(|| search(history, budget))
}

/// Turns indices of the operations in a part of a history into those among all operations.
fn places(history: &KeyHistory<'_>, order: Vec<usize>) -> Vec<usize> {
    order.into_iter().map(|index| history.operations[index].place).collect()
}

/// Finds an order, or that there is none, where the answers show enough for that without trying several.
fn shown_order(history: &KeyHistory<'_>) -> Option<Found> {
    let found = match history.model {
        ModelName::Register => register::search(history),
        ModelName::Text => register::search(history).or_else(|| ordered::search(history)),
        ModelName::Set => ordered::search(history),
        ModelName::Counter => None,
    };
    // An order of a register has no place for compare-and-sets that failed.
    let has_failed_cas = || history.operations.iter().any(|one| matches!(one.action, HistoryAction::Differs(_)));
    found.filter(|found| *found == Found::Nothing || !has_failed_cas())
}

/// Returns the first operation at whose end the answers show that there is no order, as they do in the end. If the time
/// is over, it may be a later one.
fn first_shown_wrong(key: &NumberedKey<'_>, all: &KeyHistory<'_>, budget: &Budget<'_>) -> Option<usize> {
    // Any other operation can take effect at its end, whatever came before.
    let answers =
        all.operations.iter().filter(|one| one.action.is_read() || matches!(one.action, HistoryAction::Replace(..)));
    let mut ends: Vec<_> = answers.filter_map(|operation| Some((operation.ended?, operation.place))).collect();
    ends.sort();
    let (last, ends) = ends.split_last()?;
    let has_order = |(end, _): &(u64, usize)| {
        budget.is_over_before(all.operations.len()) || shown_order(&key.until(*end)) != Some(Found::Nothing)
    };
    // Often only a final read finds a lost write, and that is where each step of a bisection costs most.
    if ends.last().is_none_or(has_order) {
        return Some(last.1);
    }
    // If the history up to some line has no order, no longer part has one.
    Some(ends.get(ends.partition_point(has_order)).unwrap_or(last).1)
}

/// Returns the first read of a value that nobody had begun to write.
fn unwritten_read(history: &KeyHistory<'_>) -> Option<usize> {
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
    unwritten.min_by_key(|operation| operation.ended).map(|operation| operation.place)
}
