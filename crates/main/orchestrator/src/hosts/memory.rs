//! Nodes in the master's own memory.
//!
//! Their messages are never encoded. Lines are written only for observers that read them.

use std::any::Any;

use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_core::machine::Program;
use splitbrain_core::wire::control::{Inspect, InspectOk};
use splitbrain_core::wire::disk::FileName;
use splitbrain_core::wire::envelope::{MASTER, StepHeader};
use splitbrain_protocols::node::log::MemoryFolder;
use splitbrain_protocols::node::{self, StepInput, StepOutput, SteppedNode, Storage};

use crate::disk::NodeFiles;
use crate::hosts::host::Host;
use crate::hosts::spawner::{LineCapture, NodeStart, Spawner};
use crate::node_spec::ServerProgram;
use crate::protocol_error::{ProtocolError, Quoted};
use crate::runtime::Runtime;

/// Starts nodes in the master's memory.
#[derive(Clone, Copy, Debug, Default)]
pub struct InMemory;

impl Default for Box<dyn Spawner> {
    fn default() -> Self {
        Box::new(InMemory)
    }
}

impl Spawner for InMemory {
    fn files(&mut self, _name: NodeName) -> NodeFiles {
        NodeFiles::Memory(MemoryFolder::default())
    }

    fn spawn(&mut self, node: NodeStart<'_>) -> Result<Box<dyn Host>, SystemError> {
        let NodeStart { name, program, files, lines, .. } = node;
        if !name.is_server() {
            let client = node::client(program.consistency());
            return Ok(Box::new(MemoryHost::new(name, client, None, lines)));
        }
        let program = match program {
            ServerProgram::Protocol(protocol) => node::server(protocol),
            ServerProgram::User(spec) => {
                let attempt = format!("run `{}` in memory", spec.words.join(" "));
                let reason = "a custom program must run as a separate process; remove --in-process";
                return Err(SystemError { attempt, source: std::io::Error::other(reason) });
            }
        };
        let storage = match files {
            NodeFiles::Memory(directory) => {
                let file_name = FileName::log().to_string();
                let medium = Box::new(directory.file(&file_name));
                Some(Storage { medium, place: file_name })
            }
            NodeFiles::Folder(_) => None,
        };
        Ok(Box::new(MemoryHost::new(name, program, storage, lines)))
    }
}

/// The host of a node in memory.
pub struct MemoryHost {
    name: NodeName,
    node: SteppedNode,
    lines: LineCapture,
    /// The lines that the node would write to its standard error if it were a process.
    stderr: Vec<String>,
}

impl MemoryHost {
    /// Makes a node that waits for `init`.
    pub fn new(name: NodeName, program: Program, storage: Option<Storage>, lines: LineCapture) -> Self {
        Self { name, node: SteppedNode::new(program, storage), lines, stderr: Vec::new() }
    }
}

impl Host for MemoryHost {
    fn runtime(&self) -> Runtime {
        Runtime::InMemory
    }

    fn step(&mut self, header: StepHeader, input: StepInput<'_>, output: &mut StepOutput) -> Result<(), ProtocolError> {
        output.clear();
        let result = self.node.step(header.now, input, output);
        let wants_lines = self.lines == LineCapture::Wanted;
        if wants_lines || result.is_err() {
            input.write(&mut output.line, self.name, header);
        }
        if let Err(error) = result {
            self.stderr.push(error.to_string());
            return Err(ProtocolError::Died {
                how: error.to_string(),
                crash_signal: None,
                line: Quoted::new(&output.line),
            });
        }
        if wants_lines {
            output.write_lines(self.name, header.step, input, MASTER);
        }
        Ok(())
    }

    fn inspect(&mut self, question: &Inspect) -> Result<Option<InspectOk>, ProtocolError> {
        Ok(self.node.inspect(question))
    }

    fn machine(&self) -> Option<&dyn Any> {
        self.node.machine()
    }

    fn last_stderr_lines(&self) -> Vec<String> {
        self.stderr.clone()
    }
}
