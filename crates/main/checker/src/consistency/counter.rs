//! Finds a read of a counter that is too low or too high in every order, without trying any.
//!
//! A read finds all additions that ended before it began, and some of those that began before its end. A sum between
//! these bounds may still be impossible: only a search shows that.

use crate::consistency::key::KeyHistory;
use crate::consistency::operation::HistoryAction;

/// Returns the index of the read that ends first among those outside their bounds.
pub(super) fn read_out_of_bounds(history: &KeyHistory<'_>) -> Option<usize> {
    let operations = &history.operations;
    let number = |value: &usize| history.texts[*value].parse::<i64>().ok().map(i128::from);
    let ends = operations.iter().enumerate().filter_map(|(index, operation)| Some((operation.ended?, true, index)));
    let begins = operations.iter().enumerate().map(|(index, operation)| (operation.begun, false, index));
    let mut events: Vec<_> = begins.chain(ends).collect();
    events.sort();
    // The sums of the negative and of the positive additions that have begun, and of those that have ended.
    let (mut begun, mut ended) = ([0, 0], [0, 0]);
    let mut ended_before = vec![[0, 0]; operations.len()];
    for (_, is_end, index) in events {
        match operations[index].action {
            HistoryAction::Add(more) => {
                let more = number(more)?;
                (if is_end { &mut ended } else { &mut begun })[usize::from(more > 0)] += more;
            }
            HistoryAction::Read(found) if is_end => {
                let [negative, positive] = ended_before[index];
                let bounds = begun[0] + positive..=negative + begun[1];
                if !found.as_ref().map_or(Some(0), number).is_some_and(|found| bounds.contains(&found)) {
                    return Some(index);
                }
            }
            _ => ended_before[index] = ended,
        }
    }
    None
}
