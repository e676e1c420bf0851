//! A dependency graph that keeps a topological order while edges are added and removed, and rejects cycles.
//!
//! Source: Pearce, Kelly 2007, "A Dynamic Topological Sort Algorithm for Directed Acyclic Graphs".

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap, VecDeque};

use crate::workload::isolation::IsolationLevel;
use crate::workload::transactions::dependencies::{Dependencies, Relation};

/// A dependency in the graph.
#[derive(Clone, Copy)]
pub(super) struct Edge {
    pub to: usize,
    pub relation: Relation,
    /// The pair of writes whose decided order implies the dependency; `None` if it is certain.
    pub pair: Option<usize>,
}

/// The dependencies between transactions, with an order of all nodes that agrees with them.
///
/// Each transaction is a node. Snapshot isolation allows cycles with two read-write dependencies in a row. There each
/// transaction has two nodes, and the second one is entered by other dependencies and left by read-write ones only: so
/// just the forbidden cycles are cycles of the graph.
#[derive(Default)]
pub(super) struct Graph {
    nodes_per_transaction: usize,
    /// The position of each node in the order.
    positions: Vec<usize>,
    after: Vec<Vec<Edge>>,
    /// The nodes before each node, with the pairs of their dependencies.
    before: Vec<Vec<(usize, Option<usize>)>>,
    /// The dependencies of each pair that was decided.
    of_pairs: BTreeMap<usize, Vec<(usize, usize)>>,
    /// The nodes whose positions have changed since this was last emptied.
    pub moved: Vec<usize>,
    /// How many dependencies were visited so far.
    pub steps: u64,
}

