//! Checks append-only strings and grow-only sets. Reads show the order of the updates, so no search is needed.
//!
//! The longest read contains everything that any read found, so it gives each update its position. A read comes right
//! after the updates that it found. Then only real time can contradict: no operation may be ordered after one that was
//! invoked after its completion.

use crate::consistency::key::{Action, Candidate, Found, KeyHistory, first_bytes};
use crate::consistency::operation::HistoryAction;

/// Where an operation is in the order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Position {
    /// The length of the string, or the size of the set, before the operation.
    length: usize,
    /// Sorts a read before the update at the same length.
    is_update: bool,
}

impl Position {
    fn read(length: usize) -> Self {
        Self { length, is_update: false }
    }

    fn update(length: usize) -> Self {
        Self { length, is_update: true }
    }
}

/// The position of each operation; `None` for an update of unknown outcome that nobody read.
type Positions = Vec<Option<Position>>;

/// Why the reads yield no positions.
enum NoPositions {
    /// No order explains some read.
    InvalidRead,
    /// The reads do not determine the order of the updates.
    Ambiguous,
}

/// Infers an order. Returns `None` if there are other operations, or the reads are ambiguous: then a search is needed.
pub(super) fn search(history: &KeyHistory<'_>) -> Option<Found> {
    let operations = history.operations.as_slice();
    let is_on_text = |operation: &Candidate<'_>| matches!(operation.action, Action::Append(_) | Action::Read(_));
    let is_on_set = |operation: &Candidate<'_>| {
        matches!(operation.action, Action::Add(_) | Action::ReadAll(_) | Action::Read(None))
    };
    let positions = if operations.iter().all(is_on_text) {
        positions_in_text(history)
    } else if operations.iter().all(is_on_set) {
        positions_in_set(history)
    } else {
        return None;
    };
    match positions {
        Ok(positions) => Some(order(operations, positions)),
        Err(NoPositions::InvalidRead) => Some(Found::Nothing),
        Err(NoPositions::Ambiguous) => None,
    }
}

/// Returns the operations in the order of their positions, if that agrees with real time.
fn order(operations: &[Candidate<'_>], positions: Positions) -> Found {
    let placed = positions.into_iter().enumerate().filter_map(|(index, position)| Some((position?, index)));
    let mut placed: Vec<_> = placed.collect();
    placed.sort_by_key(|(position, index)| (*position, operations[*index].begun));
    // The latest invocation among all operations so far, and among those before the current position.
    let mut last_begin = 0;
    let mut last_begin_before = 0;
    let mut current = None;
    for (position, index) in &placed {
        if current != Some(position) {
            current = Some(position);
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

/// Returns the position of each operation on a string.
fn positions_in_text(history: &KeyHistory<'_>) -> Result<Positions, NoPositions> {
    let KeyHistory { operations, texts, .. } = history;
    let found = |action: &Action| if let HistoryAction::Read(Some(found)) = action { texts[*found] } else { "" };
    let longest = operations.iter().map(|operation| found(operation.action)).max_by_key(|found| found.len());
    let longest = longest.unwrap_or_default();
    let pieces = Pieces::of(history).ok_or(NoPositions::Ambiguous)?;
    let mut positions = vec![None; operations.len()];
    let mut is_boundary = vec![false; longest.len() + 1];

    // Splitting the longest read into the appended pieces orders their appends.
    let mut offset = 0;
    while offset < longest.len() {
        let piece = pieces.longest_prefix_of(&longest[offset..]).ok_or(NoPositions::InvalidRead)?;
        // Several pieces fit, so the read does not show which came first.
        if piece.shorter.is_some() {
            return Err(NoPositions::Ambiguous);
        }
        // The piece is there twice, and was appended once.
        if positions[piece.operation].is_some() {
            return Err(NoPositions::InvalidRead);
        }
        positions[piece.operation] = Some(Position::update(offset));
        is_boundary[offset] = true;
        offset += piece.text.len();
    }
    is_boundary[offset] = true;

    for (index, operation) in operations.iter().enumerate() {
        if operation.action.is_read() {
            let found = found(operation.action);
            // An append is atomic, so no read ends in the middle of a piece.
            if !longest.starts_with(found) || !is_boundary[found.len()] {
                return Err(NoPositions::InvalidRead);
            }
            positions[index] = Some(Position::read(found.len()));
        } else if positions[index].is_none() && operation.ended.is_some() {
            // An append that nobody read comes after everything that was read.
            positions[index] = Some(Position::update(longest.len()));
        }
    }
    Ok(positions)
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
            let is_duplicate = shorter.is_some_and(|shorter| pieces.0[shorter].text.len() == text.len());
            if text.is_empty() || is_duplicate {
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

    /// Returns the index of the longest piece that is a prefix of `text`, which sorts at index `end`. Any such piece is
    /// also a prefix of the piece just before `end`, so only the prefixes of that piece are candidates.
    fn prefix_before(&self, end: usize, text: &str) -> Option<usize> {
        let mut prefixes = std::iter::successors(end.checked_sub(1), |index| self.0[*index].shorter);
        prefixes.find(|index| text.starts_with(self.0[*index].text))
    }
}

/// Returns the position of each operation on a set.
fn positions_in_set(history: &KeyHistory<'_>) -> Result<Positions, NoPositions> {
    let operations = &history.operations;
    let added_by = additions_by_element(history)?;
    let mut reads: Vec<_> = (0..operations.len()).filter(|index| operations[*index].action.is_read()).collect();
    // Sets only grow, so a larger read comes later, and has all that the smaller ones have.
    reads.sort_by_key(|read| elements_read(operations[*read].action).len());
    let mut positions = vec![None; operations.len()];
    let mut last_found_by = vec![None; added_by.len()];
    // How many distinct elements the reads so far have found.
    let mut size = 0;
    for read in reads {
        let size_before = size;
        let elements = elements_read(operations[read].action);
        for element in elements {
            let addition = added_by[*element].ok_or(NoPositions::InvalidRead)?;
            match last_found_by[*element].replace(read) {
                None => {
                    positions[addition] = Some(Position::update(size_before));
                    size += 1;
                }
                // The read has the element twice.
                Some(last) if last == read => return Err(NoPositions::InvalidRead),
                Some(_) => {}
            }
        }
        // The read lacks an element that an earlier one found.
        if size != elements.len() {
            return Err(NoPositions::InvalidRead);
        }
        positions[read] = Some(Position::read(size));
    }
    for (index, operation) in operations.iter().enumerate() {
        // An addition that nobody read comes after everything that was read.
        if positions[index].is_none() && operation.ended.is_some() {
            positions[index] = Some(Position::update(size));
        }
    }
    Ok(positions)
}

/// Returns the index of the operation that adds each element. An element that is added twice makes reads ambiguous.
fn additions_by_element(history: &KeyHistory<'_>) -> Result<Vec<Option<usize>>, NoPositions> {
    let mut added_by = vec![None; history.texts.len()];
    for (index, operation) in history.operations.iter().enumerate() {
        let HistoryAction::Add(element) = operation.action else { continue };
        if added_by[*element].is_some() {
            return Err(NoPositions::Ambiguous);
        }
        added_by[*element] = Some(index);
    }
    Ok(added_by)
}

fn elements_read(action: &Action) -> &[usize] {
    match action {
        HistoryAction::ReadAll(elements) => elements,
        _ => &[],
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::{Draw, Rng};

    use super::*;
    use crate::consistency::operation::ModelName;

    #[test]
    fn prefix_lookup_matches_linear_search() {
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
            let operations = actions.iter().map(|action| Candidate { index: 0, action, begun: 0, ended: None });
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
