//! Checks sequential consistency: whether one order of all operations explains all responses and keeps the order of
//! each process. Real time does not matter.
//!
//! Unlike linearizability this cannot be checked key by key. The search lets one operation after the other take effect,
//! and goes back when no response fits any more. It remembers each configuration that it has reached, so that it tries
//! none twice.

use std::collections::{BTreeMap, BTreeSet};

use crate::consistency::key::{Budget, Found};
use crate::consistency::model::{Effect, ModelState};
use crate::consistency::operation::{BEFORE_ALL, CheckedOperation, HistoryAction, ModelName};

/// The approximate overhead of caching a configuration, in bytes.
const CONFIGURATION_BYTES: usize = 96;
/// The approximate overhead of interning a state, in bytes.
const STATE_BYTES: usize = 64;

/// Searches for an order. `operations` must be in the order of their invocations.
pub(super) fn search(operations: &[&CheckedOperation], model: ModelName, budget: &Budget<'_>) -> Found {
    Search::new(operations, model).run(budget)
}

/// Shrinks a history that has no order, and returns the indices of the remaining operations. It first removes reads,
/// and then writes whose values no remaining read has found.
pub(super) fn minimal_violation(operations: &[&CheckedOperation], model: ModelName, budget: &Budget<'_>) -> Vec<usize> {
    let has_no_order = |part: &[usize]| {
        let part: Vec<_> = part.iter().map(|index| operations[*index]).collect();
        search(&part, model, budget) == Found::Nothing
    };
    let all: Vec<_> = (0..operations.len()).collect();
    let part = shrink(&all, |index| operations[*index].action.is_read(), has_no_order, budget);
    let mut found = BTreeSet::new();
    for index in &part {
        if let HistoryAction::Read(Some(value)) = &operations[*index].action {
            found.insert((&operations[*index].key, value));
        }
    }
    // Without a write that a read has found, the rest would have no order for another reason.
    let is_unread = |index: &usize| match &operations[*index].action {
        HistoryAction::Write(value) => !found.contains(&(&operations[*index].key, value)),
        _ => false,
    };
    shrink(&part, is_unread, has_no_order, budget)
}

