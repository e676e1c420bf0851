//! A program with a network of its own in virtual time. Its supervisor speaks the node protocol, and packets are messages.

use std::fs;
use std::path::{Path, PathBuf};

use splitbrain_core::wire::envelope::StepHeader;
use splitbrain_protocols::node::{StepInput, StepOutput};
use splitbrain_sim::cluster::{Host, HostedProcess, ProgramEnd, ProtocolError, Quoted, ReadinessProbe, SteppedNetwork};

use crate::process_host::ProcessHost;

/// A node whose supervisor carries packets and commands in steps.
pub struct SteppedHost {
    host: ProcessHost,
    readiness: ReadinessProbe,
    /// The folder for what commands print, and how they end.
    commands: PathBuf,
}

impl SteppedHost {
    pub(crate) fn new(host: ProcessHost, readiness: ReadinessProbe, commands: PathBuf) -> Self {
        Self { host, readiness, commands }
    }
}

impl SteppedNetwork for SteppedHost {
    fn readiness(&mut self) -> Option<&mut ReadinessProbe> {
        Some(&mut self.readiness).filter(|readiness| !readiness.is_ready())
    }

    fn log_since_start(&self) -> Vec<String> {
        self.host.pipes.last_stderr_lines(self.readiness.log_start)
    }

    fn take_program_end(&self) -> Option<ProgramEnd> {
        let file = self.commands.join("program");
        let text = fs::read_to_string(&file).ok()?;
        // An error is ignored: the folder is the master's own.
        let _ = fs::remove_file(file);
        ProgramEnd::read(&text)
    }

    fn commands(&self) -> &Path {
        &self.commands
    }
}

impl Host for SteppedHost {
    fn step(&mut self, header: StepHeader, input: StepInput<'_>, output: &mut StepOutput) -> Result<(), ProtocolError> {
        self.host.step(header, input, output).map_err(|error| match error {
            // The line was for the supervisor: the program takes none.
            ProtocolError::Died { how, .. } => ProtocolError::Died { how, line: Quoted::new(b"") },
            error => error,
        })?;
        if !self.readiness.is_ready() {
            self.readiness.check();
        }
        Ok(())
    }

    fn speaks_node_protocol(&self) -> bool {
        false
    }

    fn is_ready(&self) -> bool {
        self.readiness.is_ready()
    }

    fn as_stepped_network(&mut self) -> Option<&mut dyn SteppedNetwork> {
        Some(self)
    }

    fn kill(&mut self) {
        self.host.kill();
    }

    fn close(&mut self) {
        self.host.close();
    }

    fn wait(&mut self) -> Result<(), ProtocolError> {
        self.host.wait()
    }

    fn process(&self) -> Option<&dyn HostedProcess> {
        self.host.process()
    }
}
