//! Searches for a linearization: an order of operations that explains all answers, in which each operation takes effect
//! between its invocation and its end.
//!
//! The search lets one operation after the other take effect, and takes the last one back when no answer fits any more.
//! It remembers each situation that it has reached, so that it tries none twice: which operations have taken effect,
//! and the state of the key. Sources: Wing and Gong 1993, "Testing and verifying concurrent objects"; Lowe 2017,
//! "Testing for linearizability".
//!
//! Four rules spare most of the work:
//! 1. A read whose answer fits takes effect at once, without an alternative: it changes nothing.
//! 2. Of operations with the same effect, the one that ends first takes effect first.
//! 3. All states that no read can find any more are one, [`ModelState::Unseen`]. Only a write leads from there to a
//!    state that a read can find.
//! 4. Operations of unknown outcome take effect only where the others lead to no order. The fewer of them have taken
//!    effect, the more is still possible.
//!
//! No rule gives up a path that would explain more answers than the others. So if there is no order, the last answer at
//! which a path ended is the first that nothing explains.

mod open;

use std::collections::BTreeMap;

use crate::consistency::key::{Budget, Candidate, Found, KeyHistory, STEPS_BETWEEN_LOOKS};
use crate::consistency::model::{Beginnings, Effect, ModelState, scattered};
use crate::consistency::operation::{HistoryAction, ModelName};
use crate::consistency::search::open::{OpenList, OpenUnknown};

/// Among how many operations rule 3 looks for a write. If the next read is further away, one is taken to be there.
const LOOK_AHEAD: usize = 128;
/// About how many bytes it takes to remember a situation, besides those of its state.
const SITUATION_BYTES: usize = 32;

/// Searches for an order by trying. Returns [`Found::NothingAt`] if there is none.
pub(super) fn search(history: &KeyHistory<'_>, budget: &Budget<'_>) -> Found {
    Search::new(history).run(ModelState::first(history.model), budget)
}

struct Search<'h> {
    operations: &'h [Candidate<'h>],
    effects: Vec<Effect>,
    /// For each read the states that appends and additions can turn into what it found. Empty if there are operations
    /// such as cas, which rule 3 does not cover.
    beginnings: Vec<Option<Beginnings>>,
    /// The operations that have not taken effect: those whose end is known, the reads among these, and the others.
    known: OpenList,
    reads: OpenList,
    unknown: OpenUnknown,
    is_done: Vec<bool>,
    /// A hash of the known operations that have taken effect. With 128 bits, two sets never have the same in practice.
    done: u128,
    /// Sets of unknown operations, each an earlier set with one more operation. The first one is empty.
    spent: Vec<Spent>,
    /// The index of the set of unknown operations that have taken effect.
    spent_now: usize,
    /// The situations that were reached, each with its last entry in `visits`. A key is the open operation that ends
    /// first, which keeps the situations of one time close together, and a hash of `done` and the state.
    seen: BTreeMap<(usize, [u64; 2]), usize>,
    /// The sets in `spent` with which situations were reached, each with the entry before it for its situation.
    visits: Vec<(usize, Option<usize>)>,
    /// The operations that are still to be tried, for all choices of the path. The most promising of each comes last.
    untried: Vec<usize>,
    /// The operation with the last end that a path has reached.
    furthest: Option<usize>,
    /// About how many bytes the search remembers.
    bytes: usize,
}

/// A set of unknown operations that had taken effect.
struct Spent {
    operation: usize,
    /// The set without that operation.
    before: usize,
    /// Whether the path that is being tried has led through this set.
    is_on_path: bool,
}

/// A situation of the search, in which one of several operations takes effect next.
struct Choice {
    state: ModelState,
    /// The operation that took effect last; `None` at the beginning.
    operation: Option<usize>,
    /// The open operation that ends first. What begins after its end takes effect after it.
    bound: usize,
    /// Where the operations of this choice begin in [`Search::untried`].
    first_untried: usize,
    /// Whether the operations of unknown outcome are still to be added there.
    may_try_unknown: bool,
}

/// Returns the effect of each operation.
fn effects_of(history: &KeyHistory<'_>) -> Vec<Effect> {
    let mut is_named = vec![false; history.texts.len()];
    for operation in &history.operations {
        if let HistoryAction::Read(Some(value)) | HistoryAction::Replace(value, _) | HistoryAction::Differs(value) =
            operation.action
        {
            is_named[*value] = true;
        }
    }
    // In a register, all values that nobody asks about are alike. With one for all, rule 2 covers the unknown writes,
    // which would else be tried everywhere up to the end of the history.
    let mut unnamed = None;
    let effect = |operation: &Candidate<'_>| {
        let is_alike = history.model == ModelName::Register && operation.ended.is_none();
        let text = |value: &usize| {
            history.texts[if is_alike && !is_named[*value] { *unnamed.get_or_insert(*value) } else { *value }]
        };
        Effect::of(&operation.action.map(text), history.model)
    };
    history.operations.iter().map(effect).collect()
}

