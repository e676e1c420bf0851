//! Finds cycles of dependencies between transactions, and decides which of them an isolation level forbids.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::history::{Call, CallOutcome};

/// An isolation level: what transactions may see of each other. The weakest comes first, and each level also promises
/// what those before it do.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum IsolationLevel {
    /// The writes of two transactions do not interleave.
    ReadUncommitted,
    /// No transaction reads values of failed transactions, or intermediate ones.
    ReadCommitted,
    /// Each transaction reads from one snapshot of the store.
    SnapshotIsolation,
    /// All transactions take effect in one order.
    Serializable,
    /// All transactions take effect in one order, which agrees with real time.
    #[default]
    StrictSerializable,
}

impl IsolationLevel {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::ReadUncommitted => "read-uncommitted",
            Self::ReadCommitted => "read-committed",
            Self::SnapshotIsolation => "snapshot-isolation",
            Self::Serializable => "serializable",
            Self::StrictSerializable => "strict-serializable",
        }
    }

    /// Returns whether a transaction must read what follows from its own earlier reads and writes.
    pub(super) fn forbids_odd_views(self) -> bool {
        self >= Self::SnapshotIsolation
    }

    /// Returns whether a transaction must fail if another one has replaced the version that it read and replaces.
    pub(super) fn forbids_lost_updates(self) -> bool {
        self >= Self::SnapshotIsolation
    }

    /// Returns whether no transaction may read values of failed transactions, or intermediate ones (G1a, G1b).
    pub(super) fn forbids_dirty_reads(self) -> bool {
        self >= Self::ReadCommitted
    }
}

/// A consistency model of transactions, by its name in Jepsen and Elle.
///
/// Some models lie between two levels. A history that satisfies the level above satisfies the model as well, one that
/// violates the level below violates it, and any other is undecided.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConsistencyModel {
    /// The name.
    pub name: &'static str,
    /// The strictest level that the model implies.
    pub(super) below: IsolationLevel,
    /// The weakest level that implies the model.
    pub(super) above: IsolationLevel,
}

impl ConsistencyModel {
    /// All models: first the levels, the weakest first, and then those between them.
    ///
    /// Transactions here name their keys, and none asks for all keys with some property. Without such predicates
    /// repeatable read is serializable. Source: Elle, `consistency_model.clj`.
    pub const ALL: [Self; 28] = {
        use IsolationLevel::{ReadCommitted, ReadUncommitted, Serializable, SnapshotIsolation, StrictSerializable};
        [
            Self::of(ReadUncommitted),
            Self::of(ReadCommitted),
            Self::of(SnapshotIsolation),
            Self::of(Serializable),
            Self::of(StrictSerializable),
            Self::between("repeatable-read", Serializable, Serializable),
            Self::between("conflict-serializable", Serializable, Serializable),
            Self::between("strong-serializable", StrictSerializable, StrictSerializable),
            Self::between("cursor-stability", ReadCommitted, SnapshotIsolation),
            Self::between("monotonic-view", ReadCommitted, SnapshotIsolation),
            Self::between("monotonic-atomic-view", ReadCommitted, SnapshotIsolation),
            Self::between("monotonic-snapshot-read", ReadCommitted, SnapshotIsolation),
            Self::between("consistent-view", ReadCommitted, SnapshotIsolation),
            Self::between("forward-consistent-view", ReadCommitted, SnapshotIsolation),
            Self::between("read-atomic", ReadCommitted, SnapshotIsolation),
            Self::between("ROLA", ReadCommitted, SnapshotIsolation),
            Self::between("causal-cerone", ReadCommitted, SnapshotIsolation),
            Self::between("prefix", ReadCommitted, SnapshotIsolation),
            Self::between("parallel-snapshot-isolation", ReadCommitted, SnapshotIsolation),
            Self::between("update-serializable", ReadCommitted, Serializable),
            Self::between("strong-session-read-uncommitted", ReadUncommitted, StrictSerializable),
            Self::between("strong-read-uncommitted", ReadUncommitted, StrictSerializable),
            Self::between("strong-session-read-committed", ReadCommitted, StrictSerializable),
            Self::between("strong-read-committed", ReadCommitted, StrictSerializable),
            Self::between("strong-session-snapshot-isolation", SnapshotIsolation, StrictSerializable),
            Self::between("strong-snapshot-isolation", SnapshotIsolation, StrictSerializable),
            Self::between("session-serializable", Serializable, StrictSerializable),
            Self::between("strong-session-serializable", Serializable, StrictSerializable),
        ]
    };

