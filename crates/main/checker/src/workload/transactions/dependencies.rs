//! Finds cycles of dependencies between transactions, and decides which of them an isolation level forbids.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::history::{Call, CallOutcome};
use crate::workload::isolation::IsolationLevel;

/// A dependency between two transactions: why the earlier one comes before the later one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Relation {
    /// The later transaction wrote the version after one that the earlier one wrote.
    WriteWrite,
    /// The later transaction read what the earlier one wrote.
    WriteRead,
    /// The later transaction wrote the version after one that the earlier one read.
    ReadWrite,
    /// The earlier transaction ended before the later one began.
    RealTime,
}

impl Relation {
    /// Returns why a transaction comes before the next one of a cycle.
    pub fn reason(self) -> &'static str {
        match self {
            Self::WriteWrite => "ww: the next transaction overwrites its write",
            Self::WriteRead => "wr: the next transaction reads its write",
            Self::ReadWrite => "rw: the next transaction overwrites a value that it read",
            Self::RealTime => "realtime: it completes before the next transaction starts",
        }
    }
}

/// The dependencies between transactions, which are named by their indices.
pub(super) struct Dependencies {
    /// For each transaction, those that come after it, with the reasons.
    after: Vec<BTreeSet<(Relation, usize)>>,
}

/// A cycle: each transaction with its relation to the next.
pub(super) type Cycle = Vec<(usize, Relation)>;

/// Which dependencies may be next to each other in a cycle.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Neighbours {
    Any,
    /// No two read-write dependencies in a row. Snapshot isolation forbids all such cycles, and allows those with two
    /// of them in a row. Source: Cerone, Gotsman 2018, "Analysing Snapshot Isolation".
    NoTwoReadWrites,
}

/// A class of cycles.
struct Anomaly {
    name: &'static str,
    /// The weakest level that forbids such cycles.
    level: IsolationLevel,
    /// The relation with which a cycle begins.
    first: Relation,
    /// The relations with which it may continue, besides real time.
    rest: &'static [Relation],
    neighbours: Neighbours,
}

/// The narrowest anomalies come first, because their cycles may also match a wider one.
const ANOMALIES: [Anomaly; 5] = {
    use IsolationLevel::{ReadCommitted, ReadUncommitted, Serializable, SnapshotIsolation};
    use Neighbours::{Any, NoTwoReadWrites};
    use Relation::{ReadWrite, WriteRead, WriteWrite};
    const WRITES: &[Relation] = &[WriteWrite];
    const DATA_FLOW: &[Relation] = &[WriteWrite, WriteRead];
    const ALL: &[Relation] = &[WriteWrite, WriteRead, ReadWrite];
    [
        Anomaly { name: "G0", level: ReadUncommitted, first: WriteWrite, rest: WRITES, neighbours: Any },
        Anomaly { name: "G1c", level: ReadCommitted, first: WriteRead, rest: DATA_FLOW, neighbours: Any },
        Anomaly { name: "G-single", level: SnapshotIsolation, first: ReadWrite, rest: DATA_FLOW, neighbours: Any },
        Anomaly {
            name: "G-nonadjacent",
            level: SnapshotIsolation,
            first: ReadWrite,
            rest: ALL,
            neighbours: NoTwoReadWrites,
        },
        Anomaly { name: "G2", level: Serializable, first: ReadWrite, rest: ALL, neighbours: Any },
    ]
};

/// A node of the search for a path.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct PathNode {
    transaction: usize,
    /// Whether the next dependency must not be a read-write one.
    bars_read_write: bool,
}

