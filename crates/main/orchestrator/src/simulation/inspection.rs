//! Reads the state of a node by asking it. Questions are no events, and change nothing in the node.

use splitbrain_core::base::{NodeName, limits};
use splitbrain_core::ledger::{EntryRecord, RequestRecord};
use splitbrain_core::store::Value;
use splitbrain_core::wire::control::{Inspect, InspectOk, Part, PartSummary};

use crate::hosts::Host;
use crate::protocol_error::ProtocolError;
use crate::run_error::RunError;
use crate::shown_block::{InspectedPage, ShownBlock};
use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Returns all keys of a server with their values, in the server's order, or `None` if the server does not show
    /// them.
    ///
    /// # Errors
    /// If the node broke the protocol, or died.
    pub fn inspect_store(&mut self, name: NodeName) -> Result<Option<Vec<(Value, Value)>>, RunError> {
        self.inspect(name, Part::Store, |answer| answer.store)
    }

    /// Returns all blocks of a server's chain, in the server's order, or `None` if the server does not show them.
    ///
    /// # Errors
    /// If the node broke the protocol, or died.
    pub fn inspect_chain(&mut self, name: NodeName) -> Result<Option<Vec<ShownBlock>>, RunError> {
        self.with_host(name, |cluster, host| cluster.read_pages(Part::Chain, |question| host.inspect_chain(question)))
    }

    /// Returns all blocks of a server's log, decided or not, or `None` if the server does not show them.
    ///
    /// # Errors
    /// If the node broke the protocol, or died.
    pub fn inspect_log(&mut self, name: NodeName) -> Result<Option<Vec<EntryRecord>>, RunError> {
        self.inspect(name, Part::Log, |answer| answer.log)
    }

    /// Returns the requests that wait at a server to be decided, or `None` if the server does not show them.
    ///
    /// # Errors
    /// If the node broke the protocol, or died.
    pub fn inspect_queue(&mut self, name: NodeName) -> Result<Option<Vec<RequestRecord>>, RunError> {
        self.inspect(name, Part::Queue, |answer| answer.queue)
    }

    /// Returns a summary of a server's store or chain, or `None` if the server has none to offer. Then the caller has
    /// to read the whole part. User programs are not asked.
    ///
    /// # Errors
    /// If the node broke the protocol, or died.
    pub fn summarize(&mut self, name: NodeName, part: Part) -> Result<Option<PartSummary>, RunError> {
        if self.node(name).program.spec().is_some() {
            return Ok(None);
        }
        self.numbers.question += 1;
        let question = Inspect::for_summary(self.numbers.question, part);
        let host = self.node(name).host.as_mut().expect("only nodes that are alive are asked");
        let answer = host.inspect(&question).map_err(|error| self.node_failure(name, error))?;
        Ok(answer.and_then(|answer| answer.summary))
    }

    fn inspect<T>(
        &mut self,
        name: NodeName,
        part: Part,
        entries_of: fn(InspectOk) -> Option<Vec<T>>,
    ) -> Result<Option<Vec<T>>, RunError> {
        self.with_host(name, |cluster, host| cluster.read_part(host, part, entries_of))
    }

    /// Takes the host out of a node while `read` runs, which needs the cluster for the numbers of its questions.
    fn with_host<T>(
        &mut self,
        name: NodeName,
        read: impl FnOnce(&mut Self, &mut dyn Host) -> Result<T, ProtocolError>,
    ) -> Result<T, RunError> {
        let mut host = self.node(name).host.take().expect("only nodes that are alive are asked");
        let read = read(self, &mut *host);
        self.node(name).host = Some(host);
        read.map_err(|error| self.node_failure(name, error))
    }

    /// Reads a part of a node's state. Returns `None` if the node does not show that part.
    pub(super) fn read_part<T>(
        &mut self,
        host: &mut dyn Host,
        part: Part,
        entries_of: fn(InspectOk) -> Option<Vec<T>>,
    ) -> Result<Option<Vec<T>>, ProtocolError> {
        let page_of = |answer: InspectOk| InspectedPage { has_more: answer.more, entries: entries_of(answer) };
        self.read_pages(part, |question| Ok(host.inspect(question)?.map(page_of)))
    }

    /// Reads a part page by page, because a large part does not fit into one line.
    fn read_pages<T>(
        &mut self,
        part: Part,
        mut ask: impl FnMut(&Inspect) -> Result<Option<InspectedPage<T>>, ProtocolError>,
    ) -> Result<Option<Vec<T>>, ProtocolError> {
        let mut all = Vec::new();
        loop {
            self.numbers.question += 1;
            let question = Inspect { msg_id: self.numbers.question, part, skip: all.len() as u64 };
            let Some(InspectedPage { entries, has_more: more }) = ask(&question)? else { return Ok(None) };
            let page = entries.ok_or(ProtocolError::MissingPart { part })?;
            // A node that always announces more without sending anything would be asked in an endless loop.
            let is_stuck = more && page.is_empty();
            all.extend(page);
            if is_stuck || all.len() > limits::INSPECTED_ENTRIES {
                return Err(ProtocolError::EndlessState { part, is_empty: is_stuck });
            }
            if !more {
                return Ok(Some(all));
            }
        }
    }
}
