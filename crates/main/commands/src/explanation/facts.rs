//! What an explanation is about, and what it may rely on.

use splitbrain_core::base::{NodeName, Time};

use crate::explanation::journal::RunJournal;

/// What a failure is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FailureSubject {
    /// The operation with this index in the journal.
    Operation(usize),
    /// What a server's store has for a key.
    StoredValue { key: String, value: Option<String> },
}

/// What an explanation needs besides the journal.
pub struct Explainer<'j> {
    pub journal: &'j RunJournal,
    /// The replicas, including those that have not started.
    pub members: Vec<NodeName>,
    /// How many of them are a majority.
    pub quorum: usize,
    pub now: Time,
    pub needed: ServersNeeded,
    /// Whether a workload or a command may have written too.
    pub has_other_writers: bool,
    /// Whether a checker has found the violation. It may apply a stronger promise than the servers have declared.
    pub follows_checker: bool,
    /// Whether the servers order their writes, but allow stale reads.
    pub has_stale_reads: bool,
    /// Whether the script has damaged so many disks that servers cannot keep their promises.
    pub has_lost_disks: bool,
    /// Whether the record names the server of an operation. A client program chooses that itself.
    pub knows_servers: bool,
    /// Whether the servers run a user's program, and none has sent a message to another server or a service.
    pub are_programs_silent: bool,
    /// Whether the servers have sockets. Otherwise the clients are built in: they send a write again after its timeout,
    /// and their errors say nothing of the servers.
    pub has_sockets: bool,
}

/// What an operation needs for a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServersNeeded {
    /// Any server that reaches a majority of the members.
    Quorum,
    /// The server of its client.
    OwnServer,
    /// The servers declare no agreement.
    Unknown,
}