/// Returns whether rule 3 covers these effects: each is a read, or always possible, and none makes a number smaller.
fn only_add_or_write(effects: &[Effect]) -> bool {
    let mut sum = Some(0_i64);
    effects.iter().all(|effect| match effect {
        Effect::AddNumber(more) => {
            sum = sum.and_then(|sum| sum.checked_add(*more));
            *more >= 0 && sum.is_some()
        }
        Effect::Replace(..) | Effect::FindOther(_) | Effect::Impossible => false,
        _ => true,
    })
}

impl<'h> Search<'h> {
    fn new(history: &'h KeyHistory<'h>) -> Self {
        let (operations, effects) = (history.operations.as_slice(), effects_of(history));
        let beginnings = |Candidate { action, .. }: &Candidate<'_>| {
            action.is_read().then(|| Beginnings::of(&action.map(|value| history.texts[*value]), history.model))
        };
        let is_known = |index: usize| operations[index].ended.is_some();
        Self {
            operations,
            beginnings: if only_add_or_write(&effects) {
                operations.iter().map(beginnings).collect()
            } else {
                Vec::new()
            },
            known: OpenList::of(operations.len(), is_known),
            reads: OpenList::of(operations.len(), |index| is_known(index) && effects[index].is_read()),
            unknown: OpenUnknown::of(operations, &effects),
            effects,
            is_done: vec![false; operations.len()],
            done: 0,
            spent: vec![Spent { operation: 0, before: 0, is_on_path: true }],
            spent_now: 0,
            seen: BTreeMap::new(),
            visits: Vec::new(),
            untried: Vec::new(),
            furthest: None,
            bytes: 0,
        }
    }

    fn run(mut self, first: ModelState, budget: &Budget<'_>) -> Found {
        let Some(bound) = self.known.first_to_end(self.operations) else { return Found::Order(Vec::new()) };
        let mut path = vec![self.choice(first, None, bound)];
        let mut steps = 0_u64;
        while let Some(choice) = path.last_mut() {
            steps += 1;
            if self.bytes > budget.bytes || steps.is_multiple_of(STEPS_BETWEEN_LOOKS) && (budget.is_over)() {
                return Found::TooLarge;
            }
            let Some(operation) = self.next_untried(choice) else {
                // No order begins with this path: the last operation is taken back.
                if let Some(operation) = path.pop().and_then(|choice| choice.operation) {
                    self.take_back(operation);
                }
                continue;
            };
            let Some(state) = choice.state.after(&self.effects[operation]) else { continue };
            self.take(operation);
            // Operations of unknown outcome need not take effect.
            let Some(bound) = self.known.first_to_end(self.operations) else {
                return Found::Order(path.iter().filter_map(|choice| choice.operation).chain([operation]).collect());
            };
            match self.as_seen(state).filter(|state| self.is_new(state, bound)) {
                Some(state) => path.push(self.choice(state, Some(operation), bound)),
                None => self.take_back(operation),
            }
        }
        Found::NothingAt(self.furthest.unwrap_or(bound))
    }

    /// Lets an operation take effect.
    fn take(&mut self, operation: usize) {
        self.is_done[operation] = true;
        if self.operations[operation].ended.is_none() {
            self.unknown.remove(operation, &self.effects[operation]);
            self.spent.push(Spent { operation, before: self.spent_now, is_on_path: true });
            self.spent_now = self.spent.len() - 1;
            self.bytes += size_of::<Spent>();
            return;
        }
        self.done ^= scattered(operation as u128);
        self.known.remove(operation);
        if self.effects[operation].is_read() {
            self.reads.remove(operation);
        }
    }

    /// Takes back the operation that took effect last.
    fn take_back(&mut self, operation: usize) {
        self.is_done[operation] = false;
        if self.operations[operation].ended.is_none() {
            self.unknown.put_back(operation, &self.effects[operation]);
            self.spent[self.spent_now].is_on_path = false;
            self.spent_now = self.spent[self.spent_now].before;
            return;
        }
        self.done ^= scattered(operation as u128);
        self.known.put_back(operation);
        if self.effects[operation].is_read() {
            self.reads.put_back(operation);
        }
    }

    /// Notes that an order explains all answers before that of this operation.
    fn reach(&mut self, operation: usize) {
        if self.furthest.is_none_or(|furthest| self.operations[furthest].ended < self.operations[operation].ended) {
            self.furthest = Some(operation);
        }
    }

    /// Applies rule 3: returns the state, or [`ModelState::Unseen`] if no read can find it any more. Returns `None` if
    /// the next read to end has an answer that neither this state nor a write before its end can explain.
    fn as_seen(&mut self, state: ModelState) -> Option<ModelState> {
        let operations = self.operations;
        let next = if self.beginnings.is_empty() { None } else { self.reads.first_to_end(operations) };
        let Some(next) = next else { return Some(state) };
        let may_find =
            |read: usize, state: &ModelState| self.beginnings[read].as_ref().is_some_and(|all| all.contains(state));
        // Only reads that begin before the end of `next` matter. Later ones come after `next`: if that cannot find the
        // state, the state has been overwritten before them. Nothing overwrites a number, so there only `next` matters.
        let is_number = matches!(state, ModelState::Number(_));
        if self.reads.before_end_of(next, operations).any(|read| (read == next || !is_number) && may_find(read, &state))
        {
            return Some(state);
        }
        // No read can find the state. So `next` needs a write that can still take effect before it.
        let leads_on = |(count, index): (usize, usize)| match &self.effects[index] {
            _ if count == LOOK_AHEAD => true,
            Effect::Write(written) => may_find(next, &ModelState::Value(Some(*written))),
            _ => false,
        };
        let others =
            || self.known.before_end_of(next, operations).chain(self.unknown.before_end_of(next, None, operations));
        if matches!(state, ModelState::Value(_) | ModelState::Unseen) && others().enumerate().any(leads_on) {
            return Some(ModelState::Unseen);
        }
        // All operations that end before `next` could still take effect, since none of them is a read.
        self.reach(next);
        None
    }

    /// Returns a situation, and adds the known operations that may take effect next to those that are untried.
    fn choice(&mut self, state: ModelState, operation: Option<usize>, bound: usize) -> Choice {
        self.reach(bound);
        let Self { operations, effects, known, reads, untried, .. } = self;
        let first_untried = untried.len();
        // Rule 1. A read that does not fit must wait for another state.
        let read = reads.before_end_of(bound, operations).find(|read| state.after(&effects[*read]).is_some());
        untried.extend(read);
        if read.is_none() {
            for index in known.before_end_of(bound, operations).filter(|index| !effects[*index].is_read()) {
                // Rule 2.
                match untried[first_untried..].iter_mut().find(|other| effects[**other] == effects[index]) {
                    Some(other) if operations[index].ended < operations[*other].ended => *other = index,
                    Some(_) => {}
                    None => untried.push(index),
                }
            }
            untried[first_untried..]
                .sort_unstable_by_key(|index| std::cmp::Reverse((operations[*index].ended, *index)));
        }
        Choice { state, operation, bound, first_untried, may_try_unknown: read.is_none() }
    }

    /// Returns the next operation to try in the situation at the end of the path.
    fn next_untried(&mut self, choice: &mut Choice) -> Option<usize> {
        let Self { operations, effects, known, unknown, untried, .. } = self;
        // Rule 4.
        if untried.len() == choice.first_untried && std::mem::take(&mut choice.may_try_unknown) {
            let offered = |needed| unknown.before_end_of(choice.bound, needed, operations);
            untried.extend(offered(None));
            if let ModelState::Value(Some(value)) = choice.state {
                untried.extend(offered(Some(value)));
            }
            let mut found = untried.split_off(choice.first_untried);
            // Rule 2: an unknown end counts as the last one.
            found.retain(|one| {
                known.before_end_of(choice.bound, operations).all(|other| effects[other] != effects[*one])
            });
            found.sort_unstable();
            untried.extend(found.iter().rev());
        }
        if untried.len() > choice.first_untried { untried.pop() } else { None }
    }

    /// Remembers the situation. Returns whether it allows anything that was not tried yet.
    fn is_new(&mut self, state: &ModelState, bound: usize) -> bool {
        // The state is hashed twice: else that of a counter would cancel the operation with the same number.
        let hash = self.done ^ scattered(scattered(state.fingerprint()));
        let mut last = None;
        let entry = self.seen.entry((bound, [(hash >> 64) as u64, hash as u64]));
        let entry = entry.and_modify(|visit| last = Some(*visit)).or_default();
        // Rule 4: a situation with fewer unknown operations has allowed everything that this one does.
        for visit in std::iter::successors(last, |visit| self.visits[*visit].1) {
            let sets =
                std::iter::successors(Some(&self.spent[self.visits[visit].0]), |set| Some(&self.spent[set.before]));
            if sets.take_while(|set| !set.is_on_path).all(|set| self.is_done[set.operation]) {
                return false;
            }
            // This takes no memory. But without a limit of time, only the bytes end a search.
            self.bytes += 1;
        }
        *entry = self.visits.len();
        self.visits.push((self.spent_now, last));
        self.bytes += SITUATION_BYTES + state.bytes();
        true
    }
}
