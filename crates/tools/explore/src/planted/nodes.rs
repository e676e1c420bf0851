//! Puts a bug between a node and the cluster. It changes what the node receives or sends, unnoticed by both sides.

use std::any::Any;
use std::borrow::Cow;
use std::fs;
use std::marker::PhantomData;

use splitbrain_core::base::{NodeKind, NodeName, SystemError};
use splitbrain_core::machine::{AnyInput, Payload};
use splitbrain_core::wire::control::{Inspect, InspectOk};
use splitbrain_core::wire::envelope::StepHeader;
use splitbrain_orchestrator::{Host, NodeFiles, NodeStart, ProtocolError, Runtime, Spawner};
use splitbrain_protocols::node::{NodeOutput, StepInput, StepOutput};

/// A bug of one node, which lasts as long as the node runs.
pub trait NodeBug: Default + 'static {
    /// The kind of nodes that have the bug.
    const KIND: NodeKind = NodeKind::Server;

    /// Changes a file on the node's disk before the node starts.
    fn change_file(_bytes: &mut Vec<u8>) {}

    /// Changes a message to the node, or its sender. Returns whether the message is delivered.
    fn change_message(&mut self, _from: &mut NodeName, _message: &mut Payload) -> bool {
        true
    }

    /// Changes the outputs of a step.
    fn change_outputs(&mut self, _outputs: &mut Vec<NodeOutput>) {}
}

/// Returns a spawner that starts nodes as `correct` does, and gives those of one kind the bug.
pub fn with_bug<B: NodeBug>(correct: Box<dyn Spawner>) -> Box<dyn Spawner> {
    Box::new(BuggyNodes { correct, bug: PhantomData::<B> })
}

/// Starts nodes with a bug. Deliberately missing: users' programs, and real time.
struct BuggyNodes<B> {
    correct: Box<dyn Spawner>,
    bug: PhantomData<B>,
}

impl<B: NodeBug> BuggyNodes<B> {
    fn change_files(files: &NodeFiles) -> Result<(), SystemError> {
        match files {
            NodeFiles::Memory(folder) => folder.with(|files| {
                for bytes in files.values_mut() {
                    B::change_file(bytes);
                }
            }),
            NodeFiles::Folder(folder) => {
                for name in files.names()? {
                    let path = folder.join(name);
                    let change = || {
                        let mut bytes = fs::read(&path)?;
                        B::change_file(&mut bytes);
                        fs::write(&path, bytes)
                    };
                    change().map_err(SystemError::while_trying(|| format!("change {}", path.display())))?;
                }
            }
        }
        Ok(())
    }
}

impl<B: NodeBug> Spawner for BuggyNodes<B> {
    fn files(&mut self, name: NodeName) -> NodeFiles {
        self.correct.files(name)
    }

    fn spawn(&mut self, node: NodeStart<'_>) -> Result<Box<dyn Host>, SystemError> {
        if node.name.kind != B::KIND {
            return self.correct.spawn(node);
        }
        Self::change_files(node.files)?;
        Ok(Box::new(BuggyNode { correct: self.correct.spawn(node)?, bug: B::default() }))
    }
}

struct BuggyNode<B> {
    correct: Box<dyn Host>,
    bug: B,
}

impl<B: NodeBug> Host for BuggyNode<B> {
    fn runtime(&self) -> Runtime {
        self.correct.runtime()
    }

    fn step(&mut self, header: StepHeader, input: StepInput<'_>, output: &mut StepOutput) -> Result<(), ProtocolError> {
        let changed;
        let input = match input {
            StepInput::Input(AnyInput::Message { mut from, payload }) => {
                let mut message = payload.decoded().into_owned();
                if !self.bug.change_message(&mut from, &mut message) {
                    // The node takes no step. `output` still holds the outputs of an earlier one.
                    output.clear();
                    return Ok(());
                }
                changed = message;
                StepInput::Input(AnyInput::Message { from, payload: &changed })
            }
            input => input,
        };
        self.correct.step(header, input, output)?;
        // Processes send messages as text, but bugs need their fields.
        for effect in &mut output.effects {
            if let NodeOutput::Send { payload, .. } = effect
                && let Cow::Owned(decoded) = payload.decoded()
            {
                *payload = decoded;
            }
        }
        self.bug.change_outputs(&mut output.effects);
        Ok(())
    }

    fn inspect(&mut self, question: &Inspect) -> Result<Option<InspectOk>, ProtocolError> {
        self.correct.inspect(question)
    }

    fn machine(&self) -> Option<&dyn Any> {
        self.correct.machine()
    }

    fn kill(&mut self) {
        self.correct.kill();
    }

    fn close(&mut self) {
        self.correct.close();
    }

    fn wait(&mut self) -> Result<(), ProtocolError> {
        self.correct.wait()
    }

    fn last_stderr_lines(&self) -> Vec<String> {
        self.correct.last_stderr_lines()
    }
}
