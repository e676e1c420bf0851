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
    let mut invoked = Sums::default();
    let mut completed = Sums::default();
    // For each read, the additions that had completed at its invocation.
    let mut completed_before = vec![Sums::default(); operations.len()];
    for (_, event, index) in events_by_line(history) {
        match (operations[index].action, event) {
            (HistoryAction::Add(delta), Event::Invoked) => invoked.add(number(delta)?),
            (HistoryAction::Add(delta), Event::Completed) => completed.add(number(delta)?),
            (HistoryAction::Read(found), Event::Completed) => {
                // Of the concurrent additions, the lowest result has only the negative ones, and the highest only the
                // positive ones.
                let lowest = invoked.negative + completed_before[index].positive;
                let highest = completed_before[index].negative + invoked.positive;
                let sum = match found {
                    Some(value) => number(value),
                    None => Some(0),
                };
                if !sum.is_some_and(|sum| (lowest..=highest).contains(&sum)) {
                    return Some(index);
                }
            }
            _ => completed_before[index] = completed,
        }
    }
    None
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Invoked,
    Completed,
}

/// Returns the line of each event, the event, and the index of its operation.
fn events_by_line(history: &KeyHistory<'_>) -> Vec<(u64, Event, usize)> {
    let mut events = Vec::with_capacity(2 * history.operations.len());
    for (index, operation) in history.operations.iter().enumerate() {
        events.push((operation.begun, Event::Invoked, index));
        if let Some(ended) = operation.ended {
            events.push((ended, Event::Completed, index));
        }
    }
    events.sort();
    events
}

/// The sums of some additions, by their sign.
#[derive(Clone, Copy, Default)]
struct Sums {
    negative: i128,
    positive: i128,
}

impl Sums {
    fn add(&mut self, delta: i128) {
        if delta > 0 {
            self.positive += delta;
        } else {
            self.negative += delta;
        }
    }
}
