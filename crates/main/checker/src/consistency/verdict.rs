//! Checks a history, and explains the verdict.

use splitbrain_core::base::{ShellCommand, Verdict, counted};
use splitbrain_core::trace::Problem;

use crate::consistency::key::{Budget, Found, NumberedKey};
use crate::consistency::linearizable::{KeyVerdict, check_key, order_before};
use crate::consistency::operation::{
    BEFORE_ALL, CheckedOperation, FREE, HistoryAction, ModelName, actions_to, begin_with, by_key, operations_of,
    resolve_nil_reads,
};
use crate::consistency::sequential;
use crate::consistency::stale_reads::{ORDERED, without_stale_reads};
use crate::consistency::wrong_answer::{MAX_SHOWN, WrongAnswer, describe_briefly, events_of};
use crate::history::on_keys;
use crate::history::{Call, HistoryError};

/// The result of checking a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryVerdict {
    /// Passed, failed or undecided; an error if an operation does not fit the model.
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

/// The options of a check.
#[derive(Clone, Copy, Debug, Default)]
pub struct Question<'q> {
    /// The data type of each key. Without it, the one that fits the calls is taken.
    pub model: Option<ModelName>,
    /// What clients were promised.
    pub guarantee: Guarantee,
    /// What each key holds at first, as the history writes it.
    pub initial: Option<&'q str>,
    /// The command that shows the run, if it is known: `master show run`.
    pub shown_by: Option<&'q ShellCommand>,
    /// Whether to write an order that explains all responses, if there is one: for linearizability, one key after the
    /// other.
    pub with_order: bool,
}

/// The consistency that clients are promised.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Guarantee {
    /// Each operation takes effect at one instant between its invocation and its end.
    #[default]
    Linearizable,
    /// Writes are linearizable, and reads may be stale.
    Ordered,
    /// All operations take effect in one order, which keeps that of each process.
    Sequential,
}

