//! Judges a history, and explains the verdict.

use std::collections::BTreeMap;

use crate::base::{Verdict, counted};
use crate::checker::operation::{
    CheckedOperation, FREE, HistoryAction, ModelName, actions_to, begin_with, by_key, let_nil_be_a_value, operations_of,
};
use crate::checker::search::{Budget, Candidate, Found, search};
use crate::checker::{ordered, register, sequential};
use crate::history::{Call, HistoryError};
use crate::trace::{Exhibit, Problem};

/// How many operations an explanation shows.
const SHOWN: usize = 12;

/// The result of checking a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryVerdict {
    /// Passed, failed or undecided; a mistake if an operation does not fit the model.
    pub verdict: Verdict,
    /// The first line says what was checked. Further lines say why the history does not hold, or is undecided.
    pub text: String,
    /// The violations that the text describes, as far as they name calls.
    pub problems: Vec<Problem>,
}

impl HistoryVerdict {
    /// Returns a result that names no call.
    #[must_use]
    pub fn new(verdict: Verdict, text: String) -> Self {
        Self { verdict, text, problems: Vec::new() }
    }
}

/// What a history is judged by.
#[derive(Clone, Copy, Debug, Default)]
pub struct Question<'q> {
    /// The data type of each key. Without it, the one that fits the calls is taken.
    pub model: Option<ModelName>,
    /// What clients were promised.
    pub guarantee: Guarantee,
    /// What each key holds at first, as the history writes it.
    pub initial: Option<&'q str>,
    /// The command that shows the run, if it is known: `master show run`.
    pub shown_by: Option<&'q str>,
    /// Whether to write an order that explains all answers, if there is one: for linearizability, one key after the
    /// other.
    pub with_order: bool,
}

/// The consistency that clients are promised.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Guarantee {
    /// Each operation takes effect at one instant between its invocation and its end.
    #[default]
    Linearizable,
    /// All operations take effect in one order, which keeps that of each process.
    Sequential,
}

impl Guarantee {
    /// All guarantees, by their names on the command line.
    pub const ALL: [(&str, Self); 2] = [("linearizable", Self::Linearizable), ("sequential", Self::Sequential)];
}

/// Returns a verdict in the words of the output: `holds`, `violated`, `undecided` or `not judged`.
#[must_use]
pub fn verdict_word(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Passed => "holds",
        Verdict::Failed => "violated",
        Verdict::Mistake => "not judged",
        Verdict::Undecided | Verdict::NodeFault | Verdict::Environment | Verdict::Interrupted => "undecided",
    }
}

/// Judges whether the calls of clients keep a guarantee.
///
/// # Errors
/// A call is none that checkers know, or the model has no such initial state.
pub fn judge(calls: &[Call], question: &Question<'_>, budget: &Budget<'_>) -> Result<HistoryVerdict, HistoryError> {
    let model = question.model.unwrap_or_else(|| ModelName::of(calls));
    let mut operations = operations_of(calls, model)?;
    let is_lock = calls.iter().any(|call| ["acquire", "release"].contains(&call.kind()));
    let is_value = matches!(model, ModelName::Register | ModelName::Text) && !is_lock;
    let has_nil = is_value && let_nil_be_a_value(&mut operations, model, question.initial == Some("nil"));
    // Locks are free at first.
    let initial = question.initial.or(is_lock.then_some(FREE)).or(has_nil.then_some("nil"));
    if let Some(initial) = initial {
        let actions = if is_lock {
            vec![HistoryAction::Write(initial.trim_start_matches(':').to_owned())]
        } else {
            let is_own = operations.iter().any(|operation| operation.command.is_some());
            actions_to(initial, model, is_own).map_err(HistoryError::Initial)?
        };
        begin_with(&mut operations, &actions);
    }
    Ok(judge_operations(&operations, model, question, budget))
}

