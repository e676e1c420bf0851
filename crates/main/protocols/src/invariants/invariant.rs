//! The invariants of replicated protocols, and the report of a violation.

/// An invariant. It holds after every step of every run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Invariant {
    /// The promised ballot, or the term, never decreases, not even in a later incarnation, and nothing is accepted
    /// under a lower one.
    PromiseKept,
    /// A server votes once in a term, over all its incarnations.
    OneVotePerTerm,
    /// A server persists every change of its promises and its log, and its next incarnation recovers them.
    Persisted,
    /// Decided entries never change.
    DecidedIsFinal,
    /// Each ballot or term is led by one server, in one incarnation.
    ElectionSafety,
    /// A leader only appends to its log.
    LeaderAppendOnly,
    /// In Multi-Paxos, one ballot has one block at each height. In Raft, logs with an entry of the same index and term
    /// are equal up to it.
    LogMatching,
    /// No log holds a request twice.
    UniqueRequests,
    /// Chosen entries stay chosen: all leaders of greater ballots or terms have them.
    LeaderCompleteness,
    /// Only entries on the disks of a majority are decided, and all servers decide the same ones.
    DecidedIsChosen,
    /// A message reports only what is on its sender's disk, except for messages that may be sent early.
    DurableBeforeSent,
    /// A client receives the result that its request has at its position in the chosen chain.
    CorrectAnswer,
    /// A get without a block is answered with a value that its key had after some chosen block. That block is not
    /// before the last one that any answer had shown when the client first sent the get.
    LinearizableRead,
    /// A learner never promises, votes, accepts, counts for a majority or leads.
    PassiveLearner,
}

impl Invariant {
    /// All invariants.
    pub const ALL: [Self; 14] = [
        Self::PromiseKept,
        Self::OneVotePerTerm,
        Self::Persisted,
        Self::DecidedIsFinal,
        Self::ElectionSafety,
        Self::LeaderAppendOnly,
        Self::LogMatching,
        Self::UniqueRequests,
        Self::LeaderCompleteness,
        Self::DecidedIsChosen,
        Self::DurableBeforeSent,
        Self::CorrectAnswer,
        Self::LinearizableRead,
        Self::PassiveLearner,
    ];
}

/// A violation of an invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvariantViolation {
    /// The invariant that does not hold.
    pub invariant: Invariant,
    /// What was found instead.
    pub found: String,
}

/// Returns an error if the invariant does not hold.
pub fn check(invariant: Invariant, holds: bool, found: impl FnOnce() -> String) -> Result<(), InvariantViolation> {
    if holds { Ok(()) } else { Err(InvariantViolation { invariant, found: found() }) }
}
