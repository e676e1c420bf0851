//! Judges sequential consistency: whether one order of all operations explains all answers and keeps the order of each
//! process. Real time does not matter.
//!
//! Unlike linearizability this cannot be judged key by key. The search lets one operation after the other take effect,
//! and goes back when no answer fits any more. It remembers each situation that it has reached, so that it tries none
//! twice.

use std::collections::{BTreeMap, BTreeSet};

use crate::consistency::key::{Budget, Found, STEPS_BETWEEN_LOOKS};
use crate::consistency::model::{Effect, ModelState};
use crate::consistency::operation::{BEFORE_ALL, CheckedOperation, HistoryAction, ModelName};

/// Searches for an order. `operations` must be in the order of their invocations.
pub(super) fn search(operations: &[&CheckedOperation], model: ModelName, budget: &Budget<'_>) -> Found {
    Search::new(operations, model).run(budget)
}

/// Returns the indices of a part of a history without an order that has no order either. The part is as small as
/// leaving out operations makes it: first reads, then writes whose values no read of the rest has found.
pub(super) fn shortest_part(operations: &[&CheckedOperation], model: ModelName, budget: &Budget<'_>) -> Vec<usize> {
    let has_none = |part: &[usize]| {
        let part: Vec<_> = part.iter().map(|index| operations[*index]).collect();
        search(&part, model, budget) == Found::Nothing
    };
    let all: Vec<_> = (0..operations.len()).collect();
    let part = without(&all, |index| operations[*index].action.is_read(), has_none, budget);
    let found: BTreeSet<_> = part
        .iter()
        .filter_map(|index| match &operations[*index].action {
            HistoryAction::Read(Some(found)) => Some((&operations[*index].key, found)),
            _ => None,
        })
        .collect();
    // Without a write that a read has found, the rest would have no order for another reason.
    let is_unread = |index: &usize| match &operations[*index].action {
        HistoryAction::Write(value) => !found.contains(&(&operations[*index].key, value)),
        _ => false,
    };
    without(&part, is_unread, has_none, budget)
}

/// Leaves out as many operations as possible of those that `may_go`, while the rest `is_enough`. Trying many at once
/// first takes fewer trials.
fn without(
    part: &[usize],
    may_go: impl Fn(&usize) -> bool,
    is_enough: impl Fn(&[usize]) -> bool,
    budget: &Budget<'_>,
) -> Vec<usize> {
    let mut part = part.to_vec();
    let mut size = part.len();
    while size > 0 {
        let candidates: Vec<_> = part.iter().copied().filter(|index| may_go(index)).collect();
        for chunk in candidates.chunks(size) {
            if budget.is_over_before(part.len()) {
                return part;
            }
            let fewer: Vec<_> = part.iter().copied().filter(|index| chunk.binary_search(index).is_err()).collect();
            if is_enough(&fewer) {
                part = fewer;
            }
        }
        size /= 2;
    }
    part
}

struct Search<'h> {
    operations: &'h [&'h CheckedOperation],
    effects: Vec<Effect>,
    /// The index of the key of each operation.
    keys: Vec<usize>,
    /// The processes, with their operations in order.
    processes: Vec<Process>,
    /// The distinct states that keys may have, and the index of each.
    states: Vec<ModelState>,
    state_numbers: BTreeMap<ModelState, usize>,
    /// The situations that were reached.
    seen: BTreeSet<Situation>,
    /// About how many bytes the search remembers.
    bytes: usize,
}

/// Operations that take effect one after the other. An operation of unknown outcome is a process of its own: it may
/// take effect after later operations of its client, or never.
#[derive(Default)]
struct Process {
    operations: Vec<usize>,
    /// A process of which operations must take effect first, and how many: for an operation of unknown outcome that of
    /// its client.
    after: Option<(usize, usize)>,
}

/// What the search has reached: how many operations of each process have taken effect, and the index of each key's
/// state.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Situation {
    done: Vec<usize>,
    held: Vec<usize>,
}

/// A step of the search, at which one of several operations takes effect next.
struct Choice {
    situation: Situation,
    /// The operation that took effect last; `None` at the beginning.
    operation: Option<usize>,
    /// The processes whose next operation is still to be tried, the most promising last.
    next: Vec<usize>,
}