/// Judges operations, which must be in the order of their invocations.
fn judge_operations(
    operations: &[CheckedOperation],
    model: ModelName,
    question: &Question<'_>,
    budget: &Budget<'_>,
) -> HistoryVerdict {
    if operations.is_empty() {
        let text = "no operation is known to have happened".to_owned();
        return HistoryVerdict::new(Verdict::Undecided, text);
    }
    if let Some(foreign) = operations.iter().find(|operation| !model.has(&operation.action)) {
        let (action, line) = (foreign.action.in_words(foreign.ended.is_some()), foreign.begun_text());
        let text = format!("`{action}`, begun in line {line}, does not fit the other operations, or --model");
        return HistoryVerdict::new(Verdict::Mistake, text);
    }
    let Evidence { order, violated, undecided } = match question.guarantee {
        Guarantee::Linearizable => judge_keys(operations, model, question.shown_by, budget),
        Guarantee::Sequential => judge_whole(operations, model, budget),
    };
    let unknown = operations.iter().filter(|operation| operation.ended.is_none()).count();
    let unknown = if unknown > 0 { format!(", the fate of {unknown} unknown") } else { String::new() };
    let count = counted(operations.len() as u64, "operation");
    let exercised = format!("{count} on {}{unknown}", counted(by_key(operations).len() as u64, "key"));
    let in_order = || order.iter().map(|place| line_of_order(&operations[*place])).collect();
    let (verdict, more) = match (violated.is_empty(), undecided.is_empty()) {
        (true, true) => (Verdict::Passed, if question.with_order { in_order() } else { Vec::new() }),
        (true, false) => (Verdict::Undecided, undecided),
        (false, _) => (Verdict::Failed, violated.iter().map(|problem| problem.text.clone()).collect()),
    };
    let text = std::iter::once(exercised).chain(more).collect::<Vec<_>>().join("\n");
    HistoryVerdict { verdict, text, problems: violated }
}

/// Returns the line for an operation in an order that explains all answers.
fn line_of_order(operation: &CheckedOperation) -> String {
    let key = operation.key.as_ref().filter(|_| operation.command.is_none());
    let key = key.map(|key| format!("key {key}, ")).unwrap_or_default();
    format!("  {key}{}  {}", operation.begun_text(), operation.in_words(operation.ended.is_some()))
}

/// The order that was found, and what speaks for `violated` or `undecided`, in words.
#[derive(Default)]
struct Evidence {
    order: Vec<usize>,
    violated: Vec<Problem>,
    undecided: Vec<String>,
}

/// Judges linearizability key by key: a history is linearizable if the operations on each key are.
fn judge_keys(all: &[CheckedOperation], model: ModelName, shown_by: Option<&str>, budget: &Budget<'_>) -> Evidence {
    let mut evidence = Evidence::default();
    for (key, places) in &by_key(all) {
        let operations: Vec<_> = places.iter().map(|place| &all[*place]).collect();
        let name = key.map_or_else(|| "the history".to_owned(), |key| format!("key {key}"));
        match explanation_of(&operations, model, budget) {
            Explanation::Order(found) => evidence.order.extend(found.into_iter().map(|place| places[place])),
            Explanation::NoneFor(place) => {
                evidence.violated.push(explain(&name, shown_by, (&operations, place), model, budget));
            }
            Explanation::NoneUpTo(place) => {
                let text = format!(
                    "{name} is not linearizable: nothing explains all answers up to {}; to find the first wrong one takes \
                     more time or memory than there is",
                    operations[place].ended_text()
                );
                evidence.violated.push(text.into());
            }
            Explanation::TooLarge => evidence.undecided.push(too_many(&name, operations.len())),
        }
    }
    evidence
}

/// Judges sequential consistency of all keys together: that of each key alone does not imply it.
fn judge_whole(operations: &[CheckedOperation], model: ModelName, budget: &Budget<'_>) -> Evidence {
    let operations: Vec<_> = operations.iter().collect();
    let mut evidence = Evidence::default();
    match sequential::search(&operations, model, budget) {
        Found::Order(order) => evidence.order = order,
        Found::TooLarge => evidence.undecided.push(too_many("the history", operations.len())),
        Found::Nothing => {
            let part = sequential::shortest_part(&operations, model, budget);
            let mut text = "no order in which each process does its own in turn explains these answers:".to_owned();
            for place in part.iter().take(SHOWN) {
                let operation = operations[*place];
                let words = operation.in_words(operation.ended.is_some());
                text.push_str(&format!("\n  {}  {words}", operation.begun_text()));
            }
            if part.len() > SHOWN {
                text.push_str(&format!("\n  and {} more", part.len() - SHOWN));
            }
            evidence
                .violated
                .push(Problem::of(events_of(part.iter().take(SHOWN).map(|place| operations[*place])), text));
        }
    }
    evidence
}

