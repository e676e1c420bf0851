//! The client of a system, through which scripts, workloads and checks do all that takes time.
//!
//! This file performs operations. `states.rs` reads state, `convergence.rs` waits for equal state, and `read_back.rs`
//! reads writes back.

use std::ops::{Deref, DerefMut};

use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::trace::Purpose;
use splitbrain_core::wire::Completion;
use splitbrain_orchestrator::RunError;

use crate::operations::OperationTicket;
use crate::system::System;

/// The owner of a [`System`], who lets its time pass and may react to each event, for example with a fault.
///
/// After each event it must call [`SystemClient::continue_sessions`] and [`System::collect_answers`]. It must stop time
/// at [`System::next_due`].
pub trait Timekeeper {
    /// Returns the system.
    fn system(&self) -> &System;

    /// Returns the system for a change.
    fn system_mut(&mut self) -> &mut System;

    /// Runs the next event that is due by `until`, or a pending reaction. Returns whether there was one.
    fn advance(&mut self, until: Time) -> Result<bool, RunError>;

    /// Lets `span` pass.
    fn wait(&mut self, span: Span) -> Result<(), RunError>;

    /// Runs all events that are due now.
    fn settle(&mut self) -> Result<(), RunError>;

    /// Reacts to a step that a node has taken outside of an event.
    fn react_to_step(&mut self) -> Result<(), RunError>;

    /// Returns whether nodes may get inputs before it is their turn.
    fn may_work_ahead(&self) -> bool;

    /// Learns of an operation that is about to be submitted.
    fn note_submission(&mut self, client: NodeName, operation: &Operation);

    /// Learns that the write of a client has got an error that leaves its result unknown.
    fn note_indefinite_error(&mut self, client: NodeName);
}

/// A [`System`] together with the means to let its time pass.
pub struct SystemClient<'t, K> {
    pub(crate) timekeeper: &'t mut K,
}

impl<K: Timekeeper> Deref for SystemClient<'_, K> {
    type Target = System;

    fn deref(&self) -> &System {
        self.timekeeper.system()
    }
}

impl<K: Timekeeper> DerefMut for SystemClient<'_, K> {
    fn deref_mut(&mut self) -> &mut System {
        self.timekeeper.system_mut()
    }
}

impl<'t, K: Timekeeper> SystemClient<'t, K> {
    /// Returns the client of the system that `timekeeper` owns.
    pub fn new(timekeeper: &'t mut K) -> Self {
        Self { timekeeper }
    }

    /// Runs the next event that is due by `until`, or else moves time there. Returns whether there was an event.
    pub(crate) fn advance_or_idle(&mut self, until: Time) -> Result<bool, RunError> {
        let has_run = self.timekeeper.advance(until)?;
        if !has_run {
            self.cluster.advance_time(until)?;
        }
        Ok(has_run)
    }
}

impl<K: Timekeeper> SystemClient<'_, K> {
    /// Starts an operation, or queues it behind earlier operations of its client.
    pub fn submit(
        &mut self,
        client: NodeName,
        operation: Operation,
        purpose: Purpose,
    ) -> Result<OperationTicket, RunError> {
        let operation = if self.cluster.capabilities(client).network { with_texts(&operation) } else { operation };
        self.timekeeper.note_submission(client, &operation);
        let System { operations, cluster, settings, .. } = &mut **self;
        let ticket = operations.submit(cluster, client, operation, purpose, settings.operation_limit())?;
        self.continue_sessions()?;
        Ok(ticket)
    }

    /// Lets clients with a network begin and continue their operations. Returns whether there was anything to do.
    pub fn continue_sessions(&mut self) -> Result<bool, RunError> {
        let has_acted = self.run_sessions()? | self.serve_console_requests()?;
        for client in self.sessions.take_indefinite_errors() {
            self.timekeeper.note_indefinite_error(client);
        }
        Ok(has_acted)
    }

    /// Lets time pass until an operation has ended, and returns its answer.
    pub fn await_answer(&mut self, ticket: OperationTicket) -> Result<Completion, RunError> {
        let may_work_ahead = self.timekeeper.may_work_ahead();
        let before = self.cluster.let_nodes_work_ahead(may_work_ahead);
        let completion = self.await_answer_until(ticket, Time(u64::MAX));
        self.cluster.let_nodes_work_ahead(before);
        Ok(completion?.expect("an operation has a deadline, which is before the end of time"))
    }

    /// Lets time pass until an operation has ended, and returns its answer, but waits no longer than `until`. If the
    /// operation has not ended by then, it continues, and its answer is ignored.
    pub fn await_answer_until(&mut self, ticket: OperationTicket, until: Time) -> Result<Option<Completion>, RunError> {
        self.collect_answers()?;
        loop {
            if let Some(completion) = self.operations.take_answer(ticket) {
                return Ok(Some(completion));
            }
            // The deadline of the client comes first here. `await_next` fails if the client does not answer by then.
            if self.cluster.operation_deadline(self.operations.current_of(ticket)) <= until {
                self.await_next(ticket)?;
            } else if !self.advance_or_idle(until)? {
                return Ok(None);
            }
        }
    }

    /// Lets time pass until no client has an operation. Their answers stay for those who wait for them.
    pub fn await_pending_operations(&mut self) -> Result<(), RunError> {
        self.timekeeper.settle()?;
        while let Some(last) = self.operations.last_of_first_client() {
            while self.operations.answer(last).is_none() {
                self.await_next(last)?;
            }
            // The answer may trigger a `when` command that starts another operation.
            self.timekeeper.settle()?;
        }
        Ok(())
    }

    /// Runs the next event. There must be one before the deadline of the client's current operation, because the client
    /// has to answer by then.
    pub fn await_next(&mut self, ticket: OperationTicket) -> Result<(), RunError> {
        let operation = self.operations.current_of(ticket);
        let deadline = self.cluster.operation_deadline(operation);
        if self.timekeeper.advance(deadline)? { Ok(()) } else { Err(self.cluster.never_completed(operation)) }
    }
}

