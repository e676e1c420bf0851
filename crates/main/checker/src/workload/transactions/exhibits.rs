//! Turns cycles of transactions into problems with exhibits, which the HTML report draws.

use splitbrain_core::trace::{Exhibit, Problem, WriteConflict, WriteOrder};

use crate::history::Call;
use crate::workload::isolation::{Cycle, Relation};
use crate::workload::transactions::observations::Observations;
use crate::workload::transactions::version_order::{Case, Conflict};

/// The name of the anomaly that no order of the writes to a key explains the reads.
pub(super) const NO_ORDER: &str = "no version order";

/// Returns the problem of a cycle that exists in every order of the writes.
pub(super) fn of_cycle(calls: &[Call], cycle: &Cycle, anomaly: &str, text: String) -> Problem {
    let (steps, real_time) = steps_of(calls, cycle);
    let problem = Problem::of(steps.iter().map(|(event, _)| *event), text);
    let exhibit = Exhibit::Cycle { steps, real_time, anomaly: anomaly.to_owned(), conflict: None };
    Problem { exhibit: Some(exhibit), ..problem }
}

/// Returns the problem of two writes that have no order. No single cycle is to blame, so it names the calls of all.
pub(super) fn of_conflict(
    calls: &[Call],
    observations: &Observations<'_>,
    conflict: &Conflict,
    text: String,
) -> Problem {
    let conflict = write_conflict(calls, observations, conflict);
    let mut wrong = calls_in(&conflict);
    wrong.sort_unstable();
    wrong.dedup();
    let first_cycle = conflict.orders.iter().find(|order| !order.steps.is_empty());
    let (steps, real_time) =
        first_cycle.map(|order| (order.steps.clone(), order.real_time.clone())).unwrap_or_default();
    let exhibit = Exhibit::Cycle { steps, real_time, anomaly: NO_ORDER.to_owned(), conflict: Some(conflict) };
    Problem { exhibit: Some(exhibit), ..Problem::of(wrong, text) }
}

fn write_conflict(calls: &[Call], observations: &Observations<'_>, conflict: &Conflict) -> WriteConflict {
    let order = |Case { first, cycle, conflict }: &Case| {
        let (steps, real_time) = cycle.as_ref().map(|cycle| steps_of(calls, cycle)).unwrap_or_default();
        let conflict = conflict.as_ref().map(|nested| write_conflict(calls, observations, nested));
        WriteOrder { first: calls[*first].event, steps, real_time, conflict }
    };
    let key = observations.key(conflict.key).to_owned();
    WriteConflict { key, orders: Box::new(conflict.cases.each_ref().map(order)) }
}

fn calls_in(conflict: &WriteConflict) -> Vec<u64> {
    let mut calls = Vec::new();
    for order in conflict.orders.iter() {
        calls.push(order.first);
        calls.extend(order.steps.iter().map(|(event, _)| *event));
        calls.extend(order.conflict.iter().flat_map(calls_in));
    }
    calls
}

/// Returns each call of a cycle with its reason, and the indices of those whose reason is real time.
fn steps_of(calls: &[Call], cycle: &Cycle) -> (Vec<(u64, String)>, Vec<usize>) {
    let steps = cycle.iter().map(|(index, relation)| (calls[*index].event, relation.reason().to_owned()));
    (steps.collect(), (0..cycle.len()).filter(|index| cycle[*index].1 == Relation::RealTime).collect())
}