impl Guarantee {
    /// All guarantees, by their names on the command line.
    pub const ALL: [(&str, Self); 3] =
        [("linearizable", Self::Linearizable), (ORDERED, Self::Ordered), ("sequential", Self::Sequential)];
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

/// Checks whether the calls of clients keep a guarantee.
///
/// # Errors
/// A call is not a supported operation, or the model has no such initial state.
pub fn judge(calls: &[Call], question: &Question<'_>, budget: &Budget<'_>) -> Result<HistoryVerdict, HistoryError> {
    if question.guarantee == Guarantee::Ordered {
        return judge_ordered(calls, question, budget);
    }
    let model = question.model.unwrap_or_else(|| ModelName::of(calls));
    let mut operations = operations_of(calls, model)?;
    // Any history of operations that all timed out has an order: the empty one.
    let has_evidence = operations.iter().any(|operation| operation.ended.is_some());
    let is_lock = calls.iter().any(|call| ["acquire", "release"].contains(&call.kind()));
    if is_lock {
        let initial = question.initial.unwrap_or(FREE).trim_start_matches(':');
        begin_with(&mut operations, &[HistoryAction::Write(initial.to_owned())]);
    } else {
        add_initial_state(&mut operations, model, question.initial)?;
    }
    let result = check_operations(&operations, model, question, budget);
    if result.verdict == Verdict::Passed && !has_evidence {
        return Ok(nothing_to_check());
    }
    Ok(result)
}

fn judge_ordered(calls: &[Call], question: &Question<'_>, budget: &Budget<'_>) -> Result<HistoryVerdict, HistoryError> {
    let operations = on_keys(calls);
    if operations.len() < calls.len() {
        let text = format!("`{ORDERED}` applies only to `read`, `write` and `cas` with a key");
        return Ok(HistoryVerdict::new(Verdict::Mistake, text));
    }
    let question = Question { guarantee: Guarantee::Linearizable, ..*question };
    let mut judged = judge(&without_stale_reads(&operations), &question, budget)?;
    if judged.verdict == Verdict::Failed {
        judged.text += "\nreads that may be stale are left out; a write counts as done once one has returned its value";
    }
    Ok(judged)
}

/// Prepends the operations that give each key its initial state: `initial`, or else `nil` if that is used as a value.
fn add_initial_state(
    operations: &mut Vec<CheckedOperation>,
    model: ModelName,
    initial: Option<&str>,
) -> Result<(), HistoryError> {
    let has_nil = match model {
        ModelName::Register | ModelName::Text => resolve_nil_reads(operations, model, initial == Some("nil")),
        ModelName::Set | ModelName::Counter => false,
    };
    let initial = match initial {
        Some(initial) => initial,
        None if has_nil => "nil",
        None => return Ok(()),
    };
    let actions = actions_to(initial, model, operations).map_err(HistoryError::Initial)?;
    begin_with(operations, &actions);
    Ok(())
}

fn nothing_to_check() -> HistoryVerdict {
    HistoryVerdict::new(Verdict::Undecided, "no operation is known to have taken effect".to_owned())
}

/// Checks operations, which must be in the order of their invocations.
fn check_operations(
    operations: &[CheckedOperation],
    model: ModelName,
    question: &Question<'_>,
    budget: &Budget<'_>,
) -> HistoryVerdict {
    if operations.is_empty() {
        return nothing_to_check();
    }
    if let Some(foreign) = operations.iter().find(|operation| !model.has(&operation.action)) {
        let action = foreign.action.describe(foreign.ended.is_some());
        let line = foreign.begun_text();
        let text = format!("`{action}` (line {line}) does not fit the model; check the other operations and --model");
        return HistoryVerdict::new(Verdict::Mistake, text);
    }
    let Evidence { order, violated, undecided } = match question.guarantee {
        Guarantee::Linearizable | Guarantee::Ordered => {
            check_linearizable(operations, model, question.shown_by, budget)
        }
        Guarantee::Sequential => check_sequential(operations, model, budget),
    };
    let mut lines = vec![headline(operations, &violated)];
    let verdict = if !violated.is_empty() {
        lines.extend(violated.iter().map(|problem| problem.text.clone()));
        Verdict::Failed
    } else if !undecided.is_empty() {
        lines.extend(undecided);
        Verdict::Undecided
    } else {
        if question.with_order {
            lines.extend(order.iter().map(|index| line_of_order(&operations[*index])));
        }
        Verdict::Passed
    };
    HistoryVerdict { verdict, text: lines.join("\n"), problems: violated }
}

/// Returns the first line of a verdict, which says what was checked.
fn headline(operations: &[CheckedOperation], violations: &[Problem]) -> String {
    let of_clients = operations.iter().filter(|operation| operation.process != BEFORE_ALL).count();
    let keys = by_key(operations).len();
    let prefix = if violations.is_empty() { "" } else { "checked " };
    let counts = format!("{prefix}{} on {}", counted(of_clients as u64, "operation"), counted(keys as u64, "key"));
    let unknown = operations.iter().filter(|operation| operation.ended.is_none()).count();
    if unknown == 0 {
        return counts;
    }
    format!("{counts}, the fate of {unknown} unknown")
}

/// Returns the line for an operation in an order that explains all responses.
fn line_of_order(operation: &CheckedOperation) -> String {
    let key = match (&operation.key, &operation.command) {
        (Some(key), None) => format!("key {key}, "),
        _ => String::new(),
    };
    format!("  {key}{}  {}", operation.begun_text(), operation.describe(operation.ended.is_some()))
}

/// The order that was found, the violations, and the reasons why parts of the history are undecided.
#[derive(Default)]
struct Evidence {
    order: Vec<usize>,
    violated: Vec<Problem>,
    undecided: Vec<String>,
}

/// Checks linearizability key by key: a history is linearizable if the operations on each key are.
fn check_linearizable(
    all: &[CheckedOperation],
    model: ModelName,
    shown_by: Option<&ShellCommand>,
    budget: &Budget<'_>,
) -> Evidence {
    let mut evidence = Evidence::default();
    for (key, indices) in &by_key(all) {
        // The verdict stands, and further keys would delay it beyond the limit.
        if !evidence.violated.is_empty() && (budget.is_over)() {
            break;
        }
        let operations: Vec<_> = indices.iter().map(|index| &all[*index]).collect();
        let name = match key {
            Some(key) => format!("key {key}"),
            None => "the history".to_owned(),
        };
        let numbered = NumberedKey::of(&operations, model);
        match check_key(&numbered, budget) {
            KeyVerdict::Order(found) => evidence.order.extend(found.into_iter().map(|index| indices[index])),
            KeyVerdict::NoneFor(broken, order) => {
                let order = order.unwrap_or_else(|| order_before(&numbered, broken, budget));
                let wrong = WrongAnswer { operations: &operations, model, broken, order };
                evidence.violated.push(wrong.explain(&name, shown_by, budget));
            }
            KeyVerdict::NoneUpTo(index) => evidence.violated.push(violation_up_to(&name, operations[index])),
            KeyVerdict::TooLarge => evidence.undecided.push(budget_exceeded(&name, operations.len())),
        }
    }
    evidence
}

/// Describes a violation that could not be located: it is at the end of `last`, or earlier.
fn violation_up_to(name: &str, last: &CheckedOperation) -> Problem {
    let scale = if last.command.is_some() { "time" } else { "line" };
    let end = last.ended_text() + last.unit();
    Problem::from(format!(
        "{name} is not linearizable: no order of operations explains all results up to {scale} {end}; the search for \
         the first invalid result ran out of time or memory"
    ))
}

/// Checks sequential consistency of all keys together: that of each key alone does not imply it.
fn check_sequential(operations: &[CheckedOperation], model: ModelName, budget: &Budget<'_>) -> Evidence {
    let operations: Vec<_> = operations.iter().collect();
    let mut evidence = Evidence::default();
    match sequential::search(&operations, model, budget) {
        Found::Order(order) => evidence.order = order,
        Found::TooLarge => evidence.undecided.push(budget_exceeded("the history", operations.len())),
        Found::Nothing | Found::NothingAt(_) => {
            let part = sequential::minimal_violation(&operations, model, budget);
            let mut text = "no total order that preserves each process's order explains these results:".to_owned();
            let shown = part.iter().take(MAX_SHOWN).map(|index| operations[*index]);
            for operation in shown.clone() {
                let words = describe_briefly(operation, operation.ended.is_some());
                text.push_str(&format!("\n  {}{}  {words}", operation.begun_text(), operation.unit()));
            }
            if part.len() > MAX_SHOWN {
                text.push_str(&format!("\n  and {} more", part.len() - MAX_SHOWN));
            }
            evidence.violated.push(Problem::of(events_of(shown), text));
        }
    }
    evidence
}

fn budget_exceeded(name: &str, operations: usize) -> String {
    let count = counted(operations as u64, "operation");
    format!("{name}: the search for a valid order of its {count} ran out of time or memory")
}

/// Whether an order of operations explains all responses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Explanation {
    /// An order that explains all responses exists.
    Order,
    /// No order explains all responses. That of the operation at this index is the first that cannot be explained.
    NoneFor(usize),
    /// No order explains all responses, and the budget did not suffice to find the first wrong one.
    NoneAtAll,
    /// Undecided: the search took more time or memory than its budget.
    TooLarge,
}

