//! Turns cycles of transactions into problems, each with a text and with an exhibit that the HTML report draws.

use splitbrain_core::trace::{Exhibit, Problem, WriteConflict, WriteOrder};

use crate::history::Call;
use crate::workload::transactions::dependencies::{Cycle, Relation};
use crate::workload::transactions::observations::Observations;
use crate::workload::transactions::version_order::{Case, Conflict};

/// The name of the anomaly that no order of the writes to a key explains the reads.
const NO_ORDER: &str = "no version order";
/// What the lines of a cycle mean.
const CYCLE: &str = "each of these transactions must precede the next, and the last must precede the first";

/// Returns the problem of a cycle that exists in every order of the writes.
pub(super) fn of_cycle(calls: &[Call], observations: &Observations<'_>, cycle: &Cycle, anomaly: &str) -> Problem {
    let text = format!("{anomaly}: {}", describe_cycle(calls, observations, cycle));
    let (steps, real_time) = steps_of(calls, cycle);
    let problem = Problem::of(steps.iter().map(|(event, _)| *event), text);
    let exhibit = Exhibit::Cycle { steps, real_time, anomaly: anomaly.to_owned(), conflict: None };
    Problem { exhibit: Some(exhibit), ..problem }
}

/// Returns the problem of two writes that have no order. No single cycle is to blame, so it names the calls of all.
pub(super) fn of_conflict(calls: &[Call], observations: &Observations<'_>, conflict: &Conflict) -> Problem {
    let text = describe_conflict(calls, observations, conflict);
    let conflict = write_conflict(calls, observations, conflict);
    let mut wrong = calls_in(&conflict);
    wrong.sort_unstable();
    wrong.dedup();
    let first_cycle = conflict.orders.iter().find(|order| !order.steps.is_empty());
    let steps = first_cycle.map(|order| order.steps.clone()).unwrap_or_default();
    let real_time = first_cycle.map(|order| order.real_time.clone()).unwrap_or_default();
    let exhibit = Exhibit::Cycle { steps, real_time, anomaly: NO_ORDER.to_owned(), conflict: Some(conflict) };
    Problem { exhibit: Some(exhibit), ..Problem::of(wrong, text) }
}

fn transaction_name(call: &Call) -> String {
    format!("{} at {}", call.client, call.begun.at)
}

fn describe_cycle(calls: &[Call], observations: &Observations<'_>, cycle: &Cycle) -> String {
    let mut text = CYCLE.to_owned();
    for &(index, relation) in cycle {
        let name = transaction_name(&calls[index]);
        text += &format!("\n  {name}: {} ({})", observations.text(index), relation.reason());
    }
    text
}

fn describe_conflict(calls: &[Call], observations: &Observations<'_>, conflict: &Conflict) -> String {
    let key = observations.key(conflict.key);
    let mut text = format!("{NO_ORDER}: two writes to key {key} cause a cycle in either order");
    for Case { first, cycle, .. } in conflict.cases.iter() {
        let follows = match cycle {
            Some(cycle) => describe_cycle(calls, observations, cycle),
            None => "every order of the other writes causes a dependency cycle".to_owned(),
        };
        text += &format!("\nif the write by {} comes first, {follows}", transaction_name(&calls[*first]));
    }
    text
}

/// Converts a conflict to its exhibit, which names transactions by their events in the trace.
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
        if let Some(nested) = &order.conflict {
            calls.extend(calls_in(nested));
        }
    }
    calls
}

/// Returns each call of a cycle with its reason, and the indices of those whose reason is real time.
fn steps_of(calls: &[Call], cycle: &Cycle) -> (Vec<(u64, String)>, Vec<usize>) {
    let steps = cycle.iter().map(|(index, relation)| (calls[*index].event, relation.reason().to_owned()));
    let real_time = cycle.iter().enumerate().filter(|(_, (_, relation))| *relation == Relation::RealTime);
    let real_time = real_time.map(|(index, _)| index).collect();
    (steps.collect(), real_time)
}
