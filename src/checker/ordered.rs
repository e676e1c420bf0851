//! Judges texts with appends only, and sets with additions only. Reads show the order of these changes, so no order has
//! to be tried.
//!
//! The longest read has found everything that any read has, so it gives each change its position. The position of a
//! read is behind what it found. Then only real time can contradict: no operation may be ordered after another one that
//! began only when the first had ended.

use std::collections::{BTreeMap, BTreeSet};

use crate::checker::key::{Action, Candidate, Found, KeyHistory, sort_key};
use crate::checker::operation::HistoryAction;

/// The position of an operation: how long the text or how large the set was before it, and whether the operation adds
/// to that. So a read comes before the change at the same length.
type Position = (usize, bool);

/// Searches for an order. Returns `None` if there are other operations, or two equal changes: then another search must
/// judge them.
pub(super) fn search(history: &KeyHistory<'_>) -> Option<Found> {
    let operations = history.operations.as_slice();
    let is = |is_it: fn(&Action) -> bool| operations.iter().all(|operation| is_it(operation.action));
    let positions = if is(|action| matches!(action, HistoryAction::Append(_) | HistoryAction::Read(_))) {
        positions_in_text(history)?
    } else if is(|action| {
        matches!(action, HistoryAction::Add(_) | HistoryAction::ReadAll(_) | HistoryAction::Read(None))
    }) {
        positions_in_set(history)?
    } else {
        return None;
    };
    Some(positions.map_or(Found::Nothing, |positions| order(operations, positions)))
}

/// Returns the operations in the order of their positions, if that agrees with real time.
fn order(operations: &[Candidate<'_>], positions: Vec<Option<Position>>) -> Found {
    let placed = positions.into_iter().enumerate().filter_map(|(index, position)| Some((position?, index)));
    let mut placed: Vec<_> = placed.collect();
    placed.sort_by_key(|(position, index)| (*position, operations[*index].begun));
    let (mut last_begin, mut last_begin_before, mut at) = (0, 0, None);
    for (position, index) in &placed {
        if at.replace(position) != Some(position) {
            last_begin_before = last_begin;
        }
        // Operations at one position are in the order of their invocations, which agrees with real time. So only
        // earlier positions can contradict.
        if operations[*index].ended.is_some_and(|end| end < last_begin_before) {
            return Found::Nothing;
        }
        last_begin = last_begin.max(operations[*index].begun);
    }
    Found::Order(placed.into_iter().map(|(_, index)| index).collect())
}

/// Returns the position of each operation on a text. A position is `None` for an append of unknown outcome that nobody
/// read.
///
/// Returns `Some(None)` if no order explains a read, and `None` if reads do not show the order: then another search
/// must judge the text.
fn positions_in_text(history: &KeyHistory<'_>) -> Option<Option<Vec<Option<Position>>>> {
    let KeyHistory { operations, texts, .. } = history;
    let found = |action: &Action| if let HistoryAction::Read(Some(found)) = action { texts[*found] } else { "" };
    let longest = operations.iter().map(|operation| found(operation.action)).max_by_key(|found| found.len());
    let longest = longest.unwrap_or_default();
    let piece = |(index, operation): (usize, &Candidate<'_>)| match operation.action {
        HistoryAction::Append(piece) => Some((sort_key(texts[*piece]), index)),
        _ => None,
    };
    let appends: Vec<_> = operations.iter().enumerate().filter_map(piece).collect();
    let count = appends.len();
    let pieces = BTreeMap::from_iter(appends);
    let mut lengths: Vec<_> = pieces.keys().map(|(length, ..)| *length).collect();
    lengths.dedup();
    if pieces.len() < count || lengths.contains(&0) {
        return None;
    }
    let mut positions = vec![None; operations.len()];
    let mut at = 0;
    // Divides the longest read into the pieces that were appended.
    while at < longest.len() {
        let mut begins = lengths.iter().filter_map(|length| pieces.get(&sort_key(longest.get(at..at + length)?)));
        match (begins.next(), begins.next()) {
            // No append explains the rest of the text.
            (None, _) => return Some(None),
            (Some(index), None) if positions[*index].is_none() => {
                positions[*index] = Some((at, true));
                let HistoryAction::Append(piece) = operations[*index].action else { unreachable!("a piece") };
                at += texts[*piece].len();
            }
            // The piece is there twice, and was appended once.
            (Some(_), None) => return Some(None),
            // Several pieces fit, so the read does not show which came first.
            _ => return None,
        }
    }
    for (index, operation) in operations.iter().enumerate() {
        match operation.action {
            HistoryAction::Read(_) => {
                let found = found(operation.action);
                if !longest.starts_with(found) {
                    return Some(None);
                }
                positions[index] = Some((found.len(), false));
            }
            // An append that nobody read comes behind everything that was read.
            _ if positions[index].is_none() && operation.ended.is_some() => {
                positions[index] = Some((longest.len(), true));
            }
            _ => {}
        }
    }
    // A read ends where the next piece begins, or where the longest read ends: no state has a part of a piece.
    let ends: BTreeSet<_> = positions.iter().flatten().filter(|(_, adds)| *adds).map(|(at, _)| *at).collect();
    let is_whole = |(at, adds): &Position| *adds || *at == longest.len() || ends.contains(at);
    Some(positions.iter().flatten().all(is_whole).then_some(positions))
}

/// Returns the position of each operation on a set. A position is `None` for an addition of unknown outcome that nobody
/// read.
///
/// Returns `Some(None)` if no order explains a read, and `None` if two operations add the same element: then another
/// search must judge the set.
fn positions_in_set(history: &KeyHistory<'_>) -> Option<Option<Vec<Option<Position>>>> {
    let operations = &history.operations;
    let mut added = vec![None; history.texts.len()];
    for (index, operation) in operations.iter().enumerate() {
        if let HistoryAction::Add(element) = operation.action
            && added[*element].replace(index).is_some()
        {
            return None;
        }
    }
    let found = |action: &Action| match action {
        HistoryAction::ReadAll(found) => found.len(),
        _ => 0,
    };
    let mut reads: Vec<_> = (0..operations.len()).filter(|index| operations[*index].action.is_read()).collect();
    // Sets only grow, so a larger read comes later, and has all that the smaller ones have.
    reads.sort_by_key(|read| found(operations[*read].action));
    let mut positions = vec![None; operations.len()];
    let (mut last_found_by, mut known) = (vec![None; added.len()], 0);
    for read in reads {
        let before = known;
        let elements = if let HistoryAction::ReadAll(found) = operations[read].action { found.as_slice() } else { &[] };
        for element in elements {
            // Nobody added the element.
            let Some(add) = added[*element] else { return Some(None) };
            match last_found_by[*element].replace(read) {
                None => (positions[add], known) = (Some((before, true)), known + 1),
                // The read has the element twice.
                Some(last) if last == read => return Some(None),
                Some(_) => {}
            }
        }
        // The read lacks an element that a read of no more elements found.
        if known != elements.len() {
            return Some(None);
        }
        positions[read] = Some((elements.len(), false));
    }
    for (index, operation) in operations.iter().enumerate() {
        // An addition that nobody read comes behind everything that was read.
        if positions[index].is_none() && operation.ended.is_some() {
            positions[index] = Some((known, true));
        }
    }
    Some(Some(positions))
}