    /// Returns the model that is this level.
    #[must_use]
    pub const fn of(level: IsolationLevel) -> Self {
        Self::between(level.name(), level, level)
    }

    const fn between(name: &'static str, below: IsolationLevel, above: IsolationLevel) -> Self {
        Self { name, below, above }
    }

    /// Returns whether the model is one of the levels, which the help of commands lists.
    #[must_use]
    pub fn is_level(&self) -> bool {
        self.name == self.below.name()
    }

    /// Returns the model with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|model| model.name == name)
    }

    /// Returns a model that forbids what any of these forbids. It may be undecided more often than these.
    #[must_use]
    pub fn all_of(models: &[Self]) -> Option<Self> {
        let below = models.iter().map(|model| model.below).max()?;
        let above = models.iter().map(|model| model.above).max()?;
        let covers = |model: &Self| model.below == below && model.above >= above;
        models.iter().copied().chain(Self::ALL).filter(covers).min_by_key(|model| model.above)
    }
}

impl Default for ConsistencyModel {
    fn default() -> Self {
        Self::of(IsolationLevel::default())
    }
}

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

/// Passes to `precedes` the indices of two calls of which the first succeeded before the second began, unless that
/// follows from other such pairs. The calls are in the order of their invocations.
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

    /// Returns all dependencies that count for an isolation level which regards reads.
    pub fn all(&self, level: IsolationLevel) -> impl Iterator<Item = (usize, Relation, usize)> {
        let counts = move |relation| relation != Relation::RealTime || level == IsolationLevel::StrictSerializable;
        let all = self.after.iter().enumerate();
        all.flat_map(|(from, after)| after.iter().map(move |(relation, to)| (from, *relation, *to)))
            .filter(move |(_, relation, _)| counts(*relation))
    }

    /// Returns a cycle that an isolation level forbids, if there is one, with the name of its anomaly.
    pub fn anomaly(&self, consistency: IsolationLevel) -> Option<(String, Cycle)> {
        use Relation::{ReadWrite, RealTime, WriteRead, WriteWrite};
        let real_time = if consistency == IsolationLevel::StrictSerializable { Some(RealTime) } else { None };
        let with = |relations: &[Relation]| relations.iter().copied().chain(real_time).collect::<Vec<_>>();
        let writes = with(&[WriteWrite]);
        let reads = with(&[WriteWrite, WriteRead]);
        let all = with(&[WriteWrite, WriteRead, ReadWrite]);
        // Most histories have no cycle at all, which one pass shows.
        if self.components(&all).into_iter().enumerate().all(|(transaction, component)| transaction == component) {
            return None;
        }
        // The cycle of an anomaly begins with the first relation, and continues with any of the others. The narrowest
        // anomalies come first, because some cycles also match a wider one.
        let kinds = [
            ("G0", IsolationLevel::ReadUncommitted, WriteWrite, &writes, Neighbours::Any),
            ("G1c", IsolationLevel::ReadCommitted, WriteRead, &reads, Neighbours::Any),
            ("G-single", IsolationLevel::SnapshotIsolation, ReadWrite, &reads, Neighbours::Any),
            ("G-nonadjacent", IsolationLevel::SnapshotIsolation, ReadWrite, &all, Neighbours::NoTwoReadWrites),
            ("G2", IsolationLevel::Serializable, ReadWrite, &all, Neighbours::Any),
        ];
        let kinds = kinds.into_iter().filter(|(_, weakest, ..)| *weakest <= consistency);
        kinds.into_iter().find_map(|(name, _, first, rest, neighbours)| {
            let cycle = self.cycle(first, rest, neighbours)?;
            let is_of_time = cycle.iter().any(|(_, relation)| *relation == RealTime);
            Some((format!("{name}{}", if is_of_time { "-realtime" } else { "" }), cycle))
        })
    }

    /// Returns a cycle that begins with one relation and continues with others. It is the shortest for its first
    /// dependency.
    fn cycle(&self, first: Relation, rest: &[Relation], neighbours: Neighbours) -> Option<Cycle> {
        let mut allowed = rest.to_vec();
        allowed.push(first);
        let component = self.components(&allowed);
        let begins =
            self.after.iter().enumerate().flat_map(|(from, after)| after.iter().map(move |edge| (from, *edge)));
        // A cycle lies within one strongly connected component.
        let begins = begins.filter(|(from, (relation, to))| *relation == first && component[*from] == component[*to]);
        begins.into_iter().find_map(|(from, (_, to))| {
            let mut cycle = vec![(from, first)];
            cycle.extend(self.path(to, from, rest, neighbours, &component)?);
            Some(cycle)
        })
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
        // Such a cycle begins with a read-write relation, so neither the first nor the last relation of the path may be
        // one.
        let are_apart = neighbours == Neighbours::NoTwoReadWrites;
        // The search visits pairs: a transaction, and whether the next relation must not be a read-write one.
        let begin = (from, are_apart);
        let mut reached_by: BTreeMap<(usize, bool), ((usize, bool), Relation)> = BTreeMap::new();
        let mut open = VecDeque::from([begin]);
        while let Some(next) = open.pop_front() {
            if next == (to, false) {
                let mut path = Vec::new();
                let mut at = next;
                while let Some((before, relation)) = reached_by.get(&at).copied() {
                    path.push((before.0, relation));
                    at = before;
                }
                path.reverse();
                return Some(path);
            }
            for (relation, other) in self.after[next.0].iter().copied() {
                let is_apart = are_apart && relation == Relation::ReadWrite;
                let is_open = relations.contains(&relation) && component[other] == component[from];
                let other = (other, is_apart);
                if is_open && !(next.1 && is_apart) && other != begin && !reached_by.contains_key(&other) {
                    reached_by.insert(other, (next, relation));
                    open.push_back(other);
                }
            }
        }
        None
    }

    /// Returns the number of the strongly connected component of each transaction, by these relations. Source: Tarjan
    /// 1972, without recursion, because a long history would exhaust the stack.
    fn components(&self, relations: &[Relation]) -> Vec<usize> {
        const UNSEEN: usize = usize::MAX;
        let count = self.after.len();
        let next = |from: usize| {
            let edges = self.after[from].iter().filter(|(relation, _)| relations.contains(relation));
            edges.map(|(_, to)| *to).collect::<Vec<_>>()
        };
        let (mut number, mut lowest, mut component) = (vec![UNSEEN; count], vec![0; count], vec![UNSEEN; count]);
        let (mut numbered, mut stack) = (0, Vec::new());
        for root in 0..count {
            let mut calls: Vec<(usize, Vec<usize>)> = Vec::new();
            if number[root] == UNSEEN {
                calls.push((root, next(root)));
                (number[root], lowest[root]) = (numbered, numbered);
                numbered += 1;
                stack.push(root);
            }
            while let Some((at, open)) = calls.last_mut() {
                let at = *at;
                match open.pop() {
                    Some(to) if number[to] == UNSEEN => {
                        (number[to], lowest[to]) = (numbered, numbered);
                        numbered += 1;
                        stack.push(to);
                        calls.push((to, next(to)));
                    }
                    // `to` is on the stack, so it may belong to the same component.
                    Some(to) if component[to] == UNSEEN => lowest[at] = lowest[at].min(number[to]),
                    Some(_) => {}
                    None => {
                        calls.pop();
                        if let Some((parent, _)) = calls.last() {
                            lowest[*parent] = lowest[*parent].min(lowest[at]);
                        }
                        // `at` was visited first in its component. The others are above it on the stack.
                        if lowest[at] == number[at] {
                            while component[at] == UNSEEN {
                                let member = stack.pop().expect("the component is on the stack");
                                component[member] = at;
                            }
                        }
                    }
                }
            }
        }
        component
    }
}