/// Removes as many removable operations as possible while the rest still fails. As in delta debugging, it starts with
/// large chunks, which takes fewer trials.
fn shrink(
    part: &[usize],
    is_removable: impl Fn(&usize) -> bool,
    still_fails: impl Fn(&[usize]) -> bool,
    budget: &Budget<'_>,
) -> Vec<usize> {
    let mut part = part.to_vec();
    let mut size = part.len();
    while size > 0 {
        let candidates: Vec<_> = part.iter().copied().filter(|index| is_removable(index)).collect();
        for chunk in candidates.chunks(size) {
            if budget.is_over_before(part.len()) {
                return part;
            }
            let fewer: Vec<_> = part.iter().copied().filter(|index| chunk.binary_search(index).is_err()).collect();
            if still_fails(&fewer) {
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
    /// The configurations that were reached.
    seen: BTreeSet<Configuration>,
    /// About how many bytes the search remembers.
    bytes: usize,
}

/// Operations that take effect one after the other. An operation of unknown outcome is a process of its own: it may
/// take effect after later operations of its client, or never.
#[derive(Default)]
struct Process {
    operations: Vec<usize>,
    after: Option<Prerequisite>,
}

/// What must take effect before a process starts: the first `count` operations of another process.
#[derive(Clone, Copy)]
struct Prerequisite {
    process: usize,
    count: usize,
}

/// What the search has reached: how many operations of each process have taken effect, and the index of each key's
/// state.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Configuration {
    done: Vec<usize>,
    held: Vec<usize>,
}

/// A step of the search, at which one of several operations takes effect next.
struct Choice {
    configuration: Configuration,
    /// The operation that took effect last; `None` at the beginning.
    operation: Option<usize>,
    /// The processes whose next operation is still to be tried, the most promising last.
    next: Vec<usize>,
}

/// Groups operations by process, in the order in which the processes first appear.
fn processes_of(operations: &[&CheckedOperation]) -> Vec<Process> {
    let mut processes: Vec<Process> = Vec::new();
    let mut by_name = BTreeMap::new();
    let initial = operations.iter().take_while(|operation| operation.process == BEFORE_ALL).count();
    for (index, operation) in operations.iter().enumerate() {
        let process = *by_name.entry(&operation.process).or_insert_with(|| {
            let mut process = Process::default();
            // Process 0 writes the initial state, so all others wait for it.
            if initial > 0 && !processes.is_empty() {
                process.after = Some(Prerequisite { process: 0, count: initial });
            }
            processes.push(process);
            processes.len() - 1
        });
        if operation.ended.is_some() {
            processes[process].operations.push(index);
        } else {
            // An operation of unknown outcome still follows the earlier operations of its client.
            let count = processes[process].operations.len();
            let after = if count > 0 { Some(Prerequisite { process, count }) } else { processes[process].after };
            processes.push(Process { operations: vec![index], after });
        }
    }
    processes
}

/// Numbers the keys from 0, and returns the number of each operation's key.
fn key_numbers(operations: &[&CheckedOperation]) -> Vec<usize> {
    let mut by_key = BTreeMap::new();
    let mut numbers = Vec::with_capacity(operations.len());
    for operation in operations {
        let unused = by_key.len();
        let number = *by_key.entry(&operation.key).or_insert(unused);
        numbers.push(number);
    }
    numbers
}

impl<'h> Search<'h> {
    fn new(operations: &'h [&'h CheckedOperation], model: ModelName) -> Self {
        let first = ModelState::first(model);
        Self {
            operations,
            effects: operations.iter().map(|operation| Effect::of(&operation.action, model)).collect(),
            keys: key_numbers(operations),
            processes: processes_of(operations),
            states: vec![first.clone()],
            state_numbers: BTreeMap::from([(first, 0)]),
            seen: BTreeSet::new(),
            bytes: 0,
        }
    }

    fn run(mut self, budget: &Budget<'_>) -> Found {
        let keys = self.keys.iter().max().map_or(0, |greatest| greatest + 1);
        let begin = Configuration { done: vec![0; self.processes.len()], held: vec![0; keys] };
        let mut path = vec![self.choices(begin, None)];
        let mut steps = 0_u64;
        loop {
            steps += 1;
            if budget.is_exhausted(steps, self.bytes) {
                return Found::TooLarge;
            }
            let Some(choice) = path.last_mut() else { return Found::Nothing };
            if self.is_complete(&choice.configuration) {
                return Found::Order(path.iter().filter_map(|choice| choice.operation).collect());
            }
            let Some(process) = choice.next.pop() else {
                path.pop();
                continue;
            };
            let mut configuration = choice.configuration.clone();
            let operation = self.processes[process].operations[configuration.done[process]];
            let key = self.keys[operation];
            let Some(held) = self.after(configuration.held[key], operation) else { continue };
            configuration.held[key] = held;
            configuration.done[process] += 1;
            self.bytes += 8 * (configuration.done.len() + configuration.held.len()) + CONFIGURATION_BYTES;
            if self.seen.insert(configuration.clone()) {
                path.push(self.choices(configuration, Some(operation)));
            }
        }
    }

    /// Returns whether only operations of unknown outcome are left, which need not take effect.
    fn is_complete(&self, configuration: &Configuration) -> bool {
        let mut left =
            self.processes.iter().zip(&configuration.done).flat_map(|(process, done)| &process.operations[*done..]);
        left.all(|operation| self.operations[*operation].ended.is_none())
    }

    /// Returns the processes whose next operation may take effect. A read whose response fits is the only choice: it
    /// changes nothing, so taking it at once rules out no order.
    fn choices(&mut self, configuration: Configuration, operation: Option<usize>) -> Choice {
        let mut next = Vec::new();
        for process in 0..self.processes.len() {
            let Process { operations, after } = &self.processes[process];
            let Some(&operation) = operations.get(configuration.done[process]) else { continue };
            if after.is_some_and(|after| configuration.done[after.process] < after.count) {
                continue;
            }
            if !self.effects[operation].is_read() {
                next.push((self.operations[operation].begun, process));
            } else if self.after(configuration.held[self.keys[operation]], operation).is_some() {
                next = vec![(0, process)];
                break;
            }
        }
        // Operations are tried in the order of their invocations, which is the likeliest.
        next.sort_unstable_by(|one, other| other.cmp(one));
        Choice { configuration, operation, next: next.into_iter().map(|(_, process)| process).collect() }
    }

    /// Applies an operation to the state with index `held`, and returns the index of the new state. Returns `None` if
    /// the result of the operation is impossible in that state.
    fn after(&mut self, held: usize, operation: usize) -> Option<usize> {
        let after = self.states[held].after(&self.effects[operation])?;
        if let Some(number) = self.state_numbers.get(&after) {
            return Some(*number);
        }
        // The state is stored twice.
        self.bytes += 2 * after.bytes() + STATE_BYTES;
        self.state_numbers.insert(after.clone(), self.states.len());
        self.states.push(after);
        Some(self.states.len() - 1)
    }
}