impl Graph {
    pub fn new(dependencies: &Dependencies, level: IsolationLevel) -> Self {
        let nodes_per_transaction = if level == IsolationLevel::SnapshotIsolation { 2 } else { 1 };
        let count = dependencies.count() * nodes_per_transaction;
        let mut graph = Self {
            nodes_per_transaction,
            positions: vec![0; count],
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

    /// Sorts the nodes topologically with Kahn's algorithm. Ties go to the transaction that began first, because most
    /// versions are in that order.
    fn sort(&mut self) {
        let mut waits_for: Vec<_> = self.before.iter().map(Vec::len).collect();
        let free = waits_for.iter().enumerate().filter(|(_, count)| **count == 0);
        let mut free: BinaryHeap<_> = free.map(|(node, _)| Reverse(node)).collect();
        let mut position = 0;
        while let Some(Reverse(node)) = free.pop() {
            self.positions[node] = position;
            position += 1;
            for edge in &self.after[node] {
                waits_for[edge.to] -= 1;
                if waits_for[edge.to] == 0 {
                    free.push(Reverse(edge.to));
                }
            }
        }
        assert_eq!(position, self.positions.len(), "the certain dependencies have no forbidden cycle");
    }

    pub fn transaction_count(&self) -> usize {
        self.positions.len() / self.nodes_per_transaction
    }

    /// Returns the transaction of a node.
    pub fn transaction(&self, node: usize) -> usize {
        node / self.nodes_per_transaction
    }

    /// Returns the position of a transaction in the order.
    pub fn position(&self, transaction: usize) -> usize {
        self.positions[transaction * self.nodes_per_transaction]
    }

    pub fn has_in_order(&self, from: usize, to: usize) -> bool {
        self.positions[from] < self.positions[to]
    }

    /// Returns the edges of a dependency between two transactions.
    pub fn edges(
        &self,
        from: usize,
        relation: Relation,
        to: usize,
    ) -> impl Iterator<Item = (usize, Relation, usize)> + use<> {
        let first_node = |transaction: usize| transaction * self.nodes_per_transaction;
        let last_node = |transaction: usize| first_node(transaction) + self.nodes_per_transaction - 1;
        // With two nodes each, a read-write edge enters only the first, which no read-write edge leaves.
        let is_read_write = relation == Relation::ReadWrite;
        let source = if is_read_write { last_node(from) } else { first_node(from) };
        let last_target = if is_read_write { first_node(to) } else { last_node(to) };
        (first_node(to)..=last_target).map(move |target| (source, relation, target))
    }

    /// Adds an edge, and changes the order so that it agrees. If that is impossible, returns the cycle that the edge
    /// would close, which begins with it.
    pub fn add(&mut self, from: usize, edge: Edge) -> Result<(), Vec<(usize, Edge)>> {
        if !self.has_in_order(from, edge.to) {
            let later = self.nodes_after(from, edge)?;
            let earlier = self.nodes_before(from, self.positions[edge.to]);
            self.reorder(earlier, later);
        }
        self.after[from].push(edge);
        self.before[edge.to].push((from, edge.pair));
        if let Some(pair) = edge.pair {
            self.of_pairs.entry(pair).or_default().push((from, edge.to));
        }
        Ok(())
    }

    /// Moves all `earlier` nodes before all `later` ones. They reuse their own positions, so no other node moves.
    fn reorder(&mut self, earlier: Vec<usize>, later: Vec<usize>) {
        let mut nodes = Vec::new();
        for mut part in [earlier, later] {
            part.sort_unstable_by_key(|node| self.positions[*node]);
            nodes.extend(part);
        }
        let mut positions: Vec<_> = nodes.iter().map(|node| self.positions[*node]).collect();
        positions.sort_unstable();
        for (node, position) in nodes.iter().zip(positions) {
            self.positions[*node] = position;
        }
        self.moved.extend(nodes);
    }

    /// The forward search for a new edge: returns the nodes that it reaches and that are now ordered before `from`.
    /// If it reaches `from`, returns the shortest cycle instead.
    fn nodes_after(&mut self, from: usize, edge: Edge) -> Result<Vec<usize>, Vec<(usize, Edge)>> {
        let last = self.positions[from];
        let mut reached_by: BTreeMap<usize, (usize, Edge)> = BTreeMap::from([(edge.to, (from, edge))]);
        let mut open = VecDeque::from([edge.to]);
        while let Some(node) = open.pop_front() {
            if node == from {
                return Err(cycle_through(from, &reached_by));
            }
            self.steps += self.after[node].len() as u64;
            for next in &self.after[node] {
                if self.positions[next.to] <= last && !reached_by.contains_key(&next.to) {
                    reached_by.insert(next.to, (node, *next));
                    open.push_back(next.to);
                }
            }
        }
        Ok(reached_by.into_keys().collect())
    }

    /// The backward search for a new edge: returns `node` and the nodes that reach it, from position `first` on.
    fn nodes_before(&mut self, node: usize, first: usize) -> Vec<usize> {
        let mut seen = BTreeSet::from([node]);
        let mut open = vec![node];
        while let Some(node) = open.pop() {
            self.steps += self.before[node].len() as u64;
            for (before, _) in &self.before[node] {
                if self.positions[*before] >= first && seen.insert(*before) {
                    open.push(*before);
                }
            }
        }
        seen.into_iter().collect()
    }

    /// Removes the edges that follow from the decision of a pair. The order still agrees with all others.
    pub fn remove(&mut self, pair: usize) {
        for (from, to) in self.of_pairs.remove(&pair).unwrap_or_default() {
            self.after[from].retain(|edge| edge.pair != Some(pair));
            self.before[to].retain(|(_, of)| *of != Some(pair));
        }
    }
}

/// Reconstructs the cycle that begins and ends at `start`, from the edge by which a search reached each node.
fn cycle_through(start: usize, reached_by: &BTreeMap<usize, (usize, Edge)>) -> Vec<(usize, Edge)> {
    let mut cycle = Vec::new();
    let mut node = start;
    loop {
        let (previous, edge) = reached_by[&node];
        cycle.push((previous, edge));
        if previous == start {
            cycle.reverse();
            return cycle;
        }
        node = previous;
    }
}