/// Returns an operation for servers with sockets, which keep only texts.
fn with_texts(operation: &Operation) -> Operation {
    let text = |value: &Value| Value::text(&value.to_string());
    match operation {
        Operation::Get { key } => Operation::Get { key: text(key) },
        Operation::Put { key, value } => Operation::Put { key: text(key), value: text(value) },
        Operation::Cas { key, from, to } => Operation::Cas { key: text(key), from: text(from), to: text(to) },
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::trace::Trace;
    use splitbrain_orchestrator::{InMemory, Interruption, SimulatedCluster, StartConfig};

    use super::*;
    use crate::read_back::Retries;
    use crate::settings::Settings;

    /// An owner that reacts to nothing.
    struct Plain(System);

    impl Timekeeper for Plain {
        fn system(&self) -> &System {
            &self.0
        }

        fn system_mut(&mut self) -> &mut System {
            &mut self.0
        }

        fn advance(&mut self, until: Time) -> Result<bool, RunError> {
            Ok(self.0.cluster.run_next_event(until)? | self.0.collect_answers()?)
        }

        fn wait(&mut self, span: Span) -> Result<(), RunError> {
            let until = self.0.cluster.now() + span;
            while self.advance(until)? {}
            self.0.cluster.advance_time(until)
        }

        fn settle(&mut self) -> Result<(), RunError> {
            self.wait(Span(0))
        }

        fn react_to_step(&mut self) -> Result<(), RunError> {
            Ok(())
        }

        fn may_work_ahead(&self) -> bool {
            false
        }

        fn note_submission(&mut self, _: NodeName, _: &Operation) {}

        fn note_indefinite_error(&mut self, _: NodeName) {}
    }

    #[test]
    fn a_write_is_in_every_store_and_is_read_back_from_every_server() -> Result<(), RunError> {
        let servers = [1, 2].map(NodeName::server);
        let writer = NodeName::client(1);
        let cluster = SimulatedCluster::new(1, Box::new(InMemory), Trace::default(), Interruption::default());
        let mut owner = Plain(System::new(cluster, Settings::new(None, None)));
        let Settings { ref server_program, protocol_options, .. } = owner.0.settings;
        let timeouts = owner.0.settings.timeouts();
        let config = StartConfig { members: servers.to_vec(), timeouts, protocol_options, may_fail_reads: false };
        for node in servers.into_iter().chain([writer]) {
            owner.0.cluster.start(node, server_program, &config)?;
        }
        owner.0.servers.extend(servers);
        owner.0.join(writer, servers[0])?;

        let mut client = SystemClient::new(&mut owner);
        let [key, missing, value] = ["a", "b", "1"].map(Value::text);
        let ticket =
            client.submit(writer, Operation::Put { key: key.clone(), value: value.clone() }, Purpose::Script)?;
        assert!(matches!(client.await_answer(ticket)?, Completion::Ok(_)));
        assert!(client.let_servers_agree(Span::seconds(5))?.difference.is_none());
        assert_eq!(client.read_store(servers[1])?.shown(), Ok(vec![(key.clone(), value.clone())]));
        let reads = client.read_keys(&servers, &[key, missing], Retries::None, |_, _| false)?;
        for server in servers {
            let values: Vec<_> = reads[&server].iter().map(|result| result.clone().ok()).collect();
            assert_eq!(values, [Some(Some(value.clone())), Some(None)], "{server}");
        }
        Ok(())
    }
}