/// Calls `precedes` for each edge in the transitive reduction of the real-time order: the first call succeeded before
/// the second began. The calls must be in the order of their invocations.
pub(super) fn real_time_order(calls: &[&Call], mut precedes: impl FnMut(usize, usize)) {
    let has_succeeded = |index: &usize| matches!(calls[*index].outcome, CallOutcome::Answered(_));
    let mut ends: Vec<_> = (0..calls.len()).filter(has_succeeded).collect();
    ends.sort_by_key(|index| calls[*index].ended);
    let mut ends = ends.into_iter().peekable();
    // The calls that have ended, except those that ended before another of them began.
    let mut last: Vec<usize> = Vec::new();
    for (index, call) in calls.iter().enumerate() {
        while let Some(ended) = ends.next_if(|ended| calls[*ended].ended < Some(call.begun)) {
            last.retain(|earlier| calls[*earlier].ended >= Some(calls[ended].begun));
            last.push(ended);
        }
        for earlier in &last {
            precedes(*earlier, index);
        }
    }
}

impl Dependencies {
    /// Returns the dependencies of real time between operations, which are in the order of their invocations.
    pub fn new(operations: &[Call]) -> Self {
        let mut dependencies = Self { after: vec![BTreeSet::new(); operations.len()] };
        real_time_order(&Vec::from_iter(operations), |earlier, later| {
            dependencies.add(earlier, Relation::RealTime, later);
        });
        dependencies
    }

    /// Adds a dependency. A transaction does not depend on itself.
    pub fn add(&mut self, earlier: usize, relation: Relation, later: usize) {
        if earlier != later {
            self.after[earlier].insert((relation, later));
        }
    }

    /// Returns the number of transactions.
    pub fn count(&self) -> usize {
        self.after.len()
    }

    /// Returns all dependencies. Those of real time count only under strict serializability.
    pub fn all(&self, level: IsolationLevel) -> impl Iterator<Item = (usize, Relation, usize)> {
        let counts = move |relation| relation != Relation::RealTime || level == IsolationLevel::StrictSerializable;
        let all = self.after.iter().enumerate();
        all.flat_map(|(from, after)| after.iter().map(move |(relation, to)| (from, *relation, *to)))
            .filter(move |(_, relation, _)| counts(*relation))
    }

    /// Returns a cycle that an isolation level forbids, if there is one, with the name of its anomaly.
    pub fn anomaly(&self, level: IsolationLevel) -> Option<(String, Cycle)> {
        let for_level = |relations: &[Relation]| {
            let mut relations = relations.to_vec();
            if level == IsolationLevel::StrictSerializable {
                relations.push(Relation::RealTime);
            }
            relations
        };
        // Most histories have no cycle at all. One pass shows that: each transaction is a component of its own.
        let all = for_level(&[Relation::WriteWrite, Relation::WriteRead, Relation::ReadWrite]);
        if self.components(&all).into_iter().enumerate().all(|(transaction, component)| transaction == component) {
            return None;
        }
        for anomaly in ANOMALIES.iter().filter(|anomaly| anomaly.level <= level) {
            let Some(cycle) = self.cycle(anomaly.first, &for_level(anomaly.rest), anomaly.neighbours) else { continue };
            let uses_real_time = cycle.iter().any(|(_, relation)| *relation == Relation::RealTime);
            let suffix = if uses_real_time { "-realtime" } else { "" };
            return Some((format!("{}{suffix}", anomaly.name), cycle));
        }
        None
    }

    /// Returns a cycle that begins with one relation and continues with others. It is the shortest for its first
    /// dependency.
    fn cycle(&self, first: Relation, rest: &[Relation], neighbours: Neighbours) -> Option<Cycle> {
        let mut allowed = rest.to_vec();
        allowed.push(first);
        let component = self.components(&allowed);
        for (from, edges) in self.after.iter().enumerate() {
            for &(relation, to) in edges {
                // A cycle lies within one strongly connected component.
                if relation != first || component[from] != component[to] {
                    continue;
                }
                if let Some(mut cycle) = self.path(to, from, rest, neighbours, &component) {
                    cycle.insert(0, (from, first));
                    return Some(cycle);
                }
            }
        }
        None
    }

