//! Describes the first response on a key that nothing explains: what came before it, and what would have been possible.

use std::collections::BTreeSet;

use splitbrain_core::base::{ShellCommand, counted};
use splitbrain_core::trace::{Exhibit, Problem};

use crate::consistency::key::{Budget, Found, NumberedKey};
use crate::consistency::linearizable::find_order;
use crate::consistency::operation::{CheckedOperation, HistoryAction, ModelName};

/// The label before the command that shows the causes of a wrong response.
pub const WHY_LABEL: &str = "what led to it";
/// The placeholder for that command while the script has no file. Whoever saves the script fills it in.
pub const SHOW_ANY_SCRIPT: &str = "master show SCRIPT";

/// How many operations an explanation shows, and how many elements of a set.
pub(super) const MAX_SHOWN: usize = 12;
/// How many characters of a value are shown from its beginning, and from its end.
const SHOWN_CHARACTERS: usize = 200;
/// How many values are tried in place of an impossible one.
const MAX_CANDIDATES: usize = 20;
/// How many operations before the wrong response may change their order for such a value. Earlier ones keep theirs.
const MAX_REORDERED: usize = 1_000;
/// How many bytes the search may remember for each such value.
const TRIAL_BYTES: usize = 32 << 20;

/// The first response that nothing explains.
pub(super) struct WrongAnswer<'h> {
    /// All operations on the key, in the order of their invocations.
    pub operations: &'h [&'h CheckedOperation],
    pub model: ModelName,
    /// The index of the operation with that answer.
    pub broken: usize,
    /// An order that explains all earlier responses, as indices; empty if none is known.
    pub order: Vec<usize>,
}

