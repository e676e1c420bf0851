//! Looks for an order of the versions of all keys that explains what transactions read.
//!
//! If no transaction saw two writes to a key, either may have come first. Each order adds dependencies, and an
//! isolation level forbids some cycles of them. The search keeps all transactions in one order that agrees with every
//! dependency so far. The versions of a key follow that order, and only where a read contradicts them is a pair of
//! writes decided: one comes first, with all readers of its version. Decisions are undone as in Ginsberg 1993, "Dynamic
//! Backtracking".

use std::collections::{BTreeMap, BTreeSet};

use crate::workload::isolation::IsolationLevel;
use crate::workload::transactions::dependencies::{Cycle, Dependencies, Relation};
use crate::workload::transactions::graph::{Edge, Graph};

/// A key whose writes are in an order that is not known, or only in part.
pub(super) struct OpenKey {
    pub key: usize,
    /// In the order of their transactions.
    pub writers: Vec<Writer>,
}

/// A transaction that writes a key, with those that read its version.
pub(super) struct Writer {
    pub transaction: usize,
    pub readers: Vec<usize>,
}

/// Why the search ends without an order.
pub(super) enum NoOrder {
    /// The search took more steps than [`MAX_STEPS`].
    TooLong,
    Contradiction(Conflict),
}

/// Whichever of two writers of a key comes first, a cycle follows.
#[derive(Clone)]
pub(super) struct Conflict {
    pub key: usize,
    pub cases: Box<[Case; 2]>,
}

/// What follows if one writer of a key comes before another.
#[derive(Clone)]
pub(super) struct Case {
    pub first: usize,
    /// The cycle. `None` if there is one for each order of some other writes.
    pub cycle: Option<Cycle>,
    /// Two of those other writes, unless they are deeper than [`NESTED_CONFLICTS`].
    pub conflict: Option<Conflict>,
}

/// How many levels of conflicts are kept below the one that ends the search. A whole proof may have exponential size.
const NESTED_CONFLICTS: usize = 2;

impl Conflict {
    /// Drops the conflicts that are more than `levels` below this one.
    fn pruned(mut self, levels: usize) -> Self {
        for case in self.cases.iter_mut() {
            case.conflict = match case.conflict.take() {
                Some(conflict) if levels > 0 => Some(conflict.pruned(levels - 1)),
                _ => None,
            };
        }
        self
    }
}

/// How many dependencies the search may visit. A valid history of a hundred thousand transactions stays below that.
const MAX_STEPS: u64 = 1_000_000_000;
/// After sorting the writers of a key, the search decides up to `1 + writers / WRITERS_PER_DECISION` pairs. Unit tests
/// use a small value, so that their short histories have several decisions after one sort.
const WRITERS_PER_DECISION: usize = if cfg!(test) { 2 } else { 32 };

/// Looks for an order of the versions that the isolation level allows. The dependencies have no cycle that it forbids.
pub(super) fn find_order(dependencies: &Dependencies, level: IsolationLevel, keys: &[OpenKey]) -> Result<(), NoOrder> {
    // Without read-write dependencies the versions can follow any order of the transactions.
    if !level.forbids_lost_updates() {
        return Ok(());
    }
    Decisions { graph: Graph::new(dependencies, level), keys, ..Decisions::default() }.make_all()
}

/// Two writers of a key, of which the search decides which one comes first.
struct Pair {
    /// The index of the key among the open ones.
    key: usize,
    /// The transactions.
    writers: [usize; 2],
    decided: Option<Decision>,
    /// For each of them why it cannot come first, as far as that is known.
    refuted: [Option<Refutation>; 2],
}

#[derive(Clone, Copy)]
struct Decision {
    /// The index in [`Pair::writers`] of the writer that comes first.
    first: usize,
    /// A later decision has a greater number.
    number: u64,
}

/// Why a writer cannot come first.
struct Refutation {
    /// The pairs with whose present decisions that is impossible.
    because_of: BTreeSet<usize>,
    cycle: Option<Cycle>,
    conflict: Option<Conflict>,
}

#[derive(Default)]
struct Decisions<'k> {
    graph: Graph,
    keys: &'k [OpenKey],
    pairs: Vec<Pair>,
    /// The pairs by key and writers.
    numbers: BTreeMap<(usize, [usize; 2]), usize>,
    /// The pairs with a refutation because of each pair.
    refuted_by: BTreeMap<usize, Vec<usize>>,
    /// How many decisions were made so far.
    made: u64,
}