fn too_many(name: &str, operations: usize) -> String {
    let count = counted(operations as u64, "operation");
    format!("{name}: to try the orders of its {count} takes more time or memory than there is")
}

/// Whether an order of operations explains all answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Explanation {
    /// An order that explains all answers, as indices of operations.
    Order(Vec<usize>),
    /// No order explains all answers. That of the operation at this index is the first that cannot be explained.
    NoneFor(usize),
    /// No order explains all answers up to that of the operation at this index. To find the first that cannot be explained
    /// took more time or memory than the budget.
    NoneUpTo(usize),
    /// Undecided: the search took more time or memory than its budget.
    TooLarge,
}

/// Finds an order where the answers show enough for that without trying several.
fn find_shown_order(operations: &[Candidate<'_>], model: ModelName) -> Option<Found> {
    match model {
        ModelName::Register => register::search(operations),
        ModelName::Text => register::search(operations).or_else(|| ordered::search(operations)),
        ModelName::Set => ordered::search(operations),
        ModelName::Counter => None,
    }
}

/// Searches for an order. Orders are tried only where the answers do not show enough.
fn find_order(operations: &[Candidate<'_>], model: ModelName, budget: &Budget<'_>) -> Found {
    find_shown_order(operations, model).unwrap_or_else(|| search(operations, model, budget))
}

/// Returns the first read of a value that nobody had begun to write.
fn unwritten_read(operations: &[&CheckedOperation]) -> Option<usize> {
    let mut written: BTreeMap<&str, u64> = BTreeMap::new();
    for operation in operations {
        match &operation.action {
            HistoryAction::Write(value) | HistoryAction::Replace(_, value) => {
                let begun = written.entry(value).or_insert(operation.begun);
                *begun = operation.begun.min(*begun);
            }
            // An append may have made the value that was read, so `written` does not list all values.
            HistoryAction::Append(_) => return None,
            _ => {}
        }
    }
    let is_unwritten = |operation: &CheckedOperation| match (&operation.action, operation.ended) {
        (HistoryAction::Read(Some(found)), Some(end)) if !found.is_empty() => {
            written.get(found.as_str()).is_none_or(|begun| *begun > end)
        }
        _ => false,
    };
    let unwritten = operations.iter().enumerate().filter(|(_, operation)| is_unwritten(operation));
    unwritten.min_by_key(|(_, operation)| operation.ended).map(|(place, _)| place)
}

/// Searches for an order that explains the answers of calls on one key, which must be in the order of their
/// invocations.
///
/// # Panics
/// A call is none that checkers know.
#[must_use]
pub fn explanation(calls: &[Call], model: ModelName, budget: &Budget<'_>) -> Explanation {
    let operations = operations_of(calls, model).expect("the calls are operations on keys");
    let place_of = |place: usize| {
        let found = calls.binary_search_by_key(&operations[place].begun, |call| call.begun.number);
        found.expect("each operation is a call")
    };
    match explanation_of(&operations.iter().collect::<Vec<_>>(), model, budget) {
        Explanation::Order(order) => Explanation::Order(order.into_iter().map(place_of).collect()),
        Explanation::NoneFor(place) => Explanation::NoneFor(place_of(place)),
        Explanation::NoneUpTo(place) => Explanation::NoneUpTo(place_of(place)),
        Explanation::TooLarge => Explanation::TooLarge,
    }
}

/// Searches for an order that explains the answers of operations on one key, which must be in the order of their
/// invocations.
fn explanation_of(operations: &[&CheckedOperation], model: ModelName, budget: &Budget<'_>) -> Explanation {
    let all = candidates(operations, u64::MAX);
    let found = match find_shown_order(&all, model) {
        Some(found) => found,
        None => match unwritten_read(operations).filter(|_| matches!(model, ModelName::Register | ModelName::Text)) {
            Some(place) => return Explanation::NoneFor(place),
            None => search(&all, model, budget),
        },
    };
    match found {
        Found::Order(order) => Explanation::Order(order),
        Found::TooLarge => Explanation::TooLarge,
        Found::Nothing => {
            // If the history up to some line has no order, no longer part has one. So a binary search finds the first
            // answer that cannot be explained.
            let mut ends: Vec<_> = operations.iter().filter_map(|operation| operation.ended).collect();
            ends.sort_unstable();
            // The search of a part may exceed the budget although that of the whole did not.
            let mut longest_undecided = None;
            let first = ends.partition_point(|end| match find_order(&candidates(operations, *end), model, budget) {
                Found::Nothing => false,
                Found::Order(_) => true,
                Found::TooLarge => {
                    longest_undecided = longest_undecided.max(Some(*end));
                    true
                }
            });
            let Some(end) = ends.get(first).or(ends.last()) else { return Explanation::TooLarge };
            let place = operations.iter().position(|operation| operation.ended == Some(*end));
            let place = place.expect("the ends are those of operations");
            // If the part just before has an order, this answer is the first that cannot be explained.
            let is_first = first < ends.len() && (first == 0 || longest_undecided != Some(ends[first - 1]));
            if is_first { Explanation::NoneFor(place) } else { Explanation::NoneUpTo(place) }
        }
    }
}

/// Returns the operations up to a line, as if the history ended there: those in progress have an unknown outcome.
fn candidates<'h>(operations: &[&'h CheckedOperation], until: u64) -> Vec<Candidate<'h>> {
    let begun = operations.iter().filter(|operation| operation.begun <= until);
    let candidates = begun.map(|CheckedOperation { action, begun, ended, .. }| Candidate {
        action,
        begun: *begun,
        ended: ended.filter(|ended| *ended <= until),
    });
    // A read without an answer says nothing.
    candidates.filter(|candidate| candidate.ended.is_some() || !candidate.action.is_read()).collect()
}

