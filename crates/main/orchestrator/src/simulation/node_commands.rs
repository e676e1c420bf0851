//! Runs commands inside nodes with a network, and sends control messages to their supervisors.

use serde_json::Value as Json;
use splitbrain_core::base::{NodeName, user_json};
use splitbrain_core::machine::{AnyInput, Payload};
use splitbrain_core::store::Operation;
use splitbrain_core::wire::Request;
use splitbrain_core::wire::drive::{DriveRequest, DriveResponse};
use splitbrain_core::wire::supervisor::{StatePart, SupervisorOrder};
use splitbrain_protocols::node::StepInput;

use crate::hosts::{CommandKind, CommandResult, NodeCommand};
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
        kind: CommandKind,
    ) -> Result<Option<NodeCommand>, RunError> {
        self.note_command_start(name)?;
        let number = self.numbers.control + 1;
        if self.capabilities(name).network
            && let Some(supervisor) = self.node(name).supervisor()
        {
            let command = supervisor.expect_command(number);
            self.numbers.control = number;
            let words = words.to_vec();
            let order = match kind {
                CommandKind::Plain => SupervisorOrder::Execute { number, words, errors_apart: false },
                CommandKind::Query => SupervisorOrder::Execute { number, words, errors_apart: true },
                CommandKind::HttpRequest => SupervisorOrder::Fetch { number, words },
                CommandKind::Driver => SupervisorOrder::Drive { number, words },
            };
            self.order(name, &order)?;
            return Ok(Some(command));
        }
        self.guess_signal_of_command(name, words);
        let Some(device) = self.node(name).device() else { return Ok(None) };
        let command = device.start_command(number, words, kind)?;
        self.numbers.control = number;
        Ok(Some(command))
    }

    /// Asks the gateway or the adapter of a supervised server for a part of its state. Returns the number of the question.
    ///
    /// # Errors
    /// If the run cannot continue.
    pub fn begin_inspection(&mut self, name: NodeName, part: StatePart) -> Result<u64, RunError> {
        self.numbers.control += 1;
        let number = self.numbers.control;
        self.order(name, &SupervisorOrder::Inspect { number, part })?;
        Ok(number)
    }

    /// Gives the driver of a supervised client an operation. Returns the number of this question.
    ///
    /// # Errors
    /// If the run cannot continue.
    pub fn ask_driver(&mut self, client: NodeName, operation: Operation) -> Result<u64, RunError> {
        self.numbers.control += 1;
        let number = self.numbers.control;
        let body = serde_json::json!(Request::new(operation, 0, number)).to_string();
        self.order(client, &SupervisorOrder::AskDriver { body })?;
        Ok(number)
    }

    /// Takes the response to such a question if it has arrived, and drops the responses to earlier ones.
    pub fn take_inspection(&mut self, name: NodeName, number: u64) -> Option<Json> {
        let bodies = std::mem::take(&mut self.node(name).supervisor()?.inspections);
        let mut responses = bodies.iter().filter_map(|body| user_json::parse(body).ok());
        responses.find(|response| response["in_reply_to"] == number)
    }

    /// Takes the oldest request of the test that `drive` runs on a node.
    pub fn take_drive_request(&mut self, name: NodeName) -> Option<DriveRequest> {
        self.node(name).supervisor()?.drive_requests.pop_front()
    }

    /// Sends that test the response to a request.
    ///
    /// # Errors
    /// If the run cannot continue.
    pub fn respond_to_test(
        &mut self,
        name: NodeName,
        connection: u64,
        response: DriveResponse,
    ) -> Result<(), RunError> {
        self.order(name, &SupervisorOrder::Respond { connection, response })
    }

    /// Closes the endpoint of that test. Returns the requests that have not been taken.
    ///
    /// # Errors
    /// If the run cannot continue.
    pub fn close_endpoint(&mut self, name: NodeName) -> Result<Vec<DriveRequest>, RunError> {
        if self.is_alive(name) && self.capabilities(name).network {
            self.order(name, &SupervisorOrder::CloseEndpoint)?;
        }
        Ok(std::iter::from_fn(|| self.take_drive_request(name)).collect())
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
