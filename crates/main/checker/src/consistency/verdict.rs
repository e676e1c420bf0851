//! Judges a history, and explains the verdict.

use splitbrain_core::base::{ShellCommand, Verdict, counted};
use splitbrain_core::trace::Problem;

use crate::consistency::key::{Budget, Found, NumberedKey};
use crate::consistency::linearizable::{KeyVerdict, judge_key, order_before};
use crate::consistency::operation::{
    BEFORE_ALL, CheckedOperation, FREE, HistoryAction, ModelName, actions_to, begin_with, by_key, let_nil_be_a_value,
    operations_of,
};
use crate::consistency::sequential;
use crate::consistency::wrong_answer::{SHOWN, WrongAnswer, events_of, shortly};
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
    pub shown_by: Option<&'q ShellCommand>,
    /// Whether to write an order that explains all answers, if there is one: for linearizability, one key after the
    /// other.
    pub with_order: bool,
    /// Whether no golden file can contain the verdict, so that it need not use the frozen words.
    pub may_reword: bool,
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
    // Any history of operations that all timed out has an order: the empty one.
    let has_evidence = operations.iter().any(|operation| operation.ended.is_some());
    let is_lock = calls.iter().any(|call| ["acquire", "release"].contains(&call.kind()));
    let is_value = matches!(model, ModelName::Register | ModelName::Text) && !is_lock;
    let has_nil = is_value && let_nil_be_a_value(&mut operations, model, question.initial == Some("nil"));
    // Locks are free at first.
    let initial = question.initial.or(is_lock.then_some(FREE)).or(has_nil.then_some("nil"));
    if let Some(initial) = initial {
        let actions = if is_lock {
            vec![HistoryAction::Write(initial.trim_start_matches(':').to_owned())]
        } else {
            actions_to(initial, model, &operations).map_err(HistoryError::Initial)?
        };
        begin_with(&mut operations, &actions);
    }
    let judged = judge_operations(&operations, model, question, budget);
    Ok(if judged.verdict == Verdict::Passed && !has_evidence { nothing_to_judge() } else { judged })
}

fn nothing_to_judge() -> HistoryVerdict {
    HistoryVerdict::new(Verdict::Undecided, "no operation is known to have taken effect".to_owned())
}

/// Judges operations, which must be in the order of their invocations.
fn judge_operations(
    operations: &[CheckedOperation],
    model: ModelName,
    question: &Question<'_>,
    budget: &Budget<'_>,
) -> HistoryVerdict {
    if operations.is_empty() {
        return nothing_to_judge();
    }
    if let Some(foreign) = operations.iter().find(|operation| !model.has(&operation.action)) {
        let (action, line) = (foreign.action.in_words(foreign.ended.is_some()), foreign.begun_text());
        let text = format!("`{action}` (line {line}) does not fit the model; check the other operations and --model");
        return HistoryVerdict::new(Verdict::Mistake, text);
    }
    let Evidence { order, violated, undecided } = match question.guarantee {
        Guarantee::Linearizable => judge_keys(operations, model, question.shown_by, budget),
        Guarantee::Sequential => judge_whole(operations, model, budget),
    };
    let unknown = operations.iter().filter(|operation| operation.ended.is_none()).count();
    let count = counted(operations.iter().filter(|one| one.process != BEFORE_ALL).count() as u64, "operation");
    let count = format!("{count} on {}", counted(by_key(operations).len() as u64, "key"));
    // Golden files contain the text of a history that holds, so that text never changes.
    let exercised = match (violated.is_empty(), unknown) {
        (true, 0) => count,
        (true, _) if question.may_reword => {
            format!("{count} ({} with an unknown outcome)", counted(unknown as u64, "operation"))
        }
        (true, _) => format!("{count}, the fate of {unknown} unknown"),
        (false, 0) => format!("checked {count}"),
        (false, _) => format!("checked {count} ({} with an unknown outcome)", counted(unknown as u64, "operation")),
    };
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
    let key = match (&operation.key, &operation.command) {
        (Some(key), None) => format!("key {key}, "),
        _ => String::new(),
    };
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
fn judge_keys(
    all: &[CheckedOperation],
    model: ModelName,
    shown_by: Option<&ShellCommand>,
    budget: &Budget<'_>,
) -> Evidence {
    let mut evidence = Evidence::default();
    for (key, places) in &by_key(all) {
        // The verdict stands, and further keys would delay it beyond the limit.
        if !evidence.violated.is_empty() && (budget.is_over)() {
            break;
        }
        let operations: Vec<_> = places.iter().map(|place| &all[*place]).collect();
        let name = key.map_or_else(|| "the history".to_owned(), |key| format!("key {key}"));
        let numbered = NumberedKey::of(&operations, model);
        match judge_key(&numbered, budget) {
            KeyVerdict::Order(found) => evidence.order.extend(found.into_iter().map(|place| places[place])),
            KeyVerdict::NoneFor(broken, order) => {
                let order = order.unwrap_or_else(|| order_before(&numbered, broken, budget));
                let wrong = WrongAnswer { operations: &operations, model, broken, order };
                evidence.violated.push(wrong.explain(&name, shown_by, budget));
            }
            KeyVerdict::NoneUpTo(place) => {
                let text = format!(
                    "{name} is not linearizable: no order of operations explains all results up to {}{}; the search \
                     for the first invalid result ran out of time or memory",
                    if operations[place].command.is_some() { "time " } else { "line " },
                    operations[place].ended_text() + operations[place].unit()
                );
                evidence.violated.push(text.into());
            }
            KeyVerdict::TooLarge => evidence.undecided.push(too_many(&name, operations.len())),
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
        Found::Nothing | Found::NothingAt(_) => {
            let part = sequential::shortest_part(&operations, model, budget);
            let mut text = "no total order that preserves each process's order explains these results:".to_owned();
            for place in part.iter().take(SHOWN) {
                let operation = operations[*place];
                let words = shortly(operation, operation.ended.is_some());
                text.push_str(&format!("\n  {}{}  {words}", operation.begun_text(), operation.unit()));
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
    format!("{name}: the search for a valid order of its {count} ran out of time or memory")
}

/// Whether an order of operations explains all answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Explanation {
    /// An order that explains all answers exists.
    Order,
    /// No order explains all answers. That of the operation at this index is the first that cannot be explained.
    NoneFor(usize),
    /// No order explains all answers, and the budget did not suffice to find the first wrong one.
    NoneAtAll,
    /// Undecided: the search took more time or memory than its budget.
    TooLarge,
}

/// Searches for an order that explains the answers of calls on one key, which must be in the order of their
/// invocations.
///
/// # Panics
/// A call is none that checkers know.
#[must_use]
pub fn explanation(calls: &[Call], model: ModelName, budget: &Budget<'_>) -> Explanation {
    let operations = operations_of(calls, model).expect("the calls are operations on keys");
    match judge_key(&NumberedKey::of(&operations.iter().collect::<Vec<_>>(), model), budget) {
        KeyVerdict::Order(_) => Explanation::Order,
        KeyVerdict::NoneFor(index, _) => {
            let found = calls.binary_search_by_key(&operations[index].begun, |call| call.begun.number);
            Explanation::NoneFor(found.expect("each operation is a call"))
        }
        KeyVerdict::NoneUpTo(_) => Explanation::NoneAtAll,
        KeyVerdict::TooLarge => Explanation::TooLarge,
    }
}

/// Returns the problem, without a string, of the call at index `broken`, whose answer is the first that nothing
/// explains. The calls are those for [`explanation`], of a register.
///
/// # Panics
/// A call is none that checkers know, or that at `broken` was not answered.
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