impl<'h> WrongAnswer<'h> {
    fn broken(&self) -> &'h CheckedOperation {
        self.operations[self.broken]
    }

    fn end(&self) -> u64 {
        self.broken().ended.expect("it was answered")
    }

    /// Returns the operations that began before the response.
    fn before(&self) -> &'h [&'h CheckedOperation] {
        &self.operations[..self.operations.partition_point(|operation| operation.begun <= self.end())]
    }

    /// Describes the response, with the operations before it, and what a read could have found instead.
    pub fn explain(&self, name: &str, shown_by: Option<&ShellCommand>, budget: &Budget<'_>) -> Problem {
        let broken = self.broken();
        let scale = if broken.command.is_some() { "at time" } else { "on line" };
        let end = broken.ended_text() + broken.unit();
        let mut text = format!("{name} is not linearizable: no order of operations explains the result {scale} {end}");
        text.push_str(&self.timeline());
        if self.model == ModelName::Set {
            return (text + &self.wrong_elements()).into();
        }
        let is_read = matches!(broken.action, HistoryAction::Read(_));
        // Finding valid results takes further searches. Only the text for a read and the exhibit of a run show them.
        let has_exhibit = broken.command.is_some();
        let possible = if is_read || has_exhibit { self.possible_values(budget) } else { Vec::new() };
        if is_read && !possible.is_empty() {
            let possible: Vec<_> = possible.iter().map(|value| shortened(value)).collect();
            text.push_str(&format!("\n  valid results: {}", possible.join(", ")));
        }
        let Some(command) = &broken.command else { return text.into() };
        // `--why` takes a command of the script, and the calls of a workload have none.
        if !command.is_of_workload {
            let show = shown_by.cloned().unwrap_or_else(|| ShellCommand::new(SHOW_ANY_SCRIPT));
            text.push_str(&format!("\n  {WHY_LABEL}: {}", show.option("--why", &command.text)));
        }
        Problem { text, ..self.register_problem(&possible) }
    }

    /// Returns a line for each of the last operations up to the invalid result, which is marked with `>`.
    fn timeline(&self) -> String {
        let end = self.end();
        let before = self.before();
        let first_shown = before.len().saturating_sub(MAX_SHOWN);
        let mut shown = before[first_shown..].to_vec();
        // The operation in question may have begun long before the others.
        if self.broken < first_shown {
            shown.insert(0, self.broken());
        }
        let mut text = String::new();
        if shown.len() < before.len() {
            let omitted = counted((before.len() - shown.len()) as u64, "earlier operation");
            text.push_str(&format!("\n  ({omitted} omitted)"));
        }
        for operation in shown {
            let ended = operation.ended.filter(|ended| *ended <= end);
            let until = if ended.is_some() { operation.ended_text() + operation.unit() } else { "?".to_owned() };
            let mark = if ended == Some(end) { '>' } else { ' ' };
            let begun = operation.begun_text() + operation.unit();
            let words = describe_briefly(operation, ended.is_some());
            text.push_str(&format!("\n{mark} {begun} to {until}  {words}"));
        }
        text
    }

    /// Returns lines that list the missing, unexpected and duplicate elements in a read of a set.
    fn wrong_elements(&self) -> String {
        let mut sorted: Vec<_> = elements_in(self.broken()).iter().map(|text| Element::of(text)).collect();
        sorted.sort();
        let duplicates = sorted.windows(2).filter(|pair| pair[0] == pair[1]).map(|pair| pair[0]).collect();
        let found = BTreeSet::from_iter(sorted);
        let (reads, additions): (Vec<_>, Vec<_>) =
            self.before().iter().copied().partition(|operation| operation.action.is_read());

        // The read took effect after its own invocation, and after that of the first addition of each element in it.
        let mut earliest_effect = self.broken().begun;
        let mut never_added = found.clone();
        let mut unobserved = Vec::new();
        for addition in additions {
            let element = Element::of(&elements_in(addition)[0]);
            if never_added.remove(&element) {
                earliest_effect = earliest_effect.max(addition.begun);
            } else if !found.contains(&element) {
                unobserved.push(addition);
            }
        }

        // So it must contain all that was added or read before then.
        let is_earlier = |other: &&CheckedOperation| other.ended.is_some_and(|ended| ended < earliest_effect);
        // Sets only grow, so the largest of these reads has the elements of all.
        let largest_read = reads.into_iter().filter(is_earlier).max_by_key(|read| elements_in(read).len());
        let required = unobserved.into_iter().filter(is_earlier).chain(largest_read).flat_map(elements_in);
        let missing = required.map(|text| Element::of(text)).filter(|element| !found.contains(element)).collect();

        let mut text = element_line("missing elements", &missing);
        text += &element_line("elements that were never added", &never_added);
        text += &element_line("duplicate elements", &duplicates);
        text
    }

    /// Returns a problem whose exhibit shows the last operations up to the invalid result, the write that it
    /// contradicts, the write of the value that it claims, and an order that explains all earlier results.
    pub fn register_problem(&self, possible: &[String]) -> Problem {
        let broken = self.broken();
        let before = self.before();
        let order = self.order.iter().filter(|index| **index != self.broken).map(|index| self.operations[*index]);
        let is_acknowledged_before = |other: &CheckedOperation| other.ended.is_some_and(|ended| ended < broken.begun);
        let witness = order.clone().rfind(|other| !other.action.is_read() && is_acknowledged_before(other));
        let claimed = match &broken.action {
            HistoryAction::Read(Some(value)) | HistoryAction::Replace(value, _) => Some(value),
            _ => None,
        };
        let source = order.clone().rfind(|other| match &other.action {
            HistoryAction::Write(value) | HistoryAction::Replace(_, value) => Some(value) == claimed,
            _ => false,
        });
        let last = before[before.len().saturating_sub(MAX_SHOWN)..].iter().copied();
        let mut calls = events_of(last.chain(witness).chain(source).chain([broken]));
        calls.sort_unstable();
        calls.dedup();
        let order = events_of(order).into_iter().filter(|event| calls.contains(event)).collect();
        // A script marks a non-string value with `=`. The exhibit shows these values next to results, which have no
        // mark.
        let possible = possible.iter().map(|value| value.trim_start_matches('=').to_owned()).collect();
        let exhibit = Some(Exhibit::Register { calls, order, possible });
        Problem { exhibit, ..Problem::of(events_of([broken]), String::new()).against(events_of(witness)) }
    }

    /// Returns the values to try instead of the invalid result. `None` is a key without a value.
    fn candidate_values(&self) -> BTreeSet<Option<&'h String>> {
        let broken = self.broken();
        // The latest values are tried first: they are the likeliest.
        let named = self.before().iter().rev().filter_map(|operation| match &operation.action {
            HistoryAction::Write(value) | HistoryAction::Replace(_, value) => Some(Some(value)),
            HistoryAction::Read(value) => Some(value.as_ref()),
            _ => None,
        });
        let is_claimed = |value| matches!(&broken.action, HistoryAction::Read(found) if found.as_ref() == value);
        let mut values = BTreeSet::new();
        for value in named.chain([None]).filter(|value| !is_claimed(*value)) {
            values.insert(value);
            if values.len() == MAX_CANDIDATES {
                break;
            }
        }
        values
    }

    /// Returns values that a read in place of the broken operation could have found.
    pub fn possible_values(&self, budget: &Budget<'_>) -> Vec<String> {
        let (settled, rest) = self.split();
        let budget = Budget { bytes: budget.bytes.min(TRIAL_BYTES), ..*budget };
        let mut possible = Vec::new();
        for value in self.candidate_values() {
            if budget.is_over_before(self.operations.len()) {
                continue;
            }
            let changed = CheckedOperation { action: HistoryAction::Read(value.cloned()), ..self.broken().clone() };
            let rest = rest.iter().map(|index| if *index == self.broken { &changed } else { self.operations[*index] });
            let operations: Vec<_> = settled.iter().chain(rest).collect();
            let key = NumberedKey::of(&operations, self.model);
            if let Found::Order(_) = find_order(&key.until(self.end()), &budget) {
                possible.push(value.cloned().unwrap_or_else(|| "no value".to_owned()));
            }
        }
        possible
    }

    /// Compacts the history, so that a trial is cheap however long that is. Returns one operation with the combined
    /// effect of the old operations in the known order, and the indices of the recent ones.
    fn split(&self) -> (Option<CheckedOperation>, Vec<usize>) {
        let broken = self.broken();
        let earlier = self.order.iter().take_while(|index| self.operations[**index].begun < broken.begun).count();
        let settled = &self.order[..earlier.saturating_sub(MAX_REORDERED)];
        let mut is_settled = vec![false; self.before().len()];
        let mut action = None;
        for index in settled {
            is_settled[*index] = true;
            match (&self.operations[*index].action, &mut action) {
                (HistoryAction::Write(value) | HistoryAction::Replace(_, value), _) => {
                    action = Some(HistoryAction::Write(value.clone()));
                }
                (HistoryAction::Append(more), Some(HistoryAction::Write(text) | HistoryAction::Append(text))) => {
                    text.push_str(more);
                }
                (HistoryAction::Add(more), Some(HistoryAction::Add(sum))) => {
                    let terms = [more.as_str(), sum.as_str()];
                    let total: i64 = terms.iter().filter_map(|term| term.parse::<i64>().ok()).sum();
                    *sum = total.to_string();
                }
                (first @ (HistoryAction::Append(_) | HistoryAction::Add(_)), _) => action = Some(first.clone()),
                (HistoryAction::Read(_) | HistoryAction::ReadAll(_) | HistoryAction::Differs(_), _) => {}
            }
        }
        let settled = action.map(|action| CheckedOperation::before_all(None, action));
        let recent = (0..is_settled.len()).filter(|index| !is_settled[*index]).collect();
        (settled, recent)
    }
}

