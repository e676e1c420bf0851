//! Describes the first answer on a key that nothing explains: what came before it, and what would have been possible.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{ShellCommand, counted};
use splitbrain_core::trace::{Exhibit, Problem};

use crate::consistency::key::{Budget, Found, NumberedKey};
use crate::consistency::linearizable::find_order;
use crate::consistency::operation::{CheckedOperation, HistoryAction, ModelName};

/// The label before the command that shows the causes of a wrong answer.
pub const WHY_LABEL: &str = "what led to it";
/// The placeholder for that command while the script has no file. Whoever saves the script fills it in.
pub const SHOW_ANY_SCRIPT: &str = "master show SCRIPT";

/// How many operations an explanation shows, and how many elements of a set.
pub(super) const SHOWN: usize = 12;
/// How many characters of a value are shown from its beginning, and from its end.
const SHOWN_CHARACTERS: usize = 200;
/// How many values are tried in place of an impossible one.
const TRIED: usize = 20;
/// How many operations before the wrong answer may change their order for such a value. Earlier ones keep theirs.
const REORDERED: usize = 1_000;
/// How many bytes the search may remember for each such value.
const TRIAL_BYTES: usize = 32 << 20;

/// The first answer that nothing explains.
pub(super) struct WrongAnswer<'h> {
    /// All operations on the key, in the order of their invocations.
    pub operations: &'h [&'h CheckedOperation],
    pub model: ModelName,
    /// The index of the operation with that answer.
    pub broken: usize,
    /// An order that explains all earlier answers, as indices; empty if none is known.
    pub order: Vec<usize>,
}

