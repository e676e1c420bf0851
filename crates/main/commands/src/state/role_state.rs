//! What a run knows about the servers for which names and roles stand.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_orchestrator::SentMessages;

use crate::state::RoleChoices;

/// The names and roles of a run.
#[derive(Default)]
pub struct RoleState {
    /// The servers for which each name of the script stands.
    pub names: Rc<BTreeMap<String, Vec<NodeName>>>,
    pub choices: RoleChoices,
    /// How often each command that selects random servers was executed, by its canonical text. Each execution chooses
    /// again.
    pub executions: BTreeMap<String, u64>,
    pub election_wait: ElectionWait,
    /// The servers that did not respond when they were last asked for their role. They count as followers.
    pub unknown: BTreeSet<NodeName>,
}

/// The wait of roles for the first election.
#[derive(Debug, Default)]
pub struct ElectionWait {
    /// Whether the script has let time pass for another reason than the start of a node.
    pub has_script_waited: bool,
    /// When the current command began, if its wait counts toward its `within`.
    pub began: Option<Time>,
    /// The messages that had been sent by then, if they are counted.
    pub earlier_messages: Option<SentMessages>,
    /// The time at which the last wait has ended without a leader, and its limit.
    pub expired: Option<(Time, Span)>,
    /// Whether a command has needed roles before any failure, and servers that cannot be asked had reported none.
    pub lacks_roles: bool,
}