/// Describes an operation as [`CheckedOperation::describe`] does, but a large set or a long text only in part.
pub(super) fn describe_briefly(operation: &CheckedOperation, is_known: bool) -> String {
    let action = match &operation.action {
        HistoryAction::ReadAll(found) if found.len() > MAX_SHOWN => {
            HistoryAction::Read(Some(counted(found.len() as u64, "element")))
        }
        other => other.map(|value| shortened(value)),
    };
    let CheckedOperation { process, command, .. } = operation;
    CheckedOperation { action, process: process.clone(), key: None, command: command.clone(), ..*operation }
        .describe(is_known)
}

/// Returns a value without its middle, if it is long.
fn shortened(value: &str) -> String {
    let count = value.chars().count();
    if count <= 3 * SHOWN_CHARACTERS {
        return value.to_owned();
    }
    let part = |from: usize| value.chars().skip(from).take(SHOWN_CHARACTERS).collect::<String>();
    format!("{} … {} more characters … {}", part(0), count - 2 * SHOWN_CHARACTERS, part(count - SHOWN_CHARACTERS))
}

/// An element of a set. Comparing lengths first sorts natural numbers by value.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Element<'h> {
    length: usize,
    text: &'h str,
}

impl<'h> Element<'h> {
    fn of(text: &'h str) -> Self {
        Self { length: text.len(), text }
    }
}

/// Returns the elements that an operation on a set added or read.
fn elements_in(operation: &CheckedOperation) -> &[String] {
    match &operation.action {
        HistoryAction::Add(element) => std::slice::from_ref(element),
        HistoryAction::ReadAll(found) => found,
        _ => &[],
    }
}

/// Returns a line with the first elements and the number of the others, or nothing if there are none.
fn element_line(label: &str, elements: &BTreeSet<Element<'_>>) -> String {
    if elements.is_empty() {
        return String::new();
    }
    let shown: Vec<_> = elements.iter().take(MAX_SHOWN).map(|element| shortened(element.text)).collect();
    let line = format!("\n  {label}: {}", shown.join(" "));
    match elements.len() - shown.len() {
        0 => line,
        more => format!("{line} and {more} more"),
    }
}

/// Returns the events in which operations of a run began.
pub(super) fn events_of<'h>(operations: impl IntoIterator<Item = &'h CheckedOperation>) -> Vec<u64> {
    operations.into_iter().filter_map(|operation| Some(operation.command.as_ref()?.event)).collect()
}