impl Decisions<'_> {
    /// Decides pairs until the versions of all keys can follow the order of the transactions.
    fn make_all(&mut self) -> Result<(), NoOrder> {
        let keys = self.keys;
        let keys_of = self.keys_by_transaction();
        // The writers of each key with their positions. A decision moves few of them, so the next sort is cheap.
        let mut orders: Vec<Vec<_>> =
            keys.iter().map(|open| open.writers.iter().map(|one| (0, one)).collect()).collect();
        let mut unchecked: BTreeSet<usize> = (0..keys.len()).collect();
        while let Some(key) = unchecked.pop_first() {
            let order = &mut orders[key];
            for (position, writer) in order.iter_mut() {
                *position = self.graph.position(writer.transaction);
            }
            order.sort_by_key(|(position, _)| *position);
            self.graph.steps += order.len() as u64;
            let has_decided = self.decide_conflicts(key, order)?;
            if has_decided {
                unchecked.insert(key);
            }
            // A transaction that has moved may now conflict on any of its keys.
            for node in std::mem::take(&mut self.graph.moved) {
                unchecked.extend(&keys_of[self.graph.transaction(node)]);
            }
        }
        Ok(())
    }

    /// Returns the indices of the open keys that each transaction writes or reads.
    fn keys_by_transaction(&self) -> Vec<Vec<usize>> {
        let mut keys_of = vec![Vec::new(); self.graph.transaction_count()];
        for (key, open) in self.keys.iter().enumerate() {
            for writer in &open.writers {
                keys_of[writer.transaction].push(key);
                for reader in &writer.readers {
                    keys_of[*reader].push(key);
                }
            }
        }
        keys_of
    }

    /// Decides the first conflicts among the sorted writers of a key. Returns whether there was any.
    fn decide_conflicts(&mut self, key: usize, order: &[(usize, &Writer)]) -> Result<bool, NoOrder> {
        // A sort for each decision would take quadratic time for a key with many writers.
        let max_decisions = 1 + order.len() / WRITERS_PER_DECISION;
        let mut decisions = 0;
        // With each version before the next one, all are in order.
        for pair in order.windows(2) {
            let (_, earlier) = pair[0];
            let (_, later) = pair[1];
            if self.is_undecided_conflict(earlier, later) {
                self.decide(key, [earlier.transaction, later.transaction])?;
                decisions += 1;
                if decisions == max_decisions {
                    break;
                }
            }
        }
        Ok(decisions > 0)
    }

    /// Returns the edges that follow if the version of one writer comes before that of another.
    fn implied_edges(&self, earlier: &Writer, later: usize) -> impl Iterator<Item = (usize, Relation, usize)> {
        let readers = earlier.readers.iter().filter(move |reader| **reader != later);
        let reads = readers.flat_map(move |reader| self.graph.edges(*reader, Relation::ReadWrite, later));
        self.graph.edges(earlier.transaction, Relation::WriteWrite, later).chain(reads)
    }

    /// Returns whether the order has `earlier` before `later`, and a reader of the earlier version after `later`.
    fn is_undecided_conflict(&self, earlier: &Writer, later: &Writer) -> bool {
        let graph = &self.graph;
        graph.position(earlier.transaction) < graph.position(later.transaction)
            && self.implied_edges(earlier, later.transaction).any(|(from, _, to)| !graph.has_in_order(from, to))
    }

    /// Decides which of two writers of a key comes first. Where neither can, an earlier decision is reversed instead.
    fn decide(&mut self, key: usize, mut writers: [usize; 2]) -> Result<(), NoOrder> {
        writers.sort_unstable();
        let pairs = &mut self.pairs;
        let mut index = *self.numbers.entry((key, writers)).or_insert_with(|| {
            pairs.push(Pair { key, writers, decided: None, refuted: [None, None] });
            pairs.len() - 1
        });
        loop {
            if self.graph.steps > MAX_STEPS {
                return Err(NoOrder::TooLong);
            }
            let pair = &self.pairs[index];
            // The order that the writers already have is tried first.
            let is_reversed = self.graph.position(pair.writers[0]) > self.graph.position(pair.writers[1]);
            let candidates = if is_reversed { [1, 0] } else { [0, 1] };
            let Some(first) = candidates.into_iter().find(|first: &usize| pair.refuted[*first].is_none()) else {
                index = self.backjump(index)?;
                continue;
            };
            match self.put_first(index, first) {
                Ok(()) => {
                    self.made += 1;
                    self.pairs[index].decided = Some(Decision { first, number: self.made });
                    return Ok(());
                }
                Err(refutation) => self.refute(index, first, refutation),
            }
        }
    }

    /// Undoes the latest of the decisions that rule out both orders of a pair, and returns the pair of that decision.
    fn backjump(&mut self, index: usize) -> Result<usize, NoOrder> {
        let refuted = self.pairs[index].refuted.iter().flatten();
        let mut because_of: BTreeSet<usize> = refuted.flat_map(|one| one.because_of.iter().copied()).collect();
        let decided_at = |pair: &usize| self.pairs[*pair].decided.map(|decision| decision.number);
        let Some(last) = because_of.iter().copied().max_by_key(decided_at) else {
            // Both orders are impossible whatever else is decided.
            return Err(NoOrder::Contradiction(self.conflict(index)));
        };
        because_of.remove(&last);
        let conflict = Some(self.conflict(index).pruned(NESTED_CONFLICTS - 1));
        let Decision { first, .. } = self.pairs[last].decided.take().expect("a reason is a decision that holds");
        self.graph.remove(last);
        // Refutations that relied on the undone decision no longer hold.
        for pair in self.refuted_by.remove(&last).unwrap_or_default() {
            self.graph.steps += 1;
            for refuted in &mut self.pairs[pair].refuted {
                refuted.take_if(|one| one.because_of.contains(&last));
            }
        }
        self.refute(last, first, Refutation { because_of, cycle: None, conflict });
        Ok(last)
    }

    /// Returns why neither writer of a pair can come first.
    fn conflict(&self, index: usize) -> Conflict {
        let Pair { key, writers, refuted, .. } = &self.pairs[index];
        let case = |first: usize| {
            let Refutation { cycle, conflict, .. } = refuted[first].as_ref().expect("both orders are refuted");
            Case { first: writers[first], cycle: cycle.clone(), conflict: conflict.clone() }
        };
        Conflict { key: self.keys[*key].key, cases: Box::new([0, 1].map(case)) }
    }

    /// Records why a writer of a pair cannot come first.
    fn refute(&mut self, index: usize, first: usize, refutation: Refutation) {
        for reason in &refutation.because_of {
            self.refuted_by.entry(*reason).or_default().push(index);
        }
        self.pairs[index].refuted[first] = Some(refutation);
    }

    /// Adds the dependencies that follow if one writer of a pair comes first.
    fn put_first(&mut self, index: usize, first: usize) -> Result<(), Refutation> {
        let Pair { key, writers, .. } = self.pairs[index];
        let earlier = writers[first];
        let later = writers[1 - first];
        let of_key = &self.keys[key].writers;
        let earlier = of_key.binary_search_by_key(&earlier, |writer| writer.transaction).expect("it writes the key");
        let edges: Vec<_> = self.implied_edges(&of_key[earlier], later).collect();
        for (from, relation, to) in edges {
            if let Err(path) = self.graph.add(from, Edge { to, relation, pair: Some(index) }) {
                self.graph.remove(index);
                // The other decisions on the cycle are to blame, except those that have no alternative.
                let reasons = path.iter().filter_map(|(_, edge)| edge.pair).filter(|pair| *pair != index);
                let because_of = reasons.filter(|pair| !self.is_certain(*pair)).collect();
                let cycle = path.iter().map(|(from, edge)| (self.graph.transaction(*from), edge.relation)).collect();
                return Err(Refutation { because_of, cycle: Some(cycle), conflict: None });
            }
        }
        Ok(())
    }

    /// Returns whether a pair is in the only order that is possible at all.
    fn is_certain(&self, index: usize) -> bool {
        let Pair { decided, refuted, .. } = &self.pairs[index];
        let Some(Decision { first, .. }) = decided else { return false };
        let Some(opposite) = &refuted[1 - first] else { return false };
        opposite.because_of.is_empty()
    }
}
