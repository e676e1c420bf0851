//! What a script says about operations: their commands, their names from `async`, and their `must` or `!`.

use std::collections::BTreeMap;

use splitbrain_core::base::NodeName;
use splitbrain_core::store::{Operation, WrittenValues};
use splitbrain_core::wire::Completion;
use splitbrain_orchestrator::SentMessages;
use splitbrain_script::Phase;
use splitbrain_system::{OperationTicket, StartedCommands};

/// The operations of a script, as far as later lines refer to them.
#[derive(Default)]
pub struct ScriptedOperations {
    /// For each name from `async`, the messages that had been sent when its operation began, if a check needs them.
    pub earlier_messages: BTreeMap<String, SentMessages>,
    /// The keys and values of successful writes. If an operation fails, they show whether the script confuses values
    /// that look alike, such as `1` and `'1'`.
    pub written: WrittenValues,
    /// Operations that `async` started, by their names.
    pub named: BTreeMap<String, NamedOperation>,
    /// The `must` or `!` of operations that `async` started, until their results are reported.
    pub requirements: BTreeMap<String, Requirement>,
}

impl ScriptedOperations {
    /// Notes that the script expects no response to the operation with this name.
    pub fn expect_timeout(&mut self, name: &str) {
        if let Some(NamedOperation::Pending(_, command)) = self.named.get_mut(name) {
            command.is_expected_to_time_out = true;
        }
    }
}

/// An operation of a client, with the command that asked for it.
#[derive(Clone, Debug)]
pub struct OperationCommand {
    pub client: NodeName,
    pub operation: Operation,
    /// The line number of the command in the script.
    pub line: usize,
    /// The command in canonical form.
    pub text: String,
    /// Whether the command was typed at the console of the client. The answer is then printed in another form.
    pub is_at_console: bool,
    /// Whether the command may have no effect.
    pub is_optional: bool,
    /// Whether `expect not answered` has held for it.
    pub is_expected_to_time_out: bool,
}

impl OperationCommand {
    /// Returns whether the operation is a `get`.
    pub fn is_get(&self) -> bool {
        matches!(self.operation, Operation::Get { .. })
    }
}

/// A `must` or `!`, for a command whose result may come later.
#[derive(Clone, Debug)]
pub struct Requirement {
    pub must_succeed: bool,
    /// The command after the prefix, in canonical form.
    pub command: String,
    pub phase: Phase,
}

/// An operation that `async` started.
#[derive(Clone, Debug)]
pub enum NamedOperation {
    Pending(OperationTicket, OperationCommand),
    /// `await` has printed this answer.
    Awaited(Completion),
    /// Commands at nodes.
    AtNodes(StartedCommands),
    /// `await` has printed what these commands have printed.
    AwaitedAtNodes,
}
