//! Searches for a linearization: an order of operations that explains all responses, in which each operation takes
//! effect between its invocation and its end.
//!
//! The search is depth-first: it applies one operation after the other, and backtracks when no result fits any more.
//! It caches each configuration that it has reached, so that it explores none twice. A configuration is the set of
//! operations that have taken effect, and the state of the key. Sources: Wing and Gong 1993, "Testing and verifying
//! concurrent objects"; Lowe 2017, "Testing for linearizability".
//!
//! Four rules prune the search:
//! 1. A read whose response fits takes effect at once, without an alternative: it changes nothing.
//! 2. Of operations with the same effect, the one that ends first takes effect first.
//! 3. All states that no read can find any more are one, [`ModelState::Unseen`]. Only a write leads from there to a
//!    state that a read can find.
//! 4. Operations of unknown outcome take effect only where the others lead to no order. The fewer of them have taken
//!    effect, the more is still possible.
//!
//! No rule gives up a path that would explain more responses than the others. So if there is no order, the last
//! response at which a path ended is the first that nothing explains.

mod open;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use crate::consistency::key::{Budget, Candidate, Found, KeyHistory};
use crate::consistency::model::{Effect, ModelState, Precursors, zobrist_hash};
use crate::consistency::operation::{HistoryAction, ModelName};
use crate::consistency::search::open::{OpenList, OpenUnknown};

/// How many operations rule 3 scans for a write. If there are more before the next read, it assumes that one exists.
const MAX_LOOKAHEAD: usize = 128;
/// About how many bytes it takes to remember a configuration, besides those of its state.
const CONFIGURATION_BYTES: usize = 32;

/// Searches for an order by backtracking. Returns [`Found::NothingAt`] if there is none.
pub(super) fn search(history: &KeyHistory<'_>, budget: &Budget<'_>) -> Found {
    Search::new(history).run(ModelState::first(history.model), budget)
}

struct Search<'h> {
    operations: &'h [Candidate<'h>],
    effects: Vec<Effect>,
    /// For each read the states that appends and additions can turn into what it found. Empty if there are operations
    /// such as cas, which rule 3 does not cover.
    precursors: Vec<Option<Precursors>>,
    /// The completed operations that have not taken effect yet.
    known: OpenList,
    /// The reads among `known`.
    reads: OpenList,
    /// The operations of unknown outcome that have not taken effect yet.
    unknown: OpenUnknown,
    is_done: Vec<bool>,
    /// A hash of the known operations that have taken effect. With 128 bits, two sets never have the same in practice.
    done: u128,
    /// Sets of unknown operations, each an earlier set with one more operation. The first one is empty.
    spent: Vec<Spent>,
    /// The index of the set of unknown operations that have taken effect.
    spent_now: usize,
    /// The configurations that were reached, each with the index of its last visit. A key is the open operation that
    /// ends first, which improves locality, and a hash of `done` and the state.
    seen: BTreeMap<(usize, [u64; 2]), usize>,
    visits: Vec<Visit>,
    /// The operations that are still to be tried, for all choices of the path. The most promising of each comes last.
    untried: Vec<usize>,
    /// The operation with the last end that a path has reached.
    furthest: Option<usize>,
    /// About how many bytes the search remembers.
    bytes: usize,
}

/// One arrival at a configuration. Its visits differ in which operations of unknown outcome had taken effect.
struct Visit {
    /// The index of the set of those operations in [`Search::spent`].
    spent: usize,
    /// The index of the previous visit to the same configuration.
    previous: Option<usize>,
}

/// A set of operations of unknown outcome that had taken effect.
struct Spent {
    operation: usize,
    /// The set without that operation.
    before: usize,
    /// Whether the path that is being tried has led through this set.
    is_on_path: bool,
}

/// A configuration of the search, in which one of several operations takes effect next.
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
    let mut is_observed = vec![false; history.texts.len()];
    for operation in &history.operations {
        if let HistoryAction::Read(Some(value)) | HistoryAction::Replace(value, _) | HistoryAction::Differs(value) =
            operation.action
        {
            is_observed[*value] = true;
        }
    }
    // In a register, all values that nobody reads or compares with are equivalent. With one representative for them,
    // rule 2 covers their writes of unknown outcome. Otherwise each would be tried at every later step.
    let mut representative = None;
    let mut effects = Vec::with_capacity(history.operations.len());
    for operation in &history.operations {
        let may_substitute = history.model == ModelName::Register && operation.ended.is_none();
        let action = operation.action.map(|&value| {
            if may_substitute && !is_observed[value] {
                let substitute = *representative.get_or_insert(value);
                return history.texts[substitute];
            }
            history.texts[value]
        });
        effects.push(Effect::of(&action, history.model));
    }
    effects
}

