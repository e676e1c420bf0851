//! Runs commands inside nodes with a network, and sends control messages to their supervisors.

use splitbrain_core::base::NodeName;
use splitbrain_core::machine::{AnyInput, Payload};
use splitbrain_core::wire::supervisor::SupervisorOrder;
use splitbrain_protocols::node::StepInput;

use crate::hosts::{CommandResult, ErrorStream, NodeCommand};
use crate::run_error::RunError;
use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Starts a command in the network of a live node. Returns `None` if the node has no network of its own.
    ///
    /// # Errors
    /// If the process cannot be started.
    pub fn start_command(
        &mut self,
        name: NodeName,
        words: &[String],
        errors: ErrorStream,
    ) -> Result<Option<NodeCommand>, RunError> {
        self.spawner.before_command(words);
        self.note_command_start(name)?;
        let number = self.numbers.control + 1;
        if self.capabilities(name).network
            && let Some(supervisor) = self.node(name).supervisor()
        {
            let command = supervisor.expect_command(number);
            self.numbers.control = number;
            let errors_apart = errors == ErrorStream::Apart;
            let order = SupervisorOrder::Execute { number, words: words.to_vec(), errors_apart };
            self.order(name, &order)?;
            return Ok(Some(command));
        }
        self.guess_signal_of_command(name, words);
        let Some(device) = self.node(name).device() else { return Ok(None) };
        Ok(Some(device.start_command(words, errors)?))
    }

    /// Returns the result of a command that has run at a node. What it has left in the background continues, and writes
    /// to the log of the node.
    ///
    /// # Errors
    /// If the output cannot be read.
    pub fn result_of_command(&mut self, name: NodeName, command: NodeCommand) -> Result<CommandResult, RunError> {
        self.note_command_end(name)?;
        let (result, late_output) = command.result()?;
        if let Some(output) = late_output
            && let Some(device) = self.node(name).device()
        {
            device.keep_late_output(output);
        }
        Ok(result)
    }

    /// Gives the supervisor of a program with a network a control message. The program does not get it.
    pub fn order(&mut self, name: NodeName, order: &SupervisorOrder) -> Result<(), RunError> {
        let payload = &Payload::text("order", &order.to_json());
        self.step(name, None, StepInput::Input(AnyInput::Message { from: name, payload }))
    }
}
