//! Looks for an order of the versions of all keys that explains what transactions read.
//!
//! If no transaction saw two writes to a key, either may have come first. Each order adds dependencies, and an isolation
//! level forbids some cycles of them. The search keeps all transactions in one order that agrees with every dependency
//! so far. The versions of a key follow that order, and only where a read contradicts them is a pair of writes decided:
//! one comes first, with all readers of its version. Sources: for the order that grows with its dependencies Pearce,
//! Kelly 2007, "A Dynamic Topological Sort Algorithm for Directed Acyclic Graphs"; for the way back from a decision
//! Ginsberg 1993, "Dynamic Backtracking".

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap, VecDeque};

use crate::workload::isolation::{Cycle, Dependencies, IsolationLevel, Relation};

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

/// How many dependencies the search may visit. A right history of a hundred thousand transactions stays below that.
const MAX_STEPS: u64 = 1_000_000_000;
/// After sorting the writers of a key, the search decides up to `1 + writers / WRITERS_FOR_A_DECISION` pairs. Unit tests
/// use a small value, so that their short histories have several decisions after one sort.
const WRITERS_FOR_A_DECISION: usize = if cfg!(test) { 2 } else { 32 };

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
    /// Which of them comes first, and the number of this decision.
    decided: Option<(usize, u64)>,
    /// For each of them why it cannot come first, as far as that is known.
    refuted: [Option<Refutation>; 2],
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
        // The keys for which the place of each transaction matters.
        let mut keys_of: Vec<Vec<usize>> = vec![Vec::new(); self.graph.places.len() / self.graph.nodes_each];
        for (key, writer) in
            keys.iter().enumerate().flat_map(|(key, open)| open.writers.iter().map(move |one| (key, one)))
        {
            let transactions = std::iter::once(&writer.transaction).chain(&writer.readers);
            for transaction in transactions {
                keys_of[*transaction].push(key);
            }
        }
        // The writers of each key with their places. A decision moves few of them, so the next sort is cheap.
        let mut orders: Vec<Vec<_>> =
            keys.iter().map(|open| open.writers.iter().map(|one| (0, one)).collect()).collect();
        let mut unchecked: BTreeSet<usize> = (0..keys.len()).collect();
        while let Some(key) = unchecked.pop_first() {
            let order = &mut orders[key];
            for (place, writer) in order.iter_mut() {
                *place = self.graph.place(writer.transaction);
            }
            order.sort_by_key(|(place, _)| *place);
            self.graph.steps += order.len() as u64;
            // A sort for each decision would take quadratic time for a key with many writers.
            let mut decisions_left = 1 + order.len() / WRITERS_FOR_A_DECISION;
            // With each version before the next one, all are in order.
            for pair in order.windows(2) {
                let (earlier, later) = (pair[0].1, pair[1].1);
                if self.is_undecided_conflict(earlier, later) {
                    self.decide(key, [earlier.transaction, later.transaction])?;
                    unchecked.insert(key);
                    decisions_left -= 1;
                    if decisions_left == 0 {
                        break;
                    }
                }
            }
            for node in std::mem::take(&mut self.graph.moved) {
                unchecked.extend(&keys_of[self.graph.transaction(node)]);
            }
        }
        Ok(())
    }

    /// Returns whether the order has `earlier` before `later`, and a reader of the earlier version after `later`.
    fn is_undecided_conflict(&self, earlier: &Writer, later: &Writer) -> bool {
        let graph = &self.graph;
        graph.place(earlier.transaction) < graph.place(later.transaction)
            && graph.needs(earlier, later.transaction).any(|(from, _, to)| !graph.has_in_order(from, to))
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
            let likely = usize::from(self.graph.place(pair.writers[0]) > self.graph.place(pair.writers[1]));
            match [likely, 1 - likely].into_iter().find(|first| pair.refuted[*first].is_none()) {
                Some(first) => match self.put_first(index, first) {
                    Ok(()) => {
                        self.made += 1;
                        self.pairs[index].decided = Some((first, self.made));
                        return Ok(());
                    }
                    Err(refutation) => self.refute(index, first, refutation),
                },
                None => index = self.reverse_reason(index)?,
            }
        }
    }

    /// Takes back the last decision because of which no order of a pair is possible, and returns its pair.
    fn reverse_reason(&mut self, index: usize) -> Result<usize, NoOrder> {
        let refuted = self.pairs[index].refuted.iter().flatten();
        let mut because_of: BTreeSet<usize> = refuted.flat_map(|one| one.because_of.iter().copied()).collect();
        let last =
            because_of.iter().copied().max_by_key(|reason| self.pairs[*reason].decided.map(|(_, number)| number));
        let last = last.ok_or_else(|| NoOrder::Contradiction(self.conflict(index)))?;
        because_of.remove(&last);
        let conflict = Some(self.conflict(index).pruned(NESTED_CONFLICTS - 1));
        let (first, _) = self.pairs[last].decided.take().expect("a reason is a decision that holds");
        self.graph.remove(last);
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

    /// Notes why a writer of a pair cannot come first.
    fn refute(&mut self, index: usize, first: usize, refutation: Refutation) {
        for reason in &refutation.because_of {
            self.refuted_by.entry(*reason).or_default().push(index);
        }
        self.pairs[index].refuted[first] = Some(refutation);
    }

    /// Adds the dependencies that follow if one writer of a pair comes first.
    fn put_first(&mut self, index: usize, first: usize) -> Result<(), Refutation> {
        let Pair { key, writers, .. } = self.pairs[index];
        let (earlier, later) = (writers[first], writers[1 - first]);
        let of_key = &self.keys[key].writers;
        let earlier = of_key.binary_search_by_key(&earlier, |writer| writer.transaction).expect("it writes the key");
        let needs: Vec<_> = self.graph.needs(&of_key[earlier], later).collect();
        for (from, relation, to) in needs {
            if let Err(path) = self.graph.add(from, Edge { to, relation, pair: Some(index) }) {
                self.graph.remove(index);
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
        let other = decided.and_then(|(first, _)| refuted[1 - first].as_ref());
        other.is_some_and(|refutation| refutation.because_of.is_empty())
    }
}

/// A dependency in the graph.
#[derive(Clone, Copy)]
struct Edge {
    to: usize,
    relation: Relation,
    /// The pair from whose decision the dependency follows; `None` if it is certain.
    pair: Option<usize>,
}

/// The dependencies between transactions, with an order of all nodes that agrees with them.
///
/// Each transaction is a node. Snapshot isolation allows cycles with two read-write dependencies in a row. There each
/// transaction has two nodes, and the second one is entered by other dependencies and left by read-write ones only: so
/// just the forbidden cycles are cycles of the graph.
#[derive(Default)]
struct Graph {
    nodes_each: usize,
    /// The place of each node in the order.
    places: Vec<usize>,
    after: Vec<Vec<Edge>>,
    /// The nodes before each node, with the pairs of their dependencies.
    before: Vec<Vec<(usize, Option<usize>)>>,
    /// The dependencies of each pair that was decided.
    of_pairs: BTreeMap<usize, Vec<(usize, usize)>>,
    /// The nodes whose places have changed since this was last emptied.
    moved: Vec<usize>,
    /// How many dependencies were visited so far.
    steps: u64,
}

impl Graph {
    fn new(dependencies: &Dependencies, level: IsolationLevel) -> Self {
        let nodes_each = if level == IsolationLevel::SnapshotIsolation { 2 } else { 1 };
        let count = dependencies.count() * nodes_each;
        let mut graph = Self {
            nodes_each,
            places: vec![0; count],
            after: vec![Vec::new(); count],
            before: vec![Vec::new(); count],
            ..Self::default()
        };
        for (from, relation, to) in dependencies.all(level) {
            for (from, relation, to) in graph.edges(from, relation, to) {
                graph.after[from].push(Edge { to, relation, pair: None });
                graph.before[to].push((from, None));
            }
        }
        graph.sort();
        graph
    }

    /// Puts all nodes in order. Of those that may be next the transaction that began first is taken, because most
    /// versions are in that order.
    fn sort(&mut self) {
        let mut waits_for: Vec<_> = self.before.iter().map(Vec::len).collect();
        let free = waits_for.iter().enumerate().filter(|(_, count)| **count == 0);
        let mut free: BinaryHeap<_> = free.map(|(node, _)| Reverse(node)).collect();
        let mut place = 0;
        while let Some(Reverse(node)) = free.pop() {
            self.places[node] = place;
            place += 1;
            for edge in &self.after[node] {
                waits_for[edge.to] -= 1;
                if waits_for[edge.to] == 0 {
                    free.push(Reverse(edge.to));
                }
            }
        }
        assert_eq!(place, self.places.len(), "the certain dependencies have no forbidden cycle");
    }

    /// Returns the transaction of a node.
    fn transaction(&self, node: usize) -> usize {
        node / self.nodes_each
    }

    /// Returns the place of a transaction in the order.
    fn place(&self, transaction: usize) -> usize {
        self.places[transaction * self.nodes_each]
    }

    fn has_in_order(&self, from: usize, to: usize) -> bool {
        self.places[from] < self.places[to]
    }

    /// Returns the edges of a dependency between two transactions.
    fn edges(
        &self,
        from: usize,
        relation: Relation,
        to: usize,
    ) -> impl Iterator<Item = (usize, Relation, usize)> + use<> {
        let (from, to, second) = (from * self.nodes_each, to * self.nodes_each, self.nodes_each - 1);
        let (from, last) = if relation == Relation::ReadWrite { (from + second, to) } else { (from, to + second) };
        (to..=last).map(move |to| (from, relation, to))
    }

    /// Returns the edges that follow if the version of one writer comes before that of another.
    fn needs(&self, earlier: &Writer, later: usize) -> impl Iterator<Item = (usize, Relation, usize)> {
        let readers = earlier.readers.iter().filter(move |reader| **reader != later);
        let reads = readers.flat_map(move |reader| self.edges(*reader, Relation::ReadWrite, later));
        self.edges(earlier.transaction, Relation::WriteWrite, later).chain(reads)
    }

    /// Adds an edge, and changes the order so that it agrees. If that is impossible, returns the cycle that the edge
    /// would close, which begins with it.
    fn add(&mut self, from: usize, edge: Edge) -> Result<(), Vec<(usize, Edge)>> {
        if !self.has_in_order(from, edge.to) {
            let later = self.nodes_after(from, edge)?;
            let earlier = self.nodes_before(from, self.places[edge.to]);
            // The nodes before the edge take the first of all their places, and those after it the others.
            let mut nodes = Vec::new();
            for mut part in [earlier, later] {
                part.sort_unstable_by_key(|node| self.places[*node]);
                nodes.extend(part);
            }
            let mut places: Vec<_> = nodes.iter().map(|node| self.places[*node]).collect();
            places.sort_unstable();
            for (node, place) in nodes.iter().zip(places) {
                self.places[*node] = place;
            }
            self.moved.extend(nodes);
        }
        self.after[from].push(edge);
        self.before[edge.to].push((from, edge.pair));
        if let Some(pair) = edge.pair {
            self.of_pairs.entry(pair).or_default().push((from, edge.to));
        }
        Ok(())
    }

    /// Returns the nodes that come after a new edge, and have a place up to that of its beginning. If the beginning is
    /// one of them, returns the shortest cycle.
    fn nodes_after(&mut self, from: usize, edge: Edge) -> Result<Vec<usize>, Vec<(usize, Edge)>> {
        let last = self.places[from];
        let mut reached_by: BTreeMap<usize, (usize, Edge)> = BTreeMap::from([(edge.to, (from, edge))]);
        let mut open = VecDeque::from([edge.to]);
        while let Some(node) = open.pop_front() {
            if node == from {
                let mut cycle = vec![reached_by[&node]];
                while cycle[cycle.len() - 1].0 != from {
                    cycle.push(reached_by[&cycle[cycle.len() - 1].0]);
                }
                cycle.reverse();
                return Err(cycle);
            }
            self.steps += self.after[node].len() as u64;
            for next in &self.after[node] {
                if self.places[next.to] <= last && !reached_by.contains_key(&next.to) {
                    reached_by.insert(next.to, (node, *next));
                    open.push_back(next.to);
                }
            }
        }
        Ok(reached_by.into_keys().collect())
    }

    /// Returns a node and those before it, down to a place.
    fn nodes_before(&mut self, node: usize, first: usize) -> Vec<usize> {
        let mut seen = BTreeSet::from([node]);
        let mut open = vec![node];
        while let Some(node) = open.pop() {
            self.steps += self.before[node].len() as u64;
            for (before, _) in &self.before[node] {
                if self.places[*before] >= first && seen.insert(*before) {
                    open.push(*before);
                }
            }
        }
        seen.into_iter().collect()
    }

    /// Removes the edges that follow from the decision of a pair. The order still agrees with all others.
    fn remove(&mut self, pair: usize) {
        for (from, to) in self.of_pairs.remove(&pair).unwrap_or_default() {
            self.after[from].retain(|edge| edge.pair != Some(pair));
            self.before[to].retain(|(_, of)| *of != Some(pair));
        }
    }
}