/// Returns whether rule 3 covers these effects: each is a read, or always possible, and none makes a number smaller.
fn only_add_or_write(effects: &[Effect]) -> bool {
    let mut sum = 0_i64;
    for effect in effects {
        match effect {
            // An addition that may overflow is not always possible.
            Effect::AddNumber(delta) => match sum.checked_add(*delta) {
                Some(total) if *delta >= 0 => sum = total,
                _ => return false,
            },
            Effect::Replace(..) | Effect::FindOther(_) | Effect::Impossible => return false,
            _ => {}
        }
    }
    true
}

/// Returns for each read the states that can grow into its result, and `None` for any other operation.
fn precursors_of(history: &KeyHistory<'_>) -> Vec<Option<Precursors>> {
    let of_operation = |operation: &Candidate<'_>| {
        if !operation.action.is_read() {
            return None;
        }
        let action = operation.action.map(|value| history.texts[*value]);
        Some(Precursors::of(&action, history.model))
    };
    history.operations.iter().map(of_operation).collect()
}

impl<'h> Search<'h> {
    fn new(history: &'h KeyHistory<'h>) -> Self {
        let operations = history.operations.as_slice();
        let effects = effects_of(history);
        let is_known = |index: usize| operations[index].ended.is_some();
        Self {
            operations,
            precursors: if only_add_or_write(&effects) { precursors_of(history) } else { Vec::new() },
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
            if budget.is_exhausted(steps, self.bytes) {
                return Found::TooLarge;
            }
            let Some(operation) = self.next_untried(choice) else {
                // No order begins with this path: the last operation is undone.
                if let Some(operation) = path.pop().and_then(|choice| choice.operation) {
                    self.undo(operation);
                }
                continue;
            };
            let Some(state) = choice.state.after(&self.effects[operation]) else { continue };
            self.take(operation);
            // Operations of unknown outcome need not take effect.
            let Some(bound) = self.known.first_to_end(self.operations) else {
                let earlier = path.iter().filter_map(|choice| choice.operation);
                return Found::Order(earlier.chain([operation]).collect());
            };
            if let Some(state) = self.canonical_state(state)
                && self.record_visit(&state, bound)
            {
                path.push(self.choice(state, Some(operation), bound));
            } else {
                self.undo(operation);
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
        self.done ^= zobrist_hash(operation as u128);
        self.known.remove(operation);
        if self.effects[operation].is_read() {
            self.reads.remove(operation);
        }
    }

    /// Undoes the operation that took effect last.
    fn undo(&mut self, operation: usize) {
        self.is_done[operation] = false;
        if self.operations[operation].ended.is_none() {
            self.unknown.put_back(operation, &self.effects[operation]);
            self.spent[self.spent_now].is_on_path = false;
            self.spent_now = self.spent[self.spent_now].before;
            return;
        }
        self.done ^= zobrist_hash(operation as u128);
        self.known.put_back(operation);
        if self.effects[operation].is_read() {
            self.reads.put_back(operation);
        }
    }

    /// Records that an order explains all responses before that of this operation.
    fn reach(&mut self, operation: usize) {
        if self.furthest.is_none_or(|furthest| self.operations[furthest].ended < self.operations[operation].ended) {
            self.furthest = Some(operation);
        }
    }

    /// Applies rule 3: returns the state, or [`ModelState::Unseen`] if no read can find it any more. Returns `None` if
    /// the next read to end has a response that neither this state nor a write before its end can explain.
    fn canonical_state(&mut self, state: ModelState) -> Option<ModelState> {
        if self.precursors.is_empty() {
            return Some(state);
        }
        let Some(next) = self.reads.first_to_end(self.operations) else { return Some(state) };
        if self.is_observable(&state, next) {
            return Some(state);
        }
        // No read can find the state. So `next` needs a write that can still take effect before it.
        let can_be_overwritten = matches!(state, ModelState::Value(_) | ModelState::Unseen);
        if can_be_overwritten && self.may_have_write_for(next) {
            return Some(ModelState::Unseen);
        }
        // All operations that end before `next` could still take effect, since none of them is a read.
        self.reach(next);
        None
    }

    /// Returns whether appends and additions can turn a state into the result of a read.
    fn may_find(&self, read: usize, state: &ModelState) -> bool {
        self.precursors[read].as_ref().is_some_and(|precursors| precursors.contains(state))
    }

    /// Returns whether an open read may still find a state. `next` is the open read that ends first.
    fn is_observable(&self, state: &ModelState, next: usize) -> bool {
        // Only reads that begin before the end of `next` matter. Later ones come after `next`: if that cannot find the
        // state, the state has been overwritten before them. Nothing overwrites a number, so there only `next` matters.
        let is_number = matches!(state, ModelState::Number(_));
        let concurrent = self.reads.before_end_of(next, self.operations);
        let mut relevant = concurrent.filter(|read| *read == next || !is_number);
        relevant.any(|read| self.may_find(read, state))
    }

    /// Returns whether an open write may explain the result of a read.
    fn may_have_write_for(&self, read: usize) -> bool {
        let known = self.known.before_end_of(read, self.operations);
        let unknown = self.unknown.before_end_of(read, None, self.operations);
        for (scanned, index) in known.chain(unknown).enumerate() {
            if scanned == MAX_LOOKAHEAD {
                return true;
            }
            if let Effect::Write(written) = self.effects[index]
                && self.may_find(read, &ModelState::Value(Some(written)))
            {
                return true;
            }
        }
        false
    }

    /// Returns the next choice of the path, and pushes the completed operations that it may try onto `untried`.
    fn choice(&mut self, state: ModelState, operation: Option<usize>, bound: usize) -> Choice {
        self.reach(bound);
        let Self { operations, effects, known, reads, untried, .. } = self;
        let first_untried = untried.len();
        // Rule 1. A read that does not fit must wait for another state.
        let read = reads.before_end_of(bound, operations).find(|read| state.after(&effects[*read]).is_some());
        if let Some(read) = read {
            untried.push(read);
            return Choice { state, operation, bound, first_untried, may_try_unknown: false };
        }
        for index in known.before_end_of(bound, operations).filter(|index| !effects[*index].is_read()) {
            // Rule 2: of the operations with one effect, only the one that ends first is tried.
            match untried[first_untried..].iter_mut().find(|other| effects[**other] == effects[index]) {
                Some(other) if operations[index].ended < operations[*other].ended => *other = index,
                Some(_) => {}
                None => untried.push(index),
            }
        }
        // `untried` is a stack, and the operation that ends first is the most urgent.
        untried[first_untried..].sort_unstable_by_key(|index| std::cmp::Reverse((operations[*index].ended, *index)));
        Choice { state, operation, bound, first_untried, may_try_unknown: true }
    }

    /// Returns the next operation to try in the configuration at the end of the path.
    fn next_untried(&mut self, choice: &mut Choice) -> Option<usize> {
        // Rule 4: operations of unknown outcome are the last resort.
        if self.untried.len() == choice.first_untried && choice.may_try_unknown {
            choice.may_try_unknown = false;
            self.push_unknown(choice);
        }
        if self.untried.len() > choice.first_untried { self.untried.pop() } else { None }
    }

    /// Pushes the operations of unknown outcome that a choice may try onto `untried`, with the oldest on top.
    fn push_unknown(&mut self, choice: &Choice) {
        let Self { operations, effects, known, unknown, untried, .. } = self;
        let offered = |expected_value| unknown.before_end_of(choice.bound, expected_value, operations);
        untried.extend(offered(None));
        // A compare-and-set is worth trying only if it expects the current value.
        if let ModelState::Value(Some(value)) = choice.state {
            untried.extend(offered(Some(value)));
        }
        let mut found = untried.split_off(choice.first_untried);
        // Rule 2: an unknown end counts as the last one.
        found.retain(|one| known.before_end_of(choice.bound, operations).all(|other| effects[other] != effects[*one]));
        found.sort_unstable();
        untried.extend(found.iter().rev());
    }

    /// Caches the current configuration. Returns `false` if an earlier visit has explored all that it allows.
    fn record_visit(&mut self, state: &ModelState, bound: usize) -> bool {
        // The state is hashed twice: else that of a counter would cancel the operation with the same number.
        let hash = self.done ^ zobrist_hash(zobrist_hash(state.fingerprint()));
        let key = (bound, [(hash >> 64) as u64, hash as u64]);
        let (previous, last_visit) = match self.seen.entry(key) {
            Entry::Occupied(entry) => (Some(*entry.get()), entry.into_mut()),
            Entry::Vacant(entry) => (None, entry.insert(0)),
        };
        // Rule 4: a visit that had applied a subset of the current unknown operations allowed all that this one does.
        for visit in std::iter::successors(previous, |visit| self.visits[*visit].previous) {
            let mut set = &self.spent[self.visits[visit].spent];
            while !set.is_on_path && self.is_done[set.operation] {
                set = &self.spent[set.before];
            }
            // All operations of a set on the current path have taken effect.
            if set.is_on_path {
                return false;
            }
            // This takes no memory. But without a limit of time, only the bytes end a search.
            self.bytes += 1;
        }
        *last_visit = self.visits.len();
        self.visits.push(Visit { spent: self.spent_now, previous });
        self.bytes += CONFIGURATION_BYTES + state.bytes();
        true
    }
}