impl<'h> Search<'h> {
    fn new(operations: &'h [&'h CheckedOperation], model: ModelName) -> Self {
        let (mut names, mut keys) = (BTreeMap::new(), BTreeMap::new());
        let mut processes: Vec<Process> = Vec::new();
        let mut key_of = Vec::new();
        // All other processes begin after the one that gives keys their initial state, which comes first.
        let initial = operations.iter().take_while(|operation| operation.process == BEFORE_ALL).count();
        let after_initial = |is_first: bool| (initial > 0 && !is_first).then_some((0, initial));
        for (index, operation) in operations.iter().enumerate() {
            let process = *names.entry(&operation.process).or_insert_with(|| {
                processes.push(Process { after: after_initial(processes.is_empty()), ..Process::default() });
                processes.len() - 1
            });
            if operation.ended.is_some() {
                processes[process].operations.push(index);
            } else {
                let earlier = processes[process].operations.len();
                let after = if earlier > 0 { Some((process, earlier)) } else { processes[process].after };
                processes.push(Process { operations: vec![index], after });
            }
            let number = keys.len();
            key_of.push(*keys.entry(&operation.key).or_insert(number));
        }
        let first = ModelState::first(model);
        Self {
            operations,
            effects: operations.iter().map(|operation| Effect::of(&operation.action, model)).collect(),
            keys: key_of,
            processes,
            states: vec![first.clone()],
            state_numbers: BTreeMap::from([(first, 0)]),
            seen: BTreeSet::new(),
            bytes: 0,
        }
    }

    fn run(mut self, budget: &Budget<'_>) -> Found {
        let keys = self.keys.iter().max().map_or(0, |greatest| greatest + 1);
        let begin = Situation { done: vec![0; self.processes.len()], held: vec![0; keys] };
        let mut path = vec![self.choices(begin, None)];
        let mut steps = 0_u64;
        loop {
            steps += 1;
            if self.bytes > budget.bytes || steps.is_multiple_of(STEPS_BETWEEN_LOOKS) && (budget.is_over)() {
                return Found::TooLarge;
            }
            let Some(choice) = path.last_mut() else { return Found::Nothing };
            if self.is_over(&choice.situation) {
                return Found::Order(path.iter().filter_map(|choice| choice.operation).collect());
            }
            let Some(process) = choice.next.pop() else {
                path.pop();
                continue;
            };
            let mut situation = choice.situation.clone();
            let operation = self.processes[process].operations[situation.done[process]];
            let Some(held) = self.after(situation.held[self.keys[operation]], operation) else { continue };
            situation.held[self.keys[operation]] = held;
            situation.done[process] += 1;
            self.bytes += 8 * (situation.done.len() + situation.held.len()) + 96;
            if self.seen.insert(situation.clone()) {
                path.push(self.choices(situation, Some(operation)));
            }
        }
    }

    /// Returns whether all operations have taken effect that are known to have.
    fn is_over(&self, situation: &Situation) -> bool {
        let mut left =
            self.processes.iter().zip(&situation.done).flat_map(|(process, done)| &process.operations[*done..]);
        left.all(|operation| self.operations[*operation].ended.is_none())
    }

    /// Returns the processes whose next operation may take effect. A read whose answer fits is the only choice: it
    /// changes nothing, so taking it at once rules out no order.
    fn choices(&mut self, situation: Situation, operation: Option<usize>) -> Choice {
        let mut next = Vec::new();
        for process in 0..self.processes.len() {
            let Process { operations, after } = &self.processes[process];
            let Some(&operation) = operations.get(situation.done[process]) else { continue };
            if after.is_some_and(|(other, count)| situation.done[other] < count) {
                continue;
            }
            if !self.effects[operation].is_read() {
                next.push((self.operations[operation].begun, process));
            } else if self.after(situation.held[self.keys[operation]], operation).is_some() {
                next = vec![(0, process)];
                break;
            }
        }
        // Operations are tried in the order of their invocations, which is the likeliest.
        next.sort_unstable_by(|one, other| other.cmp(one));
        Choice { situation, operation, next: next.into_iter().map(|(_, process)| process).collect() }
    }

    /// Returns the state that an operation leaves of its key; `None` if its answer is impossible in this state.
    fn after(&mut self, held: usize, operation: usize) -> Option<usize> {
        let after = self.states[held].after(&self.effects[operation])?;
        if let Some(number) = self.state_numbers.get(&after) {
            return Some(*number);
        }
        self.bytes += 2 * after.bytes() + 64;
        self.state_numbers.insert(after.clone(), self.states.len());
        self.states.push(after);
        Some(self.states.len() - 1)
    }
}
