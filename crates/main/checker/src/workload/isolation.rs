//! The isolation levels that transactions are checked against, and the consistency models that they decide.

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
    pub(super) fn requires_internal_consistency(self) -> bool {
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