    /// Returns a shortest path by these relations, within one component, that closes a cycle. The search is
    /// breadth-first.
    fn path(
        &self,
        from: usize,
        to: usize,
        relations: &[Relation],
        neighbours: Neighbours,
        component: &[usize],
    ) -> Option<Cycle> {
        // If read-write dependencies must be apart, the cycle begins with one. So the path may neither begin nor end
        // with another.
        let are_apart = neighbours == Neighbours::NoTwoReadWrites;
        let start = PathNode { transaction: from, bars_read_write: are_apart };
        let goal = PathNode { transaction: to, bars_read_write: false };
        let mut reached_by = BTreeMap::new();
        let mut queue = VecDeque::from([start]);
        while let Some(node) = queue.pop_front() {
            if node == goal {
                return Some(path_to(goal, &reached_by));
            }
            for &(relation, transaction) in &self.after[node.transaction] {
                if !relations.contains(&relation) || component[transaction] != component[from] {
                    continue;
                }
                let is_read_write = relation == Relation::ReadWrite;
                if is_read_write && node.bars_read_write {
                    continue;
                }
                let next = PathNode { transaction, bars_read_write: are_apart && is_read_write };
                if next != start && !reached_by.contains_key(&next) {
                    reached_by.insert(next, (node, relation));
                    queue.push_back(next);
                }
            }
        }
        None
    }

    /// Returns the strongly connected component of each transaction, by these relations.
    fn components(&self, relations: &[Relation]) -> Vec<usize> {
        strongly_connected_components(self.count(), |from| {
            let edges = self.after[from].iter().filter(|(relation, _)| relations.contains(relation));
            edges.map(|(_, to)| *to).collect()
        })
    }
}

/// Reconstructs the path that a search took to `goal`, from the predecessor of each node.
fn path_to(goal: PathNode, reached_by: &BTreeMap<PathNode, (PathNode, Relation)>) -> Cycle {
    let mut path = Vec::new();
    let mut node = goal;
    while let Some(&(previous, relation)) = reached_by.get(&node) {
        path.push((previous.transaction, relation));
        node = previous;
    }
    path.reverse();
    path
}

/// Returns for each node of a graph the root of its component. This is the algorithm of Tarjan 1972 without recursion,
/// because a long history would overflow the stack.
fn strongly_connected_components(count: usize, successors: impl Fn(usize) -> Vec<usize>) -> Vec<usize> {
    const UNSET: usize = usize::MAX;
    let mut preorder = vec![UNSET; count];
    // The lowest preorder number on `stack` that each node is known to reach.
    let mut low_link = vec![0; count];
    let mut component = vec![UNSET; count];
    let mut visited = 0;
    // The visited nodes that have no component yet.
    let mut stack = Vec::new();
    // The call stack of the depth-first search: each node with its remaining successors.
    let mut frames = Vec::new();
    for root in 0..count {
        if preorder[root] == UNSET {
            frames.push((root, successors(root)));
        }
        while let Some((node, remaining)) = frames.last_mut() {
            let node = *node;
            if preorder[node] == UNSET {
                preorder[node] = visited;
                low_link[node] = visited;
                visited += 1;
                stack.push(node);
            }
            if let Some(next) = remaining.pop() {
                if preorder[next] == UNSET {
                    frames.push((next, successors(next)));
                } else if component[next] == UNSET {
                    // `next` is on the stack, so it belongs to the same component.
                    low_link[node] = low_link[node].min(preorder[next]);
                }
                continue;
            }
            frames.pop();
            if let Some(&(parent, _)) = frames.last() {
                low_link[parent] = low_link[parent].min(low_link[node]);
            }
            // `node` was visited first in its component. The others are above it on the stack.
            if low_link[node] == preorder[node] {
                while component[node] == UNSET {
                    let member = stack.pop().expect("the component is on the stack");
                    component[member] = node;
                }
            }
        }
    }
    component
}
