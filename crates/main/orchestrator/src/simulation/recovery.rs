//! Finds what a server would still know after a loss of power. A copy of the server starts from the synced part of its
//! files, and the server itself is not touched.

use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::ledger::EntryRecord;
use splitbrain_core::wire::control::{Init, Part};
use splitbrain_core::wire::disk::DiskSpace;
use splitbrain_core::wire::envelope::StepHeader;
use splitbrain_protocols::node::{StepInput, StepOutput};

use crate::hosts::{InMemory, LineCapture, NodeStart, Spawner as _};
use crate::node_spec::ServerProgram;
use crate::run_error::RunError;
use crate::simulation::lifecycle::StartConfig;
use crate::simulation::state::SimulatedCluster;

/// The durable part of a server's log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DurableLog {
    /// The blocks of the log, decided or not.
    Blocks(Vec<EntryRecord>),
    /// The server refuses the content of its disk, for this reason.
    Refused(String),
    /// Servers with this program keep no log.
    NotKept,
}

impl SimulatedCluster {
    /// Returns the synced part of a server's log, or `None` if the server was never started. The program must be one
    /// that comes with splitbrain.
    ///
    /// # Errors
    /// If the files cannot be read, or the program does not run in memory.
    pub fn durable_log(
        &mut self,
        name: NodeName,
        program: &ServerProgram,
        config: &StartConfig,
    ) -> Result<Option<DurableLog>, RunError> {
        let Some(node) = self.nodes.get(name) else { return Ok(None) };
        let files = node.disk.durable_copy()?;
        let incarnation = node.incarnation.next().expect("fewer starts than events in a run");
        // With a full disk the copy might refuse to start, although its log is readable.
        let init = Init { disk: DiskSpace::Space, ..self.init(name, incarnation, config) };
        let lines = LineCapture::Unwanted;
        let beginning = self.beginning(incarnation);
        let mut host = InMemory.spawn(NodeStart { name, program, files: &files, lines, beginning, disk: None })?;
        let header = StepHeader::new(Time(0), 1);
        let begun = host.step(header, StepInput::Init(&init), &mut StepOutput::default());
        let read = begun.and_then(|()| self.read_part(&mut *host, Part::Log, |answer| answer.log));
        Ok(Some(match read {
            Ok(Some(blocks)) => DurableLog::Blocks(blocks),
            Ok(None) => DurableLog::NotKept,
            // The server's own log has the reason.
            Err(_) => DurableLog::Refused(host.last_stderr_lines().join("; ")),
        }))
    }
}
