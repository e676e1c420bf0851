//! Judges texts with appends only, and sets with additions only. Reads show the order of these changes, so no order has
//! to be tried.
//!
//! The longest read has found everything that any read has, so it gives each change its position. The position of a
//! read is behind what it found. Then only real time can contradict: no operation may be ordered after another one that
//! began only when the first had ended.

use crate::consistency::key::{Action, Candidate, Found, KeyHistory, first_bytes};
use crate::consistency::operation::HistoryAction;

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

/// Returns the position of each operation on a string. A position is `None` for an append of unknown outcome that
/// nobody read.
///
/// Returns `Some(None)` if no order explains a read, and `None` if reads do not show the order: then another search
/// must judge the text.
fn positions_in_text(history: &KeyHistory<'_>) -> Option<Option<Vec<Option<Position>>>> {
    let KeyHistory { operations, texts, .. } = history;
    let found = |action: &Action| if let HistoryAction::Read(Some(found)) = action { texts[*found] } else { "" };
    let longest = operations.iter().map(|operation| found(operation.action)).max_by_key(|found| found.len());
    let longest = longest.unwrap_or_default();
    let pieces = Pieces::of(history)?;
    let mut positions = vec![None; operations.len()];
    let mut is_boundary = vec![false; longest.len() + 1];
    let mut at = 0;
    // Divides the longest read into the pieces that were appended.
    while at < longest.len() {
        // No append explains the rest of the text.
        let Some(piece) = pieces.longest_prefix_of(&longest[at..]) else { return Some(None) };
        // Several pieces fit, so the read does not show which came first.
        if piece.shorter.is_some() {
            return None;
        }
        // The piece is there twice, and was appended once.
        if positions[piece.operation].replace((at, true)).is_some() {
            return Some(None);
        }
        is_boundary[at] = true;
        at += piece.text.len();
    }
    is_boundary[at] = true;
    for (index, operation) in operations.iter().enumerate() {
        match operation.action {
            HistoryAction::Read(_) => {
                let found = found(operation.action);
                if !longest.starts_with(found) {
                    return Some(None);
                }
                positions[index] = Some((found.len(), false));
            }
            // An append that nobody read comes after everything that was read.
            _ if positions[index].is_none() && operation.ended.is_some() => {
                positions[index] = Some((longest.len(), true));
            }
            _ => {}
        }
    }
    // A read ends where the next piece begins, or where the longest read ends: no state has a part of a piece.
    Some(positions.iter().flatten().all(|(at, _)| is_boundary[*at]).then_some(positions))
}

/// The appended texts in lexicographic order, in which the prefixes of a string come before it.
struct Pieces<'h>(Vec<Piece<'h>>);

struct Piece<'h> {
    /// The first bytes of the text, which decide most comparisons.
    start: u64,
    text: &'h str,
    /// The index of the append.
    operation: usize,
    /// The index of the longest other piece that is a prefix of this one.
    shorter: Option<usize>,
}

impl<'h> Pieces<'h> {
    /// Returns the pieces of a history; `None` if one is empty, or two are equal.
    fn of(history: &KeyHistory<'h>) -> Option<Self> {
        let mut pieces = Vec::with_capacity(history.operations.len());
        for (operation, candidate) in history.operations.iter().enumerate() {
            if let HistoryAction::Append(text) = candidate.action {
                let text = history.texts[*text];
                pieces.push(Piece { start: first_bytes(text), text, operation, shorter: None });
            }
        }
        pieces.sort_by_key(|piece| (piece.start, piece.text));
        let mut pieces = Self(pieces);
        for index in 0..pieces.0.len() {
            let text = pieces.0[index].text;
            let shorter = pieces.prefix_before(index, text);
            if shorter.map_or(0, |shorter| pieces.0[shorter].text.len()) == text.len() {
                return None;
            }
            pieces.0[index].shorter = shorter;
        }
        Some(pieces)
    }

    fn longest_prefix_of(&self, text: &str) -> Option<&Piece<'h>> {
        let key = (first_bytes(text), text);
        let end = self.0.partition_point(|piece| (piece.start, piece.text) <= key);
        self.prefix_before(end, text).map(|index| &self.0[index])
    }

    /// Returns the longest prefix of a string that sorts at `end`. Each one is also a prefix of the piece before `end`.
    fn prefix_before(&self, end: usize, text: &str) -> Option<usize> {
        let mut prefixes = std::iter::successors(end.checked_sub(1), |index| self.0[*index].shorter);
        prefixes.find(|index| text.starts_with(self.0[*index].text))
    }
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
        // An addition that nobody read comes after everything that was read.
        if positions[index].is_none() && operation.ended.is_some() {
            positions[index] = Some((known, true));
        }
    }
    Some(Some(positions))
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::{Draw, Rng};

    use super::*;
    use crate::consistency::operation::ModelName;

    #[test]
    fn pieces_find_the_prefixes_that_a_linear_search_finds() {
        let mut rng = Rng::new(Draw::of(1).named("pieces"));
        // Texts share their first eight bytes or differ in them, and a zero byte looks like the padding of a short one.
        let mut text = |max_parts| -> String {
            (0..rng.below(max_parts)).map(|_| ["a", "\0", "é", "aaaaaaa"][rng.index(4)]).collect()
        };
        let mut searched = 0;
        for _ in 0..2_000 {
            let owned: Vec<_> = (0..5).map(|_| text(5)).collect();
            let texts: Vec<_> = owned.iter().map(String::as_str).collect();
            let actions: Vec<_> = (0..texts.len()).map(HistoryAction::Append).collect();
            let operations = actions.iter().map(|action| Candidate { place: 0, action, begun: 0, ended: None });
            let history = KeyHistory { model: ModelName::Text, texts: &texts, operations: operations.collect() };
            let is_unusable = |index: usize| texts[index].is_empty() || texts[..index].contains(&texts[index]);
            let pieces = Pieces::of(&history);
            assert_eq!(pieces.is_none(), (0..texts.len()).any(is_unusable), "{texts:?}");
            let Some(pieces) = pieces else { continue };
            for read in (0..10).map(|_| text(8)) {
                let prefixes: Vec<_> = texts.iter().copied().filter(|piece| read.starts_with(piece)).collect();
                let expected = prefixes.iter().max().map(|longest| (*longest, prefixes.len() > 1));
                let found =
                    pieces.longest_prefix_of(&read).map(|piece| (texts[piece.operation], piece.shorter.is_some()));
                assert_eq!(found, expected, "{read:?} in {texts:?}");
                searched += usize::from(found.is_some());
            }
        }
        assert!(searched > 500, "{searched}");
    }
}