/// Describes the answer that nothing explains, with the operations before it, and what a read could have found instead.
fn explain(
    name: &str,
    shown_by: Option<&str>,
    (operations, broken): (&[&CheckedOperation], usize),
    model: ModelName,
    budget: &Budget<'_>,
) -> Problem {
    let broken = operations[broken];
    let end = &broken.ended.expect("it was answered");
    let place = if broken.command.is_some() { "at" } else { "in line" };
    let at = broken.ended_text();
    let mut text = format!("{name} is not linearizable: nothing explains the answer {place} {at}");
    let before: Vec<_> = operations.iter().filter(|operation| operation.begun <= *end).collect();
    // Shows the last operations, and the one in question even if it began long before them.
    let last = before.len().saturating_sub(SHOWN);
    let is_shown = |(index, operation): &(usize, &CheckedOperation)| *index >= last || operation.ended == Some(*end);
    let shown = before.iter().map(|operation| **operation).enumerate().filter(is_shown);
    let shown: Vec<_> = shown.map(|(_, operation)| operation).collect();
    if shown.len() < before.len() {
        text.push_str(&format!("\n  {} before", counted((before.len() - shown.len()) as u64, "operation")));
    }
    for operation in shown {
        let ended = operation.ended.filter(|ended| ended <= end);
        let until = ended.map_or_else(|| "?".to_owned(), |_| operation.ended_text());
        let mark = if ended == Some(*end) { '>' } else { ' ' };
        let (begun, words) = (operation.begun_text(), operation.in_words(ended.is_some()));
        text.push_str(&format!("\n{mark} {begun} to {until}  {words}"));
    }
    let is_read = matches!(broken.action, HistoryAction::Read(_));
    let is_drawn = broken.command.is_some();
    let possible = if is_read || is_drawn { possible_values(operations, broken, model, budget) } else { Vec::new() };
    if is_read && !possible.is_empty() {
        text.push_str(&format!("\n  possible was: {}", possible.join(", ")));
    }
    let Some(command) = &broken.command else { return text.into() };
    let show = shown_by.unwrap_or("master show SCRIPT");
    text.push_str(&format!("\n  what led to it: {show} --why '{}'", command.text));
    Problem { text, ..register_problem((operations, broken), &possible, model, budget) }
}

/// Returns the problem, without a text, of the call at index `broken`, whose answer is the first that nothing explains.
/// The calls are those for [`explanation`], of a register.
///
/// # Panics
/// A call is none that checkers know, or that at `broken` was not answered.
#[must_use]
pub fn impossible_answer(calls: &[Call], broken: usize, budget: &Budget<'_>) -> Problem {
    let model = ModelName::Register;
    let operations = operations_of(calls, model).expect("the calls are operations on keys");
    let operations: Vec<_> = operations.iter().collect();
    let broken = operations.iter().find(|operation| operation.begun == calls[broken].begun.number);
    let broken = *broken.expect("an answered call is an operation");
    register_problem((&operations, broken), &possible_values(&operations, broken, model, budget), model, budget)
}