impl<'h> WrongAnswer<'h> {
    fn broken(&self) -> &'h CheckedOperation {
        self.operations[self.broken]
    }

    fn end(&self) -> u64 {
        self.broken().ended.expect("it was answered")
    }

    /// Returns the operations that began before the answer.
    fn before(&self) -> &'h [&'h CheckedOperation] {
        &self.operations[..self.operations.partition_point(|operation| operation.begun <= self.end())]
    }

    /// Describes the answer, with the operations before it, and what a read could have found instead.
    pub fn explain(&self, name: &str, shown_by: Option<&ShellCommand>, budget: &Budget<'_>) -> Problem {
        let (broken, end, before) = (self.broken(), self.end(), self.before());
        let place = if broken.command.is_some() { "at time" } else { "on line" };
        let at = broken.ended_text() + broken.unit();
        let mut text = format!("{name} is not linearizable: no order of operations explains the result {place} {at}");
        // Shows the last operations, and the one in question even if it began long before them.
        let last = before.len().saturating_sub(SHOWN);
        let shown: Vec<_> = (self.broken < last).then_some(&broken).into_iter().chain(&before[last..]).collect();
        if shown.len() < before.len() {
            let omitted = counted((before.len() - shown.len()) as u64, "earlier operation");
            text.push_str(&format!("\n  ({omitted} omitted)"));
        }
        for operation in shown {
            let ended = operation.ended.filter(|ended| *ended <= end);
            let until = ended.map_or_else(|| "?".to_owned(), |_| operation.ended_text() + operation.unit());
            let mark = if ended == Some(end) { '>' } else { ' ' };
            let (begun, words) = (operation.begun_text() + operation.unit(), shortly(operation, ended.is_some()));
            text.push_str(&format!("\n{mark} {begun} to {until}  {words}"));
        }
        if self.model == ModelName::Set {
            return (text + &self.wrong_elements()).into();
        }
        let is_read = matches!(broken.action, HistoryAction::Read(_));
        let is_drawn = broken.command.is_some();
        let possible = if is_read || is_drawn { self.possible_values(budget) } else { Vec::new() };
        if is_read && !possible.is_empty() {
            let possible: Vec<_> = possible.iter().map(|value| shortened(value)).collect();
            text.push_str(&format!("\n  valid results: {}", possible.join(", ")));
        }
        let Some(command) = &broken.command else { return text.into() };
        if command.is_of_workload {
            return Problem { text, ..self.register_problem(&possible) };
        }
        let show = shown_by.cloned().unwrap_or_else(|| ShellCommand::new(SHOW_ANY_SCRIPT));
        text.push_str(&format!("\n  {WHY_LABEL}: {}", show.option("--why", &command.text)));
        Problem { text, ..self.register_problem(&possible) }
    }

    /// Returns lines that name the elements by which a read of a set is wrong.
    fn wrong_elements(&self) -> String {
        let elements = |operation: &'h CheckedOperation| match &operation.action {
            HistoryAction::Add(element) => std::slice::from_ref(element),
            HistoryAction::ReadAll(found) => found,
            _ => &[],
        };
        let (broken, found) = (self.broken(), elements(self.broken()));
        let mut sorted: Vec<_> = found.iter().map(|element| (element.len(), element)).collect();
        sorted.sort();
        let twice = sorted.windows(2).filter(|pair| pair[0] == pair[1]).map(|pair| pair[0]).collect();
        // The elements that the read has found, and whether anybody added each.
        let mut found: BTreeMap<_, _> = sorted.into_iter().map(|element| (element, false)).collect();
        let (adds, reads): (Vec<_>, Vec<_>) = self.before().iter().copied().partition(|one| !one.action.is_read());
        // An element was there before the read if its addition had ended, if a read had found it, or if it was added
        // before an element that the read has found.
        let (mut since, mut absent) = (broken.begun, Vec::new());
        for add in adds {
            let element = &elements(add)[0];
            match found.get_mut(&(element.len(), element)) {
                Some(true) => {}
                Some(is_added) => (*is_added, since) = (true, since.max(add.begun)),
                None => absent.push(add),
            }
        }
        let is_earlier = |other: &&CheckedOperation| other.ended.is_some_and(|ended| ended < since);
        // Sets only grow, so the largest of these reads has the elements of all.
        let largest = reads.into_iter().filter(is_earlier).max_by_key(|read| elements(read).len());
        let known = absent.into_iter().filter(is_earlier).chain(largest).flat_map(elements);
        let lacking = known.map(|element| (element.len(), element)).filter(|one| !found.contains_key(one)).collect();
        let foreign = found.iter().filter(|(_, is_added)| !**is_added).map(|(element, _)| *element).collect();
        let line = |(what, elements): (&str, BTreeSet<(usize, &String)>)| {
            (!elements.is_empty()).then(|| format!("\n  {what}: {}", listed(elements.iter().map(|(_, one)| *one))))
        };
        [("missing elements", lacking), ("elements that were never added", foreign), ("duplicate elements", twice)]
            .into_iter()
            .filter_map(line)
            .collect()
    }

    /// Returns what can be drawn of an impossible answer: the last operations up to it, the write that it contradicts,
    /// the write of the value that it claims, and an order that explains all earlier answers.
    pub fn register_problem(&self, possible: &[String]) -> Problem {
        let (broken, before) = (self.broken(), self.before());
        let order = self.order.iter().filter(|place| **place != self.broken).map(|place| self.operations[*place]);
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

    /// Returns values that a read in place of the broken operation could have found.
    pub fn possible_values(&self, budget: &Budget<'_>) -> Vec<String> {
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
            if values.insert(value) && values.len() == TRIED {
                break;
            }
        }
        let (settled, rest) = self.split();
        let budget = Budget { bytes: budget.bytes.min(TRIAL_BYTES), ..*budget };
        let is_possible = |value: &Option<&String>| {
            let changed = CheckedOperation { action: HistoryAction::Read(value.cloned()), ..broken.clone() };
            let rest = rest.iter().map(|place| if *place == self.broken { &changed } else { self.operations[*place] });
            let operations: Vec<_> = settled.iter().chain(rest).collect();
            !budget.is_over_before(self.operations.len())
                && matches!(
                    find_order(&NumberedKey::of(&operations, self.model).until(self.end()), &budget),
                    Found::Order(_)
                )
        };
        let possible = values.into_iter().filter(is_possible);
        possible.map(|value| value.map_or_else(|| "no value".to_owned(), String::clone)).collect()
    }

    /// Divides the operations before the answer. Returns one operation that does what those long before it have done in
    /// the known order, and the indices of the others.
    fn split(&self) -> (Option<CheckedOperation>, Vec<usize>) {
        let broken = self.broken();
        let earlier = self.order.iter().take_while(|place| self.operations[**place].begun < broken.begun).count();
        let settled = &self.order[..earlier.saturating_sub(REORDERED)];
        let mut is_settled = vec![false; self.before().len()];
        let mut action = None;
        for place in settled {
            is_settled[*place] = true;
            match (&self.operations[*place].action, &mut action) {
                (HistoryAction::Write(value) | HistoryAction::Replace(_, value), _) => {
                    action = Some(HistoryAction::Write(value.clone()));
                }
                (HistoryAction::Append(more), Some(HistoryAction::Write(text) | HistoryAction::Append(text))) => {
                    text.push_str(more);
                }
                (HistoryAction::Add(more), Some(HistoryAction::Add(sum))) => {
                    *sum = [more.as_str(), sum]
                        .iter()
                        .filter_map(|number| number.parse::<i64>().ok())
                        .sum::<i64>()
                        .to_string();
                }
                (first @ (HistoryAction::Append(_) | HistoryAction::Add(_)), _) => action = Some(first.clone()),
                (HistoryAction::Read(_) | HistoryAction::ReadAll(_) | HistoryAction::Differs(_), _) => {}
            }
        }
        let settled = action.map(|action| CheckedOperation::before_all(None, action));
        (settled, (0..is_settled.len()).filter(|place| !is_settled[*place]).collect())
    }
}

/// Describes an operation as [`CheckedOperation::in_words`] does, but a large set or a long text only in part.
pub(super) fn shortly(operation: &CheckedOperation, is_known: bool) -> String {
    let action = match &operation.action {
        HistoryAction::ReadAll(found) if found.len() > SHOWN => {
            HistoryAction::Read(Some(counted(found.len() as u64, "element")))
        }
        other => other.map(|value| shortened(value)),
    };
    let CheckedOperation { process, command, .. } = operation;
    CheckedOperation { action, process: process.clone(), key: None, command: command.clone(), ..*operation }
        .in_words(is_known)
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

/// Returns the first elements, and how many more there are.
fn listed<'e>(mut elements: impl Iterator<Item = &'e String>) -> String {
    let shown = elements.by_ref().take(SHOWN).map(|element| shortened(element)).collect::<Vec<_>>().join(" ");
    match elements.count() {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

/// Returns the events in which operations of a run began.
pub(super) fn events_of<'h>(operations: impl IntoIterator<Item = &'h CheckedOperation>) -> Vec<u64> {
    operations.into_iter().filter_map(|operation| Some(operation.command.as_ref()?.event)).collect()
}