/// Searches for an order that explains the responses of calls on one key, which must be in the order of their
/// invocations.
///
/// # Panics
/// A call is not a supported operation.
#[must_use]
pub fn explanation(calls: &[Call], model: ModelName, budget: &Budget<'_>) -> Explanation {
    let operations = operations_of(calls, model).expect("the calls are operations on keys");
    let operations: Vec<_> = operations.iter().collect();
    match check_key(&NumberedKey::of(&operations, model), budget) {
        KeyVerdict::Order(_) => Explanation::Order,
        KeyVerdict::NoneFor(index, _) => {
            let found = calls.binary_search_by_key(&operations[index].begun, |call| call.begun.number);
            Explanation::NoneFor(found.expect("each operation is a call"))
        }
        KeyVerdict::NoneUpTo(_) => Explanation::NoneAtAll,
        KeyVerdict::TooLarge => Explanation::TooLarge,
    }
}

/// Returns the problem for the first invalid result on a register, with an exhibit and an empty text. `broken` is the
/// index that [`explanation`] returned for these calls.
///
/// # Panics
/// A call is not a supported operation, or that at `broken` was not answered.
#[must_use]
pub fn impossible_answer(calls: &[Call], broken: usize, budget: &Budget<'_>) -> Problem {
    let model = ModelName::Register;
    let operations = operations_of(calls, model).expect("the calls are operations on keys");
    let operations: Vec<_> = operations.iter().collect();
    let broken = operations.iter().position(|operation| operation.begun == calls[broken].begun.number);
    let broken = broken.expect("an answered call is an operation");
    let order = order_before(&NumberedKey::of(&operations, model), broken, budget);
    let wrong = WrongAnswer { operations: &operations, model, broken, order };
    wrong.register_problem(&wrong.possible_values(budget))
}

#[cfg(test)]
mod tests;