/// Returns what can be drawn of an impossible answer: the last operations up to it, the write that it contradicts, the
/// write of the value that it claims, and an order that explains all earlier answers.
fn register_problem(
    (operations, broken): (&[&CheckedOperation], &CheckedOperation),
    possible: &[String],
    model: ModelName,
    budget: &Budget<'_>,
) -> Problem {
    let end = broken.ended.expect("it was answered");
    let has_begun = |operation: &&CheckedOperation| operation.begun <= end;
    let before: Vec<_> = operations.iter().copied().filter(has_begun).collect();
    let earlier = candidates(operations, end - 1);
    let order = if let Found::Order(order) = find_order(&earlier, model, budget) { order } else { Vec::new() };
    let operation_of = |index: usize| before[before.partition_point(|other| other.begun < earlier[index].begun)];
    let order: Vec<_> = order.into_iter().map(operation_of).filter(|other| other.begun != broken.begun).collect();
    let is_acknowledged_before = |other: &CheckedOperation| other.ended.is_some_and(|ended| ended < broken.begun);
    let witness = order.iter().copied().rfind(|other| !other.action.is_read() && is_acknowledged_before(other));
    let claimed = match &broken.action {
        HistoryAction::Read(Some(value)) | HistoryAction::Replace(value, _) => Some(value),
        _ => None,
    };
    let source = order.iter().copied().rfind(|other| match &other.action {
        HistoryAction::Write(value) | HistoryAction::Replace(_, value) => Some(value) == claimed,
        _ => false,
    });
    let last = before[before.len().saturating_sub(SHOWN)..].iter().copied();
    let mut calls = events_of(last.chain(witness).chain(source).chain([broken]));
    calls.sort_unstable();
    calls.dedup();
    let order = events_of(order).into_iter().filter(|event| calls.contains(event)).collect();
    // A script marks a value that is no text with `=`. Answers, beside which these values stand, have no such mark.
    let possible = possible.iter().map(|value| value.trim_start_matches('=').to_owned()).collect();
    let exhibit = Some(Exhibit::Register { calls, order, possible });
    Problem { exhibit, ..Problem::of(events_of([broken]), String::new()).against(events_of(witness)) }
}

/// Returns the events in which operations of a run began.
fn events_of<'h>(operations: impl IntoIterator<Item = &'h CheckedOperation>) -> Vec<u64> {
    operations.into_iter().filter_map(|operation| Some(operation.command.as_ref()?.event)).collect()
}

/// How many values are tried in place of an impossible one.
const TRIED: usize = 20;

/// Returns values that a read in place of the broken operation could have found.
fn possible_values(
    operations: &[&CheckedOperation],
    broken: &CheckedOperation,
    model: ModelName,
    budget: &Budget<'_>,
) -> Vec<String> {
    let end = broken.ended.expect("it was answered");
    // The latest values are tried first: they are the likeliest.
    let begun = operations.iter().rev().filter(|operation| operation.begun <= end);
    let written = begun.filter_map(|operation| match &operation.action {
        HistoryAction::Write(value) | HistoryAction::Replace(_, value) => Some(Some(value.clone())),
        HistoryAction::Read(value) => Some(value.clone()),
        _ => None,
    });
    let mut values: Vec<Option<String>> = Vec::new();
    for value in written.chain([None]).filter(|value| broken.action != HistoryAction::Read(value.clone())) {
        if values.len() < TRIED && !values.contains(&value) {
            values.push(value);
        }
    }
    let is_possible = |value: &Option<String>| {
        let changed = CheckedOperation { action: HistoryAction::Read(value.clone()), ..broken.clone() };
        let operations: Vec<_> = operations
            .iter()
            .map(|operation| if operation.begun == broken.begun { &changed } else { *operation })
            .collect();
        matches!(find_order(&candidates(&operations, end), model, budget), Found::Order(_))
    };
    let mut possible: Vec<_> = values.iter().filter(|value| is_possible(value)).collect();
    possible.sort();
    possible.into_iter().map(|value| value.clone().unwrap_or_else(|| "no value".to_owned())).collect()
}

#[cfg(test)]
mod tests;
